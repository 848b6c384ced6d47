"""Checks of asyncio. Those of one turn of the event loop start together, at the beginning of the next turn.

No timeout runs until then, so a loop that is blocked in between fails no check. Afterwards only the caller itself needs
the loop.
"""

import asyncio
import copy
import time
from concurrent.futures import Future
from itertools import batched
from typing import Any

from .burst import Burst, wake
from .deadline import Deadline
from .engine import Engine
from .jobs import Check
from .tries import Try

# While other checks are in flight, new ones let the loop run a few more turns, but never sleep. Callers that are about
# to resume then join the same batches, which saves a fifth of the CPU time with 64 tasks.
_MAX_EXTRA_TURNS = 4
_MAX_EXTRA_TIME = 0.002
# The checks of a burst share a deadline, which starting very many of them would use up.
_MAX_BURST = 200


class LoopCheck(Check):
    """A check that needs neither a future nor a deadline of its own, as long as it has room and its batch is quick."""

    _waiter: asyncio.Future[None]
    _result: Any = None
    _future: Future[Any] | None = None

    async def run(self) -> Any:
        """Returns the response, or raises SluiceError."""
        loop = asyncio.get_running_loop()
        self._waiter = loop.create_future()
        starter = _starters.get((self.engine, loop)) or _Starter(self.engine, loop)
        starter.enter(self)
        try:
            await self._waiter
        except asyncio.CancelledError:
            if self._future is not None:
                self._future.cancel()
            raise
        finally:
            starter.leave()
        return self._result if self._future is None else self._future.result()

    def start(self, burst: Burst, deadline: Deadline) -> None:
        if self._waiter.cancelled():
            return
        if len(self.keys) == 1 and self.engine.queues.enter(self.keys, self):
            self.deadline, self.begun = deadline, deadline.begun
            self.prepare()
            self.join_batch(burst, self)
            return
        try:
            self._await(self.begin())
        except Exception as error:
            self._waiter.set_exception(error)

    def succeed(self, result: Any) -> None:
        self._result = result
        self.engine.queues.leave(self, result)
        wake(self._waiter)

    def continue_alone(self, first: Try | None) -> None:
        self.deadline = copy.copy(self.deadline)
        future: Future[Any] = Future()
        self.engine.queues.leave_after(self, future)
        self._await(future)
        self.call_into(future, first)

    def _await(self, future: Future[Any]) -> None:
        self._future = future
        future.add_done_callback(lambda _: wake(self._waiter))
        if self._waiter.cancelled():
            future.cancel()


class _Starter:
    """Starts the checks of one loop, in that loop's thread. It exists while the loop has any."""

    def __init__(self, engine: Engine, loop: asyncio.AbstractEventLoop) -> None:
        self._engine = engine
        self._loop = loop
        self._callers = 0
        self._new: list[LoopCheck] = []
        _starters[engine, loop] = self
        engine.nodes.calls.add(self)  # so that a fork doesn't close the connections

    def enter(self, check: LoopCheck) -> None:
        if not self._new:
            self._loop.call_soon(self._start_soon, _MAX_EXTRA_TURNS, time.monotonic() + _MAX_EXTRA_TIME)
        self._new.append(check)
        self._callers += 1

    def leave(self) -> None:
        self._callers -= 1
        if not self._callers:
            del _starters[self._engine, self._loop]
            self._engine.nodes.calls.discard(self)

    def _start_soon(self, turns_left: int, until: float) -> None:
        if turns_left and self._callers > len(self._new) and time.monotonic() < until:
            self._loop.call_soon(self._start_soon, turns_left - 1, until)
        else:
            checks, self._new = self._new, []
            for burst in batched(checks, _MAX_BURST, strict=False):
                self._start(burst)

    def _start(self, checks: tuple[LoopCheck, ...]) -> None:
        deadline = self._engine.new_deadline()
        if (routes := self._engine.nodes.members.cluster.routes) is not None:
            for check, route in zip(checks, routes.find_all([(c.keys[0], c.requests[0].tier) for c in checks])):
                check.route = route
        with Burst() as burst:
            for check in checks:
                check.start(burst, deadline)


_starters: dict[tuple[Engine, asyncio.AbstractEventLoop], _Starter] = {}
