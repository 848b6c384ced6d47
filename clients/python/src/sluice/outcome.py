"""What the limiter has decided, and the headers that report it. This module imports no other of the package."""

import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, field

# The longest wait, in seconds, after which SDKs should retry automatically.
_LONGEST_RETRY = 120

# A request that is denied for one of these reasons was never compared with a count.
_WITHOUT_NUMBERS = frozenset({"key_unknown", "key_revoked", "key_suspended", "lookup_pending", "table_full"})


@dataclass(frozen=True)
class Refill:
    """The rate of a token bucket: it gains `units` in `per` seconds."""

    units: int
    per: float


@dataclass(frozen=True)
class Window:
    """One window of a tier, as it stands for a key. Times are in seconds.

    For a token bucket, `limit` is the burst, `per` is how long it takes to fill, and `used` is what is missing from it.
    """

    limit: int
    #: 31 days for a calendar month, however long the month is.
    per: float
    used: int
    remaining: int
    reset: float
    #: calendar_day or calendar_month. Empty for other windows.
    calendar: str = ""
    #: When the period of a calendar window or a fixed window ends, in Unix seconds, even if nothing is counted.
    ends_at: int | None = None
    #: How long this window alone makes the request wait.
    retry_after: float | None = field(default=None, compare=False)
    #: Belongs to `ends_at`, as `Decision.reset_offset` does to `reset_at`.
    ends_offset: int | None = None
    #: Set only for a token bucket.
    refill: Refill | None = None
    #: Whether its periods are fixed to the clock.
    fixed: bool = False
    #: How long the window still reaches back to before Sluice started without saved counts.
    warm_up: float = field(default=0.0, compare=False)


@dataclass(frozen=True)
class Meter:
    """One meter of a key, after a call that named it. The numbers mean what they do in Decision."""

    #: 0: the meter is unlimited, or `reason` is not_in_plan.
    limit: int = 0
    remaining: int = 0
    reset: float = 0.0
    retry_after: float | None = None
    #: Why this meter denies the request. Empty: it does not.
    reason: str = ""
    #: If `reason` is rate_limited: the units that leases have reserved and not settled. They may come back early.
    reserved: int = 0
    windows: tuple[Window, ...] = ()
    reset_at: int | None = None
    full_retry_after: float | None = None
    #: The amount that the node chose for a reservation of a model's tokens. 0: the decision is about the full amount.
    fitted: int = 0
    reset_offset: int | None = None


@dataclass(frozen=True)
class WouldDeny:
    """The denial that a request would have got if its tier were enforced. Log it, but don't show it to your client."""

    #: Why it would have been denied, such as rate_limited.
    reason: str
    #: Whose limit it was: "key" or "organization".
    subject: str
    #: The meters that would have denied it, as an enforced tier reports them.
    meters: Mapping[str, Meter] = field(default_factory=dict, hash=False)


@dataclass(frozen=True)
class Decision:
    """Whether a request may pass, and how much its key has left.

    Of several windows, and of several keys, the numbers are those of the tightest. A shadow tier's limit is reported
    only if no enforced key has such a limit.
    """

    allowed: bool
    #: Units that may pass in a period. 0: the key's tier doesn't limit requests, or the limit is not known.
    limit: int = 0
    #: Units that would pass now. It is 0 if `limit` is.
    remaining: int = 0
    #: Seconds until `remaining` grows. 0: it cannot grow.
    reset: float = 0.0
    #: Seconds until the denied request would pass. None: it was allowed, or no wait is known to help.
    retry_after: float | None = None
    #: Why it was denied, such as rate_limited. Empty: it was allowed.
    reason: str = ""
    #: exact, recovering, degraded; or undecided: no node decided, and the limiter's `fail` let the request pass.
    exactness: str = "undecided"
    #: Each window's numbers, if the call asked for them.
    windows: tuple[Window, ...] = ()
    #: The decision for each key, if the call asked about several.
    each: tuple[Decision, ...] = ()
    #: When the answer arrived, in Unix seconds.
    at: float = field(default_factory=time.time, repr=False, compare=False)
    #: Each meter that the call named. `limit`, `remaining` and `reset` above are those of the tier's windows.
    meters: Mapping[str, Meter] = field(default_factory=dict, hash=False)
    #: Which limit denied a call with meters: a meter's name, or "requests" for the tier's windows.
    denied_by: str = ""
    #: If `reset` ends with a period of a calendar window or a fixed window: that time, in Unix seconds.
    reset_at: int | None = None
    #: Whose limit or status denied the request: "key" or "organization". Empty if it was allowed, or if a limit denied
    #: a key that has no organization.
    subject: str = ""
    #: calendar_day or calendar_month, if the request must wait for the end of such a window.
    denied_calendar: str = ""
    #: Set if `retry_after` is provisional, because the units in the way belong to a call that another node may still
    #: deny. This is the wait if they stay counted.
    full_retry_after: float | None = None
    #: Set if the request is allowed only because a tier is a dry run (shadow: true).
    would_deny: WouldDeny | None = None
    #: A shorter wait than `retry_after` that is worth trying, and the one that `headers` has. It is set if the long
    #: wait is due only to the estimates of open reservations, most of which come back soon.
    early_retry_after: float | None = None
    #: How many seconds the tier's time zone is ahead of UTC at `reset_at`. It is None for a calendar window in UTC.
    reset_offset: int | None = None
    #: Whether the key's tier is a dry run.
    shadow: bool = False
    # The meters that the call named with 0 units.
    _watched: frozenset[str] = field(default=frozenset(), repr=False, compare=False)

    def __bool__(self) -> bool:
        return self.allowed

    @property
    def decided(self) -> bool:
        """Whether a node decided this."""
        return self.exactness != "undecided"

    @property
    def headers(self) -> dict[str, str]:
        """The headers of the API contract for the response: X-RateLimit-*, and Retry-After after a denial."""
        return rate_limit_headers(self)


