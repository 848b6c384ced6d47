"""What a job has while it holds a slot or reserved units: Lease for asyncio, SyncLease for threads."""

import asyncio
import os
import threading
from collections.abc import Mapping
from concurrent.futures import Future
from decimal import Decimal
from types import MappingProxyType
from typing import Any

from .decision import Decision, Meters, check_cost, check_meters, whole_units
from .engine import Engine
from .host import setup_error
from .leases import Slot
from .loops import tell, wait_for, wait_out


class _Lease:
    def __init__(self, engine: Engine, slots: list[Slot], run_id: str, decision: Decision) -> None:
        #: Names the run, for the limiter's logs.
        self.run_id = run_id
        #: How much the key has left.
        self.decision = decision
        self._engine = engine
        self._slots = slots

    @property
    def paired_lease_id(self) -> str:
        """One lease ID for the leases of the key and its organization, which every client and the HTTP API accept.

        Empty if `also` names no organization, or if the two have different costs. Call `detach` before you hand it to a
        worker, or the leases end with this block.
        """
        return next((slot.paired_id for slot in self._slots if slot.paired_id), "")

    @property
    def cost(self) -> int | None:
        """What the run really cost, in units. Set it before the end: what was taken too much is free again then.

        A fraction is rounded up. A key of `also` that has a cost of its own keeps that cost.
        """
        return self._slots[0].cost if self._slots else None

    @cost.setter
    def cost(self, reported: float | Decimal) -> None:
        units = whole_units(reported)
        check_cost("/cost", units)
        for slot in self._slots:
            if not slot.own_cost:
                slot.cost = units

    @property
    def meters(self) -> Meters:
        """What the run really used of meters. Assign it before the end, as `cost`: lease.meters = {"tokens": 730}

        A meter that is left out keeps its reservation, and so does a key of `also` that has meters of its own.
        """
        return MappingProxyType(self._slots[0].meters if self._slots else {})

    @meters.setter
    def meters(self, used: Mapping[str, float | Decimal]) -> None:
        rounded = {name: whole_units(units) for name, units in used.items()} if isinstance(used, Mapping) else used
        checked = check_meters("/meters", rounded)
        for slot in self._slots:
            if not slot.own_meters:
                slot.meters = checked

    def _set_meters(self, used: Mapping[int, dict[str, int]]) -> None:
        """Sets what single keys have used, by their index in the call."""
        for i, slot in enumerate(self._slots):
            slot.meters = used.get(i, slot.meters)

    def _set_unused(self) -> None:
        """Makes the release give back all that was taken, also for keys with a cost or meters of their own."""
        for slot in self._slots:
            slot.set_unused()

    def _release(self) -> Future[None]:
        return self._engine.background.run(self._engine.leases.release(self._slots))

    def _is_held_here(self) -> bool:
        """A child process can inherit a lease, but the lease stays its parent's."""
        return bool(self._slots) and self._engine.pid == os.getpid()

    def _check_process(self) -> None:
        if self._engine.pid != os.getpid():
            raise setup_error("the lease belongs to the parent process: call detach() there, and attach() here")

    def _detach(self) -> Future[str]:
        return self._engine.background.run(self._engine.leases.detach(self._slots))


class Lease(_Lease):
    """The slot of a run. It is renewed until the run ends. A run that passed without a decision has none."""

    def __init__(self, engine: Engine, slots: list[Slot], run_id: str, decision: Decision) -> None:
        super().__init__(engine, slots, run_id, decision)
        loop = asyncio.get_running_loop()
        #: Done as soon as the slot is lost and may belong to another run. The result says why. End the job then.
        self.lost: asyncio.Future[Any] = loop.create_future()
        for slot in slots:
            slot.lost.add_done_callback(lambda f: tell(loop, self.lost, f.result()))

    async def detach(self) -> str:
        """Leaves the slot to a worker in another process, and returns the name by which that can `attach` it."""
        self._check_process()
        return await wait_for(self._detach())

    async def _end(self) -> None:
        """Waits even if the caller is canceled, so that its retry finds the slot free."""
        if self._is_held_here():
            await wait_out(self._release())


class SyncLease(_Lease):
    """The slot of a run. It is renewed until the run ends. A run that passed without a decision has none."""

    def __init__(self, engine: Engine, slots: list[Slot], run_id: str, decision: Decision) -> None:
        super().__init__(engine, slots, run_id, decision)
        #: Set as soon as the slot is lost and may belong to another run. End the job then.
        self.lost = threading.Event()
        for slot in slots:
            slot.lost.add_done_callback(lambda f: self.lost.set())

    def detach(self) -> str:
        """Leaves the slot to a worker in another process, and returns the name by which that can `attach` it."""
        self._check_process()
        return self._engine.background.wait(self._detach)

    def _end(self) -> None:
        if self._is_held_here():
            self._engine.background.wait(self._release)
