"""The keys that were recently denied. They fail closed while the nodes are overloaded.

An overloaded node rejects most calls of a flood, and failing open would let those through. A remembered denial doesn't
prevent that: with a limit of 10 a second it ends within a second, and a concurrency limit has no known wait.

An allowed call doesn't clear a key, because a flood gets those too. A rejected call keeps the key here, because a node
that sees only a part of a flood may never deny it again.
"""

import threading
from collections import OrderedDict
from collections.abc import Callable, Sequence

from .decision import Decision
from .v1 import rate_limiter_pb2 as pb

# Seconds for which a key is remembered after its last denial or rejected call.
_KEY_TTL = 10.0
# Seconds after a rejection in which other failures, such as timeouts, count as overload.
_OVERLOAD_TTL = 1.0
# Well-behaved keys get the other reasons too. For example, a reservation learns a limit from cost_exceeds_limit.
_REASONS = frozenset({"rate_limited", "concurrency_limited", "key_revoked", "key_suspended"})


class DeniedKeys:
    """Holds up to `capacity` keys, by their hashes. Its methods may be called from any thread."""

    def __init__(self, capacity: int, hash_key: Callable[[str], bytes]) -> None:
        self._capacity = capacity
        self._hash = hash_key
        self._overloaded_until = 0.0
        self._lock = threading.Lock()  # guards what follows
        self._until: OrderedDict[tuple[bytes, str], float] = OrderedDict()  # by hash and tier, the oldest first

    def note(self, requests: Sequence[pb.CheckRequest], decision: Decision, now: float) -> None:
        """Takes in a node's decision."""
        for request, own in zip(requests, decision.each or (decision,)):
            if not own.allowed and own.reason in _REASONS:
                with self._lock:
                    self._keep_locked((self._hash(request.key), request.tier), now)

    def note_rejection(self, now: float) -> None:
        self._overloaded_until = now + _OVERLOAD_TTL

    def fails_closed(self, requests: Sequence[pb.CheckRequest], now: float) -> bool:
        """Reports whether a call without a decision must not fail open, and if so keeps its denied keys for longer.

        Call it even if a remembered denial covers the call, so that the key is still known when that denial ends.
        """
        if now >= self._overloaded_until:
            return False
        entries = [(self._hash(request.key), request.tier) for request in requests]
        with self._lock:
            denied = [entry for entry in entries if now < self._until.get(entry, 0)]
            for entry in denied:
                self._keep_locked(entry, now)
        return bool(denied)

    def _keep_locked(self, entry: tuple[bytes, str], now: float) -> None:
        self._until[entry] = now + _KEY_TTL
        self._until.move_to_end(entry)
        if len(self._until) > self._capacity:
            self._until.popitem(last=False)
