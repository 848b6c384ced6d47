"""One call of the limiter, which may take several tries at several nodes within its timeout.

try ── answer ──────────────────────────────▶ done
  ├── connection failed ─ another node, now ─▶ try    (no node is left: after a pause)
  ├── UNAVAILABLE ─ a short pause ───────────▶ try    at another node if there is one
  ├── overloaded ────────────────────────────▶ done   unless a try in flight gets an answer
  └── silence ─ another node ────────────────▶ try    and the first answer counts

Silence and the timeout are measured without the delays of this process. gRPC's deadline leaves room for those, so a
timer ends the call if nothing delayed it.

Most checks never become a Call: their first try is part of a batch or blocks its thread, and succeeds. Otherwise a Call
takes that try over.

A call with a WaitingRoom asks to enter it whenever it is about to retry or give up. If it is admitted, its timeout
grows to gRPC's deadline at once, and it sends a new try that tells the node so.
"""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, InvalidStateError
from typing import Any

from .deadline import Deadline
from .errors import Overloaded, SluiceError, Undecided, undecided
from .host import rng
from .node import Node
from .nodes import Nodes
from .retry_budget import RetryBudget
from .tries import MAX_SILENCE, MIN_ALARM, SILENT_TICKS, Phase, Reply, Try, is_lookup_pending, plan
from .waiting import SLOW_AFTER, WaitingRoom

# The pause after a node could not decide. It doubles each time.
_MIN_PAUSE = 0.002
_MAX_PAUSE = 0.1
# A node gives up just before the timeout. A retry with less time than this could count, but hardly respond in time.
_MIN_RETRY_TIME = 0.005


