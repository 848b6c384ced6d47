"""Which checks share a call, and where they go, with nodes that the test plays."""

import asyncio
import copy
import time

import pytest
from cluster import free_address, wait_until
from played import PlayedCluster

from sluice import Sluice, SluiceError, SyncSluice
from sluice.turns import LoopCheck


@pytest.fixture
def played():
    cluster = PlayedCluster()
    yield cluster
    cluster.stop()


@pytest.fixture(autouse=True)
def no_hedging(monkeypatch):
    """Keeps a busy machine from causing second tries."""
    monkeypatch.setattr("sluice.tries.silence_of", lambda _: None)


@pytest.fixture
def connect(played):
    """Returns a client that knows the topology, and can reach so many members."""
    engines = []

    def connect(target=played.target, members=3, kind=Sluice, timeout=10, **options):
        limiter = kind(target, timeout=timeout, **options)
        engines.append(limiter._engines.get())
        known = engines[-1].nodes.members
        wait_until(lambda: known.cluster.routes and len(known.cluster.members) == members, "no topology has come")
        return limiter

    yield connect
    for engine in engines:
        engine.end().result()


def check_all(limiter, keys):
    async def main():
        return await asyncio.gather(*(limiter.check(key) for key in keys), return_exceptions=True)

    return asyncio.run(main())


def first_call_with(played, key):
    return next(keys for node in played.nodes for _, keys in node.calls if key in keys)


def test_the_checks_of_one_turn_become_one_call_to_each_leader(played, connect):
    keys = [played.keys_of(partition, count) for partition, count in enumerate([20, 2, 1])]
    assert all(d.remaining == 999 for d in check_all(connect(played.nodes[0].address), sum(keys, [])))
    first_calls = [node.calls[0] for node in played.nodes]
    assert first_calls == [("CheckBatch", keys[0]), ("CheckBatch", keys[1]), ("Check", keys[2])]
    assert len({request.idempotency_key for request in played.requests}) == 23


def test_each_check_of_a_batch_has_its_own_result_and_request_id(played, connect):
    limiter = connect()
    keys = [played.keys_of(0, 1, prefix)[0] for prefix in ("key", "invalid", "undecided", "new")]

    async def main():
        checks = [limiter.check(key, request_id=f"id-{i}") for i, key in enumerate(keys)]
        return await asyncio.gather(*checks, return_exceptions=True)

    allowed, invalid, retried, looked_up = asyncio.run(main())
    assert [request.request_id for request in played.requests[:4]] == ["id-0", "id-1", "id-2", "id-3"]
    assert allowed.allowed and retried.allowed and looked_up.allowed
    assert (type(invalid), str(invalid)) == (SluiceError, "/tier: is unknown")
    assert len({(request.key, request.idempotency_key) for request in played.requests}) == 4
    assert ("Check", [keys[3]]) in played.nodes[0].calls, "the node that looks the key up is called again"


@pytest.mark.parametrize("behind_load_balancer", [False, True])
def test_a_slow_leader_and_a_new_key_hold_up_no_other_check(played, connect, behind_load_balancer):
    if behind_load_balancer:
        for member in played.topology.nodes:
            member.address = free_address()
    limiter = connect(played.nodes[0].address, members=1 if behind_load_balancer else 3)
    held = played.keys_of(1, 3) + played.keys_of(0, 1, "new")
    played.held.update(held)

    async def main():
        waiting = asyncio.gather(*map(limiter.require, held))
        await asyncio.gather(*map(limiter.require, played.keys_of(0, 5) + played.keys_of(2, 5)))
        assert not waiting.done()
        played.go.set()
        await waiting

    asyncio.run(main())
    assert bool(played.nodes[2].calls) != behind_load_balancer


def test_a_key_that_may_count_for_an_organization_is_sent_alone_until_its_leader_is_known(played, connect):
    limiter = connect()
    first, *keys = played.keys_of(0, 5)
    played.partitions = {first: 1, keys[0]: 2, keys[1]: 2}
    check_all(limiter, [first])
    check_all(limiter, keys)
    assert {len(some) for _, some in played.nodes[0].calls} == {1}
    check_all(limiter, keys)
    assert ("CheckBatch", keys[2:]) in played.nodes[0].calls and ("CheckBatch", keys[:2]) in played.nodes[2].calls


def test_checks_that_leave_a_queue_share_calls(played, connect, monkeypatch):
    monkeypatch.setattr("sluice.batch._MAX_SPREAD", 60)
    monkeypatch.setattr("sluice.batch.SLOW_AFTER", 60)
    assert all(d.allowed for d in check_all(connect(), ["busy"] * 600))
    assert sum(len(node.calls) for node in played.nodes) < 30 and len(played.requests) == 600


def test_a_loop_that_is_blocked_before_or_after_the_checks_start_fails_none(played, connect):
    limiter = connect(timeout=3, fail="open")

    async def main():
        checks = asyncio.gather(*(limiter.check("busy") for _ in range(100)))
        await asyncio.sleep(0)
        time.sleep(3.1)
        await asyncio.sleep(0)
        wait_until(lambda: len({r.idempotency_key for r in played.requests}) == 100, "the queue needs the loop")
        return await checks

    assert all(decision.decided for decision in asyncio.run(main()))


