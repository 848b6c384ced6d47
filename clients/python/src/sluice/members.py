"""Follows the members of the cluster, starting from the addresses that the target names (the seeds).

The client subscribes to the topology of every seed and every member. A member gets calls only while its own topology
shows that it is that member of this cluster. So an address that is unreachable, leads elsewhere or rejects the client's
credentials is never used, and a client that can reach only a load balancer stays with that.
"""

import ipaddress
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from .background import Background
from .credentials import Credentials
from .node import Node
from .routes import Routes
from .subscription import Subscription
from .topology import choose
from .v1.topology_pb2 import WatchResponse

#: How long a connection that is no longer needed stays open for its calls in flight.
CLOSE_AFTER = 5.0

_REFRESH_EVERY = 0.1
_SEEDS_RESPOND_WITHIN = 1.0

# How a member that was never reached is tried. The longest pause lets the nodes' alert about rejected callers end.
_DIAL_FOR = 3.0
_MIN_DIAL_PAUSE = 1.0
_DIAL_PAUSE_FACTOR = 4
_MAX_DIAL_PAUSE = 1800.0


@dataclass(frozen=True)
class Cluster:
    """The nodes that can be called now, and which of them leads which partition."""

    #: The members that the client can reach, and the seeds.
    nodes: Sequence[Node]
    members: frozenset[Node] = frozenset()
    #: The nodes that are draining or set aside.
    unwanted: frozenset[Node] = frozenset()
    #: None until a node has sent its topology.
    routes: Routes | None = None
    #: For each partition, its leader's number from 1 on, or 0 if it has no known leader.
    leader_numbers: Sequence[int] = ()
    #: By these numbers. None: the client can't reach that member.
    by_number: Sequence[Node | None] = (None,)

    def leader_number(self, partition: int | None) -> int:
        return 0 if partition is None or partition >= len(self.leader_numbers) else self.leader_numbers[partition]

    def leader(self, partition: int | None) -> Node | None:
        return self.by_number[self.leader_number(partition)]


class Members:
    """Keeps `cluster` up to date. Other threads may read that, but only the client's own thread calls the methods.

    `on_lost` is called when a node's subscription breaks, as it does when the node shuts down.
    """

    def __init__(
        self,
        seeds: Sequence[Node],
        credentials: Credentials,
        background: Background,
        on_lost: Callable[[Node], None],
        target_only: bool,
    ) -> None:
        self.cluster = Cluster(seeds)
        self._credentials = credentials
        self._background = background
        self._on_lost = on_lost
        self._target_only = target_only
        self._started = time.monotonic()
        self._seeds = [self._subscribe(seed) for seed in seeds]
        self._others: dict[str, _Member] = {}  # the members that aren't seeds, by address
        self._leaving: set[Node] = set()  # former members that are still open
        self._topology: WatchResponse | None = None  # it stays while no node sends one, as the seeds may be gone
        self._is_closed = False

    def refresh(self) -> None:
        """Connects in the background wherever that is due, and repeats this until the client is closed."""
        if self._is_closed:
            return
        now = time.monotonic()
        self._background.call_at(now + _REFRESH_EVERY, self.refresh)
        self._dial(now)
        for subscription in self._subscriptions():
            subscription.refresh()

    def connected(self) -> list[Node]:
        """Returns all nodes that have a channel, except former members."""
        return [subscription.node for subscription in self._subscriptions()]

    def close(self) -> None:
        self._is_closed = True
        for node in [*self.connected(), *self._leaving]:
            node.close()

    def update(self) -> None:
        """Chooses the topology again. That of an avoided node may be out of date, so it is the last resort."""
        if self._is_closed:
            return
        seeds = [seed.node for seed in self._seeds]
        for member in self._others.values():
            member.note_loss()
        if not (trusted := self._trusted()):
            self.cluster = Cluster(seeds, routes=self.cluster.routes)
            return
        fresh = [topology for node, topology in trusted.items() if not node.avoided]
        topology = self._topology = choose(fresh or list(trusted.values()))
        self._follow(topology)
        self.cluster = _cluster_of(topology, self._trusted(), seeds, self.cluster.routes)

    def _subscribe(self, node: Node) -> Subscription:
        return Subscription(node, self._credentials, self._background, self.update, self._on_lost)

    def _subscriptions(self) -> list[Subscription]:
        return [*self._seeds, *(member.subscription for member in self._others.values() if member.subscription)]

    def _trusted(self) -> dict[Node, WatchResponse]:
        """After a restart of all nodes there is no view to compare with, so the key is enough until a seed is back."""
        return self._verified() or self._topologies(lambda member: member.was_reached)

    def _verified(self) -> dict[Node, WatchResponse]:
        return self._topologies(lambda member: member.is_verified)

    def _topologies(self, pred: Callable[[_Member], bool]) -> dict[Node, WatchResponse]:
        """Returns the topologies of the seeds, and of these members if they have the right key, the oldest first."""
        key = None if self._topology is None else self._topology.routing_key
        members = [member.subscription for member in self._others.values() if pred(member)]
        return {
            each.node: each.topology
            for each in sorted(filter(None, [*self._seeds, *members]), key=lambda each: each.changed_at)
            if each.topology is not None and (each in self._seeds or each.topology.routing_key == key)
        }

    def _follow(self, topology: WatchResponse) -> None:
        """Notes new members, verifies those that have responded, and retires former ones."""
        addresses = {member.address for member in topology.nodes} - {seed.node.address for seed in self._seeds}
        for address in self._others.keys() - addresses:
            if (subscription := self._others.pop(address).subscription) is not None:
                self._retire(subscription.node)
        is_verified = bool(self._verified())
        for address in addresses:
            self._others.setdefault(address, _Member()).compare(topology, is_verified)

    def _dial(self, now: float) -> None:
        addresses = self._addresses_to_dial(now)
        for address, member in self._others.items():
            member.hang_up_if_unreached(now)
            if member.is_due(now) and address in addresses:
                name = _expected_name(address, self._seeds[0].node.address)
                member.connect(self._subscribe(Node(address, self._credentials, name)), now)

    def _addresses_to_dial(self, now: float) -> list[str]:
        topology = self._topology
        if self._target_only or topology is None or len(topology.nodes) == 1:
            return []
        if topology.requires_tls != (self._credentials.tls is not None):
            return []  # the target is a proxy that adds or removes TLS
        # A target with several addresses lists nodes, perhaps by the only names that their certificates have.
        is_list = len({seed.node.address for seed in self._seeds}) > 1
        listed = {seed.name for seed in self._seeds} if is_list else set()
        if "" in listed and now < self._started + _SEEDS_RESPOND_WITHIN:
            return []
        return [member.address for member in topology.nodes if member.name not in listed]

    def _retire(self, node: Node) -> None:
        def close() -> None:
            node.close()
            self._leaving.discard(node)

        self._leaving.add(node)
        self._background.call_at(time.monotonic() + CLOSE_AFTER, close)


