"""Keys of looked-up organizations on real nodes: with limits of their own, and with only the organization's."""

import asyncio
import hashlib
import json
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest
from cluster import Cluster, new_key, wait_until

from sluice import Key, LimitReached, Sluice, SyncSluice, Undecided, refusal, reserve_usage
from sluice.call import Call

POLICY = """
default_tier: own
tiers:
  own: {windows: [{limit: 1000, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 90000, per: 1h}]}}
  company: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 10000, per: 30d}]}}
key_lookup: {url: "http://127.0.0.1:%d/keys", prefixes: [sk_]}
"""
UNUSED = (100, 10000)
ENTRIES: dict[str, object] = {}  # by the hash of the key


class Application(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        hashes = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["sha256"]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"keys": {h: ENTRIES[h] for h in hashes if h in ENTRIES}}).encode())

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(scope="module")
def target(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    application = ThreadingHTTPServer(("127.0.0.1", 0), Application)
    threading.Thread(target=application.serve_forever, daemon=True).start()
    cluster = Cluster(tmp_path_factory.mktemp("organizations"), policy=POLICY % application.server_port)
    try:
        cluster.start()
        yield cluster.target
    finally:
        cluster.stop()
        application.shutdown()


@pytest.fixture
def limiter(target: str) -> Iterator[SyncSluice]:
    limiter = SyncSluice(target, timeout=10)
    yield limiter
    limiter.close()


@dataclass
class Customer:
    key: str
    organization: Key
    also: list[Key]  # what its calls name next to the key
    limiter: SyncSluice

    def run(self, limiter: Any) -> Any:
        return limiter.run(self.key, cost=7, meters={"tokens": 2000}, also=self.also, ttl=600)

    def left(self) -> tuple[int, int]:
        """Returns the organization's requests and tokens."""
        decision = self.limiter.check(self.key, cost=0, meters={"tokens": 0}, also=self.organization).each[1]
        return decision.remaining, decision.meters["tokens"].remaining

    def has_slot(self) -> bool:
        try:
            with self.limiter.run(self.key, cost=0, also=self.organization):
                return True
        except LimitReached as denial:
            assert refusal(denial).message.startswith("The organization of this API key has as many concurrent runs")
            return False


@pytest.fixture(params=["own limits", "own limits, and named", "organization only", "organization only, and named"])
def customer(request: pytest.FixtureRequest, limiter: SyncSluice) -> Customer:
    key, organization = f"sk_{new_key()}", Key(f"org-{new_key()}", "@organization")
    own = {"tier": "own"} if request.param.startswith("own limits") else {}
    entry = {**own, "organization": {"id": organization.key, "tier": "company"}}
    ENTRIES[hashlib.sha256(key.encode()).hexdigest()] = entry
    customer = Customer(key, organization, [organization] if request.param.endswith("named") else [], limiter)
    wait_until(lambda: limiter.check(key, cost=0).allowed, "the key is not looked up")
    return customer


def test_the_organization_is_charged_and_settled_once(customer: Customer, limiter: SyncSluice, caplog: Any) -> None:
    limiter.require(customer.key, cost=2, meters={"tokens": 100}, also=customer.also)
    assert customer.left() == (98, 9900)
    with customer.run(limiter) as lease:
        assert (customer.left(), customer.has_slot()) == ((91, 7900), False)
        lease.cost, lease.meters = 3, {"tokens": 500}
    assert (customer.left(), customer.has_slot()) == ((95, 9400), True)
    denial = limiter.check(customer.key, meters={"tokens": 9500}, also=customer.also)
    assert (denial.subject, denial.denied_by) == ("organization", "tokens")
    assert not caplog.records


def test_late_tokens_count_once_for_the_organization(customer: Customer, target: str, caplog: Any) -> None:
    async def play() -> None:
        limiter = Sluice(target, timeout=10)
        async with reserve_usage(limiter, customer.key, {"max_tokens": 1000}, also=customer.also) as usage:
            usage.add({"usage": {"total_tokens": 300}})
            await usage.settle()
            usage.add({"usage": {"total_tokens": 50}})
        await limiter.close()

    asyncio.run(play())
    assert customer.left() == (99, 9650)
    assert not caplog.records


def test_a_worker_settles_the_organization_by_one_id(customer: Customer, limiter: SyncSluice, caplog: Any) -> None:
    with customer.run(limiter) as lease:
        detached = lease.detach()
    assert "," not in detached
    assert lease.paired_lease_id == (detached if customer.also else "")
    assert not customer.has_slot()
    with limiter.attach(detached) as attached:
        attached.cost, attached.meters = 20, {"tokens": 9000}
    assert (customer.left(), customer.has_slot()) == ((80, 1000), True)
    assert not caplog.records


def intercept_next_answer(
    monkeypatch: pytest.MonkeyPatch, limiter: Sluice | SyncSluice, replacement: Callable[[Call, Any], None]
) -> None:
    """Replaces Call._end for one call of this client. Clients of earlier tests may still be making calls."""
    nodes, end = limiter._engines.get().nodes, Call._end

    def intercept(call: Call, answer: Any) -> None:
        if call._nodes is nodes:
            monkeypatch.undo()
            replacement(call, answer)
        else:
            end(call, answer)

    monkeypatch.setattr(Call, "_end", intercept)


@pytest.mark.parametrize(("fail", "left"), [("closed", UNUSED), ("open", (93, 10000))])
def test_a_lost_run_costs_nothing_unless_it_fails_open(
    customer: Customer, target: str, monkeypatch: pytest.MonkeyPatch, fail: Any, left: tuple[int, int]
) -> None:
    granted = []

    def lose(call: Call, answer: Any) -> None:
        granted.append(answer.granted)
        call.future.set_exception(Undecided("lost"))

    forgetful = SyncSluice(target, fail=fail, timeout=10)
    intercept_next_answer(monkeypatch, forgetful, lose)
    try:
        with customer.run(forgetful):
            assert fail == "open"
    except Undecided:
        assert fail == "closed"
    forgetful.close()  # waits for the refund
    assert granted == [True]
    assert (customer.left(), customer.has_slot()) == (left, True)


@pytest.mark.parametrize("lost", [False, True], ids=["answered", "lost"])
def test_a_canceled_run_costs_nothing(
    customer: Customer, target: str, monkeypatch: pytest.MonkeyPatch, lost: bool
) -> None:
    answered, canceled, end = threading.Event(), threading.Event(), Call._end

    def delay(call: Call, answer: Any) -> None:
        answered.set()
        canceled.wait(60)
        end(call, Undecided("lost") if lost else answer)

    async def main() -> None:
        limiter = Sluice(target, fail="open", timeout=10)
        intercept_next_answer(monkeypatch, limiter, delay)
        task = asyncio.create_task(customer.run(limiter).__aenter__())
        await asyncio.to_thread(answered.wait, 60)
        task.cancel()
        await asyncio.wait([task])
        canceled.set()
        wait_until(lambda: customer.left() == UNUSED, "the run stays counted")
        await limiter.close()

    asyncio.run(main())
    assert customer.has_slot()
