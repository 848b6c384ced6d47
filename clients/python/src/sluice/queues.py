"""A queue for each busy key, so that its calls cannot delay those of other keys.

call ── few in flight ──────────────────────────────────▶ sent
  ├── the queue is full ────────────────────────────────▶ KeyBusy
  └── waits ─┬─ an equal call, sent later, was denied ──▶ the same denial
             ├─ its turn comes in time ─────────────────▶ sent
             └─ its time is over ───────────────────────▶ no decision

A call that has waited and gets no decision, sent or not, fails with KeyBusy if nodes are answering. Otherwise it is an
outage, and the fail policy applies.

The calls in flight began before the queued ones, so they also end first, unless the WaitingRoom has admitted them. Only
for that case does a queue need a timer.
"""

import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Hashable
from concurrent.futures import Future, InvalidStateError
from dataclasses import dataclass, field
from typing import Any

from .background import Background
from .deadline import Deadline, DelayMonitor, Stopwatch
from .errors import KeyBusy, Overloaded, Undecided, undecided
from .waiting import SLOW_AFTER, WaitingRoom

# A key may have as many calls in flight as would pass by its last response, within these limits. So a flood above the
# limit is held back early, and a short hiccup does not put a key that is within its limit into the queue.
MIN_IN_FLIGHT = 64
MAX_IN_FLIGHT = 256  # half of what a node takes on one connection
# After a denial most calls can share the next one. That costs far less CPU time than sending them, which leaves more
# for the requests of other keys.
DENIED_IN_FLIGHT = 4
MAX_WAITING = 10_000  # calls of one key

# The share of its longest time that a call may spend waiting. If calls were sent at the last moment, nodes would count
# them all and answer none in time.
_WAIT_SHARE = 0.75
_FULL_WAIT_SHARE = 0.95  # for the few calls in the WaitingRoom, which must outlast a failover
_REVIEW_EVERY = 0.01
_MAX_SHARED = 64  # different denials in one queue
_TIME_RAN_OUT = "the time ran out behind other calls of this key"
_NO_ANSWER = "no answer to earlier calls of this key"


class Job(ABC):
    """A check, a run or a reservation, as a queue sees it."""

    deadline: Deadline
    #: The queue in which the call has a place, as it is in flight.
    place: Queue | None = None

    @abstractmethod
    def send(self) -> Future[Any]:
        """Starts the call, which ends by the deadline. The future is canceled if the caller cancels its own."""

    @abstractmethod
    def signature(self) -> Hashable:
        """Returns a value that is equal for calls that would get the same denial."""

    @abstractmethod
    def is_denial(self, result: Any) -> bool:
        """Reports whether the result of `send` is a denial."""

    @abstractmethod
    def room(self, result: Any) -> int:
        """Returns how many more such calls would pass, by a result that is no denial."""


@dataclass(eq=False)
class _Waiter:
    job: Job
    future: Future[Any] = field(default_factory=Future)


class Queue:
    """The calls of one key. Most queues live for a single call, so their state has defaults in the class."""

    in_flight = 0
    max_in_flight = MIN_IN_FLIGHT
    waiting: deque[_Waiter] = deque(maxlen=0)  # is replaced when the first call has to wait
    draining = False  # a thread is taking calls from `waiting`
    timed = False  # a review is scheduled
    answered = False  # the call that ended last got a response
    since_answer: Stopwatch | None = None  # started by the last response that came while calls waited
    denials: dict[Hashable, tuple[float, Any]]  # by signature: when it was sent, result; comes with `waiting`

    def __init__(self, keys: Hashable) -> None:
        self.keys = keys

    def append(self, waiter: _Waiter) -> None:
        if self.waiting is Queue.waiting:
            self.waiting, self.denials = deque(), {}
        self.waiting.append(waiter)


