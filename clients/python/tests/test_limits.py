"""The storage for the library limits, behind Flask-Limiter and slowapi, before real nodes."""

import re
import time
from pathlib import Path

import flask
import flask_limiter
import pytest
import slowapi
from cluster import POLICY, Cluster, free_address, new_key
from fastapi import FastAPI, Request, Response
from limits import parse
from limits.errors import StorageError
from limits.storage import storage_from_string
from limits.strategies import MovingWindowRateLimiter
from test_headers import run_readme
from test_offline import get

import sluice.limits  # noqa: F401
from sluice import SluiceError, Undecided

PATIENT = {"timeout": 5}


def windows(target, **options):
    return MovingWindowRateLimiter(storage_from_string(f"sluice://{target}", **{**PATIENT, **options}))


def flask_app(target, key, **options):
    app = flask.Flask(__name__)
    options = {"strategy": "moving-window", "storage_options": dict(PATIENT), "headers_enabled": True, **options}
    limiter = flask_limiter.Limiter(lambda: key, app=app, storage_uri=f"sluice://{target}", **options)
    app.get("/")(limiter.limit("2/hour")(lambda: "ok"))
    return app.test_client()


def test_two_processes_of_flask_limiter_share_a_count(nodes):
    key = new_key()
    one, other = flask_app(nodes.target, key), flask_app(nodes.target, key)
    answers = [app.get("/") for app in (one, other, one)]
    assert [(a.status_code, a.headers["X-RateLimit-Remaining"]) for a in answers] == [
        (200, "1"),
        (200, "0"),
        (429, "0"),
    ]
    assert 3000 < int(answers[2].headers["Retry-After"]) <= 3601


def test_slowapi(nodes):
    key, app = new_key(), FastAPI()
    options = {"storage_uri": f"sluice://{nodes.target}", "strategy": "moving-window", "storage_options": PATIENT}
    app.state.limiter = slowapi.Limiter(lambda: key, headers_enabled=True, **options)
    app.add_exception_handler(slowapi.errors.RateLimitExceeded, slowapi._rate_limit_exceeded_handler)

    @app.get("/")
    @app.state.limiter.limit("5/hour", cost=2)
    async def route(request: Request, response: Response):
        return "ok"

    answers = [get(app) for _ in range(3)]
    assert [(status, h["x-ratelimit-remaining"]) for status, h, _ in answers] == [(200, "3"), (200, "1"), (429, "1")]


def test_the_readme():
    app = run_readme("sluice.limits", app=flask.Flask(__name__), Limiter=flask_limiter.Limiter, get_remote_address=str)
    (limiter,) = app.extensions["limiter"]
    assert isinstance(limiter.limiter, MovingWindowRateLimiter)
    assert isinstance(limiter.storage, sluice.limits.SluiceStorage)


@pytest.mark.parametrize("key", ["plain", "long" * 100, "\udcff"], ids=["plain", "long", "no UTF-8"])
def test_costs_numbers_and_clear(nodes, key):
    limiter, limit = windows(nodes.target, admin=nodes.nodes[0].admin), parse("5/month")
    begun = time.time()
    assert [limiter.hit(limit, key, cost=cost) for cost in (2**40, 3, 3)] == [False, True, False]
    assert [limiter.test(limit, key, cost=cost) for cost in (2, 3)] == [True, False]
    assert limiter.storage.get(limit.key_for(key)) == 3
    assert [limiter.hit(limit, key, cost=cost) for cost in (2, 1, 0)] == [True, False, True]
    reset, remaining = limiter.get_window_stats(limit, key)
    assert (reset, remaining) == (pytest.approx(begun + limit.get_expiry(), abs=600), 0)
    assert limiter.get_window_stats(limit, key + "2").remaining == 5
    limiter.clear(limit, key)
    assert limiter.hit(limit, key, cost=5)


def test_a_limit_of_zero_refuses_all(nodes):
    limiter, limit = windows(nodes.target), parse("0/minute")
    assert (limiter.hit(limit), limiter.test(limit), limiter.get_window_stats(limit).remaining) == (False, False, 0)


