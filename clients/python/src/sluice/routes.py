"""Which partition counts a key, so that its calls can go straight to that partition's leader.

The hash of a key says so, unless the key has only its organization's limits. A node that has to forward a call names
the right partition in its response. A wrong partition costs one more hop between nodes, and never a wrong decision.
"""

import struct
from array import array
from collections.abc import Sequence

from .host import rng
from .siphash import siphash, siphash_all
from .v1 import rate_limiter_pb2 as pb

MAX_PARTITIONS = 1 << 16

# The cache takes 2 MiB. A key can be in one of the ways of its set. With 200,000 keys, about 2% of them don't fit.
_SETS = 1 << 17
_WAYS = 4
_ORGANIZATION = "@organization"
# Any node gives these denials by itself, so they say nothing about the key's partition.
_UNROUTED = (pb.REASON_KEY_UNKNOWN, pb.REASON_KEY_REVOKED, pb.REASON_KEY_SUSPENDED, pb.REASON_LOOKUP_PENDING)


class Routes:
    """Caches the partitions of keys, and stores no key. Its methods may be called from any thread.

    A race, or two keys with the same tag, can make an entry wrong. The next response corrects it.
    """

    def __init__(self, routing_key: bytes, partitions: int) -> None:
        self.routing_key = routing_key
        self.partitions = partitions
        #: Whether the hash has been right for all keys so far.
        self.trusts_hash = True
        self._halves: tuple[int, int] = struct.unpack("<QQ", routing_key)
        self._entries = array("I", [0]) * (_SETS * _WAYS)  # a tag in the upper half, and a partition; 0: free

    def find(self, key: str, tier: str) -> Route:
        """Returns the cached route of a key, or else the one that its hash gives."""
        route = self._look_up(key, tier)
        if not route.is_cached:
            k0, k1 = self._halves[::-1] if tier == _ORGANIZATION else self._halves
            route.partition = siphash(k0, k1, key.encode()) % self.partitions
        return route

    def find_all(self, keys: Sequence[tuple[str, str]]) -> list[Route]:
        """Is `find` for each key and tier, but faster."""
        if len(keys) == 1:
            return [self.find(*keys[0])]
        routes = [self.find(key, tier) if tier == _ORGANIZATION else self._look_up(key, tier) for key, tier in keys]
        new = [i for i, route in enumerate(routes) if not route.is_cached and keys[i][1] != _ORGANIZATION]
        for i, value in zip(new, siphash_all(*self._halves, [keys[i][0].encode() for i in new])):
            routes[i].partition = value % self.partitions
        return routes

    def _look_up(self, key: str, tier: str) -> Route:
        code = ~hash(key) if tier == _ORGANIZATION else hash(key)
        first, tag = code % _SETS * _WAYS, code >> 17 & 0xFFFF or 1
        for index in range(first, first + _WAYS):  # entries are never freed, so the free ways come last
            entry = self._entries[index]
            if not entry or entry >> 16 == tag:
                return Route(self, index, tag, entry & 0xFFFF, entry != 0)
        return Route(self, first + rng.randrange(_WAYS), tag, 0, False)

    def store(self, route: Route) -> None:
        self._entries[route.index] = route.tag << 16 | route.partition


class Route:
    """The partition of one call's key, with the index and the tag that the key has or would get in the cache."""

    __slots__ = ("_routes", "index", "tag", "partition", "is_cached")

    def __init__(self, routes: Routes, index: int, tag: int, partition: int, is_cached: bool) -> None:
        self._routes = routes
        self.index = index
        self.tag = tag
        self.partition = partition
        self.is_cached = is_cached

    @property
    def is_known(self) -> bool:
        """False if the key is new to this process, and may be counted for an organization in another partition."""
        return self.is_cached or self._routes.trusts_hash

    def learn(self, result: pb.Decision | pb.AcquireResponse) -> None:
        """Takes in a node's result for the key."""
        routes = self._routes
        if result.HasField("partition") and self.partition != result.partition < routes.partitions:
            self.partition = result.partition
            routes.trusts_hash &= self.is_cached  # a cached partition may be that of another key
        elif self.is_cached or result.reason in _UNROUTED:
            return
        routes.store(self)
