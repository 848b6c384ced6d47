"""The nodes of the limiter: which of them are healthy, and which is called next."""

import itertools
import threading
import time
from collections.abc import Callable, Container, Sequence
from typing import Any

import grpc

from .background import Background
from .credentials import Credentials
from .deadline import DelayMonitor
from .members import CLOSE_AFTER, Members
from .node import Node
from .retry_budget import RetryBudget
from .routes import Route

# A node that was silent so often in a row is asked by probes alone until it answers one.
_MAX_MISSES = 3
_QUICK = 0.01  # a quarter of the shortest silence after which a call tries another node
_PROBE_EVERY = 0.25
_POLL_EVERY = 1.0  # the health of seeds that the topology says nothing about
_SERVING = b"\x08\x01"  # a HealthCheckResponse
_SILENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class Nodes:
    """The nodes that a target names, and the members of their cluster. Its methods may be called from any thread."""

    def __init__(
        self, addresses: list[str], credentials: Credentials, background: Background, target_only: bool = False
    ) -> None:
        self.credentials = credentials
        self.background = background
        self.calls: set[object] = set()  # that are under way
        self.delays = DelayMonitor(background, lambda: bool(self.calls))
        self.retry_budget = RetryBudget()
        self.decided_at = 0.0  # when a call was last answered, and not only a probe
        self._turns = itertools.count()
        self._lock = threading.Lock()  # guards changes of Node.avoided
        seeds = [Node(address, credentials) for address in addresses]
        self.members = Members(seeds, credentials, background, self.avoid, target_only)
        background.call_soon(lambda: self._start(seeds))

    def _start(self, seeds: list[Node]) -> None:
        self.members.refresh()
        for seed in seeds:  # the first call of each finds a connection
            self._probe(seed)
            if len(seeds) > 1:
                self._poll_later(seed)

    @property
    def all(self) -> Sequence[Node]:
        return self.members.cluster.nodes

    def route(self, key: str, tier: str) -> Route | None:
        """Returns where a key is counted, or None until a node has sent its topology."""
        routes = self.members.cluster.routes
        return None if routes is None else routes.find(key, tier)

    def leader(self, partition: int | None) -> Node | None:
        """Returns the leader of a partition if it is known, reachable and healthy."""
        cluster = self.members.cluster
        node = cluster.leader(partition)
        return None if node is None or node.avoided or node in cluster.unwanted or not node.is_connected() else node

    def pick(self, excluded: Container[Node], partition: int | None = None) -> Node | None:
        """Returns the partition's leader, or else the best nodes in turn. None: all are excluded."""
        self.refresh_credentials()
        if (leader := self.leader(partition)) is not None and leader not in excluded:
            return leader
        cluster = self.members.cluster
        candidates = [node for node in cluster.nodes if node not in excluded]
        healthy = [node for node in candidates if not node.avoided and node not in cluster.unwanted]
        connected = [node for node in healthy if node.is_connected()]
        best = (
            [node for node in connected if node in cluster.members]  # a seed can lead to any member, even a sick one
            or connected
            or healthy
            or [node for node in candidates if not node.unreachable]
            or candidates
        )
        return best[next(self._turns) % len(best)] if best else None

    def refresh_credentials(self) -> None:
        """Picks up a replaced token or certificate."""
        if self.credentials.refresh():
            self.background.call_soon(self._connect_again)

    def note_decision(self, node: Node, sent_at: float) -> None:
        """Notes that the node has responded to a call, and not only to a probe."""
        node.note_answer()
        node.is_quick = node.answered_at - sent_at < _QUICK
        self.decided_at = node.answered_at

    def note_miss(self, node: Node) -> None:
        """Counts a call that the node did not answer."""
        node.is_quick = False
        node.misses += 1
        if node.misses >= _MAX_MISSES:
            self.avoid(node)

    def avoid(self, node: Node) -> None:
        """Leaves the node to probes until it answers one."""
        if self._set_avoided(node, True):
            self._probe_later(node)

    def close(self) -> None:
        self.members.close()

    def _set_avoided(self, node: Node, avoided: bool) -> bool:
        """Reports whether that changes anything."""
        with self._lock:
            changed, node.avoided = node.avoided != avoided, avoided
        if changed:
            node.is_quick = False
            self.background.call_soon(self.members.update)
        return changed

    def _probe(self, node: Node) -> None:
        """Asks whether the node serves. Calls leave it out until it says so."""

        def ended(call: Any) -> None:
            if node.is_closed:
                return
            code = call.code()
            node.unreachable = code in _SILENT
            if node.unreachable or code is grpc.StatusCode.CANCELLED or _is_not_serving(call):
                self._set_avoided(node, True)
                self._probe_later(node)
            else:
                node.note_answer()
                self._set_avoided(node, False)

        node.check_health(ended)

    def _probe_later(self, node: Node) -> None:
        self._after(_PROBE_EVERY, lambda: self._probe(node))

    def _poll_later(self, seed: Node) -> None:
        """Notices when the cluster sets aside the node behind a seed, such as a load balancer's address."""

        def poll() -> None:
            if seed in self.members.cluster.members:
                self._poll_later(seed)
            else:
                seed.check_health(ended)

        def ended(call: Any) -> None:
            if _is_not_serving(call):
                self.avoid(seed)
            self._poll_later(seed)

        if not seed.is_closed:
            self._after(_POLL_EVERY, poll)

    def _after(self, seconds: float, function: Callable[[], object]) -> None:
        self.background.call_at(time.monotonic() + seconds, function)

    def _connect_again(self) -> None:
        """Makes new connections with new certificates. The old ones stay open for the calls under way."""
        nodes = [node for node in self.members.connected() if not node.is_closed]
        old = [node.channel for node in nodes]
        for node in nodes:
            node.connect(self.credentials)
        self._after(CLOSE_AFTER, lambda: [channel.close() for channel in old])


def _is_not_serving(health_check: Any) -> bool:
    return health_check.code() is grpc.StatusCode.OK and health_check.result() != _SERVING
