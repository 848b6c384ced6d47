"""The calls that need a decision, from their key's queue to the result: checks, and runs or reservations."""

import time
import uuid
from collections.abc import Hashable, Iterable, Sequence
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import compress
from typing import Any

from .batch import Batchable, add_to_batch
from .burst import Burst, current_burst
from .call import Call
from .counted import Count, claim
from .credentials import is_request_id
from .decision import MAX_COST, Decision, Key, Meters, check_requests, check_text, read_decision, read_grant, together
from .engine import Engine
from .errors import SluiceError, incomplete
from .leases import Slot, milliseconds
from .queues import Job
from .routes import Route
from .tries import Try
from .v1 import rate_limiter_pb2 as pb


@dataclass(frozen=True)
class Run:
    """What a run or a reservation asks for. An empty `run_id` stands for a new one."""

    keys: Sequence[Key]
    cost: int
    slot: bool
    ttl: float
    run_id: str
    task_id: str
    request_id: str
    meters: Meters | None = None
    #: Keys without a cost of their own neither count a request, nor need room for one.
    already_counted: bool = False


class FlexibleMeters(dict[str, int]):
    """Meters of which the key's leader may reserve less, down to `minimums`.

    As meters, these pass through a subclass's `reserve` or `run`, which knows of no further argument.
    """

    def __init__(self, wanted: Meters, minimums: Meters) -> None:
        super().__init__(wanted)
        self.minimums = minimums


