"""Keeps a run from counting a request again that a middleware has counted.

The middleware's count pays for one run, so a request that starts three runs counts three times in all. A WebSocket or
a task that outlives its request therefore can't start any number of runs for free.
"""

import threading
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator, MutableMapping, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from typing import Any

from .decision import Key

type Scope = MutableMapping[str, Any]  # or the environ of WSGI


class Count:
    """The keys for which one middleware has counted a request."""

    def __init__(self, cluster: object, keys: Iterable[Key]) -> None:
        self._cluster = cluster
        self._keys = [(key.key, key.tier) for key in keys]
        self._claimed = threading.Lock()

    def includes(self, key: Key) -> bool:
        return (key.key, key.tier) in self._keys

    def give_back(self) -> None:
        """Undoes `claim`, for a run that didn't start."""
        self._claimed.release()

    def _claim(self, cluster: object, keys: Sequence[Key]) -> bool:
        # A key and its organization share a lease ID only if they have the same cost.
        splits_pair = any(key.tier == "@organization" and not self.includes(key) for key in keys)
        applies = cluster == self._cluster and any(map(self.includes, keys)) and not splits_pair
        return applies and self._claimed.acquire(blocking=False)


_current: ContextVar[Sequence[Count]] = ContextVar("sluice.counts", default=())


def counts_of(scope: Scope) -> list[Count]:
    """Returns the counts that all middlewares of a request keep in its scope."""
    counts: list[Count] = scope.setdefault("sluice.counts", [])
    return counts


def serving(scope: Scope) -> AbstractContextManager[object]:
    """Lets the code in a `with` block, and the tasks that it starts, claim the counts of a request."""
    return _current.set(counts_of(scope))


def streaming(scope: Scope, chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Is `serving` for a body that the server reads after the middleware has returned."""
    unread = iter(chunks)
    while True:
        with serving(scope):
            chunk = next(unread, None)
        if chunk is None:
            return
        yield chunk


async def streaming_async(scope: Scope, chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    """Is `streaming` for an asynchronous body."""
    unread = aiter(chunks)
    while True:
        with serving(scope):
            chunk = await anext(unread, None)
        if chunk is None:
            return
        yield chunk


def claim(cluster: object, keys: Sequence[Key]) -> Count | None:
    """Returns a count of the current request that includes some of the keys, and that no other run has claimed."""
    return next((count for count in _current.get() if count._claim(cluster, keys)), None)
