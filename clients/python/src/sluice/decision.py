"""Keys that a call asks about, and what the limiter answers."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from .errors import SluiceError
from .v1 import rate_limiter_pb2 as pb

MAX_COST = 1_000_000_000
MAX_KEYS = 8  # in one call


@dataclass(frozen=True)
class Key:
    """A key whose limits a request must fit.

    `key` is any text of up to 256 bytes: an API key, a customer, an address. `tier` names its limits in the policy, or
    has limits itself, as "=60/1m,1000/1h;5"; empty: the default tier. `cost` None: that of the request, also the one
    that a lease is settled with.
    """

    key: str = field(repr=False)
    tier: str = ""
    cost: int | None = None


#: One key or several. Text is a key with the default tier.
Keys = str | Key | Iterable[str | Key]


def key_list(keys: Keys) -> list[Key]:
    several = [keys] if isinstance(keys, (str, Key)) else keys
    return [key if isinstance(key, Key) else Key(key or "") for key in several]


@dataclass(frozen=True)
class Window:
    """One window of a tier, as it stands for a key. Times are in seconds."""

    limit: int
    per: float
    used: int
    remaining: int
    reset: float


@dataclass(frozen=True)
class Decision:
    """Whether a request may pass, and how much its key has left.

    Of several windows, and of several keys, the numbers are those of the tightest.
    """

    allowed: bool
    #: Units that may pass in a period. 0: not known.
    limit: int = 0
    #: Units that would pass now.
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

    def __bool__(self) -> bool:
        return self.allowed

    @property
    def decided(self) -> bool:
        """Whether a node decided this."""
        return self.exactness != "undecided"

    @property
    def headers(self) -> dict[str, str]:
        """The headers of the API contract for the response: X-RateLimit-*, and Retry-After after a denial."""
        from .contract import rate_limit_headers

        return rate_limit_headers(self)


def check_requests(keys: Sequence[Key], cost: int, explain: bool, items: str = "checks") -> list[pb.CheckRequest]:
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
        check_text(f"{at}/tier", key.tier, 64)
        if not key.key:
            raise SluiceError(f"{at}/key: is required")
        if (first := names.index(key.key)) < i:
            problem = f"is also that of {items}[{first}]: each item must have another"
            raise SluiceError(f"{at}/key: {problem}", "validation_error")
        requests.append(pb.CheckRequest(key=key.key, tier=key.tier, cost=units, explain=explain))
    return requests


def check_cost(pointer: str, cost: int) -> None:
    """Raises SluiceError if the API does not take the cost."""
    if not isinstance(cost, int):
        raise TypeError(f"{pointer[1:]} must be a whole number, not {cost!r}")
    if not 0 <= cost <= MAX_COST:
        raise SluiceError(f"{pointer}: is {cost}, must be from 0 to 1,000,000,000", "validation_error")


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
    return Decision(
        allowed=message.allowed,
        limit=message.limit,
        remaining=message.remaining,
        reset=message.reset_after_ms / 1000,
        retry_after=message.retry_after_ms / 1000 if message.HasField("retry_after_ms") else None,
        reason=_reason(message.reason),
        exactness=_exactness(message.exactness),
        windows=tuple(
            Window(w.limit, w.per_ms / 1000, w.used, w.remaining, w.reset_after_ms / 1000) for w in message.windows
        ),
    )


def read_grant(message: pb.AcquireResponse) -> Decision:
    """Returns the answer about a run: its reason and wait, with the numbers of the units."""
    return replace(
        read_decision(message.decision),
        allowed=message.granted,
        retry_after=message.retry_after_ms / 1000 if message.HasField("retry_after_ms") else None,
        reason=_reason(message.reason),
        exactness=_exactness(message.exactness),
    )


def together(each: Sequence[Decision], allowed: bool, retry_after: float | None) -> Decision:
    """Returns the decision about several keys: the numbers of the tightest, and the longest wait."""

    def tightness(d: Decision) -> tuple[bool, float, float]:
        if d.allowed:
            return False, -d.remaining, d.reset
        return True, d.retry_after is None, d.retry_after or 0

    return replace(max(each, key=tightness), allowed=allowed, retry_after=retry_after, each=tuple(each))


def _reason(number: int) -> str:
    if number == pb.REASON_UNSPECIFIED:
        return ""
    try:
        return pb.Reason.Name(number).removeprefix("REASON_").lower()
    except ValueError:  # of a newer node
        return f"reason_{number}"


def _exactness(number: int) -> str:
    known = {pb.EXACTNESS_EXACT: "exact", pb.EXACTNESS_RECOVERING: "recovering", pb.EXACTNESS_DEGRADED: "degraded"}
    return known.get(number, "undecided")  # type: ignore[call-overload, no-any-return]
