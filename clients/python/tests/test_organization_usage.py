"""The method `usage`, against scripted nodes, the fakes and real nodes."""

import asyncio
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
from cluster import Cluster
from google.rpc import status_pb2
from grpc import StatusCode
from stub import Stub, Try

from sluice import (
    FakeSluice,
    FakeSyncSluice,
    OrganizationUsage,
    Overloaded,
    Sluice,
    SluiceError,
    SyncSluice,
    Undecided,
    WindowUsage,
)
from sluice.v1 import rate_limiter_pb2
from sluice.v1 import usage_pb2 as pb

EXACT = rate_limiter_pb2.EXACTNESS_EXACT
type Reaction = Callable[[Try], None]


def echo(sent: Try) -> None:
    """Reports each organization's ID as its name, and rejects the tier "gold"."""
    response = pb.UsageResponse()
    for i, organization in enumerate(sent.request.organizations):
        if organization.tier == "gold":
            response.results.add(error=status_pb2.Status(code=3, message=f"/organizations/{i}/tier: is unknown"))
        else:
            response.results.add(usage=pb.OrganizationUsage(name=organization.id, exactness=EXACT))
    sent.respond(response)


def wrong_port(sent: Try) -> None:
    sent.fail(StatusCode.UNIMPLEMENTED, "unknown service sluice.v1.UsageService")


def down(sent: Try) -> None:
    sent.end(StatusCode.UNAVAILABLE, "failed to connect to all addresses")


def silent(sent: Try) -> None:
    sent.end(StatusCode.DEADLINE_EXCEEDED)


def cut_off(sent: Try) -> None:
    unavailable = pb.UsageResult(error=status_pb2.Status(code=14, message="no holder"))
    sent.respond(pb.UsageResponse(results=[unavailable] * len(sent.request.organizations)))


