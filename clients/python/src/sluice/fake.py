"""A limiter in memory, for the tests of programs that use this package. The clients are the real ones."""

import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from datetime import UTC, datetime, timedelta
from typing import Any, Literal

import grpc

from .client import Sluice, SyncSluice, _Client
from .credentials import Credentials
from .engine import Engines
from .v1 import liveness_pb2, usage_pb2
from .v1 import rate_limiter_pb2 as pb

_TARGET = "127.0.0.1:0"  # nothing connects to it
_TIMEOUT = 5.0  # tests may be slow, and nothing here is
_DENIED_KEYS = 0  # what a test sees in an outage must not depend on its earlier calls
_EARLY_RETRY_MS = 15_000  # a node chooses 10 to 20 s at random


class _Limiter(Credentials):
    """Connects clients to itself in place of a node."""

    def __init__(self, limit: int | None, meters: Mapping[str, int] | None) -> None:
        super().__init__(None, None)
        self.down = False
        self.used: Counter[str] = Counter()
        self.metered: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self.denied: dict[str, float] = {}
        self.excluded: set[tuple[str, str]] = set()  # keys, each with a meter that its plan doesn't include
        self._limit = limit
        self._leases: dict[str, pb.AcquireRequest] = {}
        self._meters = dict(meters or {})
        self._granted = 0  # how many leases it has granted
        self._lock = threading.Lock()

    def __getstate__(self) -> dict[str, object]:
        """A new process gets its own copy of the counts, as it does in a fork."""
        return vars(self) | {"_lock": None}

    def __setstate__(self, state: dict[str, object]) -> None:
        vars(self).update(state, _lock=threading.Lock())

    def channel(self, address: str, options: object, name: str = "") -> Any:
        return self

    def close(self) -> None:
        pass

    def unary_unary(self, path: str, **_: object) -> Any:
        if path.startswith("/grpc.health."):
            return _Method(self, lambda request: b"\x08\x01")
        return _Method(self, getattr(self, "_" + path.rpartition("/")[2].lower()))

    def unary_stream(self, path: str, **_: object) -> Any:
        return lambda request, **_: None  # there is no topology to follow

    def _decide(self, check: pb.CheckRequest, minimums: Mapping[str, int]) -> pb.Decision:
        key, cost = check.key, check.cost
        limit = self._limit or (1 if key in self.denied else 0)  # on a node, only a limit can deny a key
        remaining = max(0, limit - self.used[key])
        decision = pb.Decision(limit=limit, remaining=remaining, exactness=pb.EXACTNESS_EXACT)
        is_full = self._limit is not None and remaining < (cost if check.meters else max(cost, 1))
        denials = ["requests"] if key in self.denied or is_full else []
        only_reserved = not denials  # whether the request would pass without the estimates of other requests
        for name, units in sorted(check.meters.items()):
            least = min(minimums.get(name, units), units)
            meter = decision.meters[name]
            meter.CopyFrom(self._meter_state(key, name, units, least if name in minimums else None))
            if meter.reason:
                denials.append(name)
                only_reserved &= self.metered[name][key] - meter.reserved + max(least, 1) <= meter.limit
        if excluded := [name for name in denials if (key, name) in self.excluded]:
            decision.denied_by, decision.reason = excluded[0], pb.REASON_NOT_IN_PLAN
        elif denials:
            decision.denied_by = denials[0] if check.meters else ""
            decision.reason = pb.REASON_RATE_LIMITED
            decision.retry_after_ms = decision.reset_after_ms = round(self.denied.get(key, 60.0) * 1000)
            decision.remaining = 0 if key in self.denied else remaining
            if only_reserved:
                decision.early_retry_after_ms = _EARLY_RETRY_MS
        else:
            decision.allowed = True
            decision.remaining -= min(cost, remaining)
            for name in self._meters.keys() & check.meters.keys():
                decision.meters[name].remaining -= decision.meters[name].fitted or check.meters[name]
        return decision

    def _meter_state(self, key: str, name: str, units: int, minimum: int | None) -> pb.MeterState:
        """Returns a meter's response to a request for so many units. With a minimum, it may choose fewer."""
        if (key, name) in self.excluded:
            return pb.MeterState(reason=pb.REASON_NOT_IN_PLAN)
        if name not in self._meters:
            return pb.MeterState()
        limit, used = self._meters[name], self.metered[name][key]
        meter = pb.MeterState(limit=limit, remaining=max(0, limit - used))
        reserved = sum(_estimate_of(run, name) for run in self._leases.values() if run.key == key)
        if minimum is not None and units:  # the rule of AcquireRequest.min_meters
            most = min(units, minimum + limit // 2, limit if reserved else meter.remaining)
            units = meter.fitted = max(most, minimum, 1)
        if meter.remaining < max(units, 1):
            meter.reason, meter.retry_after_ms, meter.reset_after_ms = pb.REASON_RATE_LIMITED, 60_000, 60_000
            meter.reserved = reserved
            meter.windows.add(limit=limit, per_ms=60_000, used=used, remaining=meter.remaining)
        return meter

    def _decide_all(self, checks: Sequence[tuple[pb.CheckRequest, Mapping[str, int]]]) -> pb.CheckAllResponse:
        """Counts all checks or none. Each comes with the minimums of its meters."""
        decisions = [self._decide(check, minimums) for check, minimums in checks]
        denials = [decision for decision in decisions if not decision.allowed]
        if denials:
            if not all(denial.early_retry_after_ms for denial in denials):
                for denial in denials:
                    denial.ClearField("early_retry_after_ms")
            waits = [denial.retry_after_ms for denial in denials]
            return pb.CheckAllResponse(decisions=decisions, retry_after_ms=max(waits) if all(waits) else None)
        for (check, _), decision in zip(checks, decisions):
            self.used[check.key] += check.cost
            for name, units in check.meters.items():
                self.metered[name][check.key] += decision.meters[name].fitted or units
        return pb.CheckAllResponse(allowed=True, decisions=decisions)

    def _check(self, request: pb.CheckRequest) -> pb.CheckResponse:
        return pb.CheckResponse(decision=self._checkall(pb.CheckAllRequest(checks=[request])).decisions[0])

    def _checkall(self, request: pb.CheckAllRequest) -> pb.CheckAllResponse:
        return self._decide_all([(check, {}) for check in request.checks])

    def _ping(self, request: liveness_pb2.PingRequest) -> liveness_pb2.PingResponse:
        return liveness_pb2.PingResponse()

    def _checkbatch(self, request: pb.CheckBatchRequest) -> pb.CheckBatchResponse:
        return pb.CheckBatchResponse(results=[{"decision": self._check(check).decision} for check in request.checks])

    def _acquire(self, request: pb.AcquireRequest) -> pb.AcquireResponse:
        return self._acquireall(pb.AcquireAllRequest(runs=[request])).results[0]

    def _acquireall(self, request: pb.AcquireAllRequest) -> pb.AcquireAllResponse:
        checks = [pb.CheckRequest(key=run.key, cost=run.request_cost, meters=run.meters) for run in request.runs]
        if any(run.HasField("request_cost") or run.meters or run.key in self.denied for run in request.runs):
            answer = self._decide_all([(check, run.min_meters) for check, run in zip(checks, request.runs)])
        else:
            answer = pb.CheckAllResponse(allowed=True, decisions=[pb.Decision(allowed=True) for _ in checks])
        results = []
        for run, decision in zip(request.runs, answer.decisions):
            result = pb.AcquireResponse(granted=decision.allowed, decision=decision, exactness=pb.EXACTNESS_EXACT)
            if answer.allowed:
                self._granted += 1
                result.lease_id, result.expires_in_ms = f"lease-{self._granted}", run.ttl_ms
                lease = self._leases[result.lease_id] = copy(run)
                lease.meters.update({name: meter.fitted for name, meter in decision.meters.items() if meter.fitted})
            elif not decision.allowed:
                result.reason = decision.reason
                if decision.HasField("retry_after_ms"):
                    result.retry_after_ms = decision.retry_after_ms
            results.append(result)
        wait = answer.retry_after_ms if answer.HasField("retry_after_ms") else None
        return pb.AcquireAllResponse(granted=answer.allowed, results=results, retry_after_ms=wait)

    def _renew(self, request: pb.RenewRequest) -> pb.RenewResponse:
        return pb.RenewResponse(results=[pb.LeaseRenewalResult(expires_in_ms=lease.ttl_ms) for lease in request.leases])

    def _release(self, request: pb.ReleaseRequest) -> pb.ReleaseResponse:
        run = self._leases.pop(request.lease_id, None)
        if run is None:
            return pb.ReleaseResponse()
        if request.HasField("cost"):
            self.used[run.key] += request.cost - run.request_cost
        for name, units in request.meters.items():
            self.metered[name][run.key] += units - run.meters.get(name, 0)
        return pb.ReleaseResponse(released=True, settled=request.HasField("cost"), meters_settled=bool(request.meters))

    def _usage(self, request: usage_pb2.UsageRequest) -> usage_pb2.UsageResponse:
        results = [usage_pb2.UsageResult(id=item.id, usage=self._report(item)) for item in request.organizations]
        return usage_pb2.UsageResponse(results=results)

    def _report(self, organization: usage_pb2.Organization) -> usage_pb2.OrganizationUsage:
        key, tier = organization.id, organization.tier or organization.limits
        meters = {
            name: usage_pb2.MeterUsage(windows=[_month(self.metered[name][key], self._meters.get(name))])
            for name in {*self._meters, *self.metered}
        }
        return usage_pb2.OrganizationUsage(
            tier=tier,
            source=usage_pb2.PLAN_SOURCE_REQUEST if tier else usage_pb2.PLAN_SOURCE_UNSPECIFIED,
            renews_on=1,
            status=organization.status or "active",
            name=organization.name,
            windows=[_month(self.used[key], self._limit)],
            meters=meters,
            runs_in_use=sum(run.key == key and not run.without_slot for run in self._leases.values()),
            exactness=pb.EXACTNESS_EXACT,
        )


def _estimate_of(run: pb.AcquireRequest, meter: str) -> int:
    """Returns the units of a meter that a run has reserved, or 0 if they are a fixed price."""
    return run.meters.get(meter, 0) if not run.HasField("estimates") or meter in run.estimates.names else 0


def _month(used: int, limit: int | None) -> usage_pb2.WindowUsage:
    """Returns a monthly window that renews on the 1st."""
    first = datetime.now(UTC).replace(day=1, hour=0, minute=0, second=0, microsecond=0)
    return usage_pb2.WindowUsage(
        calendar=pb.CALENDAR_MONTH,
        per_ms=31 * 86_400_000,
        limit=limit,
        used=used,
        remaining=None if limit is None else max(0, limit - used),
        reset_unix=int((first + timedelta(days=31)).replace(day=1).timestamp()),
    )


class _Method:
    def __init__(self, limiter: _Limiter, answer: Callable[[Any], Any]) -> None:
        self._limiter = limiter
        self._answer = answer

    def future(self, request: Any, timeout: float, metadata: object = None) -> _Answered:
        with self._limiter._lock:
            return _Answered(None if self._limiter.down else self._answer(request))


class _Answered:
    """A call of grpc that has ended. Without an answer its deadline has passed."""

    def __init__(self, answer: Any) -> None:
        self._answer = answer

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.DEADLINE_EXCEEDED if self._answer is None else grpc.StatusCode.OK

    def result(self) -> Any:
        return self._answer

    def details(self) -> str:
        return "the fake limiter is down"

    def trailing_metadata(self) -> None:
        return None

    def add_done_callback(self, function: Callable[[_Answered], object]) -> None:
        function(self)

    def cancel(self) -> None:
        pass


class _Fake(_Client):
    """What a test does with the limiter."""

    def __init__(
        self,
        limit: int | None = None,
        *,
        meters: Mapping[str, int] | None = None,
        fail: Literal["closed", "open"] = "closed",
    ) -> None:
        super().__init__(_TARGET, fail=fail)
        self._cluster = self._memory = _Limiter(limit, meters)
        self._engines = Engines(_TARGET, self._memory, _TIMEOUT, _DENIED_KEYS)

    @property
    def used(self) -> Counter[str]:
        """Units that were counted, by key."""
        return self._memory.used

    def used_of(self, meter: str) -> Counter[str]:
        """Returns the units that were counted of a meter, by key."""
        return self._memory.metered[meter]

    @property
    def down(self) -> bool:
        """Whether no node answers, as in an outage. Set it to begin or end one.

        Unlike a real client, the fake does not repeat earlier denials then.
        """
        return self._memory.down

    @down.setter
    def down(self, down: bool) -> None:
        self._memory.down = down

    def deny(self, key: str, retry_after: float = 60.0) -> None:
        """Denies all requests of the key from now on."""
        self._memory.denied[key] = retry_after

    def exclude_meter(self, key: str, meter: str) -> None:
        """Denies the key's requests that name the meter with not_in_plan, as if the meter were none in its plan."""
        self._memory.excluded.add((key, meter))


class FakeSluice(_Fake, Sluice):
    """A Sluice without nodes. Each key has `limit` units, which do not come back. None: requests have no limit.

    `meters` has the units of each key in the same way, by meter. Other meters are counted, and not limited.

    `usage` reports the limits and counts of the key that equals an organization's ID, as monthly windows.
    """


class FakeSyncSluice(_Fake, SyncSluice):
    """The same as FakeSluice, for threads."""
