"""The last denials of keys that have nothing left. They stand in for a missing decision, and never replace a call.

A denial says that one limit of a key is used up: the request windows of a tier, or one of its meters. Until its wait is
over it applies to every call that needs that limit, whatever other keys and meters the call has. It is dropped when a
later response shows room in the limit, or when this client settles a reservation of it.

A calendar window gains no room before it renews, so its denial applies to every call that needs more than was left.

Reserved units may come back at any moment, so a meter that has some counts as used up only if its calendar window is
full even without them.
"""

import hashlib
import math
import os
import threading
from collections import OrderedDict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from .decision import Decision, Meter, Meters, Window, together
from .v1 import rate_limiter_pb2 as pb

MAX_DENIED_KEYS = 10_000
_MAX_LIMITS = 8  # of one key

#: The name of a tier's request windows, which no meter can have.
REQUESTS = "requests"


@dataclass(frozen=True)
class _Shortage:
    """How long a limit has no room for a cost."""

    units: int  # the least cost that has to wait so long
    wait: float
    reset_at: int | None = None  # the end of the wait in Unix seconds, if a window's period ends then
    reset_offset: int | None = None
    calendar: str = ""  # the kind of that window, if it is a calendar window


@dataclass(frozen=True)
class _Denial:
    """A limit that is used up. Times are those of time.monotonic()."""

    tier: str
    limit: str  # the name of a meter, or REQUESTS
    shortage: _Shortage
    state: Decision | Meter
    exactness: str
    subject: str
    # The node decided between these two. The denial expires by the first, so that it denies nothing that would pass.
    # Retry-After counts from the second, so that no client comes back too early.
    asked_at: float
    answered_at: float

    @property
    def place(self) -> tuple[object, ...]:
        """Is equal for denials that replace each other. A short wait must not replace that of a calendar window."""
        return self.tier, self.limit, self.shortage.reset_at

    def applies(self, units: int, now: float) -> bool:
        return units >= self.shortage.units and now < self.asked_at + self.shortage.wait

    def at(self, now: float) -> Meter:
        """Returns the numbers of the limit, with the waits that are left."""
        state, age = self.state, now - self.answered_at
        wait = max(round(self.shortage.wait - age, 3), 0.001)
        windows = tuple(_aged(w, age) for w in state.windows)
        reserved = state.reserved if isinstance(state, Meter) else 0
        meter = Meter(state.limit, state.remaining, wait, wait, "rate_limited", reserved, windows)
        return replace(meter, reset_at=self.shortage.reset_at, reset_offset=self.shortage.reset_offset)