def test_a_canceled_check_is_not_sent_or_leaves_nothing_behind(played, connect):
    limiter = connect()
    early, late, other = played.keys_of(0, 3)
    played.held.add(late)

    async def main():
        tasks = [asyncio.create_task(limiter.check(key)) for key in (early, late, other)]
        await asyncio.sleep(0)
        tasks[0].cancel()
        await asyncio.to_thread(wait_until, lambda: played.requests, "nothing was sent")
        tasks[1].cancel()
        played.go.set()
        assert await tasks[2]

    asyncio.run(main())
    assert first_call_with(played, late) == [late, other]
    engine = limiter._engines.get()
    wait_until(lambda: not engine.nodes.calls and not engine.queues._queues, "a call is left")
    assert engine.nodes.retry_budget._in_flight == 0


def test_the_checks_of_a_silent_batch_try_other_nodes(played, connect, monkeypatch):
    monkeypatch.setattr("sluice.tries.silence_of", lambda _: 0.04)
    limiter, keys = connect(), played.keys_of(0, 2)
    played.held.add(keys[0])

    async def main():
        checks = [asyncio.create_task(limiter.require(key)) for key in keys]
        await checks[1]
        played.go.set()
        await checks[0]

    asyncio.run(main())
    assert keys[1] in played.nodes[1].keys() + played.nodes[2].keys()


def test_a_blocking_check_tries_another_node_with_the_same_idempotency_key(played, connect, monkeypatch):
    limiter, (key,) = connect(kind=SyncSluice), played.keys_of(0, 1)
    nodes = limiter._engines.get().nodes
    nodes.leader(0).is_quick = True
    monkeypatch.setattr(nodes.leader(0), "ask", None)  # only the blocking call works
    decide = played.decide

    def release_at_second_try(*call):
        if played.requests:
            played.go.set()
        return decide(*call)

    played.decide = release_at_second_try
    played.held.add(key)
    assert limiter.check(key).decided
    assert len(played.requests) == 2 and len({request.idempotency_key for request in played.requests}) == 1
    assert played.nodes[0].keys() == [key] and not nodes.leader(0).is_quick
    assert not nodes.calls and nodes.retry_budget._in_flight == 0


def topologies_of(members):
    return [each.topology for each in members._subscriptions() if each.topology is not None]


@pytest.mark.parametrize("impostor", ["another key", "the same key", "another member"])
def test_an_address_that_leads_elsewhere_gets_no_calls(played, connect, impostor):
    stranger = played.nodes[2]
    stranger.topology = copy.copy(played.topology)
    if impostor == "another key":
        stranger.topology.routing_key = b"another cluster!"
    elif impostor == "the same key":
        stranger.topology.view_id = 2
    else:
        stranger.name = "node-1"
    limiter = connect(played.nodes[0].address, members=2)
    known = limiter._engines.get().nodes.members
    wait_until(lambda: len(topologies_of(known)) == 3, "the stranger has sent no topology")
    assert all(d.allowed for d in check_all(limiter, played.keys_of(2, 4)))
    assert not stranger.calls


def test_a_node_that_is_cut_off_is_outvoted_and_one_that_is_set_aside_gets_no_calls(played, connect):
    limiter = connect()
    known = limiter._engines.get().nodes.members
    alone = type(played.topology)(view_id=2, routing_key=bytes(16), holders=[1, 1, 1], nodes=played.topology.nodes[:1])
    played.topology.nodes[1].set_aside = True
    played.nodes[0].topology = alone
    wait_until(lambda: known.cluster.unwanted and any(t.view_id == 2 for t in topologies_of(known)), "")
    one, two = played.keys_of(1, 1), played.keys_of(2, 1)
    check_all(limiter, one + two)
    assert not played.nodes[1].calls and two[0] in played.nodes[2].keys()


def test_closing_lets_a_check_in_flight_get_its_decision(played, connect, monkeypatch):
    monkeypatch.setattr("sluice.engine.MAX_EXTENDED", 60)
    limiter = connect(fail="open")
    played.held.add("key")

    async def main():
        check, closing = asyncio.create_task(limiter.check("key")), asyncio.create_task(limiter.close())
        await asyncio.to_thread(wait_until, lambda: played.requests or check.done(), "nothing was sent")
        played.go.set()
        await closing
        return await check

    assert asyncio.run(main()).decided


def test_a_very_large_turn_does_not_use_up_the_time_of_its_last_checks(played, connect, monkeypatch):
    limiter, begun = connect(), {}
    start = LoopCheck.start

    def record(check, burst, deadline):
        begun[check.keys[0]] = deadline.begun
        start(check, burst, deadline)

    monkeypatch.setattr(LoopCheck, "start", record)
    assert all(d.allowed for d in check_all(limiter, [f"key-{i}" for i in range(600)]))
    assert begun["key-0"] < begun["key-300"] < begun["key-599"]
