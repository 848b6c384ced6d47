"""A client with the default options waits for a cluster that is alive. These tests run in virtual time."""

import random
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import grpc
import pytest
from stub import Stub, Try
from test_retries import empty_budget

from sluice import Overloaded, Undecided
from sluice.queues import MIN_IN_FLIGHT
from sluice.v1 import rate_limiter_pb2 as pb
from sluice.v1.liveness_pb2 import PingResponse
from sluice.waiting import MAX_WAITING_CALLS

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE
PENDING = pb.CheckResponse(decision=pb.Decision(reason=pb.REASON_LOOKUP_PENDING))
REFUSALS: dict[str, Callable[[Try], None]] = {
    "silence": lambda ping: None,
    "no": lambda ping: ping.respond(PingResponse()),
    "a proxy without the service": lambda ping: ping.end(grpc.StatusCode.UNIMPLEMENTED),
}


@pytest.fixture
def stub(monkeypatch: pytest.MonkeyPatch) -> Stub:
    return Stub(monkeypatch, timeout=None, fail="closed")


def confirm(ping: Try) -> None:
    ping.respond(PingResponse(worth_waiting=True))


def run(stub: Stub, milliseconds: int, on_ping: Callable[[Try], None] = confirm) -> None:
    for _ in range(milliseconds):
        stub.clock.idle(0.001)
        for ping in stub.pings:
            if ping.code() is None:
                on_ping(ping)


def stated_ms(sent: Try) -> float:
    return float(sent.metadata.get("x-sluice-timeout-ms", 1000 * sent.timeout))


def failed(call: Future[Any]) -> bool:
    return call.done() and isinstance(call.exception(), Undecided)


def allowed(call: Future[Any]) -> bool:
    return call.result(0).decision.allowed


def test_a_quick_call_causes_no_ping_even_if_the_process_is_delayed(stub: Stub) -> None:
    stub.check()
    stub.clock.stall(0.2)
    run(stub, 15)
    stub.tries[0].allow()
    run(stub, 100)
    assert not stub.pings


@pytest.mark.parametrize("live", ["b:7070", "c:7070"])
def test_a_lone_call_waits_at_a_node_that_has_confirmed(stub: Stub, live: str) -> None:
    empty_budget(stub)
    call = stub.check()
    run(stub, 900, lambda ping: confirm(ping) if ping.node == live else None)
    short, long = stub.tries
    assert [stated_ms(short), stated_ms(long)] == pytest.approx([50, 960], abs=2)
    assert (long.node, long.request) == (live, short.request)
    long.allow()
    assert allowed(call)


@pytest.mark.parametrize("code", [None, UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED])
def test_a_single_node_gets_the_long_try_after_the_short_one(monkeypatch: pytest.MonkeyPatch, code: Any) -> None:
    stub = Stub(monkeypatch, None, "closed", "127.0.0.1:7070")
    call = stub.check()
    run(stub, 47)
    (short,) = stub.tries
    if code:
        short.end(code, "no leader")
    run(stub, 900)
    assert stub.open_tries() == stub.tries[1:2]
    stub.tries[1].allow()
    assert allowed(call)


def test_the_wait_ends_after_a_second_and_proves_nothing_for_the_next_call(stub: Stub) -> None:
    call = stub.check()
    run(stub, 999)
    assert not call.done()
    run(stub, 2)
    assert "within 1000 ms" in str(call.exception(0))
    call = stub.check()
    stub.clock.idle(0.051)
    assert failed(call)


@pytest.mark.parametrize("refusal", REFUSALS)
def test_without_a_confirmation_calls_keep_the_short_timeout(stub: Stub, refusal: str) -> None:
    calls = [stub.check() for _ in range(10)]
    run(stub, 51, REFUSALS[refusal])
    assert all(map(failed, calls))
    assert (len(stub.tries), len(stub.pings)) == (20, 3)
    assert max(map(stated_ms, stub.tries)) <= 50


@pytest.mark.parametrize(("timeout", "fail"), [(0.05, "closed"), (None, "open")])
def test_other_options_never_wait(monkeypatch: pytest.MonkeyPatch, timeout: float | None, fail: Any) -> None:
    stub = Stub(monkeypatch, timeout, fail)
    call = stub.check()
    run(stub, 51)
    assert failed(call)
    assert not stub.pings


