"""Releases of leases, retried for as long as the lease can live. Everything here runs in the thread of Background.

first try ── no decision ─▶ waits for a turn ─▶ retry ── no decision ─▶ pause, and waits again

That ends when a node accepts or rejects the release, when the lease must have expired, or when the client is closed.
Nodes settle a lease only once, so a release whose response was lost is safe to repeat.
"""

import logging
import time
from collections import deque
from collections.abc import Collection
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any

from .background import Background
from .call import Call
from .deadline import Deadline
from .denials import REQUESTS, Denials
from .errors import SluiceError, Undecided
from .host import rng
from .nodes import Nodes
from .tasks import Task, result_of, sleep, until
from .v1 import rate_limiter_pb2 as pb

log = logging.getLogger("sluice")

#: Nodes extend leases by the time in which none of them could renew one, up to this many seconds.
MAX_LEASE_EXTENSION = 600.0
#: Covers the loss of one node. Closing waits that long. For the same time a release goes ahead of older ones, whose
#: partitions may be unavailable for much longer.
FAILOVER_TIME = 3.0

_RETRY_TIMEOUT = 0.5
_MIN_PAUSE = 0.05
_MAX_PAUSE = 0.5

# A retry keeps its turn during the pause after a failure, so the nodes get fewer than 100 retries a second in a long
# outage, however many releases are pending. A success has no pause, so the queue empties quickly afterwards.
_MAX_RETRYING = 32
# Limits memory if acquisitions succeed while releases keep failing.
_MAX_WAITING = 50_000

_LOG_EVERY = 10.0
_NOT_SETTLED = "leases were not settled, so what they reserved stays counted: %d, the last of run %s: %s"
_NOT_RELEASED = "leases were not released, so their slots stay taken until they expire: %d, the last of run %s: %s"


@dataclass
class Release:
    request: pb.ReleaseRequest
    run_id: str
    ttl: float
    key_hash: bytes = b""  # as Denials has it; empty if the key is not known
    partition: int | None = None  # that counts the lease, if known

    @property
    def settles(self) -> bool:
        return self.request.HasField("cost") or bool(self.request.meters)


class Releases:
    def __init__(self, nodes: Nodes, denials: Denials, timeout: float) -> None:
        self._nodes = nodes
        self._denials = denials
        self._timeout = timeout
        self._gate = _RetryGate()
        self._unsettled = _FailureLog(_NOT_SETTLED, nodes.background)
        self._unreleased = _FailureLog(_NOT_RELEASED, nodes.background)
        self._closed = False

    async def send(self, release: Release) -> None:
        """Returns when the release has succeeded or failed for good. A failure is logged, and so is a cancellation."""
        failure: object = "the client was closed"
        try:
            failure = await self._repeat(release)
        finally:
            if failure is not None:
                (self._unsettled if release.settles else self._unreleased).add(release.run_id, failure)

    async def try_once(self, release: Release, timeout: float, once: bool = False) -> SluiceError | None:
        """Returns None if the slot is free. With `once`, each node is asked once at most."""
        request = release.request
        deadline = Deadline(self._nodes.delays, time.monotonic(), timeout)
        call = Call(self._nodes, "Release", request, deadline, once=once, partition=release.partition)
        try:
            answer = await result_of(call.future)
        except SluiceError as error:
            if error.status == "INVALID_ARGUMENT" and request.meters:  # the slot must come free all the same
                log.error("the meters of run %s are not settled, so its reservation counts: %s", release.run_id, error)
                request.ClearField("meters")
                return await self.try_once(release, timeout, once)
            if error.status != "FAILED_PRECONDITION":
                return error
            answer = pb.ReleaseResponse()  # the lease had ended
        has_cost = request.HasField("cost")
        self._denials.forget(release.key_hash, [*request.meters, *([REQUESTS] if has_cost else [])])
        if has_cost and not answer.settled or request.meters and not answer.meters_settled:
            self._unsettled.add(release.run_id, "the lease had ended, so its cost does not count")
        return None

    def close(self, pending: Collection[Task[Any]]) -> None:
        """Stops the tasks, and logs what stays unsettled or unreleased. Later releases are not retried."""
        self._closed = True
        self._unsettled.hold()
        self._unreleased.hold()
        for task in pending:
            task.stop()
        self._unsettled.flush()
        self._unreleased.flush()

    async def _repeat(self, release: Release) -> SluiceError | None:
        begun = time.monotonic()
        expired = begun + release.ttl + MAX_LEASE_EXTENSION
        error = await self.try_once(release, self._timeout)
        if isinstance(error, Undecided):
            await sleep(_pause(0))
        while isinstance(error, Undecided) and not self._closed and not self._gate.is_full():
            await self._gate.enter(urgent=time.monotonic() - begun < FAILOVER_TIME)
            try:
                if time.monotonic() >= expired:
                    break
                error = await self.try_once(release, max(self._timeout, _RETRY_TIMEOUT), once=True)
                if isinstance(error, Undecided):
                    await sleep(_pause(time.monotonic() - begun))
            finally:
                self._gate.leave()
        return error


def _pause(age: float) -> float:
    """Returns the pause for a release that has been failing for `age` seconds. So pauses double up to their cap."""
    return min(max(age, _MIN_PAUSE), _MAX_PAUSE) * rng.uniform(0.5, 1)


class _RetryGate:
    """Lets failed releases take turns. Only the end of the client may stop `enter`, as that can lose a turn."""

    def __init__(self) -> None:
        self._retrying = 0
        self._waiting: deque[Future[None]] = deque()

    def is_full(self) -> bool:
        return len(self._waiting) >= _MAX_WAITING

    async def enter(self, urgent: bool) -> None:
        if self._retrying < _MAX_RETRYING:
            self._retrying += 1
            return
        turn: Future[None] = Future()
        (self._waiting.appendleft if urgent else self._waiting.append)(turn)
        await until(turn)

    def leave(self) -> None:
        if self._waiting:
            self._waiting.popleft().set_result(None)
        else:
            self._retrying -= 1


class _FailureLog:
    """Logs the first failure at once, and sums up those that follow."""

    def __init__(self, message: str, background: Background) -> None:
        self._background = background
        self._message = message
        self._count = 0  # since the last line
        self._last: tuple[str, object] = ("", "")
        self._is_holding = False

    def add(self, run_id: str, reason: object) -> None:
        self._count += 1
        self._last = (run_id or "of another process", reason)
        if not self._is_holding:
            self.flush()

    def hold(self) -> None:
        """Keeps further failures for the next line."""
        if not self._is_holding:
            self._is_holding = True
            self._background.call_at(time.monotonic() + _LOG_EVERY, self.flush)

    def flush(self) -> None:
        self._is_holding = False
        if self._count:
            log.warning(self._message, self._count, *self._last)
            self._count = 0
            self.hold()
