"""Timeouts that leave out the time in which this process was too busy to read a response.

gRPC hands each response to a Python thread, which needs the GIL and a CPU. In a busy process the response of a healthy
node can wait there for much longer than the timeout, and would look like an outage.
"""

import sys
import threading
import time
from collections.abc import Callable

from .background import Background

#: A shorter timeout is extended to this many seconds at most.
MAX_EXTENDED = 1.0

_TICK = 0.005
# How late a tick may be in an idle process. A thread that has to take the GIL from another one is 5 ms late. The timers
# of Windows have steps of 16 ms.
_TOLERANCE = 0.02 if sys.platform == "win32" else 0.003
# A process that uses this share of a CPU may have a backlog of responses even though its timers are on time.
_BUSY_SHARE = 0.5
# After so long a delay the next tick counts as delay too, as a busy process has single ticks that happen to look calm.
_LONG_DELAY = 0.015
# For how long after a long delay more of them are likely.
_LAGGING_FOR = 1.0


def without_delay(elapsed: float, expected: float) -> float:
    """Returns how much of a wait counts that should have ended after `expected` seconds: nothing if it ended late."""
    return elapsed if elapsed <= expected + _TOLERANCE else 0.0


class DelayMonitor:
    """Measures for how long this process is delayed, with a timer that ticks while calls are in flight.

    The whole time between two ticks counts as delay if the second one is late, or if the process was busy. Subtracting
    only the lateness would not be enough, because a response needs the GIL many times and a tick needs it once.
    """

    def __init__(self, background: Background, has_calls: Callable[[], bool]) -> None:
        self.ticks = 0
        self._background = background
        self._has_calls = has_calls
        self._lock = threading.Lock()  # guards what follows
        self._total = 0.0  # seconds of delay up to the last tick
        self._ticked_at: float | None = None  # None while the timer is off
        self._cpu_time = 0.0  # of the process, at the last tick
        self._streak = 0.0  # seconds of uninterrupted delay up to the last tick
        self._lagging_until = 0.0
        self._wanted = False  # `start` was called since the last tick

    def start(self, now: float) -> float:
        """Makes sure that the timer is on, and returns the total delay so far."""
        with self._lock:
            self._wanted = True
            if self._ticked_at is not None:
                return self._total_locked(now)
            self._ticked_at, self._cpu_time, total = now, time.process_time(), self._total
        self._background.call_at(now + _TICK, self._on_timer)
        return total

    def total(self, now: float) -> float:
        """Returns the seconds of delay so far, including those of a tick that is overdue."""
        with self._lock:
            return self._total_locked(now)

    def is_lagging(self, now: float) -> bool:
        """Reports whether the process is in a long delay, or has had one lately."""
        with self._lock:
            return now < self._lagging_until or self._total_locked(now) - self._total >= _LONG_DELAY

    def _tick(self, now: float, cpu_time: float) -> bool:
        """Accounts for the time since the last tick, and returns whether the timer stays on."""
        with self._lock:
            elapsed = 0.0 if self._ticked_at is None else now - self._ticked_at
            delayed = elapsed > _TICK + _TOLERANCE or cpu_time - self._cpu_time >= _BUSY_SHARE * elapsed
            if delayed or self._streak >= _LONG_DELAY:
                self._total += elapsed
            if delayed and self._streak + elapsed >= _LONG_DELAY:
                self._lagging_until = now + _LAGGING_FOR
            self.ticks += 1
            stays_on = self._wanted or self._has_calls()
            self._streak = self._streak + elapsed if delayed and stays_on else 0.0
            self._ticked_at, self._cpu_time, self._wanted = now if stays_on else None, cpu_time, False
            return stays_on

    def _on_timer(self) -> None:
        if self._tick(now := time.monotonic(), time.process_time()):
            self._background.call_at(now + _TICK, self._on_timer)

    def _total_locked(self, now: float) -> float:
        elapsed = 0.0 if self._ticked_at is None else now - self._ticked_at
        return self._total + (elapsed if elapsed > _TICK + _TOLERANCE else 0)


class Stopwatch:
    """Measures how long this process has been able to read responses. Times are those of time.monotonic()."""

    def __init__(self, delays: DelayMonitor, now: float) -> None:
        self.begun = now
        self._delays = delays
        self._delay_before = delays.start(now)
        self._ticks_before = delays.ticks

    def elapsed(self, now: float) -> float:
        """Returns the seconds since the start, without delays."""
        return max(0.0, now - self.begun - (self._delays.total(now) - self._delay_before))

    def ticks(self) -> int:
        """Returns how often the timer has run since the start, on time or not."""
        return self._delays.ticks - self._ticks_before


class Deadline:
    """When a call ends: after `timeout` seconds without delays, and at `limit` in any case.

    `at_most` is how many seconds the timeout may grow to. A longer timeout stays as it is.
    """

    def __init__(self, delays: DelayMonitor, now: float, timeout: float, at_most: float = MAX_EXTENDED) -> None:
        self.begun = now
        self.limit = now + max(timeout, at_most)
        self.is_full = False  # see extend_fully
        self._timeout = timeout
        self._stopwatch = Stopwatch(delays, now)

    def left(self, now: float) -> float:
        """Returns the seconds that are left if the process is not delayed any more. At 0 or below the time is over."""
        return min(self._timeout - self._stopwatch.elapsed(now), self.limit - now)

    def elapsed(self, now: float) -> float:
        """Returns how much of the timeout is used up."""
        return self._stopwatch.elapsed(now)

    def granted(self, now: float) -> float:
        """Returns the timeout with its extension so far."""
        return now - self.begun + self.left(now)

    def is_near(self, other: Deadline, spread: float) -> bool:
        """Reports whether two deadlines with the same timeout end at most `spread` seconds apart."""
        return abs(self.limit - other.limit) <= spread and abs(self._stopwatch.begun - other._stopwatch.begun) <= spread

    def backdate(self, begun: float, used: float) -> None:
        """Accounts for a try that began earlier, and has used that many seconds of the timeout."""
        self.limit -= self.begun - begun
        self.begun = begun
        self._timeout -= used

    def count_from(self, stopwatch: Stopwatch) -> None:
        """Treats all time before the start of the stopwatch as delay."""
        if stopwatch.begun > self._stopwatch.begun:
            self._stopwatch = stopwatch

    def extend_fully(self) -> None:
        """Makes the timeout as long as it can grow, with or without delays. Nothing takes that back."""
        self._timeout = MAX_EXTENDED
        self.limit = self.begun + MAX_EXTENDED
        self.is_full = True

    def stop_extending(self) -> None:
        """Goes back to the plain timeout, for a call that has failed for another reason than delay."""
        self.limit = min(self.limit, self._stopwatch.begun + self._timeout)