class Queues:
    """The queues of all keys that have calls in flight. Its methods may be called from any thread."""

    def __init__(self, delays: DelayMonitor, background: Background, waiting_room: WaitingRoom | None) -> None:
        self._delays = delays
        self._background = background
        self._room = waiting_room
        self._answered_at = 0.0  # the last time that a call of any key was decided
        self._lock = threading.Lock()  # guards the queues
        self._queues: dict[Hashable, Queue] = {}

    def submit(self, keys: Hashable, job: Job) -> Future[Any]:
        """Sends the call now or in its turn, and returns its result. Raises KeyBusy if the queue is full."""
        with self._lock:
            queue = self._queue_of(keys)
            if len(queue.waiting) >= MAX_WAITING:
                raise KeyBusy(f"{MAX_WAITING} calls of this key are waiting already")
            if queue.waiting or queue.in_flight >= queue.max_in_flight:
                waiter = _Waiter(job)
                queue.append(waiter)
                self._review_later(queue)
                return waiter.future
            queue.in_flight += 1
            job.place = queue
        sent = _send(job)
        self.leave_after(job, sent)
        return sent

    def enter(self, keys: Hashable, job: Job) -> bool:
        """Takes a place for a call that the caller sends itself, unless it would have to wait.

        Returns whether it did. The caller must then call `leave` or `leave_after`.
        """
        with self._lock:
            queue = self._queue_of(keys)
            if queue.waiting or queue.in_flight >= queue.max_in_flight:
                return False
            queue.in_flight += 1
            job.place = queue
            return True

    def leave_after(self, job: Job, sent: Future[Any]) -> None:
        sent.add_done_callback(lambda _: self.leave(job, _result_of(sent)))

    def _queue_of(self, keys: Hashable) -> Queue:
        """The lock must be held."""
        return self._queues.get(keys) or self._queues.setdefault(keys, Queue(keys))

    def _review_later(self, queue: Queue) -> None:
        """Schedules a review if the queue needs one. The lock must be held."""
        if (room := self._room) is not None and queue.waiting and not queue.timed:
            queue.timed = True
            self._background.call_at(time.monotonic() + _REVIEW_EVERY, lambda: self._review(queue, room))

    def _review(self, queue: Queue, room: WaitingRoom) -> None:
        """Pings for slow queued calls. Those whose time is over enter the waiting room, or fail."""
        now = time.monotonic()
        with self._lock:
            slow = _slow_waiters(queue, now)
            overdue = [waiter for waiter in slow if self._is_overdue(waiter, now)]
            failed = [] if room.is_empty() else overdue  # with an empty room, the calls in flight end first
            for waiter in failed:
                queue.waiting.remove(waiter)
            queue.timed = False
            self._review_later(queue)
        if slow:
            room.liveness.ping(slow[-1].job.deadline.begun)
        for waiter in failed:
            self._fail(waiter, undecided(_NO_ANSWER, "DEADLINE_EXCEEDED"))

    def _is_overdue(self, waiter: _Waiter, now: float) -> bool:
        """Reports whether the call's time is over, after trying to get it into the waiting room."""
        deadline = waiter.job.deadline
        if deadline.left(now) <= 0 and self._room is not None:
            self._room.admit_queued(deadline, waiter.future)
        return deadline.left(now) <= 0

    def leave(self, job: Job, result: Any) -> None:
        """Gives the place of a call that has ended to those that wait. `result` is None if it got no response."""
        if (queue := job.place) is None:
            return
        queue.answered = result is not None
        if result is not None:
            now = self._answered_at = time.monotonic()
            if queue.in_flight > 1 or queue.waiting:  # or else the queue is about to be deleted
                queue.max_in_flight = _max_in_flight(job, result)
            if queue.waiting:
                queue.since_answer = Stopwatch(self._delays, now)
        with self._lock:
            if job.place is None:  # a blocked caller leaves too, as soon as it has its result
                return
            queue.in_flight -= 1
            job.place = None
            if queue.draining:  # also keeps calls that end at once from recursing
                return
            if not queue.waiting:
                if not queue.in_flight:
                    del self._queues[queue.keys]
                return
            queue.draining = True
        while (waiter := self._next(queue)) is not None:
            if not self._serve(queue, waiter):
                with self._lock:
                    queue.in_flight -= 1

    def _next(self, queue: Queue) -> _Waiter | None:
        """Reserves a place for the next call and returns it, or ends the draining."""
        with self._lock:
            if queue.waiting and queue.in_flight < queue.max_in_flight:
                queue.in_flight += 1
                return queue.waiting.popleft()
            queue.draining = False
            if not queue.in_flight:
                del self._queues[queue.keys]
            return None

    def _serve(self, queue: Queue, waiter: _Waiter) -> bool:
        """Sends a call whose turn has come, or ends it. Returns whether it was sent."""
        job, deadline, now = waiter.job, waiter.job.deadline, time.monotonic()
        if waiter.future.cancelled():
            return False
        if queue.denials and (shared := queue.denials.get(job.signature())) and shared[0] > deadline.begun:
            _resolve(waiter.future, shared[1])
            return False
        if queue.since_answer is not None:  # waiting in a queue that moves is a delay in this process
            deadline.count_from(queue.since_answer)
        share = _FULL_WAIT_SHARE if deadline.is_full else _WAIT_SHARE
        too_late = now - deadline.begun > share * (deadline.limit - deadline.begun)
        if too_late or self._is_overdue(waiter, now):
            # A starved thread can get here long after the response that it is handling. That is no outage.
            silence = undecided(_NO_ANSWER, "DEADLINE_EXCEEDED")
            self._fail(waiter, KeyBusy(_TIME_RAN_OUT) if queue.answered else silence)
            return False
        job.place = queue
        sent = _send(job)
        waiter.future.add_done_callback(lambda future: sent.cancel() if future.cancelled() else None)
        sent.add_done_callback(lambda _: self._deliver(queue, waiter, sent, now))
        return True

    def _deliver(self, queue: Queue, waiter: _Waiter, sent: Future[Any], sent_at: float) -> None:
        """Passes on the result of a call that has waited."""
        if (result := _result_of(sent)) is not None:
            if waiter.job.is_denial(result):
                if len(queue.denials) >= _MAX_SHARED:
                    queue.denials.clear()
                queue.denials[waiter.job.signature()] = sent_at, result
            _resolve(waiter.future, result)
        elif sent.cancelled():
            waiter.future.cancel()
        else:
            self._fail(waiter, sent.exception())
        self.leave(waiter.job, result)

    def _fail(self, waiter: _Waiter, error: BaseException | None) -> None:
        # Responses in the first half of the wait don't count: an outage may have begun since.
        answering = self._answered_at > (waiter.job.deadline.begun + time.monotonic()) / 2
        if answering and isinstance(error, Undecided) and not isinstance(error, Overloaded):
            error = KeyBusy(_TIME_RAN_OUT)
        _resolve(waiter.future, error)


