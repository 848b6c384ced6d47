"""Keys that a call asks about, the validation of calls, and the decoding of responses."""

import math
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from decimal import Decimal
from typing import cast

from .errors import SluiceError
from .outcome import Decision as Decision
from .outcome import Meter as Meter
from .outcome import Refill as Refill
from .outcome import Window as Window
from .outcome import WouldDeny as WouldDeny
from .outcome import allowance
from .v1 import rate_limiter_pb2 as pb

MAX_COST = 1_000_000_000
MAX_KEYS = 8  # in one call
MAX_METERS = 8  # of one key in one call

# The longest wait that the API's fields in milliseconds can hold, 49 days. A calendar month can last up to 61.
_LONGEST_WAIT = (2**32 - 1) / 1000

_EXACTNESS: dict[int, str] = {
    pb.EXACTNESS_EXACT: "exact",
    pb.EXACTNESS_RECOVERING: "recovering",
    pb.EXACTNESS_DEGRADED: "degraded",
}

#: Units by the names of meters, as {"tokens": 2000}.
type Meters = Mapping[str, int]


@dataclass(frozen=True)
class Key:
    """A key whose limits a request must fit.

    `key` is any text of up to 256 bytes: an API key, a customer, an address. `tier` names its limits in the policy, or
    has limits itself, as "=60/1m,1000/1h;5"; empty: the default tier. `cost` None: that of the request, also the one
    that a lease is settled with. So it is with `meters`, where {} means none.
    """

    key: str = field(repr=False)
    tier: str = ""
    cost: int | None = None
    meters: Meters | None = field(default=None, hash=False)


#: One key or several. Text is a key with the default tier.
type Keys = str | Key | Iterable[str | Key]


def key_list(keys: Keys) -> list[Key]:
    several = [keys] if isinstance(keys, (str, Key)) else keys
    return [key if isinstance(key, Key) else Key(key or "") for key in several]


def requests_of_check(
    key: str, tier: str, cost: int, meters: Meters | None, also: Keys, explain: bool
) -> list[pb.CheckRequest]:
    """Is `check_requests` for the arguments of `check`, with a shortcut for those that are plainly valid."""
    is_plain = type(key) is str and type(tier) is str and type(cost) is int and meters is None and also in ((), [])
    if is_plain and 0 < len(key) <= 256 and key.isascii() and 0 <= cost <= MAX_COST and _is_plain_tier(tier):
        return [pb.CheckRequest(key=key, tier=tier, cost=cost, explain=explain)]
    return check_requests([Key(key, tier), *key_list(also)], cost, meters, explain)


def _is_plain_tier(tier: str) -> bool:
    return len(tier) <= 64 and tier.isascii() and "/calendar_" not in tier


def check_requests(
    keys: Sequence[Key], cost: int, meters: Meters | None, explain: bool, items: str = "checks"
) -> list[pb.CheckRequest]:
    """Returns the keys as messages. Raises SluiceError for what any node would refuse; it calls the list `items`.

    Left to the nodes, such a call would pass during an outage with fail="open".
    """
    if len(keys) > MAX_KEYS:
        raise SluiceError(f"/{items}: has {len(keys)} items, must have 1 to {MAX_KEYS}", "validation_error")
    requests = []
    names = [key.key for key in keys]
    for i, key in enumerate(keys):
        at = f"/{items}/{i}" if len(keys) > 1 else ""
        units = cost if key.cost is None else key.cost
        check_cost(f"{at}/cost", units)
        check_text(f"{at}/key", key.key, 256)
        named = check_meters(f"{at}/meters", meters if key.meters is None else key.meters)
        check_text(f"{at}/tier", key.tier, 256 if re.match("=.*=", str(key.tier)) else 64)  # limits with meters
        if re.match("=.*/calendar_", key.tier):
            raise SluiceError(
                f"{at}/tier: only the policy can have calendar windows: add a tier with them, and name it"
            )
        if not key.key:
            raise SluiceError(f"{at}/key: is required")
        if (first := names.index(key.key)) < i:
            problem = f"is also that of {items}[{first}]: each item must have another"
            raise SluiceError(f"{at}/key: {problem}", "validation_error")
        requests.append(pb.CheckRequest(key=key.key, tier=key.tier, cost=units, meters=named, explain=explain))
    return requests


