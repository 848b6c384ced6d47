"""The nodes of the limiter: their connections, and which of them is asked next."""

from __future__ import annotations

import itertools
import threading
import time
from collections.abc import Callable, Container
from contextlib import suppress
from typing import Any

import grpc

from .background import Background
from .credentials import Credentials
from .deadline import DelayMonitor
from .retry_budget import RetryBudget
from .v1 import liveness_pb2, usage_pb2
from .v1 import rate_limiter_pb2 as pb

# A node that was silent so often in a row is asked by probes alone until it answers one.
_MAX_MISSES = 3
_PROBE_EVERY = 0.25
_PROBE_TIMEOUT = 1.0
_POLL_EVERY = 1.0  # the health of nodes that are in use
_SERVING = b"\x08\x01"  # a HealthCheckResponse
_SILENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
# How long the old connection stays open after the certificates were replaced.
_CLOSE_AFTER = 5.0

_OPTIONS: list[tuple[str, str | int]] = [
    # Nodes end connections that ping more often.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 2_000),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),
    # A node that comes back is used within a second. By default gRPC may wait two minutes.
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.min_reconnect_backoff_ms", 1_000),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.dns_min_time_between_resolutions_ms", 1_000),
    # Each connection to a name goes to one of its addresses at random, and stays open while nobody asks.
    ("grpc.service_config", '{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}'),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.client_idle_timeout_ms", 2**31 - 1),
    # Nodes are near, and a proxy for the internet would be a detour.
    ("grpc.enable_http_proxy", 0),
]

_ANSWERS: dict[str, Any] = {
    "Check": pb.CheckResponse,
    "CheckAll": pb.CheckAllResponse,
    "CheckBatch": pb.CheckBatchResponse,
    "Acquire": pb.AcquireResponse,
    "AcquireAll": pb.AcquireAllResponse,
    "Renew": pb.RenewResponse,
    "Release": pb.ReleaseResponse,
    "Usage": usage_pb2.UsageResponse,
    "Ping": liveness_pb2.PingResponse,
}
_SERVICES = {"Usage": "UsageService", "Ping": "LivenessService"}  # the other methods are in RateLimiterService


class Node:
    """One address of the limiter, with its connection."""

    def __init__(self, address: str, credentials: Credentials) -> None:
        self.address = address
        self.answered_at = 0.0  # as time.monotonic() has it
        self.misses = 0  # since the last answer
        self.avoided = False  # it gets calls only if no other node is left
        self.unreachable = False  # its last probe got no response
        self.watch: Any = None  # of its health
        self.connect(credentials)

    def connect(self, credentials: Credentials) -> None:
        self.channel: Any = credentials.channel(self.address, _OPTIONS)
        self._methods: dict[str, Any] = {
            name: self.channel.unary_unary(
                f"/sluice.v1.{_SERVICES.get(name, 'RateLimiterService')}/{name}",
                request_serializer=lambda message: message.SerializeToString(),
                response_deserializer=answer.FromString,
            )
            for name, answer in _ANSWERS.items()
        }

    def ask(self, method: str, request: Any, timeout: float, metadata: list[tuple[str, str]]) -> Any:
        """Begins a call and returns it as grpc has it: a future, a context and perhaps an error."""
        return self._methods[method].future(request, timeout=timeout, metadata=metadata)

    def check_health(self, on_end: Callable[[Any], None]) -> None:
        """Starts a health check, unless the channel is closed."""
        with suppress(ValueError):
            check = self.channel.unary_unary("/grpc.health.v1.Health/Check")
            check.future(b"", timeout=_PROBE_TIMEOUT).add_done_callback(on_end)

    def note_answer(self) -> None:
        self.answered_at = time.monotonic()
        self.misses = 0


class Nodes:
    """The nodes that a target names. Its methods may be called from any thread."""

    def __init__(self, addresses: list[str], credentials: Credentials, background: Background) -> None:
        self.credentials = credentials
        self.background = background
        self.calls: set[object] = set()  # that are under way
        self.delays = DelayMonitor(background, lambda: bool(self.calls))
        self.retry_budget = RetryBudget()
        self.decided_at = 0.0  # when a call was last answered, and not only a probe
        self._turns = itertools.count()
        self._lock = threading.Lock()  # guards changes of Node.avoided, and new connections
        self.all = [Node(address, credentials) for address in addresses]
        for node in self.all:  # the first call of each finds a connection
            self._probe(node)
            self._watch(node)
            if len(self.all) > 1:
                self._poll_later(node)

    def pick(self, excluded: Container[Node]) -> Node | None:
        """Returns the next node in turn, if possible one that answers. None: all are excluded."""
        self.refresh_credentials()
        candidates = [node for node in self.all if node not in excluded]
        best = [n for n in candidates if not n.avoided] or [n for n in candidates if not n.unreachable] or candidates
        return best[next(self._turns) % len(best)] if best else None

    def refresh_credentials(self) -> None:
        """Picks up a replaced token or certificate."""
        if self.credentials.refresh():
            self._connect_again()

    def note_miss(self, node: Node) -> None:
        """Counts a call that the node did not answer."""
        node.misses += 1
        if node.misses >= _MAX_MISSES:
            self.avoid(node)

    def avoid(self, node: Node) -> None:
        """Leaves the node to probes until it answers one."""
        with self._lock:
            if node.avoided:
                return
            node.avoided = True
        self._later(lambda: self._probe(node))

    def close(self) -> None:
        for node in self.all:
            node.channel.close()

    def _probe(self, node: Node) -> None:
        """Asks whether the node serves. Calls leave it out until it says so."""

        def ended(call: Any) -> None:
            code = call.code()
            if code is grpc.StatusCode.CANCELLED:  # the channel was closed
                return
            node.unreachable = code in _SILENT
            if node.unreachable or _is_not_serving(call):
                node.avoided = True
                self._later(lambda: self._probe(node))
            else:
                node.note_answer()
                node.avoided = False

        node.check_health(ended)

    def _poll_later(self, node: Node) -> None:
        """Notices when the cluster sets the node aside. Reading the watch instead would need a thread for each node."""

        def ended(call: Any) -> None:
            if _is_not_serving(call):
                self.avoid(node)
            self._poll_later(node)

        self.background.call_at(time.monotonic() + _POLL_EVERY, lambda: node.check_health(ended))

    def _watch(self, node: Node) -> None:
        """Keeps a call open that ends when the node shuts down. Without one grpc starts a thread for each call."""

        def ended() -> None:
            if watch.code() is not grpc.StatusCode.CANCELLED:  # as it is when the channel was closed
                self.avoid(node)
            self._later(lambda: self._watch(node))

        try:
            watch = node.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", wait_for_ready=True)
        except ValueError:  # the channel is closed
            return
        node.watch = watch  # grpc cancels a call that nobody refers to
        watch.add_callback(ended)

    def _later(self, function: Callable[[], None]) -> None:
        self.background.call_at(time.monotonic() + _PROBE_EVERY, function)

    def _connect_again(self) -> None:
        """Makes new connections with new certificates. The old ones stay open for the calls under way."""
        with self._lock:
            old = [node.channel for node in self.all]
            for node in self.all:
                node.connect(self.credentials)
        self.background.call_at(time.monotonic() + _CLOSE_AFTER, lambda: [channel.close() for channel in old])


def _is_not_serving(health_check: Any) -> bool:
    return health_check.code() is grpc.StatusCode.OK and health_check.result() != _SERVING
