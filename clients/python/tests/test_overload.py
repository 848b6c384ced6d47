"""Rejections by overloaded nodes, in virtual time."""

from collections.abc import Callable
from typing import Any

import grpc
import pytest
from stub import Stub, Try
from test_settling import Rig

from sluice import Key, Overloaded, Undecided
from sluice.deadline import Deadline
from sluice.queues import MIN_IN_FLIGHT
from sluice.v1 import rate_limiter_pb2 as pb


def respond(stub: Stub, response: Callable[[Try], None]) -> None:
    """Makes the nodes respond to all further calls at once."""

    def ask(_method: str, *call: Any) -> Try:
        sent = stub._ask("node", *call)
        response(sent)
        return sent

    for node in stub.engine.nodes.all:
        node.ask = ask


def time_out(sent: Try) -> None:
    sent.end(grpc.StatusCode.DEADLINE_EXCEEDED)


def test_a_rejection_is_not_retried_or_held_against_the_node(monkeypatch: pytest.MonkeyPatch) -> None:
    stub = Stub(monkeypatch)
    respond(stub, Try.reject)
    calls = [stub.check() for _ in range(20)]
    stub.clock.idle(0.1)
    assert all(isinstance(call.exception(0), Overloaded) for call in calls)
    assert issubclass(Overloaded, Undecided)
    assert len(stub.tries) == 20
    assert not any(node.avoided or node.misses for node in stub.engine.nodes.all)
    stub.limiter._open = False
    stub.limiter.ready()


def test_a_rejected_second_try_waits_for_the_first(monkeypatch: pytest.MonkeyPatch) -> None:
    stub = Stub(monkeypatch, timeout=1)
    call = stub.check()
    stub.clock.idle(0.4)
    stub.tries[1].reject()
    stub.clock.idle(0.5)
    stub.tries[0].allow()
    assert call.result(0).decision.allowed
    assert len(stub.tries) == 2


def test_a_queued_call_keeps_its_rejection(monkeypatch: pytest.MonkeyPatch) -> None:
    stub = Stub(monkeypatch)
    calls = [stub.check() for _ in range(MIN_IN_FLIGHT + 1)]
    stub.clock.idle(0.01)
    stub.tries[0].allow()
    stub.tries[-1].reject()
    assert isinstance(calls[-1].exception(0), Overloaded)


@pytest.mark.parametrize("reason", [pb.REASON_RATE_LIMITED, pb.REASON_CONCURRENCY_LIMITED, pb.REASON_KEY_REVOKED])
def test_rejections_do_not_free_a_denied_key(monkeypatch: pytest.MonkeyPatch, reason: int) -> None:
    stub = Stub(monkeypatch)
    respond(stub, lambda sent: sent._answer(reason=reason, retry_after_ms=100))
    assert not stub.limiter.check("flood").allowed
    respond(stub, Try.allow)
    assert stub.limiter.check("flood").allowed

    respond(stub, Try.reject)
    for _ in range(20):
        stub.clock.idle(1)
        with pytest.raises(Overloaded):
            stub.limiter.check("flood")
    with pytest.raises(Overloaded):
        stub.limiter.check("member", also=["flood"])
    assert stub.limiter.check("member").allowed

    respond(stub, time_out)
    with pytest.raises(Undecided):
        stub.limiter.check("flood")
    stub.clock.idle(2)
    assert stub.limiter.check("flood").allowed, "an outage follows the fail policy"
    respond(stub, Try.reject)
    stub.clock.idle(10)
    assert stub.limiter.check("flood").allowed, "the flood is over"


@pytest.mark.parametrize(("responses", "releases"), [([Try.reject], 0), ([time_out, Try.reject], 1)])
def test_only_a_lost_response_needs_a_clean_up(
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    responses: list[Callable[[Try], None]],
    releases: int,
) -> None:
    rig = Rig(monkeypatch, caplog)

    async def acquire(response: Callable[[Try], None]) -> None:
        run = pb.AcquireRequest(key="key", run_id="run", ttl_ms=30_000)
        sent = Try("node", run, 1, [])
        response(sent)
        with monkeypatch.context() as patch, pytest.raises(Undecided):
            patch.setattr(rig.nodes.all[0], "ask", lambda *_: sent)
            await rig.leases.acquire([run], [Key("key")], Deadline(rig.nodes.delays, rig.background.now, 0.05), "")

    for response in responses:
        rig.run(acquire(response))
    rig.wait(5)
    assert len(rig.releases) == releases
