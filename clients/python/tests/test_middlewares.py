"""Middlewares refuse what cannot work, and work together."""

from collections.abc import Callable
from typing import Any
from uuid import UUID

import flask
import pytest
from django.http import HttpResponse
from django.test import RequestFactory
from fastapi import Depends, FastAPI, HTTPException
from fastapi.responses import JSONResponse
from test_headers import MINE, limited_app, raises
from test_offline import API_KEY, empty, get

import sluice.django
from sluice import FakeSluice, FakeSyncSluice, Key, LimitReached, SluiceMiddleware, SluiceWSGI, Undecided, bearer
from sluice.fastapi import RateLimit


def wsgi(*limiters, **options):
    """Returns a function that asks an application behind the limiters, of which the first is the outermost."""
    app = flask.Flask(__name__)
    app.get("/")(lambda: "ok")
    for limiter in reversed(limiters):
        app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, **{"key": bearer(), **options})
    return lambda: summary(app.test_client().get("/", headers=API_KEY))


def django(*limiters, **options):
    def handler(request):
        return HttpResponse()

    for limiter in reversed(limiters):
        handler = sluice.django.RateLimit(limiter, **{"key": bearer(), **options})(handler)
    return lambda: summary(handler(RequestFactory().get("/", headers=API_KEY)))


def summary(response):
    return response.status_code, response.headers["X-RateLimit-Limit"], response.headers["X-RateLimit-Remaining"]


def asgi(*limiters, app=empty, **options):
    for limiter in reversed(limiters):
        app = SluiceMiddleware(app, limiter=limiter, **{"key": bearer(), **options})

    def ask():
        status, headers, _ = get(app)
        return status, headers["x-ratelimit-limit"], headers["x-ratelimit-remaining"]

    return ask


def depends(*limiters, outside=(), **options):
    options = {"key": bearer(), **options}
    app = FastAPI(dependencies=[Depends(RateLimit(limiter, **options)) for limiter in limiters])
    app.add_exception_handler(HTTPException, lambda request, error: JSONResponse("no", error.status_code))
    app.get("/")(lambda: "ok")
    return asgi(*outside, app=app)


def both(outer, inner):
    return depends(inner, outside=[outer])


async def later(argument):
    return False


@pytest.mark.parametrize("form", [wsgi, django])
@pytest.mark.parametrize("name", ["key", "skip", "refuse"])
@pytest.mark.filterwarnings("ignore:coroutine 'later' was never awaited")
def test_an_async_function_that_nothing_awaits(form, name):
    with pytest.raises(TypeError, match=f"{name} is async.*with def"):
        form(FakeSyncSluice(), **{name: later})
    ask = form(FakeSyncSluice(limit=0), **{name: lambda argument: later(argument)})
    with pytest.raises(TypeError, match=f"{name} is async.*with def"):
        ask()


@pytest.mark.parametrize("form", [asgi, depends])
def test_refuse_is_never_async(form):
    with pytest.raises(TypeError, match="refuse is async"):
        form(FakeSluice(), refuse=later)


@pytest.mark.parametrize("form", [wsgi, django, asgi, depends])
def test_the_wrong_client(form):
    wrong, right = (FakeSluice, "SyncSluice") if form in (wsgi, django) else (FakeSyncSluice, "Sluice")
    with pytest.raises(TypeError, match=f"use {right},"):
        form(wrong())


@pytest.mark.parametrize("form", [wsgi, django, asgi, depends, both])
@pytest.mark.parametrize("limits", [(2, 100), (100, 2)])
def test_the_headers_are_those_of_the_tightest_limiter(form, limits):
    fake = FakeSyncSluice if form in (wsgi, django) else FakeSluice
    ask = form(*(fake(limit=limit) for limit in limits))
    assert [ask()[1:], ask()[1:], ask()] == [("2", "1"), ("2", "0"), (429, "2", "0")]


@pytest.mark.parametrize("form", [wsgi, django, asgi, depends, both])
def test_the_headers_of_a_refusal_win(form):
    fake = FakeSyncSluice if form in (wsgi, django) else FakeSluice
    outer, inner = fake(limit=1), fake(limit=100)
    inner.deny("sk_live_abc", 1)
    assert form(outer, inner)() == (429, "100", "0")


def test_errors_in_a_mounted_application():
    outer, inner = limited_app("middleware", FakeSluice()), FastAPI()
    inner.get("/denial")(raises(LimitReached(FakeSyncSluice(limit=0).check("org_17"))))
    inner.get("/outage")(raises(Undecided("told to fail")))
    inner.get("/bug")(raises(ZeroDivisionError()))
    outer.mount("/v1", inner)
    status, headers, _ = get(outer, MINE, "/v1/denial")
    assert (status, headers["retry-after"], headers["x-request-id"]) == (429, "60", "mine")
    assert [get(outer, path=path)[0] for path in ("/v1/outage", "/v1/bug")] == [503, 500]


@pytest.mark.parametrize("form", [wsgi, django, asgi, depends])
@pytest.mark.parametrize(
    ("key", "names"),
    [
        (4711, ["4711"]),
        (0, ["0"]),
        (UUID(int=10), ["00000000-0000-0000-0000-00000000000a"]),
        (["a", 1, Key(2)], ["a", "1", "2"]),
    ],
)
def test_an_id_is_the_same_key_as_its_text(form: Callable[..., Any], key: object, names: list[str]) -> None:
    limiter = (FakeSyncSluice if form in (wsgi, django) else FakeSluice)(limit=1)
    ask = form(limiter, key=lambda request: key)
    assert [ask()[0], ask()[0]] == [204 if form is asgi else 200, 429]
    assert dict(limiter.used) == dict.fromkeys(names, 1)


@pytest.mark.parametrize("key", [None, False, "", b"", [], ["a", None]])
def test_a_missing_key_gets_401(key: Any) -> None:
    handler = sluice.django.RateLimit(FakeSyncSluice(), lambda request: key)(lambda request: HttpResponse())
    assert handler(RequestFactory().get("/")).status_code == 401


@pytest.mark.parametrize("key", [b"abc", True, 1.5, object()])
def test_a_key_of_another_type_is_an_error(key: object) -> None:
    with pytest.raises(TypeError, match=f"key returned a value of type {type(key).__name__}: return a str"):
        django(FakeSyncSluice(), key=lambda request: key)()
