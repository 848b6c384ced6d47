"""A key that has nothing left stays denied while no node decides."""

import asyncio
import pickle

import pytest
from cluster import new_key
from stub import Clock

from sluice import Decision, FakeSluice, FakeSyncSluice, Key, LimitReached, SyncSluice, Undecided, refusal
from sluice.denials import Denials
from sluice.errors import undecided
from sluice.limits import SluiceStorage
from sluice.v1 import rate_limiter_pb2 as pb

EMPTY = Decision(False, limit=10, reset=30, retry_after=30, reason="rate_limited", exactness="exact")
ROOM = Decision(True, limit=10, remaining=5, exactness="exact")


def remembering(limiter):
    """Makes a fake remember denials as a real client does."""
    limiter._engines._denied_keys = 100
    return limiter


def ask(key="k", cost=1, **more):
    return [pb.CheckRequest(key=key, cost=cost, **more)]


@pytest.fixture
def real(nodes):
    limiter = SyncSluice(nodes.target, fail="open", timeout=10)
    yield limiter
    limiter.close()


def begin_outage(monkeypatch):
    monkeypatch.setattr("sluice.client.run_check", lambda check: check.begin().result())
    monkeypatch.setattr("sluice.call.Call._start", lambda call: call._end(undecided("told to fail")))


@pytest.mark.parametrize("fail", ["open", "closed"])
def test_every_kind_of_call_is_denied_in_an_outage(fail):
    limiter = remembering(FakeSyncSluice(limit=1, fail=fail))
    assert [limiter.check("k").allowed for _ in range(2)] == [True, False]
    limiter.down = True
    assert refusal(limiter.check("k")).status == 429
    assert not limiter.check("k", cost=0)
    assert [d.allowed for d in limiter.check("other", also="k").each] == [True, False]
    for hold in (limiter.run, limiter.reserve):
        with pytest.raises(LimitReached, match="rate_limited"), hold("k", meters={"tokens": 5}):
            pass


def test_the_denial_of_a_run_names_the_key_that_is_empty():
    limiter = remembering(FakeSluice(fail="open"))
    limiter.deny("org")

    async def main():
        for limiter.down in (False, True):
            with pytest.raises(LimitReached):
                async with limiter.run("k", also="org"):
                    pass
        return [(await limiter.check(key)).allowed for key in ("k", "org")]

    assert asyncio.run(main()) == [True, False]


def test_while_nodes_answer_they_decide():
    limiter = remembering(FakeSyncSluice(limit=1))
    assert [limiter.check("k").allowed for _ in range(2)] == [True, False]
    limiter.used.clear()
    assert limiter.check("k")
    limiter.down = True
    with pytest.raises(Undecided):
        limiter.check("k")


def test_the_wait_counts_down_and_ends(monkeypatch):
    clock = Clock()
    monkeypatch.setattr("sluice.jobs.time", clock)
    monkeypatch.setattr("sluice.engine.Engine.deadline", lambda _: clock.now + 10**9)
    limiter = remembering(FakeSyncSluice(fail="open"))
    limiter.deny("k", 17)
    limiter.check("k")
    limiter.down = True
    clock.idle(10)
    assert limiter.check("k").headers["Retry-After"] == "7"
    clock.idle(7)
    assert limiter.check("k")


def test_a_denial_expires_by_the_start_of_its_call_and_waits_by_the_end():
    denials = Denials(10)
    denials.note(ask(), EMPTY, 0, 1)
    assert denials.find(ask(), 29).retry_after == 2
    assert denials.find(ask(), 30) is None


@pytest.mark.parametrize(
    "request_",
    [ask("other"), ask(cost=2), ask(cost=3, tier="pro"), ask(cost=0, meters={"tokens": 5})],
    ids=["another key", "a smaller cost", "another tier", "only meters"],
)
def test_what_a_node_might_allow_is_not_denied(request_):
    denials = Denials(10)
    denials.note(ask(cost=3), EMPTY, 0, 0)
    assert denials.find(ask(cost=4), 1) is not None
    assert denials.find(request_, 1) is None


@pytest.mark.parametrize(
    "decision",
    [
        Decision(False, limit=10, remaining=2, retry_after=30, reason="rate_limited"),
        Decision(False, limit=10, retry_after=30, reason="concurrency_limited"),
        Decision(False, reason="key_revoked"),
    ],
    ids=lambda decision: decision.reason,
)
def test_other_denials_are_not_remembered(decision):
    denials = Denials(10)
    denials.note(ask(cost=3), decision, 0, 0)
    assert denials.find(ask(cost=3), 1) is None


def test_neither_a_larger_cost_nor_a_late_response_frees_a_key():
    denials = Denials(10)
    denials.note(ask(), EMPTY, 1, 1)
    denials.note(ask(cost=5), EMPTY, 2, 2)
    denials.note(ask(), ROOM, 0, 3)
    assert denials.find(ask(), 4) is not None
    denials.note(ask(), ROOM, 4, 4)
    assert denials.find(ask(), 4) is None


def test_memory_is_limited_and_has_no_keys():
    denials = Denials(3)
    for i in range(20):
        denials.note(ask(f"sk_live_{i}"), EMPTY, 0, 0)
        denials.note(ask("sk_live_busy", tier=f"={i + 1}/1m"), EMPTY, 0, 0)
    assert [len(limits) for limits in denials._keys.values()] == [1, 1, 8]
    assert denials.find(ask("sk_live_busy", tier="=20/1m"), 1) is not None
    assert b"sk_live" not in pickle.dumps(denials._keys)


def test_an_empty_meter_denies_only_calls_that_name_it(real, monkeypatch):
    key = new_key()
    search = {"tier": "ai", "meters": {"search": 1, "tokens": 10}}
    real.require(key, **search)
    by_node = real.check(key, **search)
    begin_outage(monkeypatch)
    remembered = real.check(key, **search)
    assert refusal(remembered).body == refusal(by_node).body
    assert 0 < remembered.retry_after <= by_node.retry_after
    assert real.check(key, tier="ai", meters={"tokens": 10})


def test_a_settlement_ends_the_denial_of_what_it_settles(real, monkeypatch):
    key = Key(new_key(), "=1/1m;search=1/1m")
    with real.reserve(key.key, tier=key.tier, meters={"search": 1}) as lease:
        assert not real.check(key.key, tier=key.tier, meters={"search": 1})
        lease.meters = {"search": 0}
    begin_outage(monkeypatch)
    assert real.check(key.key, tier=key.tier, cost=0, meters={"search": 1})
    assert not real.check(key.key, tier=key.tier)


def test_the_storage_denies_in_an_outage_until_the_key_is_cleared(nodes, monkeypatch):
    storage = SluiceStorage(f"sluice://{nodes.target}", admin=nodes.nodes[0].admin, timeout=10)
    key = new_key()
    assert [storage.acquire_entry(key, 1, 60) for _ in range(2)] == [True, False]
    begin_outage(monkeypatch)
    assert not storage.acquire_entry(key, 1, 60)
    assert storage.get_moving_window(key, 1, 60)[1] == 1
    storage.clear(key)
    with pytest.raises(Undecided):
        storage.acquire_entry(key, 1, 60)
