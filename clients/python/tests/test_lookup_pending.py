"""A node that is still looking a key up can't know whether another node has granted a run. In virtual time."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import grpc
import pytest
from stub import Try
from test_settling import Rig

from sluice import Key, Undecided
from sluice.deadline import Deadline
from sluice.v1 import rate_limiter_pb2 as pb
from sluice.v1.liveness_pb2 import PingResponse
from sluice.waiting import WaitingRoom

GRANTED = pb.REASON_UNSPECIFIED
PENDING = pb.REASON_LOOKUP_PENDING
SILENT, BROKEN = "the response never arrives", "the connection breaks"

pytestmark = pytest.mark.parametrize("keys", [["key"], ["key", "organization"]], ids=["one key", "two keys"])


class Script:
    """Two nodes that treat acquisitions as `steps` says, and grant those that come after the last step."""

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        self.steps: list[int | str] = []
        self.runs: list[pb.AcquireRequest] = []
        #: The lease ID, cost and tokens of each release.
        self.releases: list[tuple[str, int | None, int | None]] = []

    def ask(self, method: str, request: Any, timeout: float, metadata: list[tuple[str, str]]) -> Try:
        sent = Try("node", request, timeout, metadata)
        if method == "Ping":
            self.rig.background.call_later(0.001, sent.respond, PingResponse(worth_waiting=True))
            return sent
        if method == "Release":
            cost = request.cost if request.HasField("cost") else None
            self.releases.append((request.lease_id, cost, request.meters.get("tokens")))
            sent.respond(pb.ReleaseResponse(released=True, settled=True, meters_settled=True))
            return sent
        runs = [request] if method == "Acquire" else request.runs
        self.runs += runs
        step = self.steps.pop(0) if self.steps else GRANTED
        if step == SILENT:
            self.rig.background.call_later(timeout, sent.end, grpc.StatusCode.DEADLINE_EXCEEDED)
        elif step == BROKEN:
            sent.end(grpc.StatusCode.UNAVAILABLE)
        else:
            results = [result_of(run, step) for run in runs]
            sent.respond(results[0] if method == "Acquire" else pb.AcquireAllResponse(results=results))
        return sent

    def acquire(self, keys: list[str], *steps: int | str, fails_open: bool = True) -> None:
        self.steps += steps
        fields: dict[str, Any] = {"run_id": "run", "ttl_ms": 30_000, "request_cost": 7, "meters": {"tokens": 100}}
        runs, rig = [pb.AcquireRequest(key=key, **fields) for key in keys], self.rig
        deadline = Deadline(rig.nodes.delays, rig.background.now, 0.3, 0.3)
        with suppress(Undecided):
            rig.run(rig.leases.acquire(runs, [Key(key) for key in keys], deadline, "", lambda: fails_open))

    def assert_freed(self, keys: list[str], cost: int | None = 0) -> None:
        self.rig.wait(5)
        assert sorted(self.releases) == [(f"lease of {key}", cost, 0) for key in keys]
        assert len({(run.key, run.attempt) for run in self.runs}) == len(keys), "another attempt gets another lease"


def result_of(run: pb.AcquireRequest, reason: Any) -> pb.AcquireResponse:
    result = pb.AcquireResponse(reason=reason, exactness=pb.EXACTNESS_EXACT)
    result.decision.meters["tokens"].limit = 0
    if reason == GRANTED:
        result.granted, result.lease_id = True, f"lease of {run.key}"
    return result


@pytest.fixture
def script(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Iterator[Script]:
    rig = Rig(monkeypatch, caplog, ["a:7070", "b:7070"])
    script = Script(rig)
    for node in rig.nodes.all:
        monkeypatch.setattr(node, "ask", script.ask)
    yield script
    rig.run(rig.leases.close())


@pytest.mark.parametrize("first", [SILENT, BROKEN])
def test_the_lease_of_an_earlier_try_is_freed(script: Script, keys: list[str], first: str) -> None:
    script.acquire(keys, first, PENDING)
    script.assert_freed(keys)


@pytest.mark.parametrize(("fails_open", "cost"), [(False, 0), (True, None)])
def test_the_lease_of_an_earlier_call_is_freed(
    script: Script, keys: list[str], fails_open: bool, cost: int | None
) -> None:
    script.acquire(keys, SILENT, SILENT, fails_open=fails_open)
    script.acquire(keys, PENDING)
    script.assert_freed(keys, cost)


@pytest.mark.parametrize("repeat", [SILENT, BROKEN])
def test_the_lease_of_a_try_that_waited_for_the_lookup_is_freed(script: Script, keys: list[str], repeat: str) -> None:
    script.rig.leases._waiting_room = WaitingRoom(script.rig.nodes)
    script.acquire(keys, PENDING, repeat, fails_open=False)
    script.assert_freed(keys)


def test_freeing_goes_on_until_the_key_is_known(script: Script, keys: list[str]) -> None:
    script.acquire(keys, SILENT, SILENT, PENDING, PENDING, PENDING, fails_open=False)
    script.assert_freed(keys)


def test_a_retry_gets_the_lease_that_could_not_be_freed_yet(script: Script, keys: list[str]) -> None:
    script.acquire(keys, SILENT, SILENT, *[PENDING] * len(keys), fails_open=False)
    script.rig.wait(0.15)
    script.acquire(keys, PENDING)
    script.assert_freed(keys)


@pytest.mark.parametrize("reason", [PENDING, pb.REASON_RATE_LIMITED])
def test_a_denial_of_the_only_try_leaves_nothing_to_free(script: Script, keys: list[str], reason: int) -> None:
    script.acquire(keys, reason)
    script.rig.wait(5)
    assert len(script.runs) == len(keys)


def test_a_denial_by_the_leader_says_nothing_about_the_other_try(script: Script, keys: list[str]) -> None:
    script.acquire(keys, SILENT, pb.REASON_RATE_LIMITED)
    script.assert_freed(keys)
