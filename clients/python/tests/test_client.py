"""What a caller can ask, before three real nodes."""

import asyncio
import contextlib
import threading
from concurrent import futures

import grpc
import pytest
from cluster import free_address, wait_until
from test_failures import client, slots_taken

from sluice import AlreadyRunning, Key, LimitReached, Sluice, SyncSluice, Undecided


@pytest.fixture
def limiter(nodes):
    limiter = SyncSluice(nodes.target, timeout=2)
    yield limiter
    limiter.close()


def test_costs_windows_and_limits_in_the_call(limiter):
    decision = limiter.check("asks", cost=3, explain=True)
    assert (decision.allowed, decision.limit, decision.remaining, decision.reset) == (True, 10, 7, 60)
    assert [(w.limit, w.per, w.used) for w in decision.windows] == [(10, 60, 3)]
    assert limiter.check("asks", cost=0).remaining == 7
    assert limiter.check("asks", tier="=5/1m,1000/1h", cost=2).remaining == 0
    denied = limiter.check("asks", tier="=5/1m")
    assert (denied.allowed, denied.reason) == (False, "rate_limited")
    assert 50 < denied.retry_after <= 60
    assert limiter.check("asks", cost=11).retry_after is None


def test_several_keys_take_all_or_nothing(limiter):
    both = {"also": [Key("together-org", tier="=5/1m")]}
    allowed = limiter.check("together", cost=3, **both)
    assert (allowed.allowed, allowed.limit, allowed.remaining) == (True, 5, 2)
    denied = limiter.check("together", cost=3, **both)
    assert (denied.allowed, denied.limit, [d.allowed for d in denied.each]) == (False, 5, [True, False])
    with pytest.raises(LimitReached) as run, limiter.run("together", cost=3, **both):
        pass
    assert [d.allowed for d in run.value.decision.each] == [True, False]
    assert limiter.check("together", cost=0).remaining == 7


def test_costs_that_are_known_at_the_end(limiter):
    with limiter.reserve("tokens", 8, also=[Key("tokens-org")]) as lease:
        assert limiter.check("tokens", cost=0).remaining == 2
        lease.cost = 3
    assert [limiter.check(key, cost=0).remaining for key in ("tokens", "tokens-org")] == [7, 7]
    with limiter.run("tokens", cost=5) as lease:
        lease.cost = 1
    assert limiter.check("tokens", cost=0).remaining == 6
    with pytest.raises(LimitReached) as denied, limiter.reserve("tokens", 7):
        pass
    assert denied.value.decision.reason == "rate_limited"


@pytest.mark.parametrize("form", ["run", "reserve", "attach"])
def test_a_key_with_a_cost_of_its_own_keeps_it(limiter, form):
    keys = [f"own-{form}-{name}" for name in ("tokens", "requests", "org")]
    take = limiter.run if form == "run" else limiter.reserve
    with take(keys[0], cost=8, also=[Key(keys[1], cost=1), keys[2]]) as lease:
        with limiter.attach(lease.detach()) if form == "attach" else contextlib.nullcontext(lease) as held:
            held.cost = 3
            assert held.cost == 3
    assert [limiter.check(key, cost=0).remaining for key in keys] == [7, 9, 7]


def test_keys_that_refuse_together_tell_the_longest_wait(limiter):
    keys = [Key("wait-minute", "=1/1m"), Key("wait-hour", "=1/1h")]
    assert all(limiter.check(key.key, tier=key.tier).allowed for key in keys)
    for also in (keys, keys[::-1]):
        with pytest.raises(LimitReached) as run, limiter.reserve("wait", 1, also=also):
            pass
        for decision in (limiter.check("wait", also=also), run.value.decision):
            assert 60 < int(decision.headers["Retry-After"]) <= 3600
            assert decision.reset == decision.retry_after


@pytest.mark.parametrize("request_id", ["größe", "a\nb", "a" * 100_000], ids=["not ASCII", "two lines", "long"])
def test_a_wrong_request_id_is_no_outage(nodes, request_id):
    limiter = SyncSluice(nodes.target, fail="open", timeout=2)
    assert limiter.check("request-id", request_id=request_id).decided
    with limiter.run("request-id", request_id=request_id) as lease:
        assert lease.decision.decided
    limiter.close()


