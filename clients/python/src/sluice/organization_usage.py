"""What `usage` returns, and its conversion from messages."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone

from .decision import Refill, calendar_name, exactness_name, read_refill
from .errors import SluiceError
from .v1 import usage_pb2 as pb

_SOURCES: dict[int, str] = {
    pb.PLAN_SOURCE_UNSPECIFIED: "",
    pb.PLAN_SOURCE_POLICY: "policy",
    pb.PLAN_SOURCE_LOOKUP: "lookup",
    pb.PLAN_SOURCE_REQUEST: "request",
}


@dataclass(frozen=True, slots=True)
class WindowUsage:
    """The usage of one window."""

    #: calendar_day or calendar_month. Empty for other windows.
    calendar: str
    #: The length of the window in seconds. It is 31 days for a calendar month, however long the month is.
    per: float
    #: None if no tier is known.
    limit: int | None
    #: Includes the units that runs in progress have reserved. It can be above `limit`.
    used: int
    #: None if no tier is known.
    remaining: int | None
    #: When the period of a calendar window or a fixed window ends, with the offset of the tier's time zone. For other
    #: windows it is when `remaining` next grows, or None if nothing is used. It is also None if that time is not known,
    #: because the tier isn't.
    resets_at: datetime | None
    #: Set only for a token bucket. `limit` is then the burst, and `per` is how long it takes to fill.
    refill: Refill | None = None
    #: Whether its periods are fixed to the clock.
    fixed: bool = False


@dataclass(frozen=True, slots=True)
class OrganizationUsage:
    """What an organization has used, and what its plan allows."""

    #: The name of the tier, or the custom limits. If it is empty, no tier is known. The windows are then the kinds of
    #: calendar windows that the policy has, without limits.
    tier: str
    #: Where the tier and the billing day come from: policy, lookup or request. Empty if no tier is known.
    source: str
    #: The billing day, from 1 to 31. None if it is not known, or there is no monthly window.
    renews_on: int | None
    #: active, suspended or revoked. Empty if it is not known.
    status: str
    name: str
    #: The windows that count requests, in the tier's order.
    windows: tuple[WindowUsage, ...]
    #: The windows of each of the tier's meters, by the meter's name.
    meters: Mapping[str, tuple[WindowUsage, ...]] = field(hash=False)
    runs_in_use: int
    #: None if no tier is known.
    runs_limit: int | None
    #: exact, or else recovering or degraded if counts may be missing.
    exactness: str
    #: The tier is a dry run, whose limits deny nothing.
    shadow: bool

    def month(self, name: str = "requests") -> WindowUsage | None:
        """Returns the monthly window of requests or of the meter with this name, or None if there is none."""
        windows = self.windows if name == "requests" else self.meters.get(name, ())
        return next((window for window in windows if window.calendar == "calendar_month"), None)


@dataclass(frozen=True, slots=True)
class UsageResult:
    """The result for one organization. Exactly one of `usage` and `error` is set."""

    #: The organization's ID as text. Empty if the caller gave no valid one.
    id: str
    usage: OrganizationUsage | None = None
    #: A retry may help if it is Undecided.
    error: SluiceError | None = None


def read_usage(message: pb.OrganizationUsage) -> OrganizationUsage:
    return OrganizationUsage(
        tier=message.tier,
        source=_SOURCES.get(message.source, f"source_{message.source}"),
        renews_on=message.renews_on or None,
        status=message.status,
        name=message.name,
        windows=_read_windows(message.windows),
        meters={name: _read_windows(message.meters[name].windows) for name in sorted(message.meters)},
        runs_in_use=message.runs_in_use,
        runs_limit=message.runs_limit if message.HasField("runs_limit") else None,
        exactness=exactness_name(message.exactness),
        shadow=message.shadow,
    )


def _read_windows(messages: Iterable[pb.WindowUsage]) -> tuple[WindowUsage, ...]:
    return tuple(
        WindowUsage(
            calendar=calendar_name(window.calendar),
            per=window.per_ms / 1000,
            limit=window.limit if window.HasField("limit") else None,
            used=window.used,
            remaining=window.remaining if window.HasField("remaining") else None,
            resets_at=_resets_at(window),
            refill=read_refill(window.refill),
            fixed=window.fixed,
        )
        for window in messages
    )


def _resets_at(window: pb.WindowUsage) -> datetime | None:
    if not window.reset_unix:
        return None
    return datetime.fromtimestamp(window.reset_unix, timezone(timedelta(seconds=window.reset_offset)))
