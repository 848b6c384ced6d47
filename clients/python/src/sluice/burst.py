"""Lets the checks that start or end at the same moment share their costs.

A call of gRPC, or waking an event loop from another thread, costs several times as much as the rest of a check. So a
thread that handles many checks at once opens a burst, and does these things once at its end.
"""

import asyncio
import threading
from collections import defaultdict
from collections.abc import Hashable
from contextlib import suppress
from typing import Protocol


class Sendable(Protocol):
    def send(self) -> None: ...


class _Current(threading.local):
    burst: Burst | None = None


_current = _Current()


def current_burst() -> Burst | None:
    return _current.burst


class Burst:
    """A context manager. Inside another burst of the same thread, it leaves everything to that one."""

    def __init__(self) -> None:
        #: Are sent at the end. The key says which checks may join.
        self.batches: dict[Hashable, Sendable] = {}
        self.waiters: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = defaultdict(list)

    def __enter__(self) -> Burst:
        if _current.burst is None:
            _current.burst = self
        return _current.burst

    def __exit__(self, *_: object) -> None:
        if _current.burst is not self:
            return
        try:
            while self.batches:  # one that ends at once can release queued checks into further ones
                self.batches.pop(next(iter(self.batches))).send()
        finally:
            _current.burst = None
            for loop, waiters in self.waiters.items():
                _wake_soon(loop, waiters)


def wake(waiter: asyncio.Future[None]) -> None:
    """Ends a wait from any thread, at the end of that thread's burst if it has one."""
    if (burst := _current.burst) is None:
        _wake_soon(waiter.get_loop(), [waiter])
    else:
        burst.waiters[waiter.get_loop()].append(waiter)


def _wake_soon(loop: asyncio.AbstractEventLoop, waiters: list[asyncio.Future[None]]) -> None:
    def wake_all() -> None:
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)

    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(wake_all)