class LimiterJob(Job):
    """What checks and acquisitions have in common. The timeout runs from `begin` on."""

    def __init__(self, engine: Engine, requests: list[pb.CheckRequest], request_id: str) -> None:
        self.engine = engine
        self.requests = requests
        self.request_id = request_id
        self.begun = 0.0  # as time.monotonic() has it
        # Calls share a queue only if all their keys are the same. Otherwise one busy customer would hold up all others
        # through a key that they have in common, such as that of their organization.
        self.keys = (requests[0].key,) if len(requests) == 1 else tuple(request.key for request in requests)

    def begin(self) -> Future[Any]:
        """Sends the call in its turn. Raises KeyBusy if its queue is full."""
        self.begun, self.deadline = time.monotonic(), self.engine.new_deadline()
        return self.engine.queues.submit(self.keys, self)

    def signature(self) -> Hashable:
        return tuple((r.key, r.tier, r.cost, r.explain, *sorted(r.meters.items())) for r in self.requests)

    def remembered(self) -> Decision | None:
        """Returns the remembered denial that stands in if no node decides."""
        return self.engine.denials.find(self.requests, time.monotonic())

    def fails_closed(self) -> bool:
        """Reports whether the call must not fail open, because the nodes are overloaded and have denied its key."""
        return self.engine.denied_keys.fails_closed(self.requests, time.monotonic())

    def _room(self, decisions: Iterable[pb.Decision]) -> int:
        left = (d.remaining if d.limit or not d.allowed else MAX_COST for d in decisions)
        return min((units // max(request.cost, 1) for request, units in zip(self.requests, left)), default=0)

    def _note(self, decision: Decision) -> Decision:
        now = time.monotonic()
        self.engine.denials.note(self.requests, decision, self.begun, now)
        if not decision.allowed:
            self.engine.denied_keys.note(self.requests, decision, now)
        return self._mark_watched(decision) if decision.meters else decision

    def _mark_watched(self, decision: Decision) -> Decision:
        """Notes the meters of which the call takes nothing, which a response doesn't say."""
        watched = frozenset(name for name in decision.meters if not any(r.meters.get(name) for r in self.requests))
        return replace(decision, _watched=watched) if watched else decision


class Check(LimiterJob):
    """A check of one or several keys. Its result is the node's response."""

    def __init__(
        self, engine: Engine, requests: list[pb.CheckRequest], request_id: str, fails_open: bool = False
    ) -> None:
        super().__init__(engine, requests, request_id)
        self.route: Route | None = None  # of the first key, once the check is sent
        self._fails_open = fails_open

    def send(self) -> Future[Any]:
        self.prepare()
        burst = current_burst()
        if burst is None or len(self.requests) > 1 or self.deadline.is_full:
            return self.call(None)
        queued = _QueuedCheck(self)
        self.join_batch(burst, queued)
        return queued.future

    def join_batch(self, burst: Burst, member: Batchable) -> None:
        if self.request_id and is_request_id(self.request_id):  # a batch can't have it in its metadata
            self.requests[0].request_id = str(self.request_id)
        add_to_batch(burst, self.engine.nodes, member)

    def prepare(self) -> None:
        """Finds the route, and makes the checks safe to retry unless they count nothing. It may be called again."""
        first = self.requests[0]
        if self.route is None:
            self.route = self.engine.nodes.route(self.keys[0], first.tier)
        if first.cost or any(check.cost or any(check.meters.values()) for check in self.requests):
            key = self.engine.idempotency_keys.take()
            for check in self.requests:
                check.idempotency_key = key

    def message(self) -> tuple[str, Any]:
        """Returns the method and the request with which the check is sent alone."""
        requests = self.requests
        return ("Check", requests[0]) if len(requests) == 1 else ("CheckAll", pb.CheckAllRequest(checks=requests))

    def call_into(self, future: Future[Any], first: Try | None) -> None:
        """Is `call` with a given future. That gets even an unexpected exception, so that the caller doesn't hang."""
        try:
            self.call(first, future)
        except Exception as error:
            with suppress(InvalidStateError):
                future.set_exception(error)

    def call(self, first: Try | None, future: Future[Any] | None = None) -> Future[Any]:
        """Starts a Call, which takes over the first try if one was sent."""
        nodes = self.engine.nodes
        return Call(
            nodes,
            *self.message(),
            self.deadline,
            self.request_id,
            budget=nodes.retry_budget,
            fails_closed=not self._fails_open,
            waiting_room=self.engine.waiting_room,
            partition=None if self.route is None else self.route.partition,
            first=first,
            future=future,
        ).future

    def is_denial(self, result: Any) -> bool:
        return not (result.decision.allowed if len(self.requests) == 1 else result.allowed)

    def room(self, result: Any) -> int:
        return self._room([result.decision] if len(self.requests) == 1 else result.decisions)

    def read(self, answer: Any) -> Decision:
        """Returns the decision in a response."""
        requests = self.requests
        if len(requests) == 1:
            decision = answer.decision
            if not decision.exactness:
                raise incomplete("Check")
            if self.route is not None:
                self.route.learn(decision)
            return self._note(read_decision(decision))
        if len(answer.decisions) != len(requests):
            raise incomplete("CheckAll")
        if self.route is not None:
            self.route.learn(answer.decisions[0])
        return self._note(together([read_decision(d) for d in answer.decisions], answer.allowed, _wait(answer)))


class _QueuedCheck:
    """A check that has left its key's queue, as a member of a batch."""

    def __init__(self, check: Check) -> None:
        self.deadline, self.requests, self.route = check.deadline, check.requests, check.route
        self.future: Future[Any] = Future()
        self._check = check

    def succeed(self, result: Any) -> None:
        with suppress(InvalidStateError):  # its caller has given up
            self.future.set_result(result)

    def continue_alone(self, first: Try | None) -> None:
        self._check.call_into(self.future, first)


class Acquisition(LimiterJob):
    """A run or a reservation. Its result is the node's response and the slots that it granted."""

    def __init__(self, engine: Engine, run: Run, fails_open: bool = False, cluster: object = None) -> None:
        """Raises SluiceError if the request must not be sent. `cluster` is that of the client: see counted.py."""
        check_text("/run_id", run.run_id, 256)
        check_text("/task_id", run.task_id, 256)
        super().__init__(engine, check_requests(run.keys, run.cost, run.meters, False, "runs"), run.request_id)
        for i, request in enumerate(self.requests):
            if not run.slot and not request.cost and not request.meters:
                raise SluiceError(
                    f"/runs/{i}/request_cost: is 0, a reservation must take at least 1", "validation_error"
                )
        self.run_id = run.run_id or uuid.uuid4().hex
        self._run = run
        self._ttl_ms = milliseconds(run.ttl)
        meters = (run.meters if key.meters is None else key.meters for key in run.keys)
        self._minimums = [each.minimums if isinstance(each, FlexibleMeters) else {} for each in meters]
        self._count: Count | None = None  # the middleware's, if that pays for this run
        self._is_counted = self._find_counted_keys(cluster)
        # Remembered denials are about limits that such a run doesn't touch.
        self._is_slot_only = any(self._is_counted) and not any(r.cost or r.meters for r in self.requests)
        self._may_run = fails_open  # without a decision
        self._result: Future[tuple[Any, list[Slot]]] | None = None

    def _find_counted_keys(self, cluster: object) -> tuple[bool, ...]:
        """Returns for each key whether its request has been counted before, and sets the cost of those to 0."""
        run = self._run
        if run.already_counted:
            return tuple(key.cost is None for key in run.keys)
        # A reservation without meters consists of its cost.
        payable = [
            key
            for key, request in zip(run.keys, self.requests)
            if run.cost == 1 and key.cost is None and (run.slot or request.meters)
        ]
        count = self._count = claim(cluster, payable)
        is_counted = tuple(count is not None and key in payable and count.includes(key) for key in run.keys)
        for request in compress(self.requests, is_counted):
            request.cost = 0
        return is_counted

    def begin(self) -> Future[Any]:
        self._result = super().begin()
        return self._result

    def unclaim(self) -> None:
        """Leaves the middleware's count to the request's next run, because this one has not started."""
        count, self._count = self._count, None
        if count is not None:
            count.give_back()

    def abandon(self) -> None:
        """Gives back all that the call has taken or still takes, because its request will not run."""
        self._may_run = False
        if self._result is not None:
            self._result.add_done_callback(self._give_back)

    def _give_back(self, result: Future[tuple[Any, list[Slot]]]) -> None:
        if result.exception() is None and (slots := result.result()[1]):
            for slot in slots:
                slot.set_unused()
            self.engine.background.run(self.engine.leases.release(slots))

    def send(self) -> Future[tuple[Any, list[Slot]]]:
        runs = [
            pb.AcquireRequest(
                key=request.key,
                tier=request.tier,
                run_id=self.run_id,
                task_id=self._run.task_id,
                ttl_ms=self._ttl_ms,
                request_cost=None if is_counted else request.cost,
                meters=request.meters,
                min_meters=minimums,
                estimates=self._estimates(key, minimums),
                without_slot=not self._run.slot,
            )
            for key, request, minimums, is_counted in zip(
                self._run.keys, self.requests, self._minimums, self._is_counted
            )
        ]
        engine = self.engine
        call = engine.leases.acquire(runs, self._run.keys, self.deadline, self.request_id, lambda: self._may_run)
        return engine.background.run(call)

    def _estimates(self, key: Key, minimums: Meters) -> pb.MeterNames | None:
        """Returns the amounts of a key that are estimates, or None if the node's default is right."""
        run = self._run
        if any(self._minimums):  # a call to a model settles only its tokens
            return pb.MeterNames(names=list(minimums))
        if key.cost is None and key.meters is None:
            return None
        # A key keeps a cost or meters of its own.
        names = list(run.meters or ()) if key.meters is None else []
        if key.cost is None and not run.slot and not run.meters:
            names.append("requests")
        return pb.MeterNames(names=names)

    def signature(self) -> Hashable:
        # A run that the caller has named may be going on already, and then it is not denied.
        minimums = tuple(tuple(sorted(meters.items())) for meters in self._minimums)
        return super().signature(), self._run.slot, self._run.run_id, self._is_counted, minimums

    def remembered(self) -> Decision | None:
        return None if self._is_slot_only else self.engine.denials.find(self.requests, time.monotonic(), self._minimums)

    def _note(self, decision: Decision) -> Decision:
        return decision if self._is_slot_only and decision.allowed else super()._note(decision)

    def is_denial(self, result: Any) -> bool:
        return not result[0].granted

    def room(self, result: Any) -> int:
        answer = result[0]
        return self._room(r.decision for r in ([answer] if isinstance(answer, pb.AcquireResponse) else answer.results))

    def read(self, answer: Any) -> Decision:
        """Returns the decision in a response."""
        if isinstance(answer, pb.AcquireResponse):
            return self._note(read_grant(answer))
        return self._note(together([read_grant(r) for r in answer.results], answer.granted, _wait(answer)))


class Attachment:
    """Takes over the leases that another process has detached. Its result is their slots."""

    def __init__(self, engine: Engine, detached: str, ttl: float) -> None:
        self.engine = engine
        self._attach = partial(engine.leases.attach, detached, ttl)
        self._result: Future[list[Slot]] | None = None

    def begin(self) -> Future[list[Slot]]:
        self._result = self.engine.background.run(self._attach())
        return self._result

    def abandon(self) -> None:
        """Frees the leases once they are attached, because the caller no longer waits for them."""
        if self._result is not None:
            self._result.add_done_callback(self._free)

    def _free(self, result: Future[list[Slot]]) -> None:
        if result.exception() is None:
            self.engine.background.run(self.engine.leases.release(result.result()))


def _wait(answer: Any) -> float | None:
    return answer.retry_after_ms / 1000 if answer.HasField("retry_after_ms") else None