def check_cost(pointer: str, cost: int) -> None:
    """Raises SluiceError if the API does not take the cost."""
    if not isinstance(cost, int) or isinstance(cost, bool):
        raise TypeError(f"{pointer[1:]} must be a whole number, not {cost!r}")
    if not 0 <= cost <= MAX_COST:
        raise SluiceError(f"{pointer}: is {cost}, must be from 0 to 1,000,000,000", "validation_error")


def whole_units(units: float | Decimal) -> int:
    """Rounds a reported cost up. Leaves a value that is no valid cost as it is, for `check_cost` to reject."""
    if isinstance(units, (float, Decimal)) and math.isfinite(units) and units >= 0:
        return math.ceil(units)
    return cast(int, units)


def check_meters(pointer: str, meters: Meters | None) -> dict[str, int]:
    """Returns a copy of the meters, or raises SluiceError. No error repeats a wrong name: it may be a key."""
    if meters is None:
        return {}
    if not isinstance(meters, Mapping) or not all(isinstance(name, str) for name in meters):
        raise TypeError(f'{pointer[1:]} must have units by name, as {{"tokens": 2000}}')
    if len(meters) > MAX_METERS:
        raise SluiceError(f"{pointer}: has {len(meters)} meters, may have {MAX_METERS}", "validation_error")
    for name, units in meters.items():
        if not re.fullmatch("[a-z][a-z0-9-]{0,31}", name):
            problem = "a meter's name must be a small letter, followed by up to 31 small letters, digits and hyphens"
            raise SluiceError(f"{pointer}: {problem}", "validation_error")
        if name == "requests":
            raise SluiceError(f"{pointer}: no meter can have the name requests: use cost", "validation_error")
        check_cost(f"{pointer}/{name}", units)
    return dict(meters)


def check_text(pointer: str, text: str, most: int) -> None:
    """Raises SluiceError if the text is too long for the API or not valid Unicode."""
    if not isinstance(text, str):
        raise TypeError(f"{pointer[1:]} must be text, not {type(text).__name__}")
    try:
        size = len(text.encode())
    except UnicodeEncodeError:
        raise SluiceError(f"{pointer}: is not valid UTF-8") from None
    if size > most:
        raise SluiceError(f"{pointer}: has {size} bytes, may have {most}", "validation_error")


def read_decision(message: pb.Decision) -> Decision:
    now, end = time.time(), _period_end(message)
    reset_at, reset_offset = end
    if message.allowed and not (message.windows or message.meters or message.shadow or message.HasField("would_deny")):
        reset = _seconds(message.reset_after_ms, reset_at, now)
        return allowance(message.limit, message.remaining, reset, end, exactness_name(message.exactness), now)
    return Decision(
        allowed=message.allowed,
        limit=message.limit,
        remaining=message.remaining,
        reset=_seconds(message.reset_after_ms, reset_at, now),
        retry_after=_retry_after(message, reset_at, now),
        reason=_reason(message.reason),
        exactness=exactness_name(message.exactness),
        windows=tuple(_read_window(window, now) for window in message.windows),
        meters={name: _read_meter(message.meters[name], now) for name in sorted(message.meters)},
        denied_by=message.denied_by,
        reset_at=reset_at,
        reset_offset=reset_offset,
        subject=_subject(message.subject),
        denied_calendar=calendar_name(message.denied_calendar),
        full_retry_after=message.full_retry_after_ms / 1000 or None,
        would_deny=_read_would_deny(message),
        early_retry_after=message.early_retry_after_ms / 1000 or None,
        shadow=message.shadow,
    )


def _period_end(message: pb.Decision | pb.MeterState) -> tuple[int | None, int | None]:
    """Returns `reset_at` and `reset_offset`."""
    if message.HasField("reset_offset"):
        return message.reset_unix, message.reset_offset
    return message.reset_unix if message.calendar_reset else None, None


def read_refill(message: pb.Refill) -> Refill | None:
    """Returns None for the empty message of a window that is no token bucket."""
    return Refill(message.units, message.per_ms / 1000) if message.units else None


def _read_would_deny(message: pb.Decision | pb.AcquireResponse) -> WouldDeny | None:
    if not message.HasField("would_deny"):
        return None
    denial, now = message.would_deny, time.time()
    meters = {name: _read_meter(denial.meters[name], now) for name in sorted(denial.meters)}
    return WouldDeny(_reason(denial.reason), _subject(denial.subject), meters)


