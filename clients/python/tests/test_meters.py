"""Meters: before real nodes, in the fake, in the middlewares, and before a node that does not know them."""

import asyncio
from decimal import Decimal

import flask
import pytest
from cluster import new_key, wait_until
from django.http import HttpResponse
from django.test import RequestFactory
from fastapi import Depends, FastAPI
from test_offline import empty, get

import sluice.django
from sluice import (
    AlreadyRunning,
    FakeSluice,
    FakeSyncSluice,
    Key,
    LimitReached,
    Sluice,
    SluiceError,
    SluiceMiddleware,
    SluiceWSGI,
    SyncSluice,
    Undecided,
)
from sluice.contract import refusal
from sluice.fastapi import RateLimit


@pytest.fixture
def key():
    return new_key()


@pytest.fixture
def real(nodes):
    limiter = SyncSluice(nodes.target, timeout=5)
    yield limiter
    limiter.close()


@pytest.fixture(params=["real", "fake"])
def limiter(request):
    if request.param == "fake":
        return FakeSyncSluice(60, meters={"tokens": 10000, "search": 1})
    return request.getfixturevalue("real")


def left(limiter, key, tier="ai"):
    decision = limiter.check(key, tier=tier, cost=0, meters={"tokens": 0})
    return decision.remaining, decision.meters["tokens"].remaining


def test_a_call_takes_all_or_nothing(limiter, key):
    first = limiter.require(key, tier="ai", meters={"tokens": 2000, "search": 1})
    assert (first.remaining, first.meters["tokens"].remaining, first.denied_by) == (59, 8000, "")
    second = limiter.check(key, tier="ai", meters={"tokens": 2000, "search": 1})
    assert (second.allowed, second.denied_by, second.meters["search"].reason) == (False, "search", "rate_limited")
    assert (second.headers["X-RateLimit-Remaining-Search"], "Retry-After" in second.headers) == ("0", True)
    assert left(limiter, key) == (59, 8000)
    assert limiter.check(key, tier="ai")


def test_cost_0_leaves_the_windows_out(limiter, key):
    limiter.require(key, tier="ai", cost=60)
    assert limiter.check(key, tier="ai", meters={"tokens": 1}).denied_by == "requests"
    with limiter.reserve(key, 0, tier="ai", meters={"tokens": 5}):
        assert left(limiter, key) == (0, 9995)


@pytest.mark.parametrize("hold", ["run", "reserve"])
@pytest.mark.parametrize(("used", "rest"), [({"tokens": 730}, 9270), ({"tokens": 3000}, 7000), ({"search": 1}, 8000)])
def test_settling(limiter, key, hold, used, rest):
    with getattr(limiter, hold)(key, tier="ai", meters={"tokens": 2000}) as lease:
        assert lease.decision.meters["tokens"].remaining == 8000
        lease.meters = used
        with pytest.raises(TypeError):  # it would settle nothing
            lease.meters["tokens"] = 1
    assert left(limiter, key) == (59, rest)


def test_a_key_keeps_meters_of_its_own_also_at_a_worker(limiter, key):
    also = [Key(key + "a", "ai"), Key(key + "b", "ai", meters={"tokens": 5000}), Key(key + "c", "ai", 2, {})]
    with limiter.run(key, tier="ai", meters={"tokens": 2000}, also=also) as lease:
        assert lease.decision.meters["tokens"].remaining == 5000
        name = lease.detach()
    with limiter.attach(name) as lease:
        lease.meters = {"tokens": 100}
    assert [left(limiter, key + end) for end in ("", *"abc")] == [(59, 9900), (59, 9900), (59, 5000), (58, 10000)]


def test_asyncio_and_limits_in_the_call(nodes, real, key):
    tier = "=60/1m,1000/1h,10000/1d;5;tokens=10000/1m,200000/1h,2000000/1d;pages=10/1m"

    async def ask():
        limiter = Sluice(nodes.target, timeout=5)
        decision = await limiter.require(key, tier=tier, meters={"tokens": 1000}, also=Key(key + "a", "wide"))
        async with limiter.reserve(key, tier=tier, meters={"tokens": 2000}) as lease:
            lease.meters = {"tokens": 10}
        await limiter.close()
        return decision

    decision = asyncio.run(ask())
    assert (decision.meters["tokens"].remaining, decision.each[1].meters["tokens"].limit) == (9000, 0)
    assert left(real, key, tier) == (58, 8990)


def test_runs_that_do_not_begin_take_nothing(real, key):
    run = {"tier": "ai", "meters": {"tokens": 1000}}
    with real.run(key, run_id="a", **run):
        with pytest.raises(AlreadyRunning), real.run(key, run_id="a", also=Key(key + "a", "ai"), **run):
            pass
        with real.run(key, **run), pytest.raises(LimitReached, match="concurrency"), real.run(key, **run):
            pass
    assert (left(real, key), left(real, key + "a")) == ((58, 8000), (60, 10000))


