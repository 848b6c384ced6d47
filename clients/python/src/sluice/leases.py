"""Leases of runs and reservations: acquired, renewed until they end, and released even if an answer was lost.

Everything here runs in the thread of Background, and so needs no locks. Other threads use `Leases.acquire`, `release`
and so on by Background.run.
"""

import logging
import math
import time
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from typing import Any

from .background import Background
from .call import Call
from .deadline import MAX_EXTENDED, Deadline
from .decision import Key, check_text
from .denials import Denials
from .errors import AlreadyRunning, Overloaded, SluiceError, Undecided, from_status, incomplete, undecided
from .host import rng
from .nodes import Nodes
from .releases import FAILOVER_TIME, MAX_LEASE_EXTENSION, Release, Releases
from .tasks import Task, result_of, sleep, until, until_all
from .v1 import rate_limiter_pb2 as pb
from .waiting import WaitingRoom

log = logging.getLogger("sluice")

# When a lease with the time to live T is renewed: T/3 after its last renewal, or T/12 earlier if another one is due.
# After a failure again T/60 later, then after pauses that double up to T/6. None takes more than half of the
# time that is left, down to T/30: so the lease survives if the limiter is back just before its end.
_DUE, _EARLY, _MIN_AGAIN, _MAX_AGAIN, _LAST_TRY = 1 / 3, 1 / 12, 1 / 60, 1 / 6, 1 / 30
_MAX_RENEWALS = 10_000  # in one call

_HANDOVER_TIMEOUT = 0.5  # of the renewal in attach and detach

# How the slot of an acquisition is freed whose answer was lost.
_SETTLE_TIMEOUT = 1.0
_MIN_SETTLE_PAUSE = 0.1
_MAX_SETTLE_PAUSE = 2.0
_MAX_UNSETTLED = 1000


@dataclass(eq=False)
class Slot:
    """A lease that this process holds."""

    lease_id: str
    run_id: str
    ttl: float
    limits: str = ""  # that it was acquired with, if it has no named tier
    cost: int | None = None  # what the run really cost
    own_cost: bool = False  # its key was given a cost of its own, which the run's cost does not replace
    meters: dict[str, int] = field(default_factory=dict)  # what the run really used
    own_meters: bool = False  # as own_cost
    reserved: tuple[str, ...] = ()  # the names of the meters that it has reserved
    paired_id: str = ""  # of an organization's lease: one ID for it and the first key's lease
    key_hash: bytes = b""  # as Denials has it; empty for an attached lease, whose key is not known
    partition: int | None = None  # that counts it, if known
    expires: float = 0.0  # as time.monotonic() has it
    due: float = 0.0
    failures: int = 0
    error: SluiceError | None = None  # of the last renewal
    lapsed: bool = False  # lost by this process's clock alone, so the nodes may have extended it
    #: Gets the reason when the slot is gone. It never ends otherwise.
    lost: Future[SluiceError] = field(default_factory=Future)

    @property
    def group(self) -> tuple[bool, bool]:
        """Is equal for the leases of a run that are settled alike."""
        return self.own_cost, self.own_meters

    def release(self) -> Release:
        request = pb.ReleaseRequest(lease_id=self.lease_id, cost=self.cost, meters=self.meters)
        return Release(request, self.run_id, self.ttl, self.key_hash, self.partition)

    def set_unused(self) -> None:
        """Makes the release give back all that the lease has taken."""
        self.cost, self.meters = 0, dict.fromkeys(self.reserved, 0)

    def renewed(self, expires: float) -> None:
        now = time.monotonic()
        self.expires, self.failures, self.error = expires, 0, None
        self.due = now + (expires - now) * _DUE

    def failed(self, error: SluiceError) -> None:
        pause = min(self.ttl * _MIN_AGAIN * 2**self.failures, self.ttl * _MAX_AGAIN)
        self.failures = min(self.failures + 1, 16)
        self.error = error
        now = time.monotonic()
        self.due = now + min(pause * rng.uniform(0.8, 1.2), max((self.expires - now) / 2, self.ttl * _LAST_TRY))