class Call:
    """A call that is under way. `future` gets the answer, a protobuf message, or a SluiceError.

    With `once` each node is asked once at most, as the caller tries again by itself. With a `budget`, each try
    that follows silence or a node's UNAVAILABLE takes a token from it. With `fails_closed` the call waits as long as it
    has told a node, which could otherwise count a request that was rejected. Only checks and acquisitions can have a
    `waiting_room`. The leader of `partition` is tried first.

    `first` is a try that has been sent already, and whose sender has called `budget.begin_call`. It can come with the
    `future` that its caller waits for.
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
        partition: int | None = None,
        first: Try | None = None,
        future: Future[Any] | None = None,
    ) -> None:
        self.future: Future[Any] = Future() if future is None else future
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
        self._partition = partition
        self._lock = threading.RLock()  # guards what follows
        self._phase = Phase.NORMAL
        self._tries: dict[Node, Try] = {}  # in flight
        self._failed: set[Node] = set()  # not asked again before a pause
        self._pause = 0.0
        self._free_tries = 1  # that need no token: the first, and one for each failed connection
        self._error: SluiceError | None = None  # of the last try that failed
        self._rejection: Overloaded | None = None  # no further try begins once it is set
        self._timed = False  # an alarm is set for the deadline
        self._lookup_denial: Any = None  # the result, unless a node finishes the key lookup in time
        self._skipped_lookup: Any = None  # the same, from a try that didn't wait for the lookup at all
        self._lookup_node: Node | None = None  # that gave it, until it is called again
        nodes.calls.add(self)
        if first is None:
            if budget is not None:
                budget.begin_call()
            self._start()
        else:
            self._tries[first.node], self._free_tries = first, 0
            self._follow_first(first)
        self.future.add_done_callback(self._clean_up)

    def _start(self) -> None:
        now = time.monotonic()
        with self._lock:
            sent = self._begin_waiting(now) if self._deadline.is_full else self._next_try(now)
        if sent is not None:
            self._follow_first(sent)

    def _follow_first(self, sent: Try) -> None:
        self._listen(sent)
        if self._room is None:
            self._set_alarm(sent)
        else:  # a call that ends quickly needs only this one alarm
            self._call_at(self._deadline.begun + SLOW_AFTER, lambda: self._slow(sent))

    def _slow(self, first: Try) -> None:
        if not self.future.done():
            self._ping_if_slow()
            self._set_alarm(first)

    def _ping_if_slow(self) -> None:
        if self.future.done():
            return
        now = time.monotonic()
        left = SLOW_AFTER - self._deadline.elapsed(now)
        if left > MIN_ALARM:
            self._call_at(now + left, self._ping_if_slow)
        else:
            self._ping()

    def _ping(self) -> None:
        if self._room is not None and self._rejection is None:
            self._room.liveness.ping(self._deadline.begun)

    def _retry(self, phase: Phase) -> None:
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

    def _next_try(self, now: float) -> Try | None:
        """Calls the next node. If all have failed, it does so after a pause. The lock must be held."""
        left = self._deadline.left(now)
        node = self._pick() if left > 0 else None
        if node is not None:
            if self._pay_for_try():
                return self._send(node, now)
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
        node, self._lookup_node = self._lookup_node, None
        if node is not None:
            return node
        excluded = {*self._tries, *self._failed}
        if self._phase is Phase.WAITING and (live := [n for n in self._live_nodes() if n not in excluded]):
            leader = self._nodes.leader(self._partition)
            return leader if leader in live else rng.choice(live)
        return self._nodes.pick(excluded, self._partition)

    def _live_nodes(self) -> Sequence[Node]:
        """Returns the nodes that have confirmed the wait, if possible without those that are avoided."""
        assert self._room is not None
        nodes = self._room.liveness.confirmed_by(self._deadline.begun) or self._nodes.all  # they may have left
        return [node for node in nodes if not node.avoided] or nodes

    def _enter_room(self) -> bool:
        """Reports whether the call may wait, and has yet to send a try that says so. The lock must be held."""
        if self._room is None or self._phase is not Phase.NORMAL or self._rejection is not None:
            return False
        return self._room.admit(self._deadline, self.future) and self._has_time()

    def _has_time(self) -> bool:
        return self._deadline.left(time.monotonic()) >= _MIN_RETRY_TIME

    def _begin_waiting(self, now: float) -> Try | None:
        """Sends a try with the extended timeout as soon as a live node is free. The lock must be held.

        It needs no token, because one sick node of three slows down more calls than the budget covers.
        """
        leader = self._nodes.leader(self._partition)
        node = min(
            self._live_nodes(), key=lambda n: (n in self._tries, n in self._failed, n is not leader, rng.random())
        )
        if (earlier := self._tries.get(node)) is not None:
            if now < earlier.terms.expires:
                self._retry_at(min(earlier.terms.expires, now + _MAX_PAUSE))
                return None
            del self._tries[node]
            self.lost = True
            earlier.cancel()
        self._phase, self._pause, self._free_tries = Phase.WAITING, 0.0, 0
        self._failed.clear()
        self._retry_at(self._deadline.limit)  # ends the call if no try is left to do so
        return self._send(node, now)

    def _wait_for_lookup(self, node: Node, room: WaitingRoom) -> None:
        """Repeats the request at the node that is looking its key up, or ends the call with that node's denial."""
        with self._lock:
            if self.future.done():
                return
            now, deadline, sent = time.monotonic(), self._deadline, None
            unknown = room.liveness.is_unknown(deadline.begun)  # read first, as a confirmation can arrive at any time
            if self._rejection is None and room.admit_lookup(deadline, self.future) and self._has_time():
                self._phase = Phase.LOOKUP
                sent = self._send(node, now)
            elif self._rejection is None and unknown and deadline.left(now) > 0:
                self._ping()
                self._call_at(now + _MIN_PAUSE, lambda: self._wait_for_lookup(node, room))
            else:
                self._fail()
        if sent is not None:
            self._listen(sent)

    def _send(self, node: Node, now: float) -> Try | None:
        """Sends a try, and tells the node how much time it has. The lock must be held."""
        count = len(self._nodes.all)
        # The tries from before the wait are about to end, which frees their nodes.
        others = count > len(self._tries) + len(self._failed) + 1 or self._phase is Phase.WAITING and count > 1
        terms, metadata = plan(self._nodes, self._deadline, now, others and self._phase is not Phase.LOOKUP)
        try:
            rpc = node.ask(self._method, self._request, self._deadline.limit - now, self._metadata + metadata)
        except ValueError:  # the channel is closed
            self._end(undecided("the client is closed", "CANCELLED"))
            return None

        def listen(on_reply: Callable[[Reply], None]) -> None:
            rpc.add_done_callback(lambda _: on_reply(Reply.of(rpc)))

        sent = self._tries[node] = Try(node, terms, listen, rpc.cancel, self._phase)
        return sent

    def _listen(self, sent: Try) -> None:
        sent.listen(lambda reply: self._ended(sent, reply))
        if sent.phase is not Phase.NORMAL and self.future.cancelled():  # the caller left while it was being sent
            sent.cancel()

    def _set_alarm(self, sent: Try) -> None:
        if (silence := sent.terms.silence) is not None:
            self._call_at(sent.terms.stopwatch.begun + silence, lambda: self._silent(sent, silence))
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
            self._retry_at(now + max(min(_MAX_PAUSE, left), MIN_ALARM))
        elif self._tries:
            self._retry_at(now + _MAX_PAUSE)
        else:
            self._fail()

    def _silent(self, sent: Try, silence: float) -> None:
        """Asks another node too if this one has not answered in time."""
        if self.future.done():
            return
        self._time()
        node, stopwatch = sent.node, sent.terms.stopwatch
        if self._tries.get(node) is not sent:
            return
        now = time.monotonic()
        answers_others = node.answered_at > stopwatch.begun
        left = (MAX_SILENCE if answers_others else silence) - stopwatch.elapsed(now)
        if left > 0 and (answers_others or stopwatch.ticks() < SILENT_TICKS):
            self._call_at(now + max(left, MIN_ALARM), lambda: self._silent(sent, silence))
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
        if self.future.done() or now + left >= self._deadline.limit - MIN_ALARM:
            return
        if left > 0:
            self._call_at(now + max(left, MIN_ALARM), self._expire)
            return
        with self._lock:
            if self._deadline.is_full or self._lookup_denial is not None:  # no longer this alarm's job
                return
            if not self._enter_room():
                promised = any(sent.terms.expires >= self._deadline.limit for sent in self._tries.values())
                if not (self._fails_closed and promised):
                    self._fail()
                return
        self._retry(Phase.NORMAL)

    def _ended(self, sent: Try, reply: Reply) -> None:
        """Takes the result of a try, once for each, in a thread of grpc or in that of _listen."""
        response, error, from_node = reply
        if error is None:
            self._answered(sent, response)
            return
        sent.node.is_quick = False
        with self._lock:
            if not self._forget(sent) or self.future.done():
                return
            retries = self._handle_error(sent, error, from_node)
            if sent.phase is Phase.LOOKUP:
                self._fail()
            elif sent.phase is not self._phase and (self._rejection is not None or not self._has_time()):
                self._fail_unless_trying()  # no retry follows, and this try may have outlasted the later ones
        if retries:
            self._retry(sent.phase)

    def _forget(self, sent: Try) -> bool:
        """Removes a try that has ended. Returns False if another one has replaced it. The lock must be held."""
        if self._tries.get(sent.node) is not sent:
            return False
        del self._tries[sent.node]
        return True

    def _answered(self, sent: Try, response: Any) -> None:
        self._nodes.note_decision(sent.node, sent.terms.stopwatch.begun)
        if sent.skips_lookup and is_lookup_pending(response):
            self._repeat_for_lookup(sent, response)
            return
        with self._lock:
            replaced = not self._forget(sent)
            if self._room is None or not is_lookup_pending(response) or sent.phase is Phase.LOOKUP:
                self._end(response)
                return
            if replaced or self._lookup_denial is not None:
                return
            self._lookup_denial = response
        self._wait_for_lookup(sent.node, self._room)

    def _repeat_for_lookup(self, sent: Try, denial: Any) -> None:
        """Calls the node again, and lets it wait for the key's lookup this time. An unverified key never fails open."""
        with self._lock:
            self._skipped_lookup = denial
            if self._forget(sent) and sent.phase is self._phase:
                self._lookup_node = sent.node
                self._free_tries += 1
        self._retry(sent.phase)

    def _handle_error(self, sent: Try, error: SluiceError, from_node: bool) -> bool:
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
        if sent.is_short and error.status in ("DEADLINE_EXCEEDED", "CANCELLED"):  # the call may have time left
            self._nodes.note_miss(sent.node)
            if sent.terms.silence is not None:
                self._failed.add(sent.node)
            return True
        if error.status == "DEADLINE_EXCEEDED":
            return self._handle_timeout(sent, error, from_node)
        sent.node.note_answer()
        if not isinstance(error, Undecided):
            self._end(error)
        elif sent.phase is self._phase:
            self._fail(error)
        return False

    def _handle_unavailable(self, sent: Try, error: SluiceError, from_node: bool) -> bool:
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

    def _handle_timeout(self, sent: Try, error: SluiceError, from_node: bool) -> bool:
        node, begun = sent.node, sent.terms.stopwatch.begun
        if from_node:
            node.note_answer()
        elif node.answered_at < begun and self._nodes.decided_at > begun + MAX_SILENCE:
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
        pause, left = self._pause * rng.uniform(0.5, 1), self._deadline.left(now)
        self._retry_at(now + (pause if left - pause >= _MIN_RETRY_TIME else left))

    def _retry_at(self, when: float) -> None:
        phase = self._phase
        self._call_at(when, lambda: self._retry(phase))

    def _call_at(self, when: float, function: Callable[[], None]) -> None:
        self._nodes.background.call_at(when, function, unless_done=self.future)

    def _fail_unless_trying(self) -> None:
        """Fails unless a try is in flight. For a waiting call, shorter tries don't count. The lock must be held."""
        if all(self._deadline.is_full and sent.terms.expires < self._deadline.limit for sent in self._tries.values()):
            self._fail(self._rejection)

    def _fail(self, error: SluiceError | None = None) -> None:
        """Ends the call with the denial for a pending lookup, or else with an error. The lock must be held."""
        self._end(self._lookup_denial or self._skipped_lookup or error or self._error or self._no_answer())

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

    def _clean_up(self, _: object) -> None:
        self._nodes.calls.discard(self)
        if self._budget is not None:
            self._budget.end_call()
        for sent in list(self._tries.values()):
            sent.cancel()

    def _no_answer(self) -> SluiceError:
        patience = round(1000 * self._deadline.granted(time.monotonic()))
        text = f"no answer within {patience} ms" if patience > 0 else "the time was over before a node could be asked"
        return undecided(text, "DEADLINE_EXCEEDED")


def never_sent(error: SluiceError) -> bool:
    """Reports whether grpc had no connection for the request."""
    return error.status == "UNAVAILABLE" and ("failed to connect" in str(error) or "connections to all" in str(error))
