"""One call of the limiter, which may take several tries at several nodes within its timeout.

try ── answer ──────────────────────────────▶ done
  ├── connection failed ─ another node, now ─▶ try    (no node is left: after a pause)
  ├── UNAVAILABLE ─ a short pause ───────────▶ try    at another node if there is one
  ├── overloaded ────────────────────────────▶ done   unless a try in flight gets an answer
  └── silence ─ another node ────────────────▶ try    and the first answer counts

Silence and the timeout are measured without the delays of this process. Each try gives gRPC the latest time to which
the timeout can grow, so that no request has to be sent again, and a timer ends the call earlier if nothing delayed it.
The node is told that earlier time in metadata, so that it counts nothing afterwards.

A call with a WaitingRoom asks to enter it whenever it is about to retry or give up. If it is admitted, its timeout
grows to that latest time at once, and it sends a new try that tells the node so.
"""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

import grpc

from .deadline import Deadline, Stopwatch
from .errors import Overloaded, SluiceError, Undecided, from_call, undecided
from .nodes import Node, Nodes
from .retry_budget import RetryBudget
from .v1 import rate_limiter_pb2 as pb
from .waiting import SLOW_AFTER, WaitingRoom

# How long a node may be silent before another is asked too: a third of the time left, within these bounds. A node that
# answers other calls meanwhile has the longer time: it is probably waiting for the key's leader, as another node would.
# Also, nodes of 0.3.0 ignore the idempotency key and count both tries.
_MIN_SILENCE = 0.04
_MAX_SILENCE = 0.5
# A process that is always busy must leave a frozen node too. Once the timer of DelayMonitor has run this often, gRPC's
# thread has had its turns as well, and delay no longer explains that a node answers nothing at all.
_SILENT_TICKS = 50
_MIN_ALARM = 0.001
# The pause after a node could not decide. It doubles each time.
_MIN_PAUSE = 0.002
_MAX_PAUSE = 0.1
# A node gives up just before the timeout. A retry with less time than this could count, but hardly respond in time.
_MIN_RETRY_TIME = 0.005
# Metadata with the milliseconds until the call gives up, if that is before gRPC's deadline.
_TIMEOUT = "x-sluice-timeout-ms"
# Metadata with the milliseconds until the call gives up or asks another node. A node stops waiting for a key lookup
# before then. Otherwise a new key could pass by fail-open, or be counted twice by nodes of 0.3.0.
_PATIENCE = "x-sluice-patience-ms"


class _Phase(Enum):
    """A try from an earlier phase can still decide the call, but its failure or silence causes no further try."""

    NORMAL = auto()
    WAITING = auto()  # the call has sent a try since it entered the waiting room
    LOOKUP = auto()  # the call has sent its last try, which waits for a key lookup


@dataclass(eq=False, slots=True)
class _Try:
    node: Node
    rpc: Any
    phase: _Phase
    stopwatch: Stopwatch
    expires: float  # when the node was told to give up
    silence: float | None  # after which another node is called too; None: never


