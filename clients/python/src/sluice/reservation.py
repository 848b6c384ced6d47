"""Reserves the tokens of one request for each of its keys, and settles them."""

import logging
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import replace

from .client import Sluice
from .decision import Decision, Key, Meter, Meters
from .errors import LimitReached, PromptTooLarge, SluiceError, Undecided
from .estimate import Need
from .held import Lease
from .host import rng
from .jobs import FlexibleMeters

log = logging.getLogger("sluice")

_MAX_ASKS = 4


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
        """Reserves tokens, or raises LimitReached.

        Each key's leader chooses the amount that suits its limit and balance. A node of 0.3.0 doesn't, and is called
        again with the amounts that its decision shows to fit.
        """
        self.amounts = {i: need.under(0) for i, key in enumerate(self._keys) if key.meters is None}
        asks, exhausted = 0, None
        while True:
            decision, asks = await self._ask(need, exhausted), asks + 1
            each = decision.each or (decision,) * len(self._keys)
            states = {i: _enforced_state(each[i], self._meter) for i in self.amounts}
            self.amounts = {i: min(asked, states[i].fitted or asked) for i, asked in self.amounts.items()}
            fitted = {i: _refit(need, asked, states[i]) for i, asked in self.amounts.items()}
            too_little = any(s.reason and s.remaining < fitted[i] for i, s in states.items())
            # If a dry run would deny the next call too, that call would only count the request twice.
            if fitted == self.amounts or asks == _MAX_ASKS or (decision.allowed and too_little):
                break
            await self._give_back()
            self.amounts = fitted
            exhausted = decision if too_little else None
        if decision.allowed:
            return decision
        limit = min(filter(None, map(_smallest_limit, states.values())), default=0)
        # The limit of a key that is not verified yet is the default tier's, and the real one may be higher.
        if 0 < limit < need.prompt and decision.reason != "lookup_pending":
            never = replace(decision, reason="cost_exceeds_limit", denied_by=self._meter, retry_after=None)
            raise PromptTooLarge(never, need.prompt, limit)
        raise LimitReached(self._with_early_retry(decision, need))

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
        for i, counted in before.items():
            if self._counted[i] > counted:
                await self._count_late(self._keys[i], self._counted[i] - counted)
            else:
                self._counted[i] = counted

    async def _ask(self, need: Need, exhausted: Decision | None) -> Decision:
        """`exhausted` is an earlier denial which shows that the amounts don't fit. It stands if no node decides."""
        try:
            self._lease = await self._stack.enter_async_context(self._hold(need))
        except LimitReached as denial:
            return denial.decision
        except Undecided:
            if exhausted is None:
                raise
            return exhausted
        if exhausted is not None and not self._lease.decision.decided:
            await self._give_back()
            return exhausted
        return self._lease.decision

    def _hold(self, need: Need) -> AbstractAsyncContextManager[Lease]:
        def meters_of(tokens: int) -> Meters:
            return FlexibleMeters({**self._meters, self._meter: tokens}, {self._meter: need.prompt})

        first, *also = (
            replace(key, meters=meters_of(self.amounts[i])) if i in self.amounts else key
            for i, key in enumerate(self._keys)
        )
        hold = self._limiter.run if self._run else self._limiter.reserve
        return hold(
            first.key, tier=first.tier, cost=self._cost, meters=first.meters, also=also, request_id=self._request_id
        )

    async def _give_back(self) -> None:
        if (lease := self._lease) is not None:
            self._lease = None
            lease._set_unused()
            await self._stack.aclose()

    async def _count_late(self, key: Key, tokens: int) -> None:
        """Counts tokens after the lease has ended. Only a settlement can exceed a limit, so it takes another lease."""
        # A full meter denies even a lease of 0 tokens. A lease of one request, which is given back, passes then.
        for cost, meters in ((0, {self._meter: 0}), (1, {})):
            try:
                async with self._limiter.reserve(
                    key.key, cost, tier=key.tier, meters=meters, request_id=self._request_id
                ) as lease:
                    lease._set_unused()
                    lease.meters = {self._meter: tokens}
                return
            except (LimitReached, SluiceError) as error:
                problem = str(error)
        log.warning(
            "%d tokens that were used after the response are not counted: %s [request %s]",
            *(tokens, problem, self._request_id or "-"),
        )

    def _with_early_retry(self, decision: Decision, need: Need) -> Decision:
        """Shortens the wait to 10 to 20 s if only reservations are in the way, as most of those come back soon.

        Nodes of 0.5.0 suggest no such wait themselves.
        """
        soon = rng.uniform(10, 20)

        def wait_of(key: Key, own: Decision) -> float:
            state = own.meters.get(self._meter, Meter())
            if own.reason != "rate_limited" or not state.reserved or not state.windows:
                return own.retry_after or 0
            least = max(need.prompt if key.meters is None else key.meters.get(self._meter, 0), 1)
            waits = [m.retry_after or 0 for name, m in own.meters.items() if name != self._meter]
            if self._cost if key.cost is None else key.cost:
                waits += [w.retry_after or 0 for w in own.windows]
            for w in state.windows:
                only_reserved = w.used - state.reserved + least <= w.limit
                waits.append(min(w.retry_after or 0, soon) if only_reserved else w.retry_after or 0)
            return max(waits)

        if decision.retry_after is None:
            return decision
        if decision.early_retry_after:
            return replace(decision, retry_after=decision.early_retry_after)
        longest = max(wait_of(key, own) for key, own in zip(self._keys, decision.each or (decision,)))
        return replace(decision, retry_after=min(decision.retry_after, longest or decision.retry_after))


def _enforced_state(decision: Decision, meter: str) -> Meter:
    """Returns a meter's state as an enforced tier reports it, so that a dry run makes the same reservations."""
    denying = decision.would_deny.meters if decision.would_deny else {}
    return denying.get(meter) or decision.meters.get(meter, Meter())


def _smallest_limit(state: Meter) -> int:
    """Returns 0 if the meter has no limit. A grant lists no windows, and has only the limit of the tightest."""
    return min((window.limit for window in state.windows), default=state.limit)


def _refit(need: Need, asked: int, state: Meter) -> int:
    """Returns the tokens to ask for, now that the meter's state is known. If that is `asked`, the decision stands.

    A key without live reservations reserves what is left, so that it can use all of its allowance. The next request
    then finds a live reservation, so the key overshoots by one request at most. If not even the prompt fits, asking
    for the prompt alone gets a denial with the right wait.
    """
    if state.fitted:  # the node has done this
        return asked
    tokens = min(asked, need.under(_smallest_limit(state)))
    if state.reason == "rate_limited" and not state.reserved:
        return min(tokens, max(state.remaining, need.prompt, 1))
    return tokens
