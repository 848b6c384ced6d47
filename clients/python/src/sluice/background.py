"""The client's own thread, which renews leases and runs timers whatever the application does.

It doesn't use asyncio. Under gevent this thread is a greenlet, and an event loop in it would count as running in all of
the application's greenlets too. Django would then refuse to use its database.
"""

import heapq
import itertools
import logging
import math
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, Protocol

from .tasks import Task

log = logging.getLogger("sluice")


_LONGEST_WAIT = 60.0


class Work(Protocol):
    def done(self) -> bool: ...


class _Wakeup:
    """Wakes one waiting thread or greenlet.

    An Event or a Future would stay locked if a signal handler raised an exception inside it, and gevent's queues don't
    work between threads. A plain lock has neither problem.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        with suppress(RuntimeError):  # it is set already
            self._lock.release()

    def wait(self, until: float) -> None:
        """May return early. Without a timeout, gevent would raise LoopExit in a thread that has no other greenlet."""
        self._lock.acquire(timeout=min(max(until - time.monotonic(), 0), _LONGEST_WAIT))


class Background:
    """Runs functions and coroutines in a daemon thread, one at a time. Its methods may be called from any thread."""

    def __init__(self) -> None:
        self._inbox: deque[Callable[[], object]] = deque()
        self._wakeup = _Wakeup()
        self._pid = os.getpid()
        self._is_stopping = False
        self._running = threading.Lock()  # held by the thread
        self._lock = threading.Lock()  # guards what follows
        self._alarms: list[tuple[float, int, Callable[[], object], Work | None]] = []
        self._numbers = itertools.count()
        self._wakes_at = math.inf

    def start(self) -> None:
        threading.Thread(target=self._run, name="sluice", daemon=True).start()

    def stop(self) -> None:
        """Drops the alarms that no work is waiting for, and ends the thread once it is idle. Later calls still run."""
        self._is_stopping = True
        self._wakeup.set()

    def call_soon(self, function: Callable[[], object]) -> None:
        """Never blocks, so it is safe in a finalizer and in a signal handler."""
        self._inbox.append(function)
        self._wakeup.set()
        if self._is_stopping:
            with suppress(PythonFinalizationError):  # the process is exiting, and has already freed its slots
                self.start()

    def call_at(self, when: float, function: Callable[[], object], unless_done: Work | None = None) -> None:
        """Calls the function at a time of time.monotonic().

        Once `unless_done` is done the alarm may be dropped, which saves waking the thread for each call that has ended.
        """
        with self._lock:
            heapq.heappush(self._alarms, (when, next(self._numbers), function, unless_done))
            if when < self._wakes_at:
                self.call_soon(_nothing)
                self._wakes_at = when

    def run[T](self, work: Coroutine[Any, Any, T]) -> Task[T]:
        """Starts a coroutine, which may await only what the module `tasks` has."""
        return Task(self, work)

    def wait[T](self, start: Callable[[], Future[T]], timeout: float = math.inf) -> T:
        """Calls `start` in the thread, blocks until its future is done, and returns the result or raises TimeoutError.

        The caller never touches the future, because a signal handler may interrupt it anywhere.
        """
        outcome: list[tuple[Any, BaseException | None]] = []
        wakeup, until = _Wakeup(), time.monotonic() + timeout

        def report(future: Future[T]) -> None:
            error = future.exception()
            outcome.append((None if error else future.result(), error))
            wakeup.set()

        def begin() -> None:
            try:
                start().add_done_callback(report)
            except Exception as error:
                outcome.append((None, error))
                wakeup.set()

        self.call_soon(partial(copy_context().run, begin))
        while not outcome and time.monotonic() < until:
            wakeup.wait(until)
        if not outcome:
            raise TimeoutError
        result, error = outcome.pop()
        if error is not None:
            raise error
        return result  # type: ignore[no-any-return]

    def _run(self) -> None:
        # After stop(), each call starts a thread. If another one is still running, that one takes the call.
        while self._running.acquire(blocking=False):
            try:
                while self._turn():
                    pass
            finally:
                self._running.release()
            if not self._inbox:
                return

    def _turn(self) -> bool:
        """Runs the alarms that are due, or else one function, or else waits. Returns False if the thread should end."""
        due = self._take_due()
        if not due and self._inbox:
            due.append(self._inbox.popleft())
        if not due:
            if self._is_stopping and self._wakes_at == math.inf:
                return False
            self._wakeup.wait(self._wakes_at)
        if os.getpid() != self._pid:  # a greenlet survives a fork, but the work is the parent's
            return False
        for function in due:
            try:
                function()
            except Exception:  # a bug in this package must not stop all timers
                log.exception("unexpected error in the client's thread")
        return True

    def _take_due(self) -> list[Callable[[], object]]:
        due = []
        now = time.monotonic()
        with self._lock:
            while self._alarms:
                when, _, function, unless_done = self._alarms[0]
                is_needed = not self._is_stopping if unless_done is None else not unless_done.done()
                if is_needed and when > now:
                    break
                heapq.heappop(self._alarms)
                if is_needed:
                    due.append(function)
            self._wakes_at = self._alarms[0][0] if self._alarms else math.inf
        return due


def _nothing() -> None:
    pass