class _Member:
    """The address that a member advertises. Until that has led to this cluster, it is tried less and less often."""

    def __init__(self) -> None:
        self.subscription: Subscription | None = None
        #: This subscription has sent the same view as a seed, or as another verified member.
        self.is_verified = False
        self.was_reached = False
        self._until = 0.0  # the end of the present try or pause
        self._pause = _MIN_DIAL_PAUSE

    def is_due(self, now: float) -> bool:
        return self.subscription is None and now >= self._until

    def connect(self, subscription: Subscription, now: float) -> None:
        self.subscription, self._until = subscription, now + _DIAL_FOR

    def compare(self, topology: WatchResponse, is_verified: bool) -> None:
        """Compares views, which differ even between two clusters with the same key and the same node names."""
        if self.subscription is not None and (own := self.subscription.topology) is not None:
            is_same = (own.routing_key, own.view_id) == (topology.routing_key, topology.view_id)
            self.was_reached |= is_same
            self.is_verified |= is_same and is_verified

    def note_loss(self) -> None:
        if self.subscription is not None and self.subscription.topology is None:
            self.is_verified = False

    def hang_up_if_unreached(self, now: float) -> None:
        if self.subscription is not None and not self.was_reached and now >= self._until:
            self.subscription.node.close()
            self.subscription, self._until = None, now + self._pause
            self._pause = min(_DIAL_PAUSE_FACTOR * self._pause, _MAX_DIAL_PAUSE)


def _cluster_of(
    topology: WatchResponse, trusted: Mapping[Node, WatchResponse], seeds: Sequence[Node], routes: Routes | None
) -> Cluster:
    """A member that can't be reached at its own address may still be reached through a seed."""
    names = {node: own.answered_by for node, own in trusted.items() if own.routing_key == topology.routing_key}
    direct = {(name, node.address): node for node, name in names.items()}
    by_seed = {names[seed]: seed for seed in seeds if seed in names}
    by_number = [None, *(direct.get((each.name, each.address)) or by_seed.get(each.name) for each in topology.nodes)]
    members = [node for node in by_number if node is not None]
    unwanted = {member.name for member in topology.nodes if member.draining or member.set_aside}
    partitions = len(topology.holders)
    if routes is None or (routes.routing_key, routes.partitions) != (topology.routing_key, partitions):
        routes = Routes(topology.routing_key, partitions)
    return Cluster(
        nodes=[*members, *(seed for seed in seeds if seed not in members)],
        members=frozenset(members),
        unwanted=frozenset(node for node in members if names[node] in unwanted),
        routes=routes,
        leader_numbers=list(topology.holders),
        by_number=by_number,
    )


def _expected_name(member: str, seed: str) -> str:
    """Returns the name that a member's certificate must have, or "" for the host of its address.

    Members usually advertise IP addresses that no certificate has, and share the name that the target has.
    """
    host = _host_of(seed)
    return host if _is_ip(_host_of(member)) and not _is_ip(host) else ""


def _host_of(address: str) -> str:
    address = address.rpartition("/")[2].removeprefix("dns:").removeprefix("ipv4:").removeprefix("ipv6:")
    host, _, port = address.rpartition(":")
    return (host if port.isdigit() else address).strip("[]")


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