def test_what_cannot_be_held_names_the_remedy(nodes):
    limiter = windows(nodes.target)
    with pytest.raises(NotImplementedError, match="option admin"):
        limiter.clear(parse("1/minute"))
    with pytest.raises(SluiceError, match="operators' address"):
        windows(nodes.target, admin=nodes.nodes[0].grpc).clear(parse("1/minute"))
    with pytest.raises(NotImplementedError, match="memory://"):
        limiter.storage.reset()
    with pytest.raises(SluiceError, match="the limit 1000 per 1 year: .*30d") as caught:
        limiter.hit(parse("1000/year"), "secret")
    assert "secret" not in str(caught.value)


def test_what_is_left_of_redis_names_the_remedy():
    address = free_address()
    with pytest.raises(TypeError, match="storage_options: remove socket_connect_timeout; Sluice has timeout"):
        windows(address, socket_connect_timeout=30)
    for target in f"{address}/0", f"{address}?db=0", f":secret@{address}":
        with pytest.raises(ValueError, match="password, path or query, as /0; write host:port") as caught:
            windows(target)
        assert "secret" not in str(caught.value)


def test_the_policy_of_the_readme(tmp_path):
    cluster = Cluster(tmp_path, 1)
    readme = (Path(__file__).parents[1] / "README.md").read_text()
    (tmp_path / "policy.yaml").write_text(re.search("(?s)```yaml\n(.*?)```", readme)[1])
    try:
        cluster.start()
        app = flask_app(cluster.target, "k")
        assert [app.get("/").status_code for _ in range(3)] == [200, 200, 429]
    finally:
        cluster.stop()


def test_a_limit_of_a_year_makes_the_fallback_take_over_for_all_routes(nodes, caplog):
    key = new_key()
    app = flask_app(nodes.target, key, in_memory_fallback_enabled=True)
    (limiter,) = app.application.extensions["limiter"]
    app.application.get("/year", endpoint="year")(limiter.limit("1000/year")(lambda: "ok"))
    assert app.get("/year").status_code == 200
    assert "the limit 1000 per 1 year" in caplog.text
    assert not isinstance(limiter.limiter.storage, sluice.limits.SluiceStorage)


def test_a_fallback_does_not_hide_a_wrong_strategy(nodes, caplog):
    assert flask_app(nodes.target, "k", strategy=None).get("/").status_code == 500
    caplog.clear()
    flask_app(nodes.target, "k", strategy=None, in_memory_fallback_enabled=True).get("/")
    assert 'set the strategy to "moving-window"' in caplog.text
    caplog.clear()
    app = flask_app(nodes.target, "k", strategy=None, swallow_errors=True)
    assert [app.get("/").status_code for _ in range(3)] == [200, 200, 200]
    assert 'set the strategy to "moving-window"' in caplog.text


@pytest.mark.parametrize(
    "last_line, remedy", [("", "call_limits"), ("call_limits: {}\nrequire_known_keys: true", "require_known_keys")]
)
def test_a_policy_that_does_not_fit(tmp_path, caplog, last_line, remedy):
    cluster = Cluster(tmp_path, 1)
    keys = f"keys: [{{sha256: {'a' * 64}}}]\n"
    (tmp_path / "policy.yaml").write_text(POLICY.replace("call_limits: {}", keys + last_line))
    try:
        cluster.start()
        limiter = windows(cluster.target)
        with pytest.raises(SluiceError, match=remedy):
            limiter.hit(parse("1/minute"))
        assert remedy in caplog.text
        assert not limiter.storage.check()
    finally:
        cluster.stop()


def test_an_outage(nodes):
    nobody, limit, hasty = free_address(), parse("2/hour"), {"timeout": 0.05}
    assert [windows(nodes.target).storage.check(), windows(nobody, **hasty).storage.check()] == [True, False]
    with pytest.raises(Undecided):
        windows(nobody, **hasty).hit(limit)
    with pytest.raises(StorageError):
        windows(nobody, wrap_exceptions=True, **hasty).hit(limit)
    passing = windows(nobody, fail="open", **hasty)
    assert (passing.hit(limit), passing.test(limit)) == (True, True)
    for option, want in ("swallow_errors", [200, 200, 200]), ("in_memory_fallback_enabled", [200, 200, 429]):
        app = flask_app(nobody, "k", storage_options=dict(hasty), **{option: True})
        assert [app.get("/").status_code for _ in want] == want