class Scripted(Stub):
    """Its nodes take the next of `reactions` for each try, and then `echo`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(monkeypatch)
        monkeypatch.setattr("sluice.usage_reader.time", self.clock)
        self.reactions: list[Reaction] = []

    def _ask(self, *call: Any) -> Try:
        sent = super()._ask(*call)
        reaction = self.reactions.pop(0) if self.reactions else echo
        if reaction is silent:
            self.clock.now += sent.timeout
        reaction(sent)
        return sent


@pytest.fixture
def stub(monkeypatch: pytest.MonkeyPatch) -> Scripted:
    return Scripted(monkeypatch)


def test_takes_what_a_lookup_endpoint_returns(stub: Scripted) -> None:
    results = stub.limiter.usage(
        [
            {"id": 17, "tier": "pro", "limits": None, "renews_on": "07", "status": None, "name": "é" * 5000, "x": 1},
            {"id": 0, "renews_on": Decimal(7), "quota": {"requests": "150000", "tokens": None}, "status": "suspended"},
            {"id": 1, "quota": {"requests": 2**40, "tokens": 0}},
            {"id": UUID(int=1), "tier": "", "limits": "=1/1m", "renews_on": False, "quota": [], "name": {}},
            "org_17",
        ]
    )
    assert list(stub.tries[0].request.organizations) == [
        pb.Organization(id="17", tier="pro", renews_on=7, name="é" * 200),
        pb.Organization(id="0", renews_on=7, quota={"requests": 150000}, status="suspended"),
        pb.Organization(id="1", quota={"requests": 10**9, "tokens": 1}),
        pb.Organization(id=str(UUID(int=1)), limits="=1/1m"),
        pb.Organization(id="org_17"),
    ]
    assert [result.id for result in results] == ["17", "0", "1", str(UUID(int=1)), "org_17"]


def test_a_quota_can_cover_every_meter_of_a_tier(stub: Scripted) -> None:
    quota = {"requests": 1} | {f"m{i}": 1 for i in range(64)}
    stub.limiter.usage([{"id": "org_17", "quota": quota}])
    assert list(stub.tries[0].request.organizations) == [pb.Organization(id="org_17", quota=quota)]


def test_converts_every_field(stub: Scripted) -> None:
    end = datetime(2027, 1, 17, tzinfo=UTC)
    month = rate_limiter_pb2.CALENDAR_MONTH
    plain: dict[str, Any] = dict(tier="pro", renews_on=17, status="active", name="Acme", runs_in_use=1, runs_limit=0)
    message = pb.OrganizationUsage(**plain, source=pb.PLAN_SOURCE_LOOKUP, exactness=EXACT, shadow=True)
    message.windows.add(per_ms=60_000)
    message.windows.add(calendar=month, limit=5, used=7, remaining=0, reset_unix=int(end.timestamp()))
    message.meters["tokens"].windows.add(calendar=month, used=9)
    stub.reactions = [lambda sent: sent.respond(pb.UsageResponse(results=[{"usage": message}, {}]))]
    result, empty = stub.limiter.usage(["a", "b"])
    requests = WindowUsage("calendar_month", 0, 5, 7, 0, end)
    tokens = WindowUsage("calendar_month", 0, None, 9, None, None)
    windows = (WindowUsage("", 60, None, 0, None, None), requests)
    usage = OrganizationUsage(
        **plain, source="lookup", exactness="exact", shadow=True, windows=windows, meters={"tokens": (tokens,)}
    )
    assert (result.usage, result.error) == (usage, None)
    assert (usage.month(), usage.month("tokens"), usage.month("search")) == (requests, tokens, None)
    assert empty.usage is None and isinstance(empty.error, Undecided)


@pytest.mark.parametrize(
    ("field", "value"),
    [
        *(("id", value) for value in (None, True, 1.5, "a" * 201, "\ud800", b"a")),
        *(("renews_on", value) for value in (-1, 300, 7.5, "seventh", True, float("nan"), 10**400, Decimal("sNaN"))),
        *(("quota", {"requests": value}) for value in (-1, "many")),
        *(("quota", value) for value in (5, {7: 1}, {"\ud800": 1}, {f"m{i}": 1 for i in range(66)})),
        ("tier", ["pro"]),
        ("limits", "=" * 257),
        ("status", False),
        ("name", "\ud800"),
    ],
    ids=lambda value: ascii(value)[:20],
)
def test_a_wrong_organization_fails_alone(stub: Scripted, field: str, value: object) -> None:
    before, wrong, after = stub.limiter.usage(["before", {"id": "a", field: value}, "after"])
    assert (before.usage.name, wrong.usage, after.usage.name) == ("before", None, "after")
    assert str(wrong.error).startswith(f"/organizations/1/{field}") and wrong.error.status == "INVALID_ARGUMENT"


@pytest.mark.parametrize("single", ["org_17", {"id": "org_17"}])
def test_needs_a_list(stub: Scripted, single: Any) -> None:
    with pytest.raises(TypeError):
        stub.limiter.usage(single)


def test_splits_long_lists(stub: Scripted) -> None:
    results = stub.limiter.usage({"id": i, "tier": {3: 1.5, 2100: "gold"}.get(i)} for i in range(2500))
    assert [len(sent.request.organizations) for sent in stub.tries] == [999, 1000, 500]
    assert [result.id for result in results] == [str(i) for i in range(2500)]
    assert [result.id for result in results if not result.usage or result.usage.name != result.id] == ["3", "2100"]
    assert str(results[2100].error) == "/organizations/2100/tier: is unknown"


@pytest.mark.parametrize("reaction", [wrong_port, down, silent, cut_off, Try.reject])
def test_tries_other_nodes_and_stays_with_the_one_that_responds(stub: Scripted, reaction: Reaction) -> None:
    stub.reactions = [reaction, reaction]
    assert all(result.usage for result in stub.limiter.usage(range(3000)))
    asked = [sent.node for sent in stub.tries]
    assert [asked.count(node) for node in dict.fromkeys(asked)] == [1, 1, 3]


@pytest.mark.parametrize(
    ("reactions", "kind", "text"),
    [
        ([down] * 3, Undecided, "failed to connect"),
        ([wrong_port] * 3, SluiceError, "gRPC port"),
        ([down, wrong_port, down], SluiceError, "gRPC port"),
        ([wrong_port, Try.reject, wrong_port], Overloaded, "overloaded"),
        ([echo, lambda sent: sent.end(StatusCode.UNAUTHENTICATED, "wrong token")], SluiceError, "wrong token"),
        ([lambda sent: sent.respond(pb.UsageResponse())] * 3, Undecided, "incomplete"),
    ],
)
def test_never_fails_open(stub: Scripted, reactions: list[Reaction], kind: type, text: str) -> None:
    stub.reactions = list(reactions)
    with pytest.raises(SluiceError, match=text) as raised:
        stub.limiter.usage(range(1001))
    assert type(raised.value) is kind


def test_has_its_own_timeout_and_leaves_checks_alone(stub: Scripted) -> None:
    for options in ({}, {}, {"timeout": 40}):
        stub.reactions = [silent] * 3
        with pytest.raises(Undecided):
            stub.limiter.usage(["a"], **options)
    assert [sent.timeout for sent in stub.tries] == pytest.approx([5, 2.5, 2.5] * 2 + [20, 10, 10])
    assert [(node.avoided, node.misses) for node in stub.engine.nodes.all] == [(False, 0)] * 3
    assert not stub.engine.nodes.calls


def test_canceling_the_task_cancels_the_request(stub: Scripted) -> None:
    limiter = Sluice("a:7070")
    limiter._engines = stub.limiter._engines

    async def read() -> None:
        stub.reactions = [lambda _: asyncio.current_task().cancel()]
        await limiter.usage(["a"])

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(read())
    assert [sent.code() for sent in stub.tries] == [StatusCode.CANCELLED]
    assert not stub.engine.nodes.calls


def test_the_fakes_report_what_they_counted() -> None:
    limiter = FakeSyncSluice(limit=1000, meters={"tokens": 50}, fail="open")
    limiter.check("org_17", cost=800, meters={"tokens": 50})
    usage = limiter.usage(["org_17"])[0].usage
    assert (usage.month().used, usage.month().limit, usage.month("tokens").remaining) == (800, 1000, 0)
    assert usage.month().resets_at.day == 1
    assert asyncio.run(FakeSluice().usage(["org_17"]))[0].usage.month().limit is None
    limiter.down = True
    with pytest.raises(Undecided):
        limiter.usage(["org_17"])


POLICY = """
default_tier: pro
tiers:
  pro:
    windows: [{limit: 60, per: 1h}, {limit: 1000, per: calendar_month}]
    concurrent: 2
    meters: {tokens: [{limit: 9000, per: calendar_month}]}
