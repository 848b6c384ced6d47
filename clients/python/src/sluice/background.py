"""A thread that renews leases and watches the time, whatever the application does, and how its loops wait for that."""

from __future__ import annotations

import asyncio
import heapq
import itertools
import math
import threading
import time
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from typing import Any, Protocol, TypeVar

T = TypeVar("T")

_STOP_AFTER = 10.0


class Task(Protocol):
    def done(self) -> bool: ...


class Background:
    """An event loop in a daemon thread. Its methods may be called from any thread, and do not block."""

    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self._lock = threading.Lock()  # guards what follows
        self._alarms: list[tuple[float, int, Callable[[], object], Task | None]] = []
        self._numbers = itertools.count()
        self._rings_at = math.inf
        self._timer: asyncio.TimerHandle | None = None  # for the first alarm; only the thread uses it
        threading.Thread(target=self._run_loop, name="sluice", daemon=True).start()

    def stop(self) -> None:
        """Ends the thread a little later, as leases may be given back at this moment."""
        self.loop.call_soon_threadsafe(self.loop.call_later, _STOP_AFTER, self.loop.stop)

    def run(self, work: Coroutine[Any, Any, T]) -> Future[T]:
        return asyncio.run_coroutine_threadsafe(work, self.loop)

    def call_at(self, when: float, function: Callable[[], object], unless_done: Task | None = None) -> None:
        """Calls the function in the thread, at a time of time.monotonic().

        Once `unless_done` is done the alarm may be dropped, which saves waking the thread for each call that has ended.
        """
        with self._lock:
            heapq.heappush(self._alarms, (when, next(self._numbers), function, unless_done))
            if when >= self._rings_at:
                return  # the thread wakes before, and sees it then
            self._rings_at = when
        self.loop.call_soon_threadsafe(self._ring)

    def _run_loop(self) -> None:
        self.loop.run_forever()
        if left := asyncio.all_tasks(self.loop):
            for task in left:
                task.cancel()
            self.loop.run_until_complete(asyncio.gather(*left, return_exceptions=True))
        self.loop.close()

    def _ring(self) -> None:
        due = []
        now = time.monotonic()
        if self._timer is not None:
            self._timer.cancel()
        with self._lock:
            while self._alarms:
                when, _, function, unless_done = self._alarms[0]
                if when <= now:
                    due.append(function)
                elif unless_done is None or not unless_done.done():
                    break
                heapq.heappop(self._alarms)
            self._rings_at = self._alarms[0][0] if self._alarms else math.inf
            if self._alarms:
                self._timer = self.loop.call_later(self._rings_at - now, self._ring)
        for function in due:
            function()


async def wait_for(future: Future[T], if_canceled: Callable[[Future[T]], object] = lambda _: None) -> T:
    """Returns the future's result. Calls the function if the caller is canceled before."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()
    future.add_done_callback(lambda _: tell(loop, done, None))
    try:
        await done
    except asyncio.CancelledError:
        if_canceled(future)
        raise
    return future.result()


def tell(loop: asyncio.AbstractEventLoop, waiter: asyncio.Future[T], result: T) -> None:
    """Sets the result in the waiter's loop, unless that is closed."""

    def set_result() -> None:
        if not waiter.done():
            waiter.set_result(result)

    try:
        loop.call_soon_threadsafe(set_result)
    except RuntimeError:
        pass