@pytest.mark.parametrize("refusal", ["no", "a proxy without the service"])
def test_a_node_that_declines_is_pinged_less_often(stub: Stub, refusal: str) -> None:
    for _ in range(20):
        stub.check()
        run(stub, 20, REFUSALS[refusal])
    assert len(stub.pings) == 2 * 3


def test_a_late_response_to_the_short_try_decides(stub: Stub) -> None:
    call = stub.check()
    run(stub, 200)
    stub.tries[0].allow()
    assert allowed(call)
    assert not stub.open_tries()


@pytest.mark.parametrize("code", [UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED])
def test_only_the_failure_of_the_long_try_causes_a_retry(stub: Stub, code: grpc.StatusCode) -> None:
    call = stub.check()
    run(stub, 47)
    stub.tries[0].end(code, "too late")
    run(stub, 200)
    assert len(stub.tries) == 2
    stub.tries[1].end(UNAVAILABLE, "no leader")
    run(stub, 3)
    stub.tries[2].allow()
    assert allowed(call)


def test_a_node_that_freezes_after_confirming_is_passed_over(stub: Stub) -> None:
    call = stub.check()
    run(stub, 400)
    stub.tries[2].allow()
    assert allowed(call)


def test_an_empty_budget_allows_exactly_one_more_try(stub: Stub) -> None:
    empty_budget(stub)
    call = stub.check()
    for _ in range(101):
        for sent in stub.open_tries():
            sent.end(UNAVAILABLE, "no leader")
        run(stub, 10)
    assert len(stub.tries) == 2
    assert "no leader" in str(call.exception(0))


@pytest.mark.parametrize("after", [30, 100])
def test_a_rejection_ends_the_wait(stub: Stub, after: int) -> None:
    call = stub.check()
    run(stub, after)
    stub.tries[-1].reject()
    assert isinstance(call.exception(0), Overloaded)


def test_a_rejection_does_not_abandon_a_long_try(stub: Stub) -> None:
    call = stub.check()
    run(stub, 45)
    stub.tries[0].reject()
    run(stub, 900)
    _, long = stub.tries
    long.allow()
    assert allowed(call)


@pytest.mark.parametrize("keys", [1, 500])
@pytest.mark.parametrize("end", ["allowed", "canceled", "timed out"])
def test_waiting_calls_are_capped_and_free_their_places(stub: Stub, keys: int, end: str) -> None:
    calls = [stub.check(f"key-{i % keys}") for i in range(500)]
    run(stub, 65)
    waiting = [call for call in calls if not call.done()]
    assert len(waiting) == MAX_WAITING_CALLS
    run(stub, 800)
    if end == "allowed":
        while tries := stub.open_tries():
            tries[0].allow()
        assert all(map(allowed, waiting))
    elif end == "canceled":
        assert all(call.cancel() for call in waiting)
    else:
        run(stub, 140)
        assert all(map(failed, waiting))
    assert stub.engine.waiting_room.is_empty()
    assert not stub.open_tries()


@pytest.mark.parametrize("cluster", ["alive", "dead", "overloaded"])
def test_a_call_queued_behind_waiting_calls_needs_its_own_confirmation(stub: Stub, cluster: str) -> None:
    for _ in range(MIN_IN_FLIGHT):
        stub.check()
    run(stub, 100)
    if cluster == "overloaded":
        stub.check("other")
        stub.tries[-1].reject()
    call = stub.check()
    run(stub, 61, REFUSALS["silence"] if cluster == "dead" else confirm)
    assert failed(call) == (cluster != "alive")


@pytest.mark.parametrize("after", [1, 27])
@pytest.mark.parametrize("end", ["allowed", "pending", "unavailable", "rejected", "silent"])
def test_a_pending_lookup_is_repeated_once_at_the_same_node(stub: Stub, after: int, end: str) -> None:
    call = stub.check()
    run(stub, after)
    stub.tries[0].respond(PENDING)
    run(stub, 900)
    first, repeat = stub.tries
    assert repeat.node == first.node
    assert int(repeat.metadata["x-sluice-patience-ms"]) > 950
    {
        "allowed": repeat.allow,
        "pending": lambda: repeat.respond(PENDING),
        "unavailable": lambda: repeat.end(UNAVAILABLE),
        "rejected": repeat.reject,
        "silent": lambda: run(stub, 100),
    }[end]()
    assert allowed(call) if end == "allowed" else call.result(0) == PENDING
    assert len(stub.tries) == 2
    assert not any(node.misses for node in stub.engine.nodes.all)


