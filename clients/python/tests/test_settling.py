"""Settlements during an outage, in virtual time."""

import logging
from collections.abc import Sequence
from types import SimpleNamespace

import pytest

from sluice.background import Background
from sluice.deadline import Deadline
from sluice.decision import Key
from sluice.denials import Denials
from sluice.errors import Undecided
from sluice.fake import _Limiter
from sluice.leases import Leases
from sluice.nodes import Nodes
from sluice.tasks import sleep
from sluice.v1 import rate_limiter_pb2 as pb

KEY = "sk_live_secret"
TIMEOUT = 0.05


class VirtualBackground(Background):
    """Has no thread, and jumps to the next alarm instead of waiting for it."""

    def __init__(self) -> None:
        super().__init__()
        self.now = 1000.0

        def wait(until):
            self.now = max(self.now, until)

        self._wakeup = SimpleNamespace(set=lambda: None, wait=wait)

    def call_later(self, delay, function, *arguments):
        self.call_at(self.now + delay, lambda: function(*arguments))

    def finish(self, work):
        task = self.run(work)
        while not task.done():
            self._turn()
        return task.result()


class Rig:
    """Leases in front of a fake node whose leases never expire, as if each outage extended them."""

    def __init__(
        self, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, addresses: Sequence[str] = ("a:7070",)
    ) -> None:
        self.background = background = VirtualBackground()
        clock = SimpleNamespace(monotonic=lambda: background.now, process_time=lambda: 0.0)
        for module in ("background", "call", "deadline", "leases", "node", "nodes", "releases", "tasks", "waiting"):
            monkeypatch.setattr(f"sluice.{module}.time", clock)
        monkeypatch.setattr("sluice.deadline.DelayMonitor._on_timer", lambda _: None)  # it would tick every 5 ms
        monkeypatch.setattr("sluice.deadline.DelayMonitor._total_locked", lambda *_: 0.0)
        monkeypatch.setattr("sluice.members.Members.refresh", lambda _: None)
        self.node = _Limiter(None, None)
        self.nodes = Nodes(list(addresses), self.node, background)
        self.leases = Leases(self.nodes, background, Denials(0), TIMEOUT)
        self.releases: list[str] = []
        self.acquisitions: list[pb.AcquireRequest] = []
        self._caplog = caplog
        ask = self.nodes.all[0].ask

        def record(method, request, *more):
            if method == "Release":
                self.releases.append(request.lease_id)
            elif method.startswith("Acquire"):
                self.acquisitions += request.runs if method == "AcquireAll" else [request]
            return ask(method, request, *more)

        monkeypatch.setattr(self.nodes.all[0], "ask", record)

    def run(self, work):
        return self.background.finish(work)

    def wait(self, seconds: float) -> None:
        self.run(sleep(seconds))

    def reserve(self, *keys: str):
        fields = {"run_id": "run", "ttl_ms": 30_000, "without_slot": True, "meters": {"tokens": 32_000}}
        runs = [pb.AcquireRequest(key=key, **fields) for key in keys]
        deadline = Deadline(self.nodes.delays, self.background.now, TIMEOUT)
        return self.run(self.leases.acquire(runs, [Key(key) for key in keys], deadline, ""))[1]

    def settle_in_outage(self, slots) -> None:
        self.node.down = True
        for slot in slots:
            slot.meters = {"tokens": 130}
        begun = self.background.now
        self.run(self.leases.release(slots))
        assert self.background.now - begun == pytest.approx(TIMEOUT)

    def tokens_after_outage(self) -> dict[str, int]:
        self.node.down = False
        self.wait(0.5)
        return dict(self.node.metered["tokens"])

    def unsettled(self) -> list[int]:
        """Returns the number of leases in each line of the log about failed settlements."""
        assert KEY not in self._caplog.text
        return [r.args[0] for r in self._caplog.records if "not settled" in r.msg and r.levelno == logging.WARNING]


@pytest.fixture
def rig(monkeypatch, caplog):
    rig = Rig(monkeypatch, caplog)
    yield rig
    rig.run(rig.leases.close())


@pytest.mark.parametrize("outage", [6, 29, 620])
def test_all_keys_are_settled_soon_after_an_outage(rig, outage):
    rig.settle_in_outage(rig.reserve(KEY, "organization"))
    rig.wait(outage)
    assert rig.tokens_after_outage() == {KEY: 130, "organization": 130}
    assert rig.unsettled() == []


def test_only_the_search_for_a_lost_lease_is_marked(rig: Rig) -> None:
    rig.node.down = True
    with pytest.raises(Undecided):
        rig.reserve(KEY, "organization")
    rig.tokens_after_outage()
    sent = {(run.key, run.seek_lost_lease, run.ttl_ms) for run in rig.acquisitions}
    assert sent == {(key, *call) for key in (KEY, "organization") for call in ((False, 30_000), (True, 1000))}


def test_retries_end_when_the_lease_must_have_expired(rig):
    rig.settle_in_outage(rig.reserve(KEY, "b", "c"))
    rig.wait(645)
    assert rig.unsettled() == [1, 2]
    assert rig.tokens_after_outage()[KEY] == 32_000


def test_a_lease_that_only_the_client_lost_is_settled(rig):
    settled, plain = rig.reserve(KEY), rig.reserve("plain")
    rig.node.down = True
    rig.wait(31)
    assert settled[0].lost.done() and plain[0].lost.done()
    rig.run(rig.leases.release(plain))
    rig.settle_in_outage(settled)
    assert rig.tokens_after_outage()[KEY] == 130
    assert list(rig.node._leases) == [plain[0].lease_id]


def test_many_pending_settlements_take_turns(rig):
    *old, new = (rig.reserve(KEY)[0] for _ in range(301))
    rig.settle_in_outage(old)
    rig.wait(10)
    rig.releases.clear()
    rig.wait(5)
    assert 0 < len(rig.releases) / 5 < 100

    rig.settle_in_outage([new])
    rig.wait(0.6)
    assert rig.releases.count(new.lease_id) > 1
    assert rig.tokens_after_outage() == {KEY: 130 * 301}


def test_closing_reports_what_stays_unsettled(rig):
    rig.settle_in_outage([rig.reserve(KEY)[0] for _ in range(40)])
    rig.wait(10)
    begun = rig.background.now
    rig.run(rig.leases.close())
    assert rig.background.now - begun == pytest.approx(3)
    assert rig.unsettled() == [40]
    assert rig.leases.idle()