def _slow_waiters(queue: Queue, now: float) -> list[_Waiter]:
    """Returns the slow calls that aren't in the waiting room, oldest first. A queue that moves has none."""
    slow = []
    for waiter in queue.waiting:
        deadline = waiter.job.deadline
        if deadline.is_full:
            continue
        if queue.since_answer is not None:
            deadline.count_from(queue.since_answer)
        if deadline.elapsed(now) < SLOW_AFTER:
            break
        slow.append(waiter)
    return slow


def _max_in_flight(job: Job, result: Any) -> int:
    if job.is_denial(result):
        return DENIED_IN_FLIGHT
    return min(max(job.room(result), MIN_IN_FLIGHT), MAX_IN_FLIGHT)


def _send(job: Job) -> Future[Any]:
    """Returns even an unexpected exception in the future, so that the call gives its place back."""
    try:
        return job.send()
    except BaseException as error:
        failed: Future[Any] = Future()
        failed.set_exception(error)
        return failed


def _result_of(future: Future[Any]) -> Any:
    """Returns the result of a future that is done, or None if it has none."""
    return None if future.cancelled() or future.exception() is not None else future.result()


def _resolve(future: Future[Any], outcome: Any) -> None:
    try:
        if isinstance(outcome, BaseException):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)
    except InvalidStateError:  # its caller has given up
        pass