class Denials:
    """Holds denials for up to `capacity` keys, by a salted hash. Its methods may be called from any thread."""

    def __init__(self, capacity: int) -> None:
        self._capacity = capacity
        self._salt = os.urandom(16)
        self._lock = threading.Lock()  # guards what follows
        # By hash. The key that was denied longest ago comes first, and so does a key's oldest denial.
        self._keys: OrderedDict[bytes, list[_Denial]] = OrderedDict()

    def hash(self, key: str) -> bytes:
        return hashlib.blake2b(key.encode(), digest_size=16, salt=self._salt).digest()

    def note(self, requests: Sequence[pb.CheckRequest], decision: Decision, asked_at: float, now: float) -> None:
        """Takes in a node's decision about a call that began at `asked_at`."""
        if decision.allowed and not self._keys:
            return
        for request, own in zip(requests, decision.each or (decision,)):
            key, tier = self.hash(request.key), request.tier
            for name, asked in _needs(request).items():
                state = own if name == REQUESTS else own.meters.get(name, Meter())
                units = state.fitted if isinstance(state, Meter) and state.fitted else asked
                room = max(state.remaining, units if own.allowed else 0) if state.limit else math.inf
                self._drop(key, tier, name, room, asked_at)
                for shortage in _shortages(own, state, units):
                    self._store(key, _Denial(tier, name, shortage, state, own.exactness, own.subject, asked_at, now))

    def find(self, requests: Sequence[pb.CheckRequest], now: float, minimums: Sequence[Meters] = ()) -> Decision | None:
        """Returns the denial of a call, if one of its keys is known to have nothing left.

        `minimums` has the least that each key would reserve of its meters, if a node may choose the amounts.
        """
        each = [self._find(request, now, minimums[i] if minimums else {}) for i, request in enumerate(requests)]
        waits = [own.retry_after for own in each if own.retry_after is not None]
        if not waits:
            return None
        return each[0] if len(each) == 1 else together(each, False, max(waits))

    def forget(self, key: bytes, names: Sequence[str] | None = None) -> None:
        """Drops the denials of the key with this hash: those of the named limits, or all."""
        with self._lock:
            if key in self._keys:
                self._keys[key] = [d for d in self._keys[key] if names is not None and d.limit not in names]

    def _find(self, request: pb.CheckRequest, now: float, minimums: Meters) -> Decision:
        key, needs = self.hash(request.key), _needs(request)
        with self._lock:
            known = [d for d in self._keys.get(key, ()) if d.tier == request.tier]
        # If the minimum fits, a node would reserve what is left.
        known = [d for d in known if d.limit not in minimums or d.state.remaining < max(minimums[d.limit], 1)]
        known.sort(key=lambda d: d.answered_at + d.shortage.wait)  # so that each limit's longest wait stays
        found = {d.limit: d for d in known if d.applies(needs.get(d.limit, 0), now)}
        if not found:
            return Decision(allowed=True)
        states = {name: denial.at(now) for name, denial in found.items()}
        longest = max(states, key=lambda name: states[name].reset)
        windows = states.get(REQUESTS, Meter())
        return Decision(
            allowed=False,
            limit=windows.limit,
            remaining=windows.remaining,
            reset=windows.reset,
            reset_at=windows.reset_at,
            reset_offset=windows.reset_offset,
            retry_after=states[longest].retry_after,
            reason="rate_limited",
            exactness=found[longest].exactness,
            windows=windows.windows if request.explain or request.meters else (),
            meters={name: states.get(name, Meter()) for name in sorted(request.meters)},
            denied_by=longest if request.meters else "",
            subject=found[longest].subject,
            denied_calendar=found[longest].shortage.calendar,
        )

    def _store(self, key: bytes, denial: _Denial) -> None:
        with self._lock:
            denials = self._keys.pop(key, [])
            old = next((d for d in denials if d.place == denial.place), None)
            # The denial of a smaller cost applies to more calls.
            if old is not None and old.applies(denial.shortage.units - 1, denial.answered_at):
                denial = old
            self._keys[key] = [*(d for d in denials if d is not old), denial][-_MAX_LIMITS:]
            if len(self._keys) > self._capacity:
                self._keys.popitem(last=False)

    def _drop(self, key: bytes, tier: str, limit: str, room: float, asked_at: float) -> None:
        """Drops the denials of up to `room` units, except those newer than the call: responses can overtake others."""
        with self._lock:
            if key not in self._keys:
                return
            self._keys[key] = [
                d
                for d in self._keys[key]
                if (d.tier, d.limit) != (tier, limit) or d.shortage.units > room or d.asked_at > asked_at
            ]
            if not self._keys[key]:
                del self._keys[key]


def _needs(request: pb.CheckRequest) -> dict[str, int]:
    """Returns for how many units each limit must have room. With meters, a cost of 0 leaves the windows out."""
    needs = {name: max(units, 1) for name, units in request.meters.items()}
    if request.cost or not needs:
        needs[REQUESTS] = max(request.cost, 1)
    return needs


def _shortages(decision: Decision, state: Decision | Meter, units: int) -> Iterator[_Shortage]:
    """Yields what a decision says about one of its limits, of which the call needed so many units."""
    if decision.reason != "rate_limited" or state.limit == 0:
        return
    reserved = state.reserved if isinstance(state, Meter) else 0
    for w in sorted(state.windows, key=lambda w: w.reset):  # their waits are never provisional
        if reserved and not (w.ends_at and w.ends_at == state.reset_at and w.used >= w.limit + reserved):
            continue
        if w.remaining == 0 or (w.calendar or w.fixed) and w.retry_after:
            yield _Shortage(w.remaining + 1, w.reset, w.ends_at, w.ends_offset, w.calendar)
    wait = state.full_retry_after or state.retry_after
    if state.windows or reserved or not wait:
        return
    if state.reset_at:
        yield _Shortage(state.remaining + 1, wait, state.reset_at, state.reset_offset, decision.denied_calendar)
    elif state.remaining == 0:
        yield _Shortage(units, wait)


def _aged(window: Window, age: float) -> Window:
    wait = max(round((window.retry_after or 0) - age, 3), 0)
    reset, warm_up = max(round(window.reset - age, 3), 0), max(round(window.warm_up - age, 3), 0)
    return replace(window, reset=reset, retry_after=wait or None, warm_up=warm_up)