@dataclass(eq=False)
class _Orphan:
    """An acquisition whose answer was lost, so that it may have a slot that nobody uses."""

    attempt: int
    may_run: Callable[[], bool]  # whether the client lets the request run without a decision
    trying: Future[bool] | None = None  # the last try to free it
    pause: Future[None] = field(default_factory=Future)  # between two tries; closing the client ends it
    taken: bool = False  # by a new call for the same run


class Leases:
    def __init__(
        self,
        nodes: Nodes,
        background: Background,
        denials: Denials,
        timeout: float,
        waiting_room: WaitingRoom | None = None,
    ) -> None:
        self._nodes = nodes
        self._background = background
        self._denials = denials
        self._timeout = timeout
        self._waiting_room = waiting_room
        self._releases = Releases(nodes, denials, timeout)
        self._slots: set[Slot] = set()
        self._orphans: dict[tuple[str, str], _Orphan] = {}
        self._tasks: set[Task[Any]] = set()  # that close waits for
        self._wake: Future[None] = Future()  # ends the renewing task's sleep
        self._sleeps_until = 0.0  # when the renewing task looks at the slots again by itself
        self._is_closing = False
        self._renewing = background.run(self._renew_all())

    async def acquire(
        self,
        runs: list[pb.AcquireRequest],
        keys: Sequence[Key],
        deadline: Deadline,
        request_id: str,
        may_run: Callable[[], bool] = lambda: False,
    ) -> tuple[Any, list[Slot]]:
        """Returns the answer, and a slot for each run if they were granted. `keys` has the key of each run.

        The answer is an AcquireResponse for a single run, else an AcquireAllResponse. If it is lost, the
        run's cost is given back, unless `may_run` reports that the client fails open and lets the request run.
        """
        single = len(runs) == 1
        call = None
        resumed: _Orphan | None = None  # the call that this one takes over from, because its response was lost
        route = self._nodes.route(runs[0].key, runs[0].tier)
        try:
            for run in runs:
                resumed = resumed or self._orphans.get((run.key, run.run_id))
                run.attempt = await self._attempt(run, deadline)
            sent_at = time.monotonic()
            method, request = ("Acquire", runs[0]) if single else ("AcquireAll", pb.AcquireAllRequest(runs=runs))
            call = Call(
                self._nodes,
                method,
                request,
                deadline,
                request_id,
                budget=self._nodes.retry_budget,
                waiting_room=self._waiting_room,
                partition=None if route is None else route.partition,
            )
            answer = await result_of(call.future)
            results = [answer] if single else list(answer.results)
            if len(results) != len(runs) or not all(
                r.exactness and (r.lease_id or not answer.granted) for r in results
            ):
                raise incomplete("Acquire")
        except SluiceError as error:
            maybe_granted = resumed is not None if isinstance(error, Overloaded) else isinstance(error, Undecided)
            for run in runs:
                if run.attempt and (call is None or call.lost or maybe_granted):
                    self._settle(run, may_run)
            raise
        # Another try may have been granted, even for a single key: room can come free between the two decisions.
        if (call.lost or resumed) and not answer.granted:
            for run in runs:  # this request is denied, but the earlier one may have failed open
                self._settle(run, resumed.may_run if resumed else lambda: False)
        slots = [_slot(*each, sent_at) for each in zip(runs, results, keys)] if answer.granted else []
        if route is not None:
            route.learn(results[0])
        for slot, run, result in zip(slots, runs, results):
            slot.key_hash = self._denials.hash(run.key)
            if result.HasField("partition"):
                slot.partition = result.partition
            elif route is not None:  # the node that was called leads them all
                slot.partition = route.partition
        if answer.granted and any(result.joined for result in results):
            for slot in slots:
                slot.set_unused()
            unused = [slot for slot, result in zip(slots, results) if not result.joined]
            await self._release_all(unused, deadline.left(time.monotonic()))
            raise AlreadyRunning("/run_id: the run is going on already", "conflict", "ALREADY_EXISTS")
        for slot in slots:
            self._keep(slot)
        return answer, slots

    async def attach(self, detached: str, ttl: float) -> list[Slot]:
        """Renews the leases that another process has detached, and keeps them here."""
        check_text("/lease_id", detached, 8 * 129 + 6)
        milliseconds(ttl)
        slots = _parse_detached(detached, ttl)
        for slot in slots:
            slot.renewed(time.monotonic() + ttl)
        error = await self._renew(slots, _HANDOVER_TIMEOUT) if slots else None
        if error is not None and not isinstance(error, Undecided):
            raise error
        for slot in slots:
            self._keep(slot)
        return slots

    async def release(self, slots: list[Slot]) -> None:
        """Frees the slots. It returns when that is done, or the timeout is over: then it goes on in the background."""
        # A lapsed slot is released only to settle it: another process may have joined its run since.
        mine = [slot for slot in slots if slot in self._slots or slot.lapsed and slot.release().settles]
        self._drop(slots)
        await self._release_all(mine, self._timeout)

    async def detach(self, slots: list[Slot]) -> str:
        """Renews the leases for a worker elsewhere, forgets them, and returns the text for its `attach`."""
        error = await self._renew(slots, _HANDOVER_TIMEOUT) if slots else None
        if error is not None:
            raise error
        self._drop(slots)
        return _format_detached(slots)

    def idle(self) -> bool:
        return not self._slots and not self._tasks

    def stop_renewing(self) -> None:
        self._renewing.stop()
        self._wake.cancel()  # or the thread would stay until the next renewal

    async def close(self) -> None:
        """Frees all slots, waits for that for three seconds at most, and logs what stays unsettled."""
        self._is_closing = True
        self.stop_renewing()
        for orphan in self._orphans.values():
            orphan.pause.cancel()
        for slot in list(self._slots):
            self._end(slot)
        await until_all(self._tasks, FAILOVER_TIME)
        pending, self._tasks = self._tasks, set()
        self._releases.close(pending)

    def _drop(self, slots: list[Slot]) -> None:
        for slot in slots:
            self._slots.discard(slot)
            slot.lapsed = False

    def _end(self, slot: Slot) -> None:
        """Frees a slot whose run goes on, as the client is being closed."""
        self._lose(slot, undecided("the client was closed"))
        self._spawn(self._release(slot))

    # Renewal

    def _keep(self, slot: Slot) -> None:
        self._slots.add(slot)
        if self._is_closing:
            self._end(slot)
            return
        if min(slot.due, slot.expires) < self._sleeps_until:  # waking it costs a look at all slots
            self._wake.cancel()

    async def _renew_all(self) -> None:
        """Renews all slots in time, until the client is closed."""
        while True:
            try:
                await self._renew_next()
            except Exception:  # a fault of this package must not end the renewal of all leases
                log.exception("could not renew leases")
                await sleep(1)

    async def _renew_next(self) -> None:
        """Waits until slots are due, or a new one is due earlier, and renews those that are due."""
        now = time.monotonic()
        for slot in [s for s in self._slots if s.expires <= now]:
            reason = slot.error or "it was not renewed in time"
            self._lose(slot, SluiceError(f"the lease has expired: {reason}", "gone", "FAILED_PRECONDITION"))
            slot.lapsed = True
        next_at = min((min(s.due, s.expires) for s in self._slots), default=math.inf)
        if next_at > now:
            self._wake, self._sleeps_until = Future(), next_at
            await until(self._wake, next_at - now)
            return
        due = [s for s in self._slots if s.due - s.ttl * _EARLY <= now][:_MAX_RENEWALS]
        shortest = min(s.expires - now for s in self._slots)
        await self._renew(due, min(max(shortest / 4, 0.05), 1.0), min(shortest / 2, MAX_EXTENDED))

    async def _renew(self, slots: list[Slot], timeout: float, at_most: float = MAX_EXTENDED) -> SluiceError | None:
        """Renews the leases by one call, and returns the last error. Delays extend the timeout to `at_most`."""
        asked = time.monotonic()
        deadline = Deadline(self._nodes.delays, asked, timeout, at_most)
        request = pb.RenewRequest(
            leases=[pb.LeaseRenewal(lease_id=s.lease_id, ttl_ms=round(s.ttl * 1000), limits=s.limits) for s in slots]
        )
        last: SluiceError | None = None
        try:
            answer = await result_of(Call(self._nodes, "Renew", request, deadline, once=True).future)
            if len(answer.results) != len(slots):
                raise incomplete("Renew")
        except SluiceError as error:
            for slot in slots:
                slot.failed(error)
            return error
        for slot, result in zip(slots, answer.results):
            if result.expires_in_ms:
                slot.renewed(asked + result.expires_in_ms / 1000)
                continue
            last = from_status(result.error) if result.error.code else incomplete("Renew")
            if isinstance(last, Undecided):
                slot.failed(last)
            else:
                self._lose(slot, last)
        return last

    def _lose(self, slot: Slot, error: SluiceError) -> None:
        if slot in self._slots:
            self._slots.remove(slot)
            slot.lost.set_result(error)
            if not self._is_closing:
                log.warning("the lease of run %s is lost: %s", slot.run_id or "of another process", error)

    # Release

    async def _release_all(self, slots: list[Slot], timeout: float) -> None:
        """Frees the slots, and waits for that for `timeout` seconds at most."""
        await until_all([self._spawn(self._release(slot)) for slot in slots], timeout)

    async def _release(self, slot: Slot) -> None:
        await self._releases.send(slot.release())

    # Acquisitions whose answers were lost

    async def _attempt(self, run: pb.AcquireRequest, deadline: Deadline) -> int:
        """Returns the number by which nodes tell a repeated acquisition from a new one."""
        orphan = self._orphans.get((run.key, run.run_id))
        if orphan is None:
            return _new_attempt()
        while orphan.trying is not None and not orphan.trying.done():
            if not await until(orphan.trying, deadline.left(time.monotonic())):
                raise undecided("the lease of an earlier call for this run is being released")
        orphan.taken = True
        self._forget(run, orphan)
        return orphan.attempt or _new_attempt()

    def _settle(self, run: pb.AcquireRequest, may_run: Callable[[], bool]) -> None:
        if len(self._orphans) < _MAX_UNSETTLED:  # the slots of others stay taken until their leases expire
            orphan = self._orphans[run.key, run.run_id] = _Orphan(run.attempt, may_run)
            self._spawn(self._free(run, orphan))

    async def _free(self, run: pb.AcquireRequest, orphan: _Orphan) -> None:
        """Frees the slot that the run may have taken, unless a new call takes it over."""
        again = pb.AcquireRequest()
        again.CopyFrom(run)
        again.seek_lost_lease = True
        again.ttl_ms = 1000  # in case there is no slot yet
        again.ClearField("request_cost")
        again.ClearField("meters")
        again.ClearField("min_meters")
        if run.without_slot:
            again.request_cost = 1  # required; it is given back
        expires = time.monotonic() + run.ttl_ms / 1000
        pause = _MIN_SETTLE_PAUSE
        free = last = False
        while not (free or last):
            # A slot frees itself, but reserved units would stay for their whole window.
            refunds = run.without_slot or run.meters or (run.request_cost and not orphan.may_run())
            if time.monotonic() >= expires + (MAX_LEASE_EXTENSION if refunds else 0):
                break
            if not self._is_closing:
                orphan.pause = Future()
                await until(orphan.pause, pause)
            last, pause = self._is_closing, min(2 * pause, _MAX_SETTLE_PAUSE)
            if orphan.taken:
                return
            orphan.trying = self._spawn(self._free_once(again, orphan, dict.fromkeys(run.meters, 0)))
            free = await result_of(orphan.trying)
        self._forget(run, orphan)

    async def _free_once(self, again: pb.AcquireRequest, orphan: _Orphan, meters: dict[str, int]) -> bool:
        deadline = Deadline(self._nodes.delays, time.monotonic(), _SETTLE_TIMEOUT)
        try:
            answer = await result_of(Call(self._nodes, "Acquire", again, deadline).future)
        except SluiceError as error:
            return error.status == "FAILED_PRECONDITION"  # only this proves that the lease has ended
        if answer.reason == pb.REASON_LOOKUP_PENDING:
            return False  # the node hasn't asked the holder
        if not answer.granted or answer.joined:
            return True
        orphan.attempt = 0  # its lease ends here
        cost = 0 if again.without_slot or not orphan.may_run() else None
        slot = Slot(answer.lease_id, again.run_id, 1, cost=cost, meters=meters)
        return await self._releases.try_once(slot.release(), _SETTLE_TIMEOUT) is None

    def _forget(self, run: pb.AcquireRequest, orphan: _Orphan) -> None:
        if self._orphans.get((run.key, run.run_id)) is orphan:
            del self._orphans[run.key, run.run_id]

    def _spawn(self, work: Coroutine[Any, Any, Any]) -> Task[Any]:
        task = self._background.run(work)
        self._tasks.add(task)
        task.add_done_callback(lambda _: self._finish(task))
        return task

    def _finish(self, task: Task[Any]) -> None:
        self._tasks.discard(task)
        if (error := task.exception()) is not None:
            log.error("could not release a lease", exc_info=error)


