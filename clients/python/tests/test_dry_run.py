"""A tier with shadow: true, on real nodes."""

import asyncio
from collections.abc import Iterator

import pytest
from cluster import Cluster, new_key

from sluice import Key, Sluice, SyncSluice, WouldDeny
from sluice.estimate import Need
from sluice.reservation import Reservation

POLICY = """
default_tier: trial
tiers:
  trial: {windows: [{limit: 10, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 100, per: 1h}]}, shadow: true}
  tight: {windows: [{limit: 1, per: 1h}], concurrent: none, meters: {tokens: unlimited}}
"""


@pytest.fixture(scope="module")
def target(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    cluster = Cluster(tmp_path_factory.mktemp("dry-run"), policy=POLICY)
    try:
        cluster.start()
        yield cluster.target
    finally:
        cluster.stop()


@pytest.fixture
def limiter(target: str) -> Iterator[SyncSluice]:
    limiter = SyncSluice(target, timeout=10)
    yield limiter
    limiter.close()


def test_requests_over_the_limit_are_marked(limiter: SyncSluice) -> None:
    key = new_key()
    marks = [limiter.require(key).would_deny for _ in range(17)]
    assert marks == [None] * 10 + [WouldDeny("rate_limited", "key")] * 7
    assert limiter.require(new_key(), tier="tight", also=[Key(key)]).would_deny == marks[-1]


def test_a_mark_has_the_meters_that_would_deny(limiter: SyncSluice) -> None:
    mark = limiter.require(new_key(), meters={"tokens": 101}).would_deny
    assert mark is not None
    assert (mark.reason, mark.meters["tokens"].remaining) == ("cost_exceeds_limit", 100)


def test_runs_over_the_limit_are_marked(limiter: SyncSluice) -> None:
    key = new_key()
    with limiter.run(key) as first, limiter.run(key) as second:
        assert first.decision.would_deny is None
        assert second.decision.would_deny == WouldDeny("concurrency_limited", "key")


def test_a_reservation_shrinks_to_what_is_left(target: str) -> None:
    async def play() -> list[bool]:
        limiter, key, marks = Sluice(target, timeout=10), Key(new_key()), []
        for _ in range(5):
            reservation = Reservation(limiter, [key], "tokens", False, 1, {}, "")
            marks.append((await reservation.take(Need(10, 40))).would_deny is not None)
            await reservation.settle(lambda _: 35)
        await limiter.close()
        return marks

    assert asyncio.run(play()) == [False, False, False, True, True]


def test_an_estimate_above_the_limit_is_fitted_and_not_marked(target: str) -> None:
    async def play() -> list[tuple[int, bool]]:
        limiter, key, found = Sluice(target, timeout=10), Key(new_key()), []
        for _ in range(4):
            reservation = Reservation(limiter, [key], "tokens", False, 1, {}, "")
            decision = await reservation.take(Need(10, 400))
            found.append((reservation.amounts[0], decision.would_deny is not None))
            await reservation.settle(lambda _: 35)
        await limiter.close()
        return found

    assert asyncio.run(play()) == [(60, False), (60, False), (30, False), (10, True)]
