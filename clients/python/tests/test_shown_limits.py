"""Which numbers a response shows when there are shadow tiers, reported usage, or headers of the application's own."""

import json

import flask
import pytest
from cluster import Cluster, new_key
from django.http import HttpResponse
from django.test import RequestFactory
from fastapi import Depends, FastAPI, Request, Response
from test_offline import get

import sluice.django
from sluice import Key, LimitReached, Sluice, SluiceMiddleware, SluiceWSGI, SyncSluice, UsageMiddleware
from sluice.fastapi import RateLimit, answer
from sluice.outcome import Decision

POLICY = """
default_tier: pro
tiers:
  pro: {windows: [{limit: 100, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 1000, per: 1h}]}}
  small: {windows: [{limit: 100, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 600, per: 1h}]}}
  trial: {windows: [{limit: 3, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 300, per: 1h}]}, shadow: true}
"""


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("shown-limits"), policy=POLICY)
    try:
        cluster.start()
        yield cluster.target
    finally:
        cluster.stop()


def key(tier, **meters):
    return Key(new_key(), tier, meters=meters or None)


def shown(headers):
    """Returns the X-RateLimit headers without that prefix. Sluice's resets vary, so they become "later"."""
    lower = {name.lower(): value for name, value in headers.items()}
    found = {name.removeprefix("x-ratelimit-"): value for name, value in lower.items() if "ratelimit" in name}
    return {name: "later" if len(value) == 10 else value for name, value in found.items()}


def numbers(limit, remaining, meter=""):
    return {f"limit{meter}": str(limit), f"remaining{meter}": str(remaining), f"reset{meter}": "later"}


# Each of these sends one request through a middleware for each item of `layers`, of which the first is the outermost.


def asgi(target, layers, status=200, own=None):
    async def app(scope, receive, send):
        headers = [(name.lower().encode(), value.encode()) for name, value in (own or {}).items()]
        await send({"type": "http.response.start", "status": status, "headers": headers})

    for keys in reversed(layers):
        app = SluiceMiddleware(app, limiter=Sluice(target, timeout=10), key=lambda request, keys=keys: keys)
    return shown(get(app)[1])


def depends(target, layers, status=200, own=None):
    limits = [RateLimit(Sluice(target, timeout=10), key=lambda request, keys=keys: keys) for keys in layers]
    app = FastAPI(dependencies=[Depends(limit) for limit in limits])

    @app.get("/")
    def route(response: Response):
        response.status_code = status
        response.headers.update(own or {})

    return shown(get(app)[1])


def wsgi(target, layers, status=200, own=None):
    app = flask.Flask(__name__)
    app.get("/")(lambda: ("", status, own or {}))
    for keys in reversed(layers):
        app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=SyncSluice(target, timeout=10), key=lambda _, keys=keys: keys)
    return shown(app.test_client().get("/").headers)


def django(target, layers, status=200, own=None):
    def handler(request):
        return HttpResponse(status=status, headers=own)

    for keys in reversed(layers):
        handler = sluice.django.RateLimit(SyncSluice(target, timeout=10), lambda request, keys=keys: keys)(handler)
    return shown(handler(RequestFactory().get("/")).headers)


in_each_framework = pytest.mark.parametrize("serve", [asgi, depends, wsgi, django])


@in_each_framework
@pytest.mark.parametrize("tiers", [("pro", "trial"), ("trial", "pro")])
@pytest.mark.parametrize("nested", [False, True])
def test_an_enforced_limit_hides_a_shadow_limit(target, serve, tiers, nested):
    keys = [key(tier, tokens=10) for tier in tiers]
    assert serve(target, keys if nested else [keys]) == numbers(100, 99) | numbers(1000, 990, "-tokens")


@in_each_framework
def test_a_meter_that_only_a_shadow_tier_limits(target, serve):
    assert serve(target, [key("trial", tokens=10), key("pro")]) == numbers(100, 99) | numbers(300, 290, "-tokens")


@in_each_framework
def test_the_applications_429_gets_only_the_meters(target, serve):
    meters = numbers(1000, 990, "-tokens")
    assert serve(target, [key("pro", tokens=10)], 429) == meters
    own = {"X-RateLimit-Limit": "100", "X-RateLimit-Remaining-Tokens": "7"}  # the same limit as Sluice's
    assert serve(target, [key("pro", tokens=10)], 429, own) == meters | shown(own)


@in_each_framework
def test_a_dry_run_leaves_the_old_limiters_headers(target, serve):
    own = {"X-RateLimit-Limit": "3", "X-RateLimit-Remaining": "0"}  # the same limit as Sluice's
    assert serve(target, [key("trial")], 200, own) == shown(own)
    assert serve(target, [key("trial")]) == numbers(3, 2)
    assert serve(target, [key("trial"), key("pro")], 200, own) == shown(own) | {"reset": "later"}


@pytest.mark.parametrize("as_dependency", [False, True])
def test_a_denied_run_is_not_the_applications_429(target, as_dependency):
    options = {"limiter": Sluice(target, timeout=10), "key": lambda request: key("pro")}
    app = FastAPI(dependencies=[Depends(RateLimit(**options))] if as_dependency else [])
    if as_dependency:
        app.add_exception_handler(LimitReached, answer)
    else:
        app.add_middleware(SluiceMiddleware, **options)

    @app.get("/")
    def route():
        raise LimitReached(Decision(allowed=False, reason="concurrency_limited", retry_after=1))

    status, headers, _ = get(app)
    assert (status, shown(headers)) == (429, numbers(100, 99))


def call_model(target, keys, reported):
    """Returns the limit and the remaining tokens after a call that reserves 200, and whose route reports this."""
    app = FastAPI()

    @app.post("/v1/chat/completions")
    def route(request: Request):
        request.state.usage.add(reported)

    limited = UsageMiddleware(app, limiter=Sluice(target, timeout=10), key=lambda request: keys)
    body = json.dumps({"model": "m", "max_tokens": 190, "messages": [{"role": "user", "content": "x" * 40}]}).encode()

    async def with_body(scope, receive, send):
        async def receive_body():
            return {"type": "http.request", "body": body}

        await limited(scope, receive_body, send)

    headers = shown(get(with_body, path="/v1/chat/completions", method="POST")[1])
    return int(headers["limit-tokens"]), int(headers["remaining-tokens"])


def completion(tokens):
    return {"object": "chat.completion", "usage": {"total_tokens": tokens}}


def test_the_remaining_tokens_include_reported_usage(target):
    assert call_model(target, key("pro"), completion(42)) == (1000, 958)
    assert call_model(target, key("pro"), completion(5000)) == (1000, 0)
    assert call_model(target, [key("pro"), key("small"), key("trial")], completion(42)) == (600, 558)


def test_usage_that_corrects_nothing(target):
    first_event = {"type": "message_start", "message": {"usage": {"input_tokens": 10, "output_tokens": 1}}}
    assert call_model(target, key("pro"), first_event) == (1000, 800)
    assert call_model(target, [key("pro"), key("small", tokens=5)], completion(42)) == (600, 595)


def test_a_would_be_denial_corrects_only_enforced_limits(target):
    trial = key("trial")
    assert [call_model(target, trial, completion(10))[1] for _ in range(3)] == [290, 280, 270]
    assert call_model(target, trial, completion(10)) == (300, 270)
    assert call_model(target, [trial, key("pro")], completion(10)) == (1000, 990)
