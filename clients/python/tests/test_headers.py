"""The contract's headers are on every answer, whoever makes it. `get` checks that no name is doubled."""

import asyncio
import gzip
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import flask
import pytest
from django.test import RequestFactory
from fastapi import Depends, FastAPI, HTTPException, WebSocket
from fastapi.middleware.cors import CORSMiddleware
from fastapi.middleware.gzip import GZipMiddleware
from fastapi.responses import JSONResponse, StreamingResponse
from test_offline import API_KEY, empty, get

import sluice.django
from sluice import FakeSluice, FakeSyncSluice, LimitReached, SluiceMiddleware, SluiceWSGI, Undecided, bearer
from sluice.fastapi import RateLimit, answer

MINE = {**API_KEY, "X-Request-Id": "mine"}


def limited_app(form, limiter):
    if form == "dependency":
        return FastAPI(dependencies=[Depends(RateLimit(limiter, key=bearer()))])
    app = FastAPI()
    app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer())
    return app


def raises(error):
    def route():
        raise error

    return route


ROUTES = {
    "data": (lambda: {"ok": True}, 200),
    "own response": (lambda: JSONResponse("ok", 201), 201),
    "own header": (lambda: JSONResponse("ok", headers={"X-Request-Id": "mine"}), 200),
    "stream": (lambda: StreamingResponse(iter("ab")), 200),
    "HTTPException": (raises(HTTPException(404)), 404),
    "validation": (lambda missing: "ok", 422),
    "handled": (raises(KeyError()), 409),
    "unhandled": (raises(ZeroDivisionError()), 500),
}


@pytest.mark.parametrize("form", ["dependency", "middleware"])
@pytest.mark.parametrize("name", ROUTES)
@pytest.mark.parametrize("mounted", [False, True])
def test_every_answer_of_fastapi(form, name, mounted):
    route, want = ROUTES[name]
    app = outer = limited_app(form, FakeSluice(limit=5))
    app.add_exception_handler(KeyError, lambda request, error: JSONResponse("no", 409))
    app.get("/")(route)
    if mounted:
        outer = FastAPI()
        outer.mount("/", app)
    for remaining in "43":
        status, headers, _ = get(outer, MINE)
        assert (status, headers["x-ratelimit-remaining"], headers["x-request-id"]) == (want, remaining, "mine")


def test_the_first_answer_of_a_process_that_has_only_the_middleware():
    program = """
import asyncio
from sluice import FakeSluice, SluiceMiddleware
from starlette.applications import Starlette
from starlette.routing import Route

async def send(message):
    print(message)

app = Starlette(routes=[Route("/", lambda request: 1 / 0)])
app.add_middleware(SluiceMiddleware, limiter=FakeSluice(limit=5), key=lambda request: "k")
asyncio.run(app({"type": "http", "method": "GET", "path": "/", "headers": []}, None, send))
"""
    out = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60).stdout
    assert re.search("500.*x-ratelimit-remaining', b'4'", out)


def test_routes_without_the_dependency_get_no_headers():
    app = FastAPI()
    app.get("/", dependencies=[Depends(RateLimit(FakeSluice(limit=5), key=bearer()))])(lambda: "ok")
    app.get("/free")(lambda: "ok")
    assert "x-ratelimit-limit" in get(app)[1]
    assert set(get(app, path="/free")[1]) == {"content-length", "content-type"}


def test_a_handler_that_drops_the_headers_of_a_refusal():
    limiter = FakeSluice()
    limiter.deny("sk_live_abc")
    app = limited_app("dependency", limiter)
    app.add_exception_handler(HTTPException, lambda request, error: JSONResponse(error.detail, error.status_code))
    app.get("/")(lambda: "ok")
    status, headers, _ = get(app)
    assert (status, headers["retry-after"], headers["x-ratelimit-remaining"]) == (429, "60", "0")


def test_the_handshake_of_a_websocket():
    app = limited_app("dependency", FakeSluice(limit=1))

    @app.websocket("/")
    async def talk(socket: WebSocket):
        await socket.accept()

    answers = [get(app, type="websocket", extensions={"websocket.http.response": {}}) for _ in range(2)]
    assert [(status, headers["x-ratelimit-remaining"]) for status, headers, _ in answers] == [(101, "0"), (429, "0")]


def test_a_refusal_behind_gzip():
    app = GZipMiddleware(SluiceMiddleware(empty, limiter=FakeSluice(limit=0), key=bearer()), minimum_size=1)
    status, headers, body = get(app, {**API_KEY, "Accept-Encoding": "gzip"})
    assert (status, int(headers["content-length"])) == (429, len(body))
    assert json.loads(gzip.decompress(body))["error"] == "rate_limit_exceeded"


def test_refuse_replaces_a_header_in_any_case():
    def refuse(refusal):
        refusal.status, refusal.body = 420, b"calm down"
        refusal.headers.update({"content-type": "text/plain", "retry-after": "7", "content-length": "1"})

    want = {"content-type": "text/plain", "retry-after": "7", "content-length": "9"}
    app = SluiceMiddleware(empty, limiter=FakeSluice(limit=0), key=bearer(), refuse=refuse)
    assert want.items() <= get(app)[1].items()
    site = flask.Flask(__name__)
    site.wsgi_app = SluiceWSGI(site.wsgi_app, limiter=FakeSyncSluice(limit=0), key=bearer(), refuse=refuse)
    response = site.test_client().get("/", headers=API_KEY)
    assert response.status_code == 420
    assert {name: ",".join(response.headers.getlist(name)) for name in want} == want


