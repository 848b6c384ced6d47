"""The clients: Sluice for asyncio, SyncSluice for threads. Make one for the whole program."""

import time
from collections.abc import AsyncGenerator, Callable, Generator, Iterable, Iterator
from concurrent.futures import Future
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    closing,
    contextmanager,
    suppress,
)
from typing import Any, Literal

from .blocking import run_check
from .call import Call
from .credentials import TLS, Credentials, Path
from .deadline import MAX_EXTENDED, Deadline
from .decision import Decision, Key, Keys, Meters, key_list, requests_of_check
from .engine import Engine, Engines
from .errors import KeyBusy, LimitReached, Overloaded, SluiceError, Undecided
from .held import Lease, SyncLease
from .host import is_uwsgi_parent, release_conditions
from .jobs import Acquisition, Attachment, Check, LimiterJob, Run
from .loops import wait_for
from .organization import Organization
from .organization_usage import UsageResult
from .process import EXIT_WITHIN, end_idle_engines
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
        target_only: bool = False,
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
        target_only: connect only to the addresses in `target`, and not to the other members of their cluster.
        """
        if fail not in ("closed", "open"):
            raise ValueError(f'fail is {fail!r}, must be "closed" or "open"')
        waits = timeout is None and fail == "closed"
        timeout = _DEFAULT_TIMEOUT if timeout is None else timeout
        if not 0 < timeout <= MAX_TIMEOUT:
            raise ValueError(f"timeout is {timeout} seconds, must be above 0 and at most {MAX_TIMEOUT}; 50 ms are 0.05")
        self._open = fail == "open"
        self._cluster: object = target  # equal for clients that share their counts
        self._engines = Engines(target, Credentials(tls, token_file), timeout, waits=waits, target_only=target_only)

    def _pass(self, error: Undecided, job: LimiterJob | None = None) -> Decision:
        """Returns the decision if no node made one, or raises the error."""
        self._engines.get().note_undecided(error)
        closed = job is not None and job.fails_closed()
        if job is not None and (denial := job.remembered()) is not None:
            return denial
        if self._open and not closed and not isinstance(error, KeyBusy):
            return Decision(allowed=True)
        raise error


def _ping(engine: Engine, timeout: float) -> Future[Any]:
    deadline = Deadline(engine.nodes.delays, time.monotonic(), timeout, at_most=timeout)
    return Call(engine.nodes, "CheckBatch", pb.CheckBatchRequest(), deadline).future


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
        ping = _ping(self._engines.get(), timeout)
        try:
            await wait_for(ping)
        except Overloaded:
            pass  # a node has answered
        except Undecided as error:
            self._pass(error)
        finally:
            ping.cancel()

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
        already_counted: bool = False,
    ) -> AbstractAsyncContextManager[Lease]:
        """Holds one of the key's slots for a job. Raises LimitReached if there is none, or too few units are left.

        The slot is renewed until the job ends. If this process dies, it comes free after `ttl` seconds. A `run_id` that
        is going on already raises AlreadyRunning; empty: a new one. `task_id` is for operators.

        If a middleware has counted the current request for the key, its first run with a cost of 1 doesn't count again.
        Set `already_counted` if your own check has allowed it. The run then ignores `cost` and the request limits.
        """
        keys, cost = [Key(key, tier), *key_list(also)], 0 if already_counted else cost
        return self._hold(Run(keys, cost, True, ttl, run_id, task_id, request_id, meters, already_counted))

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
    async def attach(self, detached: str, *, ttl: float = 30.0) -> AsyncGenerator[Lease]:
        """Goes on with a run that another process has left by Lease.detach."""
        job = Attachment(self._engines.get(), detached, ttl)
        try:
            lease = Lease(job.engine, await wait_for(job.begin()), "", Decision(True))
        except BaseException:
            job.abandon()
            raise
        try:
            yield lease
        finally:
            await lease._end()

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
            await wait_for(engine.close())

    @asynccontextmanager
    async def _hold(self, run: Run) -> AsyncGenerator[Lease]:
        job = Acquisition(self._engines.get(), run, self._open, self._cluster)
        try:
            try:
                answer, slots = await wait_for(job.begin())
                decision = job.read(answer)
            except Undecided as error:
                decision, slots = self._pass(error, job), []
            lease = Lease(job.engine, slots, job.run_id, _require(decision, "run"))
        except BaseException:
            job.unclaim()
            job.abandon()
            raise
        try:
            yield lease
        finally:
            await lease._end()


class SyncSluice(_Client):
    """The client for threads: Flask, Django, Celery and scripts. It connects when it is first asked, also after a fork.

    The methods are those of Sluice, without await.
    """

    def ready(self, timeout: float = 10.0) -> None:
        """Returns when a node answers. Raises SluiceError if it refuses this client, or if none answers in time.

        In the last case a client with fail="open" only logs that, so that the program starts during an outage too.
        """
        engine = self._engines.get(ends_before_fork=True)
        try:
            engine.background.wait(lambda: _ping(engine, timeout))
        except Overloaded:
            pass  # a node has answered
        except Undecided as error:
            self._pass(error)
        finally:
            if is_uwsgi_parent():
                end_idle_engines()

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
        already_counted: bool = False,
    ) -> AbstractContextManager[SyncLease]:
        """Holds one of the key's slots for a job: see Sluice.run."""
        keys, cost = [Key(key, tier), *key_list(also)], 0 if already_counted else cost
        return self._hold(Run(keys, cost, True, ttl, run_id, task_id, request_id, meters, already_counted))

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
    def attach(self, detached: str, *, ttl: float = 30.0) -> Generator[SyncLease]:
        """Goes on with a run that another process has left by SyncLease.detach."""
        job = Attachment(self._engines.get(), detached, ttl)
        yield from _held(job, lambda: SyncLease(job.engine, job.engine.background.wait(job.begin), "", Decision(True)))

    def usage(
        self, organizations: Iterable[Organization], *, timeout: float = USAGE_TIMEOUT, request_id: str = ""
    ) -> list[UsageResult]:
        """Reads how much of their limits organizations have used: see Sluice.usage."""
        reader = UsageReader(self._engines, organizations, timeout, request_id)
        with closing(reader.steps()) as steps:
            try:
                for step in steps:
                    step.result()
            except BaseException as error:
                release_conditions(error)
                raise
        return reader.results

    def close(self) -> None:
        """Frees all slots, waits up to a second for checks in flight, and ends the connections."""
        if (engine := self._engines.take()) is not None:
            # A signal handler may have interrupted a check that holds a lock of gRPC. And a finalizer may call this
            # at exit, when the slots are already free and the client's thread no longer runs.
            with suppress(TimeoutError, PythonFinalizationError):
                engine.background.wait(engine.close, EXIT_WITHIN + MAX_EXTENDED)

    @contextmanager
    def _hold(self, run: Run) -> Generator[SyncLease]:
        job = Acquisition(self._engines.get(), run, self._open, self._cluster)
        yield from _held(job, lambda: self._acquire(job))

    def _acquire(self, job: Acquisition) -> SyncLease:
        try:
            try:
                answer, slots = job.engine.background.wait(job.begin)
                decision = job.read(answer)
            except Undecided as error:
                decision, slots = self._pass(error, job), []
            return SyncLease(job.engine, slots, job.run_id, _require(decision, "run"))
        except LimitReached, SluiceError:
            job.unclaim()
            raise


def _held(job: Acquisition | Attachment, take: Callable[[], SyncLease]) -> Iterator[SyncLease]:
    """Yields the lease, and ends it even if a signal handler raises an exception somewhere in between."""
    lease = None
    try:
        lease = take()
        try:
            yield lease
        except BaseException as error:
            # The garbage collector may close the generator, in a thread that the release depends on.
            if not isinstance(error, GeneratorExit):
                lease._end()
            raise
        lease._end()
    except BaseException:
        job.engine.background.call_soon(job.abandon if lease is None else lease._release)  # it may be repeated
        raise