organizations:
  org_17: {tier: pro, renews_on: 17}
"""


@pytest.fixture
def limiter(tmp_path: Path) -> Iterator[SyncSluice]:
    (tmp_path / "token").write_text("the-token-of-this-test\n")
    cluster = Cluster(tmp_path, more=["--grpc-token-file", str(tmp_path / "token")], policy=POLICY)
    limiter = SyncSluice(cluster.target, timeout=10, token_file=tmp_path / "token")
    try:
        cluster.start()
        yield limiter
    finally:
        limiter.close()
        cluster.stop()


def test_real_nodes(limiter: SyncSluice) -> None:
    described = {"id": 18, "tier": "pro", "renews_on": "07", "quota": {"requests": 5000}, "status": None}
    with limiter.run("org_17", tier="@organization", cost=7, meters={"tokens": 2000}):
        results = limiter.usage([*range(100, 1100), "org_17", described, "unknown", {"id": "a", "tier": "gold"}])
    listed, given, unknown = (result.usage for result in results[1000:1003])
    assert (listed.source, listed.runs_in_use, listed.runs_limit) == ("policy", 1, 2)
    assert (listed.month().used, listed.month().remaining, listed.month().resets_at.day) == (7, 993, 17)
    assert listed.month("tokens").used == 2000
    assert (given.source, given.month().limit, given.month().resets_at.day) == ("request", 5000, 7)
    assert (unknown.tier, unknown.month().used, unknown.month().limit, unknown.runs_limit) == ("", 0, None, None)
    assert str(results[1003].error).startswith("/organizations/1003")