def _read_meter(message: pb.MeterState, now: float) -> Meter:
    reset_at, reset_offset = _period_end(message)
    return Meter(
        limit=message.limit,
        remaining=message.remaining,
        reset=_seconds(message.reset_after_ms, reset_at, now),
        retry_after=_retry_after(message, reset_at, now),
        reason=_reason(message.reason),
        reserved=message.reserved,
        fitted=message.fitted,
        windows=tuple(_read_window(window, now) for window in message.windows),
        reset_at=reset_at,
        reset_offset=reset_offset,
        full_retry_after=message.full_retry_after_ms / 1000 or None,
    )


def _read_window(message: pb.WindowState, now: float) -> Window:
    ends_at = message.period_end.unix or message.ends_unix or None
    return Window(
        limit=message.limit,
        per=message.per_ms / 1000,
        used=message.used,
        remaining=message.remaining,
        reset=_seconds(message.reset_after_ms, ends_at, now),
        calendar=calendar_name(message.calendar),
        ends_at=ends_at,
        retry_after=_retry_after(message, ends_at, now),
        ends_offset=message.period_end.offset if message.HasField("period_end") else None,
        refill=read_refill(message.refill),
        fixed=message.fixed,
        warm_up=message.warm_up_ms / 1000,
    )


def _seconds(ms: int, end: int | None, now: float) -> float:
    """Returns a wait in seconds. One that was too long for the API lasts until `end`, the end of its period."""
    wait = ms / 1000
    return max(wait, end - now) if wait == _LONGEST_WAIT and end else wait


def _retry_after(message: pb.Decision | pb.MeterState | pb.WindowState, end: int | None, now: float) -> float | None:
    return _seconds(message.retry_after_ms, end, now) if message.HasField("retry_after_ms") else None


def _longest_of(wait: float | None, decisions: Iterable[Decision]) -> float | None:
    """Returns a call's wait, or that of its decisions if it was too long for the API."""
    return max(_LONGEST_WAIT, *(d.retry_after or 0 for d in decisions)) if wait == _LONGEST_WAIT else wait


def read_grant(message: pb.AcquireResponse) -> Decision:
    """Returns the answer about a run: its reason and wait, with the numbers of the units."""
    decision = read_decision(message.decision)
    wait = message.retry_after_ms / 1000 if message.HasField("retry_after_ms") else None
    return replace(
        decision,
        allowed=message.granted,
        retry_after=_longest_of(wait, [decision]),
        reason=_reason(message.reason),
        exactness=exactness_name(message.exactness),
        subject=_subject(message.subject) or decision.subject,
        would_deny=_read_would_deny(message),
    )


def together(each: Sequence[Decision], allowed: bool, retry_after: float | None) -> Decision:
    """Returns the decision about several keys: the numbers of the tightest, and the longest wait."""
    meters = {name: _tightest_meter(each, name) for name in sorted({*d.meters for d in each})}
    return replace(
        max(each, key=lambda d: _tightness(d, d.shadow)),
        allowed=allowed,
        retry_after=_longest_of(retry_after, each),
        each=tuple(each),
        meters=meters,
        would_deny=next((d.would_deny for d in each if d.would_deny), None),
    )


def _tightest_meter(each: Sequence[Decision], name: str) -> Meter:
    return max((d for d in each if name in d.meters), key=lambda d: _tightness(d.meters[name], d.shadow)).meters[name]


def _tightness(state: Decision | Meter, shadow: bool) -> tuple[float, ...]:
    """Ranks denials above enforced limits, those above the limits of shadow tiers, and those above no limit."""
    if state.allowed if isinstance(state, Decision) else not state.reason:
        return False, state.limit > 0, not shadow, -state.remaining, state.reset
    return True, state.retry_after is None, state.retry_after or 0


def _reason(number: int) -> str:
    if number == pb.REASON_UNSPECIFIED:
        return ""
    try:
        return pb.Reason.Name(number).removeprefix("REASON_").lower()
    except ValueError:  # of a newer node
        return f"reason_{number}"


def _subject(number: int) -> str:
    known: dict[int, str] = {0: "", pb.SUBJECT_KEY: "key", pb.SUBJECT_ORGANIZATION: "organization"}
    return known.get(number, f"subject_{number}")


def calendar_name(number: int) -> str:
    known: dict[int, str] = {0: "", pb.CALENDAR_DAY: "calendar_day", pb.CALENDAR_MONTH: "calendar_month"}
    return known.get(number, f"calendar_{number}")


def exactness_name(number: int) -> str:
    return _EXACTNESS.get(number, "undecided")