@pytest.mark.parametrize("refusal", REFUSALS)
def test_without_a_confirmation_a_pending_lookup_is_denied(stub: Stub, refusal: str) -> None:
    call = stub.check()
    stub.tries[0].respond(PENDING)
    run(stub, 53 if refusal == "silence" else 3, REFUSALS[refusal])
    assert call.result(0) == PENDING
    assert len(stub.tries) == 1


def test_lookups_leave_room_for_other_calls(stub: Stub) -> None:
    lookups = [stub.check(f"key-{i}") for i in range(MAX_WAITING_CALLS)]
    for sent in stub.open_tries():
        sent.respond(PENDING)
    call = stub.check()
    run(stub, 100)
    assert sum(not lookup.done() for lookup in lookups) == MAX_WAITING_CALLS // 2
    assert not call.done()


def test_a_node_that_is_set_aside_is_used_only_if_the_others_are_gone(stub: Stub) -> None:
    serving, not_serving = b"\x08\x01", b"\x08\x02"

    def calls_with_health(*statuses: bytes | None) -> list[int]:
        nodes = stub.engine.nodes
        for node, status in zip(nodes.all, statuses):
            check = Try(node.address, b"", 1, [])
            node.check_health = check.add_done_callback
            if status:
                check.respond(status)
            else:
                check.end(grpc.StatusCode.DEADLINE_EXCEEDED)
                nodes.avoid(node)
        stub.clock.idle(1.3)
        for _ in range(12):
            stub.check()
            stub.tries[-1].allow()
        counts = Counter(sent.node for sent in stub.tries[-12:])
        return [counts[node.address] for node in nodes.all]

    assert calls_with_health(not_serving, serving, serving) == [0, 6, 6]
    assert calls_with_health(not_serving, None, None) == [12, 0, 0]
    assert calls_with_health(serving, serving, serving) == [4, 4, 4]


@pytest.mark.parametrize("order", [1, -1])
def test_the_tries_of_a_lagging_caller_can_time_out_in_any_order(stub: Stub, order: int) -> None:
    stub.check()
    stub.clock.stall(0.03)
    stub.tries[0].allow()
    call = stub.check()
    run(stub, 999)
    for sent in stub.open_tries()[::order]:
        assert not call.done()
        sent.end(grpc.StatusCode.DEADLINE_EXCEEDED)
    assert failed(call)


@pytest.mark.parametrize("target", ["127.0.0.1:7070", "a:7070,b:7070", "a:7070,b:7070,c:7070"])
def test_every_call_ends_whatever_the_nodes_do(monkeypatch: pytest.MonkeyPatch, target: str) -> None:
    stub, rng = Stub(monkeypatch, None, "closed", target), random.Random(1)
    for module in ("call", "waiting"):
        monkeypatch.setattr(f"sluice.{module}.rng", rng)
    codes = [UNAVAILABLE, UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED]
    faults = [Try.reject, lambda sent: sent.respond(PENDING)]
    faults += 6 * [lambda sent: sent.end(rng.choice(codes), rng.choice(["", "no leader"]))]
    for _ in range(300):
        calls = [stub.check() for _ in range(5)]
        end = stub.clock.now + 1.01
        while stub.clock.now < end:
            pass_time = stub.clock.stall if rng.random() < 0.05 else stub.clock.idle
            pass_time(rng.choice([0.001, 0.005, 0.02, 0.06]))
            run(stub, 1, rng.choice([confirm, REFUSALS["silence"]]))
            if (tries := stub.open_tries()) and rng.random() < 0.4:
                rng.choice(faults)(rng.choice(tries))
        assert all(call.done() for call in calls)
        assert stub.engine.waiting_room.is_empty()
        assert not stub.open_tries()
        stub.tries.clear()
        stub.pings.clear()