def test_every_answer_of_flask():
    app = flask.Flask(__name__)
    app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=FakeSyncSluice(limit=5), key=bearer())
    app.get("/")(raises(ZeroDivisionError()))
    answers = [app.test_client().get(path, headers=API_KEY) for path in ("/", "/nothing")]
    assert [(a.status_code, a.headers["X-RateLimit-Remaining"]) for a in answers] == [(500, "4"), (404, "3")]


@pytest.mark.parametrize("form", ["dependency", "middleware"])
def test_an_outage_in_a_route_keeps_the_headers(form):
    app = limited_app(form, FakeSluice(limit=5))
    if form == "dependency":
        app.add_exception_handler(Undecided, answer)
    app.get("/")(raises(Undecided("told to fail")))
    status, headers, _ = get(app, MINE)
    assert (status, headers["x-ratelimit-remaining"], headers["x-request-id"]) == (503, "4", "mine")


def test_a_denial_in_a_route_that_is_skipped():
    limiter = FakeSluice(limit=0)

    async def route(scope, receive, send):
        await limiter.require("org_17")

    status, headers, _ = get(SluiceMiddleware(route, limiter=limiter, key=bearer(), skip=lambda request: True), MINE)
    assert (status, headers["retry-after"], headers["x-request-id"]) == (429, "60", "mine")


def test_an_async_skip_is_awaited():
    async def skip(request):
        return request.path == "/health"

    app = SluiceMiddleware(empty, limiter=FakeSluice(limit=0), key=bearer(), skip=skip)
    assert [get(app, path=path)[0] for path in ("/health", "/")] == [204, 429]


@pytest.mark.parametrize("skipped", [False, True])
def test_a_denial_in_a_view_of_django_has_the_id_of_the_request(skipped):
    denial = LimitReached(FakeSyncSluice(limit=0).check("org_17"))
    limit = sluice.django.RateLimit(FakeSyncSluice(), key=bearer(), skip=lambda request: skipped)
    handler = limit(lambda request: handler.process_exception(request, denial))
    response = handler(RequestFactory().get("/", headers=MINE))
    assert (response.status_code, response["X-Request-Id"]) == (429, "mine")


def run_readme(text, **names):
    """Runs the README's block that has the text, and returns its `app`."""
    blocks = re.findall("(?s)```python\n(.*?)```", (Path(__file__).parents[1] / "README.md").read_text())
    exec(next(block for block in blocks if text in block), names)
    return names["app"]


def test_the_streamed_answer_of_the_readme():
    async def generate(lease):
        yield "words"
        lease.cost = 720

    limiter = FakeSluice(limit=2500)
    app = run_readme("StreamingResponse", limiter=limiter, generate=generate)
    status, headers, body = get(app, MINE, "/chat/org_17", method="POST")
    assert (status, headers["x-ratelimit-remaining"], body, limiter.used) == (200, "500", b"words", {"org_17": 720})
    status, headers, body = get(app, MINE, "/chat/org_17", method="POST")
    assert (status, headers["retry-after"], headers["x-request-id"]) == (429, "60", "mine")
    assert json.loads(body)["error"] == "rate_limit_exceeded"
    limiter.down = True
    assert get(app, MINE, "/chat/org_17", method="POST")[0] == 503


def test_cors_as_the_readme_has_it():
    names = {"SluiceMiddleware": SluiceMiddleware, "CORSMiddleware": CORSMiddleware, "bearer": bearer}
    app = run_readme("CORSMiddleware", app=FastAPI(), limiter=FakeSluice(limit=0), **names)
    origin = {"Origin": "https://app.example.com"}
    assert get(app, {**origin, "Access-Control-Request-Method": "POST"}, method="OPTIONS")[0] == 200
    status, headers, _ = get(app, {**origin, **API_KEY})
    assert (status, headers["access-control-allow-origin"]) == (429, origin["Origin"])
    assert "Retry-After" in headers["access-control-expose-headers"]
    assert "X-Should-Retry" in headers["access-control-expose-headers"]


@pytest.mark.parametrize(("wait", "expected"), [(120, ("120", None)), (120.001, ("121", "false"))])
def test_should_retry(wait: float, expected: tuple[str, str | None]) -> None:
    limiter, sync = FakeSluice(), FakeSyncSluice()
    limiter.deny("k", wait)
    sync.deny("k", wait)
    key = {"X-Api-Key": "k"}
    responses = [get(sluice.UsageMiddleware(empty, limiter=limiter, key=bearer()), key, "/messages", method="POST")[1]]
    for form in ("dependency", "middleware"):
        app = limited_app(form, limiter)
        app.get("/")(lambda: "ok")
        responses.append(get(app, key)[1])
    wsgi = flask.Flask(__name__)
    wsgi.wsgi_app = SluiceWSGI(wsgi.wsgi_app, limiter=sync, key=bearer())
    responses.append(wsgi.test_client().get("/", headers=key).headers)
    responses.append(sluice.django.RateLimit(sync, key=bearer())(pytest.fail)(RequestFactory().get("/", headers=key)))
    for headers in responses:
        assert (headers.get("retry-after"), headers.get("x-should-retry")) == expected


def test_headers_follow_early_hints() -> None:
    sent: list[Any] = []

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.early_hint", "links": [b"</a.css>; rel=preload"]})
        await empty(scope, receive, send)

    async def send(message: Any) -> None:
        sent.append(message)

    limited = SluiceMiddleware(app, limiter=FakeSluice(limit=5), key=lambda request: "k")
    asyncio.run(limited({"type": "http", "method": "GET", "path": "/", "headers": []}, asyncio.Future, send))
    assert (b"x-ratelimit-remaining", b"4") in sent[1]["headers"]
