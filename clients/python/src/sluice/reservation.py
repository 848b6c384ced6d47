"""Reserves the tokens of one request for each of its keys, and settles them."""

import logging
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import replace

from .client import Sluice
from .decision import Decision, Key, Meter, Meters, together
from .errors import LimitReached, PromptTooLarge, SluiceError
from .estimate import Need
from .held import Lease
from .jobs import FlexibleMeters

log = logging.getLogger("sluice")


class Reservation:
    """Each key reserves an amount of its own. A key with meters of its own is left as the caller gave it."""

    def __init__(
        self, limiter: Sluice, keys: list[Key], meter: str, run: bool, cost: int, meters: Meters, request_id: str
    ) -> None:
        self._limiter = limiter
        self._keys = keys
        self._meter = meter
        self._run = run
        self._cost = cost
        self._meters = meters
        self._request_id = request_id
        #: The tokens that are reserved, by the index of the key.
        self.amounts: dict[int, int] = {}
        self._stack = AsyncExitStack()
        self._lease: Lease | None = None  # None before it is granted, and after it is settled
        self._counted: dict[int, int] = {}  # as amounts, once it is settled

    @property
    def settled(self) -> bool:
        return self._lease is None

    async def take(self, need: Need) -> Decision:
        """Reserves tokens, or raises LimitReached. Each key's leader chooses the amount that suits its balance."""
        self.amounts = {i: need.total for i, key in enumerate(self._keys) if key.meters is None}
        try:
            self._lease = await self._stack.enter_async_context(self._hold(need))
            decision = self._lease.decision
        except LimitReached as denial:
            decision = denial.decision
        each = decision.each or (decision,) * len(self._keys)
        states = {i: _enforced_state(each[i], self._meter) for i in self.amounts}
        self.amounts = {i: state.fitted or need.total for i, state in states.items()}
        if decision.allowed:
            return decision
        limit = min(filter(None, map(_smallest_limit, states.values())), default=0)
        # The limit of a key that is not verified yet is the default tier's, and the real one may be higher.
        if 0 < limit < need.prompt and decision.reason not in ("lookup_pending", "not_in_plan"):
            never = replace(decision, reason="cost_exceeds_limit", denied_by=self._meter, retry_after=None)
            raise PromptTooLarge(never, need.prompt, limit)
        raise LimitReached(replace(decision, retry_after=decision.early_retry_after or decision.retry_after))

    async def settle(self, used: Callable[[int], int | None]) -> None:
        """Settles the tokens that `used` returns for each key's reserved amount. None keeps that amount.

        Later calls count what has been added since.
        """
        before = self._counted
        self._counted = {i: amount if (n := used(amount)) is None else n for i, amount in self.amounts.items()}
        if (lease := self._lease) is not None:
            self._lease = None
            lease._set_meters({i: {self._meter: tokens} for i, tokens in self._counted.items()})
            await self._stack.aclose()
            return
        self._counted = {i: max(self._counted[i], counted) for i, counted in before.items()}
        late = {i: self._counted[i] - counted for i, counted in before.items() if self._counted[i] > counted}
        # A key counts for its organization too. Only in the same call does a named organization count once.
        has_organization = any(self._keys[i].tier == "@organization" for i in late)
        for group in [list(late)] if has_organization else [[i] for i in late]:
            await self._count_late([self._keys[i] for i in group], [late[i] for i in group])

    def corrected(self, decision: Decision, used: Callable[[int], int | None]) -> Decision:
        """Returns the decision of `take` with the remaining tokens that `settle` would leave."""
        if not decision.decided:
            return decision
        each = list(decision.each or (decision,))
        for i, amount in self.amounts.items():
            state, tokens = each[i].meters.get(self._meter), used(amount)
            is_counted = not (each[i].shadow and decision.would_deny)
            if state and tokens is not None and is_counted:
                state = replace(state, remaining=max(0, min(state.remaining + amount - tokens, state.limit)))
                each[i] = replace(each[i], meters={**each[i].meters, self._meter: state})
        return replace(decision, meters=together(each, True, None).meters)

    def _hold(self, need: Need) -> AbstractAsyncContextManager[Lease]:
        meters = FlexibleMeters({**self._meters, self._meter: need.total}, {self._meter: need.prompt})
        first, *also = (replace(key, meters=meters) if key.meters is None else key for key in self._keys)
        hold = self._limiter.run if self._run else self._limiter.reserve
        return hold(
            first.key, tier=first.tier, cost=self._cost, meters=first.meters, also=also, request_id=self._request_id
        )

    async def _count_late(self, keys: list[Key], tokens: list[int]) -> None:
        """Counts tokens after the lease has ended. Only a settlement can exceed a limit, so it takes another lease."""
        first, *also = (replace(key, cost=None) for key in keys)
        # A full meter denies even a lease of 0 tokens. A lease of one request, which is given back, passes then.
        for cost, meters in ((0, {self._meter: 0}), (1, {})):
            try:
                async with self._limiter.reserve(
                    first.key, cost, tier=first.tier, meters=meters, also=also, request_id=self._request_id
                ) as lease:
                    lease._set_unused()
                    lease._set_meters({i: {self._meter: units} for i, units in enumerate(tokens)})
                return
            except (LimitReached, SluiceError) as error:
                problem = str(error)
        log.warning(
            "%d tokens that were used after the response are not counted: %s [request %s]",
            *(max(tokens), problem, self._request_id or "-"),
        )


def _enforced_state(decision: Decision, meter: str) -> Meter:
    """Returns a meter's state as an enforced tier reports it, so that a dry run makes the same reservations."""
    denying = decision.would_deny.meters if decision.would_deny else {}
    return denying.get(meter) or decision.meters.get(meter, Meter())


def _smallest_limit(state: Meter) -> int:
    """Returns 0 if the meter has no limit. A grant lists no windows, and has only the limit of the tightest."""
    return min((window.limit for window in state.windows), default=state.limit)
