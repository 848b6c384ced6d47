"""Retry-After is short only if the estimates of other requests are in the way."""

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager

import pytest
from cluster import Cluster, new_key

from sluice import Key, Sluice, reserve_usage

TIER = "=4/1h;5;tokens=1000/1h"

type Hold = Callable[[Sluice, str], AbstractAsyncContextManager[object]]

#: Ways to take all four requests of a key, and whether they are an estimate.
HOLDS: dict[str, tuple[Hold, bool]] = {
    "a reservation": (lambda limiter, key: limiter.reserve(key, 4, tier=TIER), True),
    "a further key": (lambda limiter, key: limiter.reserve(new_key(), 4, tier=TIER, also=[Key(key, TIER)]), True),
    "a run": (lambda limiter, key: limiter.run(key, cost=4, tier=TIER), False),
    "a call to a model": (lambda limiter, key: reserve_usage(limiter, key, {}, cost=4, tier=TIER), False),
    "a key's own cost": (
        lambda limiter, key: limiter.reserve(new_key(), 1, tier=TIER, also=[Key(key, TIER, cost=4)]),
        False,
    ),
}


@pytest.mark.parametrize("name", HOLDS)
def test_only_estimates_shorten_the_wait(nodes: Cluster, name: str) -> None:
    hold, is_estimate = HOLDS[name]

    async def retry_after() -> int:
        limiter, key = Sluice(nodes.target, timeout=5), new_key()
        async with hold(limiter, key):
            denial = await limiter.check(key, tier=TIER)
        await limiter.close()
        assert (denial.retry_after or 0) > 3000
        return int(denial.headers["Retry-After"])

    assert (asyncio.run(retry_after()) <= 20) == is_estimate
