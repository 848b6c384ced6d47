"""A busy caller is not an outage. These tests run in virtual time."""

import grpc
import pytest
from stub import Stub

from sluice import Undecided
from sluice.client import _ping


@pytest.fixture
def stub(monkeypatch):
    return Stub(monkeypatch)


def waits_for_the_gil(clock, seconds):
    for _ in range(round(seconds / 0.03)):
        clock.stall(0.0249)
        clock.idle(0.0051)  # one tick is lucky


DELAYS = {
    "one long stall": lambda clock, seconds: clock.stall(seconds),
    "other threads have the GIL": waits_for_the_gil,
    "a backlog with timers on time": lambda clock, seconds: clock.idle(seconds, cpu_share=1),
}


def failed(call):
    return type(call.exception(0)) is Undecided


def test_an_idle_caller_notices_an_outage_within_its_timeout(stub):
    call = stub.check()
    stub.clock.idle(0.049)
    assert not call.done()
    assert len({sent.node for sent in stub.tries}) == 2
    stub.clock.idle(0.002)
    assert failed(call)
    assert "within 50 ms" in str(call.exception())


@pytest.mark.parametrize("delay", DELAYS)
def test_a_delay_fails_no_call_repeats_none_and_avoids_no_node(stub, delay):
    calls = [stub.check() for _ in range(12)]
    DELAYS[delay](stub.clock, 0.21)
    stub.clock.idle(0.02)
    assert len(stub.open_tries()) == len(stub.tries) == 12
    assert not any(node.avoided or node.misses for node in stub.engine.nodes.all)
    for sent in stub.tries:
        sent.allow()
    assert all(call.result(0).decision.allowed for call in calls)


@pytest.mark.parametrize("delay", DELAYS)
def test_a_timeout_grows_to_one_second_in_all(stub, delay):
    call = stub.check()
    DELAYS[delay](stub.clock, 0.99)
    assert not call.done()
    DELAYS[delay](stub.clock, 0.03)
    assert failed(call)


def test_only_the_delay_is_added(stub):
    call = stub.check()
    stub.clock.stall(0.2)
    stub.clock.idle(0.005 + 0.049)  # the tick after a long delay counts as delay too
    assert not call.done()
    stub.clock.idle(0.002)
    assert failed(call)


def test_a_long_timeout_stays_as_it_is(monkeypatch):
    stub = Stub(monkeypatch, timeout=3)
    call = stub.check()
    stub.clock.stall(2.9)
    assert not call.done()
    assert len(stub.tries) == 1
    stub.clock.idle(0.101)
    assert failed(call)


def test_the_timeout_of_ready_is_the_callers_deadline(stub):
    call = _ping(stub.engine, 0.2)
    stub.clock.stall(0.201)
    assert failed(call)


def test_refused_connections_are_an_outage_for_a_busy_caller_too(stub):
    call = stub.check()
    for _ in range(51):
        while tries := stub.open_tries():
            tries[0].end(grpc.StatusCode.UNAVAILABLE)
        stub.clock.idle(0.001, cpu_share=1)
    assert failed(call)


def test_a_caller_that_is_always_busy_still_passes_over_a_frozen_node(stub):
    call = stub.check()
    stub.clock.idle(0.35, cpu_share=1)
    frozen, other = stub.tries
    other.allow()
    assert call.result(0).decision.allowed
    assert frozen.code() is grpc.StatusCode.CANCELLED


@pytest.mark.parametrize("others_answer", [True, False])
def test_a_starved_caller_avoids_a_silent_node_only_if_it_hears_others(stub, others_answer):
    for _ in range(9):
        stub.check()
    frozen = stub.engine.nodes.all[0]
    stub.clock.stall(0.9)
    for sent in stub.tries:
        if others_answer and sent.node != frozen.address:
            sent.allow()
    stub.clock.stall(0.101)
    assert [node for node in stub.engine.nodes.all if node.avoided] == ([frozen] if others_answer else [])


def test_each_try_tells_the_node_when_it_will_be_canceled(stub):
    call = stub.check()
    stub.clock.idle(0.051)
    assert failed(call)
    assert [int(sent.metadata["x-sluice-timeout-ms"]) for sent in stub.tries] == pytest.approx([50, 10], abs=2)
    assert not stub.open_tries()


def test_a_node_that_gives_up_explains_the_timeout_and_causes_no_last_moment_retry(stub):
    call = stub.check()
    stub.clock.idle(0.047)
    for sent in stub.open_tries():
        sent.end(grpc.StatusCode.UNAVAILABLE, "too few members")
    stub.clock.idle(0.004)
    assert "too few members" in str(call.exception(0))
    assert len(stub.tries) == 2


@pytest.mark.parametrize("delay", DELAYS)
@pytest.mark.parametrize("fails_open", [True, False])
def test_a_lagging_caller_gives_nodes_a_second_and_waits_for_it_if_it_fails_closed(stub, delay, fails_open):
    stub.limiter._open = fails_open
    stub.check()
    DELAYS[delay](stub.clock, 0.03)
    stub.tries[0].allow()
    call = stub.check()
    assert "x-sluice-timeout-ms" not in stub.tries[1].metadata
    stub.clock.idle(0.99)
    assert call.done() == fails_open
    stub.clock.idle(0.02)
    assert failed(call)

    call = stub.check()  # the delay is a second ago
    stub.clock.idle(0.051)
    assert failed(call)


def test_the_timer_is_off_while_there_are_no_calls(stub):
    stub.check()
    stub.tries[0].allow()
    stub.clock.idle(10)
    assert stub.engine.nodes.delays.ticks == 2


@pytest.mark.parametrize("timeout, patience", [(0.05, 40), (0.9, 300)])
def test_a_node_learns_when_to_stop_waiting_for_a_key_lookup(monkeypatch, timeout, patience):
    stub = Stub(monkeypatch, timeout)
    stub.check()
    (sent,) = stub.tries
    assert sent.timeout == pytest.approx(1)  # too late for that
    assert int(sent.metadata["x-sluice-patience-ms"]) in (patience - 1, patience)  # rounded down
    stub.clock.idle((patience - 1) / 1000)
    assert stub.tries == [sent]
