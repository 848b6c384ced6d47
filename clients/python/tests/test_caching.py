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


def in_asgi(case, key):
    return get(SluiceMiddleware(response_of(case), limiter=FakeSluice(), key=key))[1]


def in_fastapi(case, key):
    app = FastAPI(dependencies=[Depends(RateLimit(FakeSluice(), key=key))])
    app.get("/")(lambda: response_of(case))
    return get(app)[1]


def in_wsgi(case, key):
    def app(environ, start_response):
        start_response(f"{case['status']} Status", [tuple(header) for header in case["sent"]])
        return []

    sent = []
    SluiceWSGI(app, limiter=FakeSyncSluice(), key=key)({"REQUEST_METHOD": "GET"}, lambda _, h: sent.extend(h))
    return Headers(sent)


def in_django(case, key):
    response = HttpResponse(status=case["status"], headers=Headers(case["sent"]))
    return sluice.django.RateLimit(FakeSyncSluice(), key=key)(lambda _: response)(RequestFactory().get("/")).headers


@pytest.mark.parametrize("serve", [in_asgi, in_fastapi, in_wsgi, in_django])
@pytest.mark.parametrize("case", CASES["caching"], ids=lambda c: c["name"])
def test_caching(serve, case):
    headers = serve(case, lambda request: case["keys"])
    assert {name: headers.get(name.lower()) for name in case["headers"]} == case["headers"]