class Call:
    """A call that is under way. `future` gets the answer, a protobuf message, or a SluiceError.

    With `once` each node is asked once at most, as the caller tries again by itself. With a `budget`, each try
    that follows silence or a node's UNAVAILABLE takes a token from it. With `fails_closed` the call waits as long as it
    has told a node, which could otherwise count a request that was rejected. Only checks and acquisitions can have a
    `waiting_room`.
    """

    def __init__(
        self,
        nodes: Nodes,
        method: str,
        request: Any,
        deadline: Deadline,
        request_id: str = "",
        once: bool = False,
        budget: RetryBudget | None = None,
        fails_closed: bool = False,
        waiting_room: WaitingRoom | None = None,
    ) -> None:
        self.future: Future[Any] = Future()
        #: A node may have carried out a try whose answer did not arrive. Read it when `future` is done.
        self.lost = False
        self._nodes = nodes
        self._method = method
        self._request = request
        self._deadline = deadline
        self._metadata = nodes.credentials.metadata(request_id)
        self._once = once
        self._budget = budget
        self._fails_closed = fails_closed
        self._room = waiting_room
        self._lock = threading.RLock()  # guards what follows
        self._phase = _Phase.NORMAL
        self._tries: dict[Node, _Try] = {}  # in flight
        self._failed: set[Node] = set()  # not asked again before a pause
        self._pause = 0.0
        self._free_tries = 1  # that need no token: the first, and one for each failed connection
        self._error: SluiceError | None = None  # of the last try that failed
        self._rejection: Overloaded | None = None  # no further try begins once it is set
        self._timed = False  # an alarm is set for the deadline
        self._lookup_denial: Any = None  # the result, unless a node finishes the key lookup in time
        nodes.calls.add(self)
        if budget is not None:
            budget.begin_call()
            self.future.add_done_callback(lambda _: budget.end_call())
        self._start()
        self.future.add_done_callback(self._cancel_tries)

    def _start(self) -> None:
        now = time.monotonic()
        with self._lock:
            sent = self._begin_waiting(now) if self._deadline.is_full else self._next_try(now)
        if sent is None:
            return
        self._listen(sent)
        if self._room is None:
            self._set_alarm(sent)
        else:  # a call that ends quickly needs only this one alarm
            self._call_at(self._deadline.begun + SLOW_AFTER, lambda: self._slow(sent))

    def _slow(self, first: _Try) -> None:
        if not self.future.done():
            self._ping_if_slow()
            self._set_alarm(first)

    def _ping_if_slow(self) -> None:
        if self.future.done():
            return
        now = time.monotonic()
        left = SLOW_AFTER - self._deadline.elapsed(now)
        if left > _MIN_ALARM:
            self._call_at(now + left, self._ping_if_slow)
        else:
            self._ping()

    def _ping(self) -> None:
        if self._room is not None and self._rejection is None:
            self._room.liveness.ping(self._deadline.begun)

    def _retry(self, phase: _Phase) -> None:
        """Sends another try, unless the call has left the phase that needed one."""
        with self._lock:
            if self.future.done() or phase is not self._phase or self._lookup_denial is not None:
                return
            if self._rejection is not None:
                self._fail_unless_trying()
                return
            now = time.monotonic()
            sent = self._begin_waiting(now) if self._enter_room() else self._next_try(now)
        if sent is not None:
            self._listen(sent)
            self._set_alarm(sent)

    def _next_try(self, now: float) -> _Try | None:
        """Calls the next node. If all have failed, it does so after a pause. The lock must be held."""
        left = self._deadline.left(now)
        node = self._pick() if left > 0 else None
        if node is not None:
            if self._pay_for_try():
                return self._send(node, now, left)
            self._wait_for_token(now, left)
        elif left > 0 and self._failed and not self._once:
            self._failed.clear()
            if not self._tries:  # all nodes have failed, which no delay explains
                self._deadline.stop_extending()
            self._try_after_pause()
        else:
            self._fail_unless_trying()
        return None

    def _pick(self) -> Node | None:
        excluded = {*self._tries, *self._failed}
        if self._phase is _Phase.WAITING and (live := [n for n in self._live_nodes() if n not in excluded]):
            return random.choice(live)
        return self._nodes.pick(excluded)

    def _live_nodes(self) -> list[Node]:
        """Returns the nodes that have confirmed the wait, if possible without those that are avoided."""
        assert self._room is not None
        nodes = self._room.liveness.confirmed_by(self._deadline.begun)
        return [node for node in nodes if not node.avoided] or nodes

    def _enter_room(self) -> bool:
        """Reports whether the call may wait, and has yet to send a try that says so. The lock must be held."""
        if self._room is None or self._phase is not _Phase.NORMAL or self._rejection is not None:
            return False
        return self._room.admit(self._deadline, self.future) and self._has_time()

    def _has_time(self) -> bool:
        return self._deadline.left(time.monotonic()) >= _MIN_RETRY_TIME

    def _begin_waiting(self, now: float) -> _Try | None:
        """Sends a try with the extended timeout as soon as a live node is free. The lock must be held.

        It needs no token, because one sick node of three slows down more calls than the budget covers.
        """
        node = min(self._live_nodes(), key=lambda node: (node in self._tries, node in self._failed, random.random()))
        if (earlier := self._tries.get(node)) is not None:
            if now < earlier.expires:
                self._retry_at(min(earlier.expires, now + _MAX_PAUSE))
                return None
            del self._tries[node]
            self.lost = True
            earlier.rpc.cancel()
        self._phase, self._pause, self._free_tries = _Phase.WAITING, 0.0, 0
        self._failed.clear()
        self._retry_at(self._deadline.limit)  # ends the call if no try is left to do so
        return self._send(node, now, self._deadline.left(now))

    def _wait_for_lookup(self, node: Node, room: WaitingRoom) -> None:
        """Repeats the request at the node that is looking its key up, or ends the call with that node's denial."""
        with self._lock:
            if self.future.done():
                return
            now, deadline, sent = time.monotonic(), self._deadline, None
            unknown = room.liveness.is_unknown(deadline.begun)  # read first, as a confirmation can arrive at any time
            if self._rejection is None and room.admit_lookup(deadline, self.future) and self._has_time():
                self._phase = _Phase.LOOKUP
                sent = self._send(node, now, deadline.left(now))
            elif self._rejection is None and unknown and deadline.left(now) > 0:
                self._ping()
                self._call_at(now + _MIN_PAUSE, lambda: self._wait_for_lookup(node, room))
            else:
                self._fail()
        if sent is not None:
            self._listen(sent)

    def _send(self, node: Node, now: float, left: float) -> _Try | None:
        """Sends a try, and tells the node how much time it has. The lock must be held."""
        stopwatch = Stopwatch(self._nodes.delays, now)
        others = len(self._nodes.all) > len(self._tries) + len(self._failed) + 1
        silence = min(max(left / 3, _MIN_SILENCE), _MAX_SILENCE)
        # The tries from before the wait are about to end, which frees their nodes.
        others = others or self._phase is _Phase.WAITING and len(self._nodes.all) > 1
        hedges = others and silence < left and self._phase is not _Phase.LOOKUP
        metadata = [*self._metadata, (_PATIENCE, str(max(0, int(1000 * (silence if hedges else left)))))]
        expires = self._deadline.limit
        # If this process is lagging, a node on the same machine is short of CPU time too.
        if now + left < expires - _MIN_ALARM and not self._nodes.delays.is_lagging(now):
            expires = now + left
            metadata.append((_TIMEOUT, str(max(1, int(1000 * left)))))
        try:
            rpc = node.ask(self._method, self._request, self._deadline.limit - now, metadata)
        except ValueError:  # the channel is closed
            self._end(undecided("the client is closed", "CANCELLED"))
            return None
        sent = self._tries[node] = _Try(node, rpc, self._phase, stopwatch, expires, silence if hedges else None)
        return sent

    def _listen(self, sent: _Try) -> None:
        sent.rpc.add_done_callback(lambda _: self._ended(sent))
        if sent.phase is not _Phase.NORMAL and self.future.cancelled():  # the caller left while it was being sent
            sent.rpc.cancel()

    def _set_alarm(self, sent: _Try) -> None:
        if (silence := sent.silence) is not None:
            self._call_at(sent.stopwatch.begun + silence, lambda: self._silent(sent, silence))
        else:
            self._time()

    def _pay_for_try(self) -> bool:
        """Reports whether the budget allows another try. The lock must be held."""
        if self._free_tries > 0:
            self._free_tries -= 1
            return True
        return self._budget is None or self._budget.take()

    def _wait_for_token(self, now: float, left: float) -> None:
        """Leaves the call to its tries in flight, until it gets a token or may wait. The lock must be held."""
        if self._room is not None:
            self._ping()
            self._retry_at(now + max(min(_MAX_PAUSE, left), _MIN_ALARM))
        elif self._tries:
            self._retry_at(now + _MAX_PAUSE)
        else:
            self._fail()

    def _silent(self, sent: _Try, silence: float) -> None:
        """Asks another node too if this one has not answered in time."""
        if self.future.done():
            return
        self._time()
        node, stopwatch = sent.node, sent.stopwatch
        if self._tries.get(node) is not sent:
            return
        now = time.monotonic()
        answers_others = node.answered_at > stopwatch.begun
        left = (_MAX_SILENCE if answers_others else silence) - stopwatch.elapsed(now)
        if left > 0 and (answers_others or stopwatch.ticks() < _SILENT_TICKS):
            self._call_at(now + max(left, _MIN_ALARM), lambda: self._silent(sent, silence))
            return
        if not answers_others:
            self._nodes.note_miss(node)
        self._retry(sent.phase)

    def _time(self) -> None:
        """Sets the alarm for the deadline, once. Most calls have ended before they need one."""
        if not self._timed:
            self._timed = True
            self._expire()

    def _expire(self) -> None:
        """Ends the call if its time is over, and otherwise looks again later."""
        now = time.monotonic()
        left = self._deadline.left(now)
        # At the limit gRPC ends the tries itself, and still delivers a response that has arrived but was not read yet.
        if self.future.done() or now + left >= self._deadline.limit - _MIN_ALARM:
            return
        if left > 0:
            self._call_at(now + max(left, _MIN_ALARM), self._expire)
            return
        with self._lock:
            if self._deadline.is_full or self._lookup_denial is not None:  # no longer this alarm's job
                return
            if not self._enter_room():
                promised = any(sent.expires >= self._deadline.limit for sent in self._tries.values())
                if not (self._fails_closed and promised):
                    self._fail()
                return
        self._retry(_Phase.NORMAL)

    def _ended(self, sent: _Try) -> None:
        """Takes the result of a try. grpc calls it once for each, in a thread of its own or in that of _listen."""
        if sent.rpc.code() is grpc.StatusCode.OK:
            self._answered(sent, sent.rpc.result())
            return
        error, from_node = from_call(sent.rpc)
        with self._lock:
            if not self._forget(sent) or self.future.done():
                return
            retries = self._handle_error(sent, error, from_node)
            if sent.phase is _Phase.LOOKUP:
                self._fail()
            elif sent.phase is not self._phase and (self._rejection is not None or not self._has_time()):
                self._fail_unless_trying()  # no retry follows, and this try may have outlasted the later ones
        if retries:
            self._retry(sent.phase)

    def _forget(self, sent: _Try) -> bool:
        """Removes a try that has ended. Returns False if another one has replaced it. The lock must be held."""
        if self._tries.get(sent.node) is not sent:
            return False
        del self._tries[sent.node]
        return True

    def _answered(self, sent: _Try, response: Any) -> None:
        sent.node.note_answer()
        self._nodes.decided_at = sent.node.answered_at
        with self._lock:
            replaced = not self._forget(sent)
            if self._room is None or not _is_lookup_pending(response) or sent.phase is _Phase.LOOKUP:
                self._end(response)
                return
            if replaced or self._lookup_denial is not None:
                return
            self._lookup_denial = response
        self._wait_for_lookup(sent.node, self._room)

    def _handle_error(self, sent: _Try, error: SluiceError, from_node: bool) -> bool:
        """Returns whether to retry at once. The lock must be held."""
        if isinstance(error, Overloaded):  # another node would only forward the call to the same holder
            sent.node.note_answer()
            self._error = self._rejection = error
            if self._room is not None:
                self._room.note_rejection()
            self._fail_unless_trying()
            return False
        self.lost = self.lost or isinstance(error, Undecided) and not never_sent(error)
        if error.status == "UNAVAILABLE":
            return self._handle_unavailable(sent, error, from_node)
        if error.status == "DEADLINE_EXCEEDED":
            return self._handle_timeout(sent, error, from_node)
        sent.node.note_answer()
        if not isinstance(error, Undecided):
            self._end(error)
        elif sent.phase is self._phase:
            self._fail(error)
        return False

    def _handle_unavailable(self, sent: _Try, error: SluiceError, from_node: bool) -> bool:
        self._error = error
        if not from_node:
            self._nodes.avoid(sent.node)
        if sent.phase is not self._phase:
            return False
        self._failed.add(sent.node)
        if not from_node:
            self._free_tries += 1
        elif not self._once:
            self._ping()
            self._try_after_pause()
            return False
        return True

    def _handle_timeout(self, sent: _Try, error: SluiceError, from_node: bool) -> bool:
        node, begun = sent.node, sent.stopwatch.begun
        if from_node:
            node.note_answer()
        elif node.answered_at < begun and self._nodes.decided_at > begun + _MAX_SILENCE:
            self._nodes.note_miss(node)  # others were heard, however busy this process is
        if sent.phase is not self._phase:
            return False
        if self._enter_room():
            return True
        if from_node:
            self._fail(error)
        else:
            self._fail_unless_trying()
        return False

    def _try_after_pause(self) -> None:
        """Lets the nodes have a little time. The lock must be held."""
        self._pause = min(max(2 * self._pause, _MIN_PAUSE), _MAX_PAUSE)
        now = time.monotonic()
        pause, left = self._pause * random.uniform(0.5, 1), self._deadline.left(now)
        self._retry_at(now + (pause if left - pause >= _MIN_RETRY_TIME else left))

    def _retry_at(self, when: float) -> None:
        phase = self._phase
        self._call_at(when, lambda: self._retry(phase))

    def _call_at(self, when: float, function: Callable[[], None]) -> None:
        self._nodes.background.call_at(when, function, unless_done=self.future)

    def _fail_unless_trying(self) -> None:
        """Fails unless a try is in flight. For a waiting call, shorter tries don't count. The lock must be held."""
        if all(self._deadline.is_full and sent.expires < self._deadline.limit for sent in self._tries.values()):
            self._fail(self._rejection)

    def _fail(self, error: SluiceError | None = None) -> None:
        """Ends the call with the denial for a pending lookup, or else with an error. The lock must be held."""
        self._end(self._lookup_denial or error or self._error or self._no_answer())

    def _end(self, result: Any) -> None:
        """Ends the call with an answer or an error, unless it has ended. The lock must be held."""
        self.lost = self.lost or bool(self._tries)
        try:
            if isinstance(result, SluiceError):
                self.future.set_exception(result)
            else:
                self.future.set_result(result)
        except InvalidStateError:  # its caller has given up, or another node was faster
            pass

    def _cancel_tries(self, _: object) -> None:
        self._nodes.calls.discard(self)
        for sent in list(self._tries.values()):
            sent.rpc.cancel()

    def _no_answer(self) -> SluiceError:
        patience = round(1000 * self._deadline.granted(time.monotonic()))
        text = f"no answer within {patience} ms" if patience > 0 else "the time was over before a node could be asked"
        return undecided(text, "DEADLINE_EXCEEDED")


def _is_lookup_pending(response: Any) -> bool:
    """Reports whether a check or an acquisition was denied because a key is still being looked up."""
    if isinstance(response, pb.CheckResponse):
        return response.decision.reason == pb.REASON_LOOKUP_PENDING
    if isinstance(response, pb.AcquireResponse):
        return response.reason == pb.REASON_LOOKUP_PENDING
    parts = response.decisions if isinstance(response, pb.CheckAllResponse) else response.results
    return any(part.reason == pb.REASON_LOOKUP_PENDING for part in parts)


def never_sent(error: SluiceError) -> bool:
    """Reports whether grpc had no connection for the request."""
    return error.status == "UNAVAILABLE" and ("failed to connect" in str(error) or "connections to all" in str(error))
