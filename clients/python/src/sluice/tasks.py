"""Coroutines in the client's own thread, and what they can wait for."""

import math
import time
import types
from collections.abc import Callable, Coroutine, Generator, Iterable
from concurrent.futures import Future
from contextvars import copy_context
from typing import Any, Protocol


class Scheduler(Protocol):
    def call_soon(self, function: Callable[[], object]) -> None: ...

    def call_at(self, when: float, function: Callable[[], object], unless_done: Future[Any]) -> None: ...


class Task[T](Future[T]):
    """A coroutine that has been started, and its result. Use `stop` rather than `cancel`."""

    def __init__(self, background: Scheduler, work: Coroutine[Any, Any, T]) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()
        self._background = background
        self._work = work
        self._context = copy_context()  # so that the application's traces and logs show whose call this is
        self._steps = 0
        background.call_soon(lambda: self._resume(0))

    def stop(self) -> None:
        """Ends the coroutine where it is waiting, and runs its `finally` blocks. Call it in the client's thread."""
        self._steps += 1
        self._work.close()

    def _resume(self, step: int) -> None:
        """Both the future and the timeout of a wait call this. The later call does nothing."""
        if step != self._steps:
            return
        self._steps += 1
        try:
            future, timeout = self._context.run(self._work.send, None)
        except StopIteration as end:
            self.set_result(end.value)
        except Exception as error:
            self.set_exception(error)
        else:
            future.add_done_callback(lambda _: self._background.call_soon(lambda: self._resume(step + 1)))
            if timeout < math.inf:
                self._background.call_at(time.monotonic() + timeout, lambda: self._resume(step + 1), future)


@types.coroutine
def until(future: Future[Any], timeout: float = math.inf) -> Generator[Any, None, bool]:
    """Waits until the future is done, for `timeout` seconds at most. Returns whether it is done."""
    if not future.done():
        yield future, timeout
    return future.done()


async def until_all(futures: Iterable[Future[Any]], timeout: float) -> None:
    end = time.monotonic() + timeout
    for future in list(futures):
        if not await until(future, end - time.monotonic()):
            return


async def result_of[T](future: Future[T]) -> T:
    await until(future)
    return future.result()


async def sleep(seconds: float) -> None:
    await until(Future(), seconds)