def test_an_unknown_meter(real, key, caplog):
    with pytest.raises(SluiceError, match="tokns is not known"):
        real.check(key, meters={"tokns": 1})
    for _ in range(3):  # the tier has two slots
        with real.run(key, tier="ai") as lease:
            lease.meters = {"tokns": 1}
    assert "tokns is not known" in caplog.text


def test_a_reservation_whose_answer_was_lost(real, key, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("sluice.call.Call._end", lambda call, answer: call.future.set_exception(Undecided("lost")))
        with pytest.raises(Undecided), real.reserve(key, tier="ai", meters={"tokens": 2000}):
            pass
    wait_until(lambda: left(real, key) == (60, 10000), "the reservation stays")


@pytest.mark.parametrize(
    "meters",
    [{"Tokens": 1}, {"": 1}, {"a\n": 1}, {"a" * 33: 1}, {"requests": 1}, {"a": -1}, {"a": 10**9 + 1}, {"a": -0.5}]
    + [dict.fromkeys("abcdefghi", 1), "tokens", {1: 1}],
)
def test_wrong_meters_never_pass_in_an_outage(meters):
    limiter = FakeSyncSluice(fail="open")
    limiter.down = True
    wrong = pytest.raises((SluiceError, TypeError), match="meters")
    with wrong:
        limiter.check("k", also=Key("other", meters=meters))
    with wrong, limiter.reserve("k", meters=meters):
        pass
    with limiter.run("k") as lease, wrong:
        lease.meters = meters


def metered(request):
    return Key("k", meters={"gpu-time": 6, "unlimited": 1})


@pytest.mark.parametrize("form", ["asgi", "depends", "wsgi", "django"])
def test_middlewares(form):
    limiter = (FakeSluice if form in ("asgi", "depends") else FakeSyncSluice)(60, meters={"gpu-time": 10})

    def ask():
        if form == "asgi":
            return get(SluiceMiddleware(empty, limiter=limiter, key=metered))[:2]
        if form == "depends":
            app = FastAPI(dependencies=[Depends(RateLimit(limiter, metered))])
            app.get("/")(lambda: "ok")
            return get(app)[:2]
        if form == "wsgi":
            app = flask.Flask(__name__)
            app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, key=metered)
            answer = app.test_client().get("/")
        else:
            answer = sluice.django.RateLimit(limiter, metered)(lambda r: HttpResponse())(RequestFactory().get("/"))
        return answer.status_code, answer.headers

    (_, allowed), (status, denied) = ask(), ask()
    assert (allowed["x-ratelimit-limit-gpu-time"], allowed["x-ratelimit-remaining-gpu-time"]) == ("10", "4")
    assert "x-ratelimit-reset-gpu-time" in allowed and "x-ratelimit-limit-unlimited" not in allowed
    assert (status, denied["retry-after"], denied["x-ratelimit-remaining-gpu-time"]) == (429, "60", "4")


@pytest.mark.parametrize("limits", [((5, 100), (50, 10)), ((50, 10), (5, 100))])
def test_each_meter_shows_its_tightest_limiter(limits):
    app = empty
    for requests, units in limits:
        app = SluiceMiddleware(app, limiter=FakeSluice(requests, meters={"gpu-time": units}), key=metered)
    headers = get(app)[1]
    assert (headers["x-ratelimit-limit"], headers["x-ratelimit-limit-gpu-time"]) == ("5", "10")


@pytest.mark.parametrize(
    "units, message",
    [
        (6000, "Too many requests for the tokens limit. Please wait a moment and try again."),
        (10001, "/cost: this request costs more than the tier's tokens limit, so it can never pass."),
    ],
)
def test_a_denial_names_its_meter(real, key, units, message):
    real.require(key, tier="ai", meters={"tokens": 6000})
    with pytest.raises(LimitReached, match=r"\(tokens\)$") as caught:
        real.require(key, tier="ai", meters={"tokens": units})
    assert refusal(caught.value).message == message


@pytest.mark.parametrize(("reported", "units"), [(5.0, 5), (2.5, 3), (Decimal("0.01"), 1)])
def test_reported_costs_are_rounded_up(reported: float | Decimal, units: int) -> None:
    with FakeSyncSluice().run("k") as lease:
        lease.cost, lease.meters = reported, {"tokens": reported}
        assert (lease.cost, dict(lease.meters)) == (units, {"tokens": units})


@pytest.mark.parametrize("units", [True, float("nan"), float("inf"), -0.5, -1])
def test_wrong_units_name_their_meter(units):
    wrong = pytest.raises((SluiceError, TypeError), match="meters/tokens")
    with FakeSyncSluice().run("k") as lease, wrong:
        lease.meters = {"tokens": units}
