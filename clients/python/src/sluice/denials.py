"""The last denials of keys that have nothing left. They stand in for a missing decision, and never replace a call.

A denial says that one limit of a key is used up: the request windows of a tier, or one of its meters. Until its wait is
over it applies to every call that needs that limit, whatever other keys and meters the call has. It is dropped when a
later response shows room in the limit, or when this client settles a reservation of it.
"""

from __future__ import annotations

import hashlib
import os
import threading
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, replace

from .decision import Decision, Meter, Window, together
from .v1 import rate_limiter_pb2 as pb

MAX_DENIED_KEYS = 10_000
_MAX_LIMITS = 8  # of one key

#: The name of a tier's request windows, which no meter can have.
REQUESTS = "requests"


@dataclass(frozen=True)
class _Denial:
    """A limit that is used up. Times are those of time.monotonic()."""

    state: Decision | Meter
    exactness: str
    units: int  # the least cost that has to wait so long
    wait: float
    reset_at: int | None  # the end of the wait in Unix seconds, if a calendar window renews then
    # The node decided between these two. The denial expires by the first, so that it denies nothing that would pass.
    # Retry-After counts from the second, so that no client comes back too early.
    asked_at: float
    answered_at: float

    def applies(self, units: int, now: float) -> bool:
        return units >= self.units and now < self.asked_at + self.wait

    def at(self, now: float) -> Meter:
        """Returns the numbers of the limit, with the waits that are left."""
        age = now - self.answered_at
        wait = max(round(self.wait - age, 3), 0.001)
        windows = tuple(_aged(w, age) for w in self.state.windows)
        reserved = self.state.reserved if isinstance(self.state, Meter) else 0
        return Meter(self.state.limit, 0, wait, wait, "rate_limited", reserved, windows, self.reset_at)


class Denials:
    """Holds denials for up to `capacity` keys, by a salted hash. Its methods may be called from any thread."""

    def __init__(self, capacity: int) -> None:
        self._capacity = capacity
        self._salt = os.urandom(16)
        self._lock = threading.Lock()  # guards what follows
        # By hash, then by tier and limit. The key that was denied longest ago comes first.
        self._keys: OrderedDict[bytes, dict[tuple[str, str], _Denial]] = OrderedDict()

    def hash(self, key: str) -> bytes:
        return hashlib.blake2b(key.encode(), digest_size=16, salt=self._salt).digest()

    def note(self, requests: Sequence[pb.CheckRequest], decision: Decision, asked_at: float, now: float) -> None:
        """Takes in a node's decision about a call that began at `asked_at`."""
        if decision.allowed and not self._keys:
            return
        for request, own in zip(requests, decision.each or (decision,)):
            key = self.hash(request.key)
            for name, units in _needs(request).items():
                state = own if name == REQUESTS else own.meters.get(name, Meter())
                if own.reason == "rate_limited" and state.limit > 0 and state.remaining == 0:
                    denial = _Denial(state, own.exactness, *_wait(state, units), asked_at, now)
                    self._store(key, (request.tier, name), denial)
                elif own.allowed or state.remaining > 0 or state.limit == 0:
                    self._drop(key, (request.tier, name), asked_at)

    def find(self, requests: Sequence[pb.CheckRequest], now: float) -> Decision | None:
        """Returns the denial of a call, if one of its keys is known to have nothing left."""
        each = [self._find(request, now) for request in requests]
        waits = [own.retry_after for own in each if own.retry_after is not None]
        if not waits:
            return None
        return each[0] if len(each) == 1 else together(each, False, max(waits))

    def forget(self, key: bytes, names: Sequence[str] | None = None) -> None:
        """Drops the denials of the key with this hash: those of the named limits, or all."""
        with self._lock:
            denials = self._keys.get(key, {})
            for limit in [limit for limit in denials if names is None or limit[1] in names]:
                del denials[limit]

    def _find(self, request: pb.CheckRequest, now: float) -> Decision:
        key = self.hash(request.key)
        with self._lock:
            known = self._keys.get(key, {})
            found = {
                name: denial
                for name, units in _needs(request).items()
                if (denial := known.get((request.tier, name))) and denial.applies(units, now)
            }
        if not found:
            return Decision(allowed=True)
        states = {name: denial.at(now) for name, denial in found.items()}
        longest = max(states, key=lambda name: states[name].reset)
        windows = states.get(REQUESTS, Meter())
        return Decision(
            allowed=False,
            limit=windows.limit,
            reset=windows.reset,
            reset_at=windows.reset_at,
            retry_after=states[longest].retry_after,
            reason="rate_limited",
            exactness=found[longest].exactness,
            windows=windows.windows if request.explain or request.meters else (),
            meters={name: states.get(name, Meter()) for name in sorted(request.meters)},
            denied_by=longest if request.meters else "",
        )

    def _store(self, key: bytes, limit: tuple[str, str], denial: _Denial) -> None:
        with self._lock:
            denials = self._keys.setdefault(key, {})
            self._keys.move_to_end(key)
            old = denials.pop(limit, None)
            # The denial of a smaller cost applies to more calls.
            keep = old is not None and old.applies(denial.units - 1, denial.answered_at)
            denials[limit] = old if old is not None and keep else denial
            if len(denials) > _MAX_LIMITS:
                del denials[next(iter(denials))]
            if len(self._keys) > self._capacity:
                self._keys.popitem(last=False)

    def _drop(self, key: bytes, limit: tuple[str, str], asked_at: float) -> None:
        """Drops a denial unless it is newer than the call that found room: responses can overtake each other."""
        with self._lock:
            denials = self._keys.get(key, {})
            if limit in denials and denials[limit].asked_at <= asked_at:
                del denials[limit]
                if not denials:
                    del self._keys[key]


def _needs(request: pb.CheckRequest) -> dict[str, int]:
    """Returns for how many units each limit must have room. With meters, a cost of 0 leaves the windows out."""
    needs = {name: max(units, 1) for name, units in request.meters.items()}
    if request.cost or not needs:
        needs[REQUESTS] = max(request.cost, 1)
    return needs


def _wait(state: Decision | Meter, units: int) -> tuple[int, float, int | None]:
    """Returns the least cost for which the wait of an empty limit is known, that wait, and its `reset_at`."""
    if not state.windows:
        return units, state.retry_after or 0, state.reset_at
    longest = max((w for w in state.windows if w.remaining == 0), key=lambda w: w.reset, default=None)
    return (1, longest.reset, longest.ends_at) if longest else (1, 0, None)


def _aged(window: Window, age: float) -> Window:
    wait = max(round((window.retry_after or 0) - age, 3), 0)
    return replace(window, reset=max(round(window.reset - age, 3), 0), retry_after=wait or None)
