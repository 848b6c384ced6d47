"""How the application's event loops wait for the client's own thread."""

import asyncio
from concurrent.futures import Future
from contextlib import suppress
from typing import Any


async def wait_for[T](future: Future[T]) -> T:
    """Returns the future's result. Canceling the caller doesn't cancel the future."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()
    future.add_done_callback(lambda _: tell(loop, done, None))
    await done
    return future.result()


async def wait_out(future: Future[Any]) -> None:
    """Waits for a future that ends soon, and only then passes on a cancellation of the caller."""
    try:
        await wait_for(future)
    except asyncio.CancelledError:
        while not future.done():
            with suppress(asyncio.CancelledError):  # AnyIO cancels every await in a canceled scope
                await wait_for(future)
        raise


def tell[T](loop: asyncio.AbstractEventLoop, waiter: asyncio.Future[T], result: T) -> None:
    """Sets the result in the waiter's loop, unless that is closed."""

    def set_result() -> None:
        if not waiter.done():
            waiter.set_result(result)

    with suppress(RuntimeError):
        loop.call_soon_threadsafe(set_result)