# The groups of leases in the text of a detached run, by Slot.group.
_GROUPS = ((False, False), (True, False), (False, True), (True, True))


def _format_detached(slots: list[Slot]) -> str:
    """Joins the lease ids by commas, and their groups by two commas."""
    slots = _with_pair(slots)
    groups = (",".join(s.lease_id for s in slots if s.group == group) for group in _GROUPS)
    return ",,".join(groups).rstrip(",")


def _with_pair(slots: list[Slot]) -> list[Slot]:
    """Replaces the leases of the first key and its organization with their pair, if they are settled alike."""
    paired = next((s for s in slots if s.paired_id and s.group == slots[0].group), None)
    if paired is None:
        return slots
    return [replace(paired, lease_id=paired.paired_id), *(s for s in slots[1:] if s is not paired)]


def _parse_detached(detached: str, ttl: float) -> list[Slot]:
    return [
        Slot(name, "", ttl, own_cost=own_cost, own_meters=own_meters)
        for names, (own_cost, own_meters) in zip(detached.split(",,", len(_GROUPS) - 1), _GROUPS)
        for name in names.split(",")
        if name
    ]


def _new_attempt() -> int:
    return rng.getrandbits(64) or 1


def milliseconds(ttl: float) -> int:
    """Returns a time to live as the API has it. Raises SluiceError if the API does not take it."""
    if not isinstance(ttl, (int, float)):
        raise TypeError(f"ttl must be a number of seconds, not {ttl!r}")
    if not 1 <= ttl <= 600:
        raise SluiceError(f"ttl: is {ttl} s, must be from 1 s to 600 s", "validation_error")
    return round(ttl * 1000)


def _slot(run: pb.AcquireRequest, result: pb.AcquireResponse, key: Key, sent_at: float) -> Slot:
    slot = Slot(result.lease_id, run.run_id, run.ttl_ms / 1000, run.tier if run.tier.startswith("=") else "")
    slot.own_cost, slot.own_meters = key.cost is not None, key.meters is not None
    slot.reserved, slot.paired_id = tuple(result.decision.meters), result.paired_lease_id
    slot.renewed(sent_at + result.expires_in_ms / 1000)
    return slot
