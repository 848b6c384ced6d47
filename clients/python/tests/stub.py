"""Nodes whose calls a test answers by hand, and a clock that it moves by hand. No thread or socket is involved."""

import heapq
import itertools
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from typing import Any, Literal

import grpc
import pytest
from google.rpc import error_details_pb2, status_pb2

from sluice import SyncSluice
from sluice.fake import _Limiter
from sluice.jobs import Check
from sluice.v1 import rate_limiter_pb2 as pb
from sluice.v1.liveness_pb2 import PingRequest


class Clock:
    """Stands in for the module `time`, and for the client's background thread."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.cpu = 0.0
        self._timers: list[tuple[float, int, Callable[[], object]]] = []
        self._numbers = itertools.count()

    def monotonic(self) -> float:
        return self.now

    def process_time(self) -> float:
        return self.cpu

    def call_at(self, when: float, function: Callable[[], object], unless_done: object = None) -> None:
        heapq.heappush(self._timers, (when, next(self._numbers), function))

    def call_later(self, delay: float, function: Callable[[], object]) -> None:
        self.call_at(self.now + delay, function)

    def call_soon(self, function: Callable[[], object]) -> None:
        function()

    def wait(self, start: Callable[[], Future[Any]]) -> Any:
        return start().result()

    def start(self) -> None:
        pass

    def run(self, work: Coroutine[Any, Any, Any]) -> None:
        work.close()  # these tests have no leases

    def idle(self, seconds: float, cpu_share: float = 0.0) -> None:
        """Lets time pass while all timers are on time."""
        end = self.now + seconds
        while self._timers and self._timers[0][0] <= end:
            when, _, function = heapq.heappop(self._timers)
            self._move_to(when, cpu_share)
            function()
        self._move_to(end, cpu_share)

    def stall(self, seconds: float) -> None:
        """Lets time pass while no thread of the client runs, and then runs the timers that are overdue."""
        self.now += seconds
        self.idle(0)

    def _move_to(self, when: float, cpu_share: float) -> None:
        self.cpu += cpu_share * max(when - self.now, 0)
        self.now = max(when, self.now)


class Try:
    """A call of gRPC that a node has received."""

    def __init__(self, node: str, request: Any, timeout: float, metadata: list[tuple[str, str]]) -> None:
        self.node, self.request, self.timeout, self.metadata = node, request, timeout, dict(metadata)
        self._code: grpc.StatusCode | None = None
        self._result: Any = None
        self._details = "told to fail"
        self._status: status_pb2.Status | None = None
        self._ended: Future[None] = Future()

    def allow(self, remaining: int = 0) -> None:
        self._answer(allowed=True, remaining=remaining)

    def deny(self) -> None:
        self._answer(reason=pb.REASON_RATE_LIMITED, retry_after_ms=60_000)

    def reject(self) -> None:
        """Responds as an overloaded node does."""
        self._code = grpc.StatusCode.UNAVAILABLE
        self._status = status_pb2.Status(code=self._code.value[0], message="the node is overloaded")
        self._status.details.add().Pack(
            error_details_pb2.ErrorInfo(domain="sluice", reason="SERVICE_UNAVAILABLE", metadata={"cause": "overloaded"})
        )
        self._ended.set_result(None)

    def end(self, code: grpc.StatusCode, message_of_node: str = "") -> None:
        if self._code is None:
            self._code = code
            self._status = status_pb2.Status(code=code.value[0], message=message_of_node) if message_of_node else None
            self._ended.set_result(None)

    def fail(self, code: grpc.StatusCode, details: str) -> None:
        """Ends with an error of gRPC itself. Unlike a node's error, it has no status in its metadata."""
        self._details = details
        self.end(code)

    def respond(self, response: Any) -> None:
        self._result = response
        self.end(grpc.StatusCode.OK)

    def _answer(self, **fields: Any) -> None:
        self.respond(pb.CheckResponse(decision=pb.Decision(limit=10**6, exactness=pb.EXACTNESS_EXACT, **fields)))

    def code(self) -> grpc.StatusCode | None:
        return self._code

    def result(self) -> Any:
        return self._result

    def details(self) -> str:
        return self._details

    def trailing_metadata(self) -> list[tuple[str, bytes]]:
        return [("grpc-status-details-bin", self._status.SerializeToString())] if self._status else []

    def add_done_callback(self, function: Callable[[Try], object]) -> None:
        self._ended.add_done_callback(lambda _: function(self))

    def cancel(self) -> None:
        self.end(grpc.StatusCode.CANCELLED)


class Stub:
    """A client that by default fails open, with three nodes that answer nothing by themselves."""

    def __init__(
        self,
        monkeypatch: pytest.MonkeyPatch,
        timeout: float | None = 0.05,
        fail: Literal["closed", "open"] = "open",
        target: str = "a:7070,b:7070,c:7070",
    ) -> None:
        self.clock = clock = Clock()
        self.tries: list[Try] = []
        self.pings: list[Try] = []
        for module in ("batch", "call", "client", "deadline", "engine", "jobs", "node", "nodes", "queues", "waiting"):
            monkeypatch.setattr(f"sluice.{module}.time", clock)
        monkeypatch.setattr("sluice.engine.open_engines", set())
        monkeypatch.setattr("sluice.members.Members.refresh", lambda _: None)
        monkeypatch.setattr("sluice.engine.Background", lambda: clock)
        monkeypatch.setattr("sluice.client.Credentials", lambda *_: _Limiter(None, None))
        self.limiter = SyncSluice(target, fail=fail, timeout=timeout)
        self.engine = self.limiter._engines.get()
        for node in self.engine.nodes.all:
            monkeypatch.setattr(node, "ask", lambda _, *call, to=node.address: self._ask(to, *call))
        clock.idle(2)  # the first calls of a process have a longer timeout

    def check(self, key: str = "busy", cost: int = 1) -> Future[Any]:
        return Check(self.engine, [pb.CheckRequest(key=key, cost=cost)], "", self.limiter._open).begin()

    def open_tries(self) -> list[Try]:
        return [sent for sent in self.tries if sent.code() is None]

    def _ask(self, node: str, request: Any, timeout: float, metadata: list[tuple[str, str]]) -> Try:
        sent = Try(node, request, timeout, metadata)
        (self.pings if isinstance(request, PingRequest) else self.tries).append(sent)
        self.clock.call_later(timeout, lambda: sent.end(grpc.StatusCode.DEADLINE_EXCEEDED))
        return sent
