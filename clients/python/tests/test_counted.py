"""A run doesn't count a request again that a middleware has counted."""

import asyncio
import contextlib
import types

import flask
import pytest
from django import urls
from django.core.handlers.asgi import ASGIHandler
from django.http import HttpResponse, StreamingHttpResponse
from django.test import Client, override_settings
from fastapi import Depends, FastAPI
from fastapi.responses import StreamingResponse
from test_offline import API_KEY, get

import sluice.django
from sluice import (
    FakeSluice,
    FakeSyncSluice,
    Key,
    LimitReached,
    Sluice,
    SluiceMiddleware,
    SluiceWSGI,
    SyncSluice,
    UsageMiddleware,
    bearer,
)
from sluice.fastapi import RateLimit

KEY = "sk_live_abc"
rate_limit = None  # Django's middleware in the current test


def in_fastapi(limiter, handler, key=None):
    """Sends one request to a route that awaits the handler, and returns its status."""
    app = FastAPI()
    app.add_middleware(SluiceMiddleware, limiter=limiter, key=key or bearer())
    app.get("/")(handler)
    return get(app)[0]


@pytest.mark.parametrize("streams", [False, True])
@pytest.mark.parametrize("form", ["middleware", "dependency"])
def test_fastapi(form, streams):
    limiter = FakeSluice(limit=2)
    app = FastAPI(dependencies=[Depends(RateLimit(limiter, bearer()))] if form == "dependency" else [])
    if form == "middleware":
        app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer())

    async def work():
        async with limiter.run(KEY):
            yield b"done"

    @app.get("/")
    async def route():
        return StreamingResponse(work()) if streams else [chunk async for chunk in work()]

    assert [get(app)[0] for _ in range(3)] == [200, 200, 429]
    assert limiter.used[KEY] == 2


def work(limiter):
    with limiter.run(KEY):
        yield b"done"


@pytest.mark.parametrize("streams", [False, True])
def test_flask(streams):
    limiter, app, closed = FakeSyncSluice(limit=10), flask.Flask(__name__), []
    app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, key=bearer())

    @app.get("/")
    def route():
        response = flask.Response(work(limiter) if streams else list(work(limiter)))
        response.call_on_close(lambda: closed.append(True))
        return response

    assert app.test_client().get("/", headers=API_KEY, buffered=True).text == "done"
    assert (limiter.used[KEY], closed) == (1, [True])


def test_the_count_is_not_left_to_the_threads_next_work():
    limiter, app = FakeSyncSluice(), flask.Flask(__name__)
    app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, key=bearer())
    app.get("/")(lambda: iter([b"no run"]))
    assert app.test_client().get("/", headers=API_KEY).text == "no run"
    list(work(limiter))
    assert limiter.used[KEY] == 2


@contextlib.contextmanager
def django_project(limiter, view, monkeypatch):
    monkeypatch.setattr(f"{__name__}.rate_limit", sluice.django.RateLimit(limiter, bearer()))
    routes = types.ModuleType("routes")
    routes.urlpatterns = [urls.path("", view)]
    with override_settings(ROOT_URLCONF=routes, MIDDLEWARE=[f"{__name__}.rate_limit"], ALLOWED_HOSTS=["*"]):
        yield


@pytest.mark.parametrize("form", [HttpResponse, StreamingHttpResponse])
def test_django(form, monkeypatch):
    limiter = FakeSyncSluice()
    with django_project(limiter, lambda request: form(work(limiter)), monkeypatch):
        assert Client().get("/", headers=API_KEY).getvalue() == b"done"
    assert limiter.used[KEY] == 1


def test_django_with_asgi(monkeypatch):
    limiter, sent = FakeSyncSluice(), []

    async def chunks():
        yield await asyncio.to_thread(b"".join, work(limiter))

    async def view(request):
        return StreamingHttpResponse(chunks())

    async def ask():
        unread = asyncio.Queue()
        unread.put_nowait({"type": "http.request"})
        scope = {"type": "http", "method": "GET", "path": "/", "headers": [(b"x-api-key", KEY.encode())]}
        await ASGIHandler()(scope, unread.get, lambda message: asyncio.sleep(0, sent.append(message.get("body"))))

    with django_project(limiter, view, monkeypatch):
        asyncio.run(ask())
    assert (b"done" in sent, limiter.used[KEY]) == (True, 1)


@pytest.mark.parametrize(
    ("runs", "used"),
    [
        pytest.param([{}, {}, {}], {KEY: 3}, id="it pays for one run"),
        pytest.param([{"cost": 5}], {KEY: 6}, id="a cost is extra"),
        pytest.param([{"tier": "jobs"}], {KEY: 2}, id="other limits are checked"),
        pytest.param([{"key": "other"}, {}], {KEY: 1, "other": 1}, id="another key"),
        pytest.param([{"also": ["project"]}], {KEY: 1, "project": 1}, id="a further key"),
        pytest.param([{"already_counted": True}], {KEY: 1}, id="the caller says so"),
    ],
)
def test_what_the_count_pays_for(runs, used):
    limiter = FakeSluice()

    async def handler():
        async with contextlib.AsyncExitStack() as stack:
            for options in runs:
                await stack.enter_async_context(limiter.run(**{"key": KEY, **options}))

    assert (in_fastapi(limiter, handler), +limiter.used) == (200, used)


def test_it_pays_for_nothing_that_it_has_not_counted():
    limiter, other = FakeSluice(), FakeSluice()

    async def handler():
        async with other.run(KEY), limiter.run(KEY):
            pass

    in_fastapi(limiter, handler, key=lambda _: Key(KEY, cost=0))
    assert (limiter.used[KEY], other.used[KEY]) == (1, 1)
    in_fastapi(limiter, handler)
    assert (limiter.used[KEY], other.used[KEY]) == (2, 2)


def test_a_denied_run_leaves_the_count_to_its_retry():
    limiter = FakeSluice()
    limiter.exclude_meter(KEY, "exports")

    async def handler():
        with pytest.raises(LimitReached):
            async with limiter.run(KEY, meters={"exports": 1}):
                pass
        async with limiter.run(KEY):
            pass

    assert (in_fastapi(limiter, handler), limiter.used[KEY]) == (200, 1)


def test_a_model_call_behind_both_middlewares():
    limiter, app = FakeSluice(), FastAPI()
    app.add_middleware(UsageMiddleware, limiter=limiter, key=bearer())
    app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer())
    app.post("/v1/messages")(lambda: {"type": "message", "usage": {"input_tokens": 7, "output_tokens": 3}})
    assert get(app, path="/v1/messages", method="POST")[0] == 200
    assert (limiter.used[KEY], limiter.used_of("tokens")[KEY]) == (1, 10)


def test_a_keys_last_request_can_start_its_run_in_a_thread(nodes):
    limiter, sync, key = (
        Sluice(nodes.target, timeout=5),
        SyncSluice(nodes.target, timeout=5),
        Key("last run", "=1/1h;1"),
    )

    def handler():
        with sync.run(key.key, tier=key.tier) as lease:
            assert lease.decision.decided

    assert [in_fastapi(limiter, handler, key=lambda _: key) for _ in range(2)] == [200, 429]