_ALLOWED = vars(Decision(allowed=True))


def allowance(
    limit: int, remaining: int, reset: float, end: tuple[int | None, int | None], exactness: str, at: float
) -> Decision:
    """Returns the most common decision. The constructor of a frozen class takes five times as long."""
    decision = object.__new__(Decision)
    fields = _ALLOWED.copy()
    fields["limit"], fields["remaining"], fields["exactness"] = limit, remaining, exactness
    fields["reset"], fields["at"], fields["meters"] = reset, at, {}
    fields["reset_at"], fields["reset_offset"] = end
    object.__setattr__(decision, "__dict__", fields)
    return decision


def rate_limit_headers(decision: Decision) -> dict[str, str]:
    """Returns X-RateLimit-*, also those of meters, and Retry-After after a denial that waiting helps."""
    headers = {}
    for suffix, name in _shown_limits(decision).items():
        state = decision.meters[name] if name else decision
        if state.limit > 0 and decision.reason not in _WITHOUT_NUMBERS:
            headers[f"X-RateLimit-Limit{suffix}"] = str(state.limit)
            headers[f"X-RateLimit-Remaining{suffix}"] = str(state.remaining)
            reset = state.reset_at or math.ceil(round(decision.at + state.reset, 3))
            headers[f"X-RateLimit-Reset{suffix}"] = str(reset)
    if not decision.allowed and (wait := suggested_wait(decision)) is not None:
        _set_wait(headers, max(1, math.ceil(wait)))
    return headers


def shadow_suffixes(decision: Decision) -> list[str]:
    """Returns the suffixes of the X-RateLimit-* headers that report a shadow tier's limit."""
    if not (decision.shadow or decision.each):
        return []
    return [suffix for suffix, name in _shown_limits(decision).items() if _is_shadow(decision, name)]


def _shown_limits(decision: Decision) -> dict[str, str]:
    """Returns the meter that each header suffix, such as -Tokens, reports. The name "" means the request windows."""
    if not decision.meters:
        return {"": ""}
    return {"": _plain_limit(decision), **{f"-{name.title()}": name for name in decision.meters}}


def _plain_limit(decision: Decision) -> str:
    """Returns the limit for the headers without a meter's name.

    That is the meter that denied the request, or else the request windows, or else the tightest meter that it used.
    Enforced limits come before those of shadow tiers.
    """
    meters = {name: meter for name, meter in sorted(decision.meters.items()) if meter.limit > 0}
    if decision.denied_by in meters:
        return decision.denied_by
    if decision.limit > 0 and not decision.shadow:
        return ""
    used = [name for name in meters if name not in decision._watched]
    used.sort(key=lambda name: (meters[name].remaining, -meters[name].reset))
    candidates = ["", *used] if decision.limit > 0 else used
    return min(candidates, key=lambda name: _is_shadow(decision, name), default="")


def _is_shadow(decision: Decision, meter: str) -> bool:
    """Reports whether only shadow tiers limit the meter, or the requests if `meter` is empty."""
    if not meter:
        return decision.shadow
    return all(d.shadow for d in decision.each or (decision,) if meter in d.meters and d.meters[meter].limit)


def suggested_wait(decision: Decision) -> float | None:
    """Returns the wait for Retry-After in seconds, which is short if only reservations are in the way."""
    return decision.early_retry_after or decision.retry_after


def _set_wait(headers: dict[str, str], seconds: int) -> None:
    """Sets Retry-After. A long wait also gets X-Should-Retry, or some AI SDKs would sleep through all of it."""
    headers["Retry-After"] = str(seconds)
    if seconds > _LONGEST_RETRY:
        headers["X-Should-Retry"] = "false"
