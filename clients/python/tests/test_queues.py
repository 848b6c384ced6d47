"""One key's waiting calls neither delay other keys nor fail open. Most of these tests run in virtual time."""

import asyncio
import threading

import pytest
from stub import Stub

from sluice import FakeSluice, FakeSyncSluice, LimitReached, Undecided, refusal
from sluice.errors import KeyBusy
from sluice.jobs import Check
from sluice.queues import DENIED_IN_FLIGHT, MAX_IN_FLIGHT, MIN_IN_FLIGHT
from sluice.v1 import rate_limiter_pb2 as pb


@pytest.fixture
def stub(monkeypatch):
    return Stub(monkeypatch)


def flood(stub, waiting):
    """Fills the places of the key "busy", and returns the calls that wait behind them."""
    return [stub.check() for _ in range(MIN_IN_FLIGHT + waiting)][MIN_IN_FLIGHT:]


def outcomes(calls):
    return {type(call.exception(0)) for call in calls}


def test_other_keys_pass_the_queue_of_a_busy_one(stub):
    flood(stub, 100)
    assert len(stub.tries) == MIN_IN_FLIGHT
    stub.check("quiet")
    assert stub.tries[-1].request.key == "quiet"


def test_a_key_that_customers_share_puts_them_into_no_common_queue(stub):
    for customer in ["busy"] * (MIN_IN_FLIGHT + 1) + ["quiet"]:
        Check(stub.engine, [pb.CheckRequest(key="all"), pb.CheckRequest(key=customer)], "").begin()
    assert len(stub.tries) == MIN_IN_FLIGHT + 1
    assert stub.tries[-1].request.checks[1].key == "quiet"


def test_a_queue_that_moves_is_served_beyond_the_timeout(stub):
    calls = flood(stub, 10 * MIN_IN_FLIGHT)
    while tries := stub.open_tries():
        stub.clock.idle(0.03)
        for sent in tries:
            sent.allow()
    assert all(call.result(0).decision.allowed for call in calls)
    assert len(stub.tries) == 11 * MIN_IN_FLIGHT
    assert not stub.engine.queues._queues


@pytest.mark.parametrize(("remaining", "in_flight"), [(3, MIN_IN_FLIGHT), (100, 100), (10**6, MAX_IN_FLIGHT)])
def test_a_key_with_room_has_more_calls_in_flight(stub, remaining, in_flight):
    flood(stub, 2 * MAX_IN_FLIGHT)
    stub.tries[0].allow(remaining)
    assert len(stub.open_tries()) == in_flight


def test_calls_whose_time_runs_out_in_a_moving_queue_are_rejected_unsent(stub):
    calls = flood(stub, 30 * MIN_IN_FLIGHT)
    while tries := stub.open_tries():
        stub.clock.idle(0.035)
        for sent in tries:
            sent.allow()
    assert outcomes(calls) == {type(None), KeyBusy}
    assert len(stub.tries) == MIN_IN_FLIGHT + sum(call.exception() is None for call in calls)


def test_a_stall_while_the_queue_is_drained_is_no_outage(stub):
    first, *others = flood(stub, 10)
    stub.clock.stall(0.8)

    def stall(_):
        stub.clock.now += 2

    first.add_done_callback(stall)
    stub.tries[0].allow()
    assert outcomes(others) == {KeyBusy}


def test_waiting_calls_are_rejected_while_other_keys_are_answered(stub):
    calls = flood(stub, 100)
    stub.clock.idle(0.03)
    stub.check("quiet")
    stub.tries[-1].allow()
    stub.clock.idle(0.021)
    assert outcomes(calls) == {KeyBusy}


@pytest.mark.parametrize("begins_later", [False, True])
def test_in_an_outage_all_waiting_calls_fail_open_within_the_timeout(stub, begins_later):
    calls = flood(stub, 500)
    if begins_later:
        stub.clock.idle(0.01)
        stub.tries[0].allow()
    stub.clock.idle(0.052)
    assert outcomes(calls) == {Undecided}
    assert not stub.engine.queues._queues


def test_a_full_queue_rejects_in_spite_of_fail_open(stub, monkeypatch):
    monkeypatch.setattr("sluice.queues.MAX_WAITING", 5)
    flood(stub, 5)
    with pytest.raises(Undecided) as error:
        stub.limiter.check("busy")
    assert refusal(error.value).status == 503
    assert "busy" not in str(error.value)
    with pytest.raises(Undecided), stub.limiter.reserve("busy"):
        pass


def test_a_denial_is_shared_with_equal_calls_that_began_before_it_was_asked_for(stub):
    first, equal = flood(stub, 2)
    stub.clock.idle(0.001)
    for sent in stub.tries[: 1 - DENIED_IN_FLIGHT]:
        sent.deny()  # may have been decided before the waiting calls began
    assert not first.done() and not equal.done()
    stub.clock.idle(0.001)
    later = stub.check()
    stub.tries[-1].deny()
    assert not equal.result(0).decision.allowed
    assert not later.done()
    assert len(stub.tries) == MIN_IN_FLIGHT + 2


def test_a_denial_is_not_shared_with_another_cost(stub):
    flood(stub, 0)
    stub.check(cost=5)
    cheaper = stub.check(cost=1)
    stub.clock.idle(0.001)
    stub.tries[0].allow()
    for sent in reversed(stub.open_tries()):
        sent.deny()
    stub.tries[-1].allow()
    assert cheaper.result(0).decision.allowed


def test_canceled_calls_give_their_places_back(stub):
    unsent, sent, last = flood(stub, 3)
    unsent.cancel()
    stub.tries[0].allow()
    sent.cancel()
    assert len(stub.tries) == MIN_IN_FLIGHT + 2
    for open_try in stub.open_tries():
        open_try.allow()
    assert last.result(0).decision.allowed
    assert not stub.engine.queues._queues


def test_runs_that_have_waited_get_their_slots_or_a_denial():
    limiter = FakeSluice(limit=80)
    limiter._engines._timeout = 3600
    queued = threading.Event()

    async def run():
        try:
            async with limiter.run("k"):
                return True
        except LimitReached:
            return False

    async def main():
        limiter._engines.get().background.call_soon(lambda: queued.wait(60))
        runs = [asyncio.create_task(run()) for _ in range(100)]
        await asyncio.sleep(0)
        waiting = len(limiter._engines.get().queues._queues["k",].waiting)
        queued.set()
        return waiting, sum(await asyncio.gather(*runs))

    assert asyncio.run(main()) == (100 - MIN_IN_FLIGHT, 80)
    assert not limiter._memory._leases


def test_a_call_that_cannot_be_sent_gives_its_place_back():
    limiter = FakeSyncSluice()
    limiter._memory._checkall = lambda request: 1 / 0
    with pytest.raises(ZeroDivisionError):
        limiter.check("k")
    assert not limiter._engines.get().queues._queues
