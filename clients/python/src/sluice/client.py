"""The clients: Sluice for asyncio, SyncSluice for threads. Make one for the whole program."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, closing, contextmanager
from typing import Any, Literal

from .background import wait_for
from .blocking import run_check
from .call import Call
from .credentials import TLS, Credentials, Path
from .deadline import Deadline
from .decision import Decision, Key, Keys, Meters, key_list, requests_of_check
from .engine import Engine, Engines
from .errors import KeyBusy, LimitReached, Overloaded, Undecided
from .held import Lease, SyncLease
from .jobs import Acquisition, Check, LimiterJob, Run
from .leases import Slot
from .organization import Organization
from .organization_usage import UsageResult
from .turns import LoopCheck
from .usage_reader import USAGE_TIMEOUT, UsageReader
from .v1 import rate_limiter_pb2 as pb

MAX_TIMEOUT = 10
_DEFAULT_TIMEOUT = 0.05


class _Client:
    """What both clients have in common."""

    def __init__(
        self,
        target: str,
        *,
        fail: Literal["closed", "open"] = "closed",
        timeout: float | None = None,
        tls: TLS | None = None,
        token_file: Path | None = None,
    ) -> None:
        """Does not connect yet.

        target: addresses of nodes, as "a:7070,b:7070,c:7070"; while one is down the others are asked.
        fail: what becomes of a request if no node decides: "closed" raises Undecided, "open" lets it pass.
            Either way a key that is known to have nothing left is denied until its wait is over.
        timeout: how long a call may take with all its tries, in seconds. While this process is too busy to read
            responses, a shorter timeout grows to one second at most. None: 50 ms, but with fail="closed" a slow call
            waits for up to one second if the cluster shows that it is alive.
        tls: files for encrypted connections; None: plain text.
        token_file: a file with the token that nodes ask for.
        """
        if fail not in ("closed", "open"):
            raise ValueError(f'fail is {fail!r}, must be "closed" or "open"')
        waits = timeout is None and fail == "closed"
        timeout = _DEFAULT_TIMEOUT if timeout is None else timeout
        if not 0 < timeout <= MAX_TIMEOUT:
            raise ValueError(f"timeout is {timeout} seconds, must be above 0 and at most {MAX_TIMEOUT}; 50 ms are 0.05")
        self._open = fail == "open"
        self._engines = Engines(target, Credentials(tls, token_file), timeout, waits=waits)

    def _ping(self, timeout: float) -> Future[Any]:
        nodes = self._engines.get().nodes
        deadline = Deadline(nodes.delays, time.monotonic(), timeout, at_most=timeout)
        return Call(nodes, "CheckBatch", pb.CheckBatchRequest(), deadline).future

    def _pass(self, error: Undecided, job: LimiterJob | None = None) -> Decision:
        """Returns the decision if no node made one, or raises the error."""
        self._engines.get().note_undecided(error)
        closed = job is not None and job.fails_closed()
        if job is not None and (denial := job.remembered()) is not None:
            return denial
        if self._open and not closed and not isinstance(error, KeyBusy):
            return Decision(allowed=True)
        raise error


def _require(decision: Decision, what: str = "request") -> Decision:
    if not decision.allowed:
        raise LimitReached(decision, what)
    return decision


class Sluice(_Client):
    """The client for asyncio. It works in any number of event loops, and connects when it is first asked."""

    async def ready(self, timeout: float = 10.0) -> None:
        """Returns when a node answers. Raises SluiceError if it refuses this client, or if none answers in time.

        In the last case a client with fail="open" only logs that, so that the program starts during an outage too.
        """
        try:
            await wait_for(self._ping(timeout), Future.cancel)
        except Overloaded:
            pass  # a node has answered
        except Undecided as error:
            self._pass(error)

    async def require(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        explain: bool = False,
        request_id: str = "",
    ) -> Decision:
        """Counts a request and returns the decision if it may pass. Raises LimitReached if not. See `check`."""
        return _require(
            await self.check(
                key, tier=tier, cost=cost, meters=meters, also=also, explain=explain, request_id=request_id
            )
        )

    async def check(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        explain: bool = False,
        request_id: str = "",
    ) -> Decision:
        """Asks whether a request may pass, and counts it if so. A denial is a decision, and no error.

        `tier` and `cost` are as in Key; a cost of 0 counts nothing. `also` are further keys whose limits the request
        must fit: it counts for all, or for none. `explain` asks for each window's numbers. The limiter logs the
        request under `request_id`.

        `meters`, as {"tokens": 2000}, are taken in the same step. Beside them a cost of 0 leaves the windows out.
        """
        requests = requests_of_check(key, tier, cost, meters, also, explain)
        job = LoopCheck(self._engines.get(), requests, request_id, self._open)
        try:
            return job.read(await job.run())
        except Undecided as error:
            return self._pass(error, job)

    def run(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        ttl: float = 30.0,
        run_id: str = "",
        task_id: str = "",
        request_id: str = "",
    ) -> AbstractAsyncContextManager[Lease]:
        """Holds one of the key's slots for a job. Raises LimitReached if there is none, or too few units are left.

        The slot is renewed until the job ends. If this process dies, it comes free after `ttl` seconds. A `run_id` that
        is going on already raises AlreadyRunning; empty: a new one. `task_id` is for operators.
        """
        return self._hold(Run([Key(key, tier), *key_list(also)], cost, True, ttl, run_id, task_id, request_id, meters))

    def reserve(
        self,
        key: str,
        cost: int = 1,
        *,
        tier: str = "",
        meters: Meters | None = None,
        also: Keys = (),
        ttl: float = 30.0,
        request_id: str = "",
    ) -> AbstractAsyncContextManager[Lease]:
        """Takes the most that a job can cost, and no slot. Settle it by `lease.cost` and `lease.meters`."""
        return self._hold(Run([Key(key, tier), *key_list(also)], cost, False, ttl, "", "", request_id, meters))

    @asynccontextmanager
    async def attach(self, detached: str, *, ttl: float = 30.0) -> AsyncIterator[Lease]:
        """Goes on with a run that another process has left by Lease.detach."""
        engine = self._engines.get()
        _, slots = await wait_for(engine.background.run(engine.leases.attach(detached, ttl)), _free_later(engine))
        lease = Lease(engine, slots, "", Decision(allowed=True))
        try:
            yield lease
        finally:
            await wait_for(lease._release())

    async def usage(
        self, organizations: Iterable[Organization], *, timeout: float = USAGE_TIMEOUT, request_id: str = ""
    ) -> list[UsageResult]:
        """Reads how much of their limits organizations have used. It needs no API key, and counts nothing.

        Each organization is an ID, or the dict that your lookup endpoint returns for it. The list may have any length,
        and the results are in the same order. An organization that is invalid, or whose usage can't be read, fails
        alone: its result has an `error`.

        One request is sent for each 1,000 organizations, and has `timeout` seconds to find a node that serves it. If
        none does, this raises SluiceError, even with fail="open". Such failures have no effect on checks.
        """
        reader = UsageReader(self._engines, organizations, timeout, request_id)
        with closing(reader.steps()) as steps:
            for step in steps:
                await wait_for(step)
        return reader.results

    async def close(self) -> None:
        """Frees all slots, waits up to a second for checks in flight, and ends the connections."""
        if (engine := self._engines.take()) is not None:
            await wait_for(engine.background.run(engine.wind_down()))
            engine.end()

    @asynccontextmanager
    async def _hold(self, run: Run) -> AsyncIterator[Lease]:
        engine = self._engines.get()
        job = Acquisition(engine, run, self._open)
        slots: list[Slot] = []
        with _abandoned_on_error(job):
            try:
                answer, slots = await wait_for(job.begin())
                decision = job.read(answer)
            except Undecided as error:
                decision = self._pass(error, job)
            lease = Lease(engine, slots, job.run_id, _require(decision, "run"))
        try:
            yield lease
        finally:
            if slots:
                await wait_for(lease._release())


class SyncSluice(_Client):
    """The client for threads: Flask, Django, Celery and scripts. It connects when it is first asked, also after a fork.

    The methods are those of Sluice, without await.
    """

    def ready(self, timeout: float = 10.0) -> None:
        """Returns when a node answers. Raises SluiceError if it refuses this client, or if none answers in time.

        In the last case a client with fail="open" only logs that, so that the program starts during an outage too.
        """
        try:
            self._ping(timeout).result()
        except Overloaded:
            pass  # a node has answered
        except Undecided as error:
            self._pass(error)

    def require(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        explain: bool = False,
        request_id: str = "",
    ) -> Decision:
        """Counts a request and returns the decision if it may pass. Raises LimitReached if not: see Sluice.require."""
        return _require(
            self.check(key, tier=tier, cost=cost, meters=meters, also=also, explain=explain, request_id=request_id)
        )

    def check(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        explain: bool = False,
        request_id: str = "",
    ) -> Decision:
        """Asks whether a request may pass, and counts it if so: see Sluice.check."""
        requests = requests_of_check(key, tier, cost, meters, also, explain)
        job = Check(self._engines.get(), requests, request_id, self._open)
        try:
            return job.read(run_check(job))
        except Undecided as error:
            return self._pass(error, job)

    def run(
        self,
        key: str,
        *,
        tier: str = "",
        cost: int = 1,
        meters: Meters | None = None,
        also: Keys = (),
        ttl: float = 30.0,
        run_id: str = "",
        task_id: str = "",
        request_id: str = "",
    ) -> AbstractContextManager[SyncLease]:
        """Holds one of the key's slots for a job: see Sluice.run."""
        return self._hold(Run([Key(key, tier), *key_list(also)], cost, True, ttl, run_id, task_id, request_id, meters))

    def reserve(
        self,
        key: str,
        cost: int = 1,
        *,
        tier: str = "",
        meters: Meters | None = None,
        also: Keys = (),
        ttl: float = 30.0,
        request_id: str = "",
    ) -> AbstractContextManager[SyncLease]:
        """Takes the most that a job can cost, and no slot: see Sluice.reserve."""
        return self._hold(Run([Key(key, tier), *key_list(also)], cost, False, ttl, "", "", request_id, meters))

    @contextmanager
    def attach(self, detached: str, *, ttl: float = 30.0) -> Iterator[SyncLease]:
        """Goes on with a run that another process has left by SyncLease.detach."""
        engine = self._engines.get()
        _, slots = engine.background.run(engine.leases.attach(detached, ttl)).result()
        lease = SyncLease(engine, slots, "", Decision(allowed=True))
        try:
            yield lease
        finally:
            lease._release().result()

    def usage(
        self, organizations: Iterable[Organization], *, timeout: float = USAGE_TIMEOUT, request_id: str = ""
    ) -> list[UsageResult]:
        """Reads how much of their limits organizations have used: see Sluice.usage."""
        reader = UsageReader(self._engines, organizations, timeout, request_id)
        with closing(reader.steps()) as steps:
            for step in steps:
                step.result()
        return reader.results

    def close(self) -> None:
        """Frees all slots, waits up to a second for checks in flight, and ends the connections."""
        if (engine := self._engines.take()) is not None:
            engine.background.run(engine.wind_down()).result()
            engine.end()

    @contextmanager
    def _hold(self, run: Run) -> Iterator[SyncLease]:
        engine = self._engines.get()
        job = Acquisition(engine, run, self._open)
        slots: list[Slot] = []
        with _abandoned_on_error(job):
            try:
                answer, slots = job.begin().result()
                decision = job.read(answer)
            except Undecided as error:
                decision = self._pass(error, job)
            lease = SyncLease(engine, slots, job.run_id, _require(decision, "run"))
        try:
            yield lease
        finally:
            if slots:
                lease._release().result()


@contextmanager
def _abandoned_on_error(job: Acquisition) -> Iterator[None]:
    try:
        yield
    except BaseException:  # also a cancellation, or KeyboardInterrupt
        job.abandon()
        raise


def _free_later(engine: Engine) -> Callable[[Future[Any]], None]:
    """Returns a function that frees the leases of an `attach` whose caller does not wait for it any more."""

    def free(attaching: Future[Any]) -> None:
        if attaching.exception() is None:
            _, slots = attaching.result()
            engine.background.run(engine.leases.release(slots))

    return lambda attaching: attaching.add_done_callback(free)
