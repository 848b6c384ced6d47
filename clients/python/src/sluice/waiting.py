"""Which slow calls may wait for a second, instead of failing closed after the default timeout.

A slow call can't tell one sick node from an outage, so the client pings the nodes. A node confirms that waiting is
worthwhile if it is neither overloaded nor cut off, and all members recognize idempotency keys.
"""

import math
import threading
import time
from concurrent.futures import Future
from functools import partial
from typing import Any

import grpc

from .deadline import Deadline
from .host import rng
from .node import Node
from .nodes import Nodes
from .v1 import liveness_pb2

#: A call is slow after this many seconds, not counting delays of this process.
SLOW_AFTER = 0.02
#: A connection has 512 streams, and renewals and pings need some of them.
MAX_WAITING_CALLS = 400

_PING_INTERVAL = 0.01
_PING_TIMEOUT = 1.0
_PINGED_NODES = 3
_PAUSE_AFTER_NO = 0.25  # so that pings add little load to an overloaded node
_OVERLOADED_FOR = 1.0  # after a rejection


class Liveness:
    """Pings nodes on behalf of all slow calls. Its methods may be called from any thread.

    Pings never change the health of a node, because a node that responds to them may still fail to serve calls.
    """

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._lock = threading.Lock()  # guards what follows
        self._in_flight: set[Node] = set()
        self._pinged_at = -math.inf

    def confirmed_by(self, since: float) -> list[Node]:
        """Returns the nodes that have confirmed since then that waiting is worthwhile."""
        return [node for node in self._nodes.all if node.confirmed_at > since]

    def is_unknown(self, since: float) -> bool:
        """Reports whether no node has confirmed since then, but one still may."""
        return (bool(self._in_flight) or self._pinged_at < since) and not self.confirmed_by(since)

    def ping(self, since: float) -> None:
        """Pings a few nodes, unless one has confirmed since then or they were pinged a moment ago."""
        now = time.monotonic()
        with self._lock:
            if now < self._pinged_at + _PING_INTERVAL or self.confirmed_by(since):
                return
            idle = [node for node in self._nodes.all if node not in self._in_flight and now >= node.pings_paused_until]
            chosen = sorted(idle, key=lambda node: (node.avoided, rng.random()))[:_PINGED_NODES]
            self._in_flight.update(chosen)
            self._pinged_at = now
        for node in chosen:
            try:
                call = node.ask("Ping", liveness_pb2.PingRequest(), _PING_TIMEOUT, self._nodes.credentials.metadata(""))
            except ValueError:  # the client is closed
                return
            call.add_done_callback(partial(self._ended, node))

    def _ended(self, node: Node, call: Any) -> None:
        if call.code() is grpc.StatusCode.OK and call.result().worth_waiting:
            node.confirmed_at = time.monotonic()
        elif call.code() in (grpc.StatusCode.OK, grpc.StatusCode.UNIMPLEMENTED):
            node.pings_paused_until = time.monotonic() + _PAUSE_AFTER_NO
        with self._lock:
            self._in_flight.remove(node)


class WaitingRoom:
    """Lets a limited number of calls wait. Its methods may be called from any thread."""

    def __init__(self, nodes: Nodes) -> None:
        self.liveness = Liveness(nodes)
        self._rejected_at = -math.inf
        self._lock = threading.Lock()  # guards what follows
        self._calls = 0

    def admit(self, deadline: Deadline, result: Future[Any], capacity: int = MAX_WAITING_CALLS) -> bool:
        """Extends the deadline fully if the call may wait, and reports whether it is waiting.

        The call keeps its place until `result` is done.
        """
        if deadline.is_full:
            return True
        with self._lock:
            if self._calls >= capacity or not self.liveness.confirmed_by(deadline.begun):
                return False
            self._calls += 1
        deadline.extend_fully()
        result.add_done_callback(self._leave)
        return True

    def admit_lookup(self, deadline: Deadline, result: Future[Any]) -> bool:
        """Is `admit` for a key lookup. A flood of unknown keys must leave room for other calls."""
        return self.admit(deadline, result, MAX_WAITING_CALLS // 2)

    def admit_queued(self, deadline: Deadline, result: Future[Any]) -> bool:
        """Is `admit` for a call that hasn't been sent, and so can only learn of overload from other calls."""
        return time.monotonic() > self._rejected_at + _OVERLOADED_FOR and self.admit(deadline, result)

    def note_rejection(self) -> None:
        """Notes that a node has rejected a call because it is overloaded."""
        self._rejected_at = time.monotonic()

    def is_empty(self) -> bool:
        return self._calls == 0

    def _leave(self, _: object) -> None:
        with self._lock:
            self._calls -= 1
