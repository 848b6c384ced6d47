"""A response to a request with an API key is private, with each middleware."""

import pytest
from django.http import HttpResponse
from django.test import RequestFactory
from fastapi import Depends, FastAPI, Response
from test_offline import get
from test_shared import CASES

import sluice.django
from sluice import FakeSluice, FakeSyncSluice, SluiceMiddleware, SluiceWSGI
from sluice.fastapi import RateLimit
from sluice.http import Headers


def response_of(case):
    response = Response(status_code=case["status"])
    for name, value in case["sent"]:
        response.headers.append(name, value)
    return response


def in_asgi(case, key, sent):
    return get(SluiceMiddleware(response_of(case), limiter=FakeSluice(), key=key), sent)[1]


def in_fastapi(case, key, sent):
    app = FastAPI(dependencies=[Depends(RateLimit(FakeSluice(), key=key))])
    app.get("/")(lambda: response_of(case))
    return get(app, sent)[1]


def in_wsgi(case, key, sent):
    def app(environ, start_response):
        start_response(f"{case['status']} Status", [tuple(header) for header in case["sent"]])
        return []

    got = []
    environ = RequestFactory().get("/", headers=sent).environ
    SluiceWSGI(app, limiter=FakeSyncSluice(), key=key)(environ, lambda _, h: got.extend(h))
    return Headers(got)


def in_django(case, key, sent):
    response = HttpResponse(status=case["status"], headers=Headers(case["sent"]))
    request = RequestFactory().get("/", headers=sent)
    return sluice.django.RateLimit(FakeSyncSluice(), key=key)(lambda _: response)(request).headers


@pytest.mark.parametrize("serve", [in_asgi, in_fastapi, in_wsgi, in_django])
@pytest.mark.parametrize("case", CASES["caching"], ids=lambda c: c["name"])
def test_caching(serve, case):
    headers = serve(case, lambda request: case["keys"], {})
    assert {name: headers.get(name.lower()) for name in case["headers"]} == case["headers"]


@pytest.mark.parametrize("serve", [in_asgi, in_fastapi, in_wsgi, in_django])
@pytest.mark.parametrize("name", ["Authorization", "X-Api-Key"])
def test_credentials_under_an_address_limit(serve, name):
    case = {"status": 200, "sent": [("Cache-Control", "public")]}
    assert serve(case, lambda request: "ip:192.0.2.1", {name: "anything"}).get("cache-control") == "private"