def test_of_keys_with_equally_few_units_the_slowest_is_the_tightest(limiter):
    decision = limiter.require("equal-minute", tier="=5/1m", also=Key("equal-hour", "=5/1h"))
    assert (decision.remaining, decision.reset) == (4, 3600)


def test_a_run_belongs_to_one_caller(limiter):
    with limiter.run("single", run_id="report-17"):
        with pytest.raises(AlreadyRunning), limiter.run("single", run_id="report-17"):
            pass
        with pytest.raises(AlreadyRunning), limiter.run("single-2", run_id="report-17", also=[Key("single")]):
            pass
        assert slots_taken(limiter, "single-2", 1) == 0
    with limiter.run("single", run_id="report-17"):
        pass


def test_a_worker_elsewhere_goes_on(limiter, nodes):
    one_slot = "=100000/1m;1"
    with limiter.run("handed", tier=one_slot, also=[Key("handed-org", tier=one_slot)]) as lease:
        detached = lease.detach()
    assert slots_taken(limiter, "handed", 1) == 1
    worker = SyncSluice(nodes.target, timeout=2)
    with worker.attach(detached):
        assert slots_taken(limiter, "handed-org", 1) == 1
    assert [slots_taken(limiter, key, 1) for key in ("handed", "handed-org")] == [0, 0]


def test_one_client_in_several_loops(nodes):
    limiter = Sluice(nodes.target, timeout=2)
    results = []

    def loop():
        results.append(asyncio.run(limiter.check("loops")).allowed)

    threads = [threading.Thread(target=loop) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert results == [True] * 4
    asyncio.run(limiter.close())
    assert asyncio.run(limiter.check("loops")).remaining == 5  # it connects again


class Forgetful(grpc.GenericRpcHandler):
    """Passes calls on to a node. The answers to `loses` calls of Acquire never arrive."""

    def __init__(self, node):
        self.node = grpc.insecure_channel(node)
        self.loses = 0

    def service(self, call):
        def answer(request, context):
            response = self.node.unary_unary(call.method)(request, timeout=10)
            if call.method.endswith("/Acquire") and self.loses:
                self.loses -= 1
                ended = threading.Event()
                if context.add_callback(ended.set):
                    ended.wait()
            return response

        if call.method.endswith("/Watch"):
            return None
        return grpc.unary_unary_rpc_method_handler(answer)


@contextlib.contextmanager
def forgetful(node):
    handler, address = Forgetful(node), free_address()
    server = grpc.server(futures.ThreadPoolExecutor(8), [handler])
    server.add_insecure_port(address)
    server.start()
    try:
        yield handler, SyncSluice(address, timeout=0.5)
    finally:
        server.stop(None)


def test_a_slot_whose_answer_was_lost_is_freed(nodes, limiter):
    with forgetful(nodes.nodes[0].grpc) as (proxy, forgotten):
        forgotten.ready()
        proxy.loses = 1
        with pytest.raises(Undecided), forgotten.run("orphan", tier="=100000/1m;1", ttl=600):
            pass
        wait_until(lambda: slots_taken(limiter, "orphan", 1) == 0, "the slot is still taken")


def test_a_repeated_run_takes_the_slot_whose_answer_was_lost(nodes, limiter):
    run = {"tier": "=100000/1m;1", "ttl": 600, "run_id": "report-17"}
    with forgetful(nodes.nodes[0].grpc) as (proxy, forgotten):
        forgotten.ready()
        proxy.loses = 1
        with pytest.raises(Undecided), forgotten.run("repeated", **run):
            pass
        with forgotten.run("repeated", **run):
            assert slots_taken(limiter, "repeated", 1) == 1
        assert slots_taken(limiter, "repeated", 1) == 0


def test_jobs_that_are_canceled_free_their_slots(nodes, limiter):
    async def main():
        async with client(nodes, timeout=2) as own:

            async def job(started):
                async with own.run("canceled", tier="=100000/1m;3"):
                    started.set()
                    await asyncio.sleep(600)

            events = [asyncio.Event() for _ in range(3)]
            jobs = [asyncio.create_task(job(event)) for event in events]
            for event in events:
                await event.wait()
            for task in jobs:
                task.cancel()
            await asyncio.gather(*jobs, return_exceptions=True)

    asyncio.run(main())
    assert slots_taken(limiter, "canceled", 3) == 0
