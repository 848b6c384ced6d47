"""What needs no node: middlewares, the fake, and mistakes that are found before anything is sent."""

import asyncio
import contextlib
import json
import threading
import time
from concurrent.futures import Future

import pytest
from django.conf import settings
from django.http import HttpResponse
from django.test import RequestFactory
from fastapi import Depends, FastAPI

import sluice.django
import sluice.fastapi
from sluice import (
    TLS,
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
    bearer,
)
from sluice.jobs import Acquisition, Run
from sluice.tasks import until

settings.configure()
API_KEY = {"Authorization": "Bearer sk_live_abc"}


def get(app, headers=API_KEY, path="/", **more):
    """Returns status, headers and body that an ASGI application answers."""
    sent = []

    unread = [{"type": "websocket.connect" if more.get("type") == "websocket" else "http.request"}]

    async def receive():
        return unread.pop() if unread else await asyncio.Future()

    async def send(message):
        sent.append(message)

    raw = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
    scope = {
        "type": "http",
        "method": "GET",
        "path": path,
        "raw_path": path.encode(),
        "query_string": b"",
        "headers": raw,
    }
    with contextlib.suppress(ZeroDivisionError):  # an unhandled error of a route, which the server would log
        asyncio.run(app({"http_version": "1.1", "scheme": "http", **scope, **more}, receive, send))
    begin, *rest = sent
    names = [name for name, _ in begin["headers"]]
    assert sorted(names) == sorted({name.lower() for name in names}), "names must be in lower case, and each there once"
    return (
        begin.get("status", 101),
        {n.decode().lower(): v.decode() for n, v in begin["headers"]},
        b"".join(m.get("body", b"") for m in rest),
    )


async def empty(scope, receive, send):
    await send({"type": "http.response.start", "status": 204, "headers": []})
    await send({"type": "http.response.body", "body": b""})


def test_asgi():
    app = SluiceMiddleware(
        empty, limiter=FakeSluice(limit=1), key=bearer("sk_live_"), skip=lambda r: r.path == "/health"
    )
    status, headers, _ = get(app, {**API_KEY, "X-Request-Id": "mine"})
    assert (status, headers["x-ratelimit-remaining"], headers["x-request-id"]) == (204, "0", "mine")
    status, headers, body = get(app)
    assert (status, headers["retry-after"], json.loads(body)["error"]) == (429, "60", "rate_limit_exceeded")
    assert get(app, {})[0] == 401
    assert get(app, {"X-Api-Key": "sk_live_" + "a" * 300})[0] == 401
    assert get(app, path="/health")[:2] == (204, {})
    several = SluiceMiddleware(empty, limiter=FakeSluice(), key=lambda r: [r.headers.get("x-api-key"), Key("all")])
    assert [get(several, headers)[0] for headers in ({"X-Api-Key": "k"}, {})] == [204, 401]


def test_own_answer_and_several_keys():
    def refuse(refusal):
        refusal.status, refusal.body = 420, refusal.code.encode()

    async def key(request):
        return [Key("a", cost=2), "org"]

    limiter = FakeSluice(limit=3)
    app = SluiceMiddleware(empty, limiter=limiter, key=key, refuse=refuse)
    assert get(app)[0] == 204
    assert get(app)[::2] == (420, b"rate_limit_exceeded")
    assert limiter.used == {"a": 2, "org": 2}  # the cost of the first, as it has none of its own


def test_asgi_answers_for_handlers():
    limiter = FakeSluice()

    async def run(scope, receive, send):
        async with limiter.run("org_17"):
            await empty(scope, receive, send)

    app = SluiceMiddleware(run, limiter=limiter, key=bearer())
    assert get(app)[0] == 204
    limiter.deny("org_17", 17)
    status, headers, _ = get(app)
    assert (status, headers["retry-after"]) == (429, "17")


def test_fastapi_answers_for_routes():
    limiter = FakeSluice()
    app = FastAPI()
    app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer())

    @app.get("/")
    async def run():
        async with limiter.run("org_17"):
            return "done"

    assert get(app)[0] == 200
    limiter.deny("org_17", 17)
    assert get(app)[1]["retry-after"] == "17"


def test_outage():
    closed, opened = FakeSluice(), FakeSluice(fail="open")
    closed.down = opened.down = True
    assert get(SluiceMiddleware(empty, limiter=closed, key=bearer()))[0] == 503
    assert get(SluiceMiddleware(empty, limiter=opened, key=bearer()))[0] == 204

    async def run():
        async with opened.run("k") as lease:
            lease.cost = 3
            return lease.decision.decided

    assert asyncio.run(run()) is False
    asyncio.run(opened.ready(0.1))
    with pytest.raises(Undecided):
        asyncio.run(closed.ready(0.1))


def test_wsgi():
    answers = []
    app = SluiceWSGI(
        lambda environ, start: start("204 No Content", []) or [], limiter=FakeSyncSluice(limit=1), key=bearer()
    )
    environ = {"REQUEST_METHOD": "GET", "PATH_INFO": "/", "HTTP_AUTHORIZATION": "Bearer k"}
    for _ in range(2):
        app(dict(environ), lambda status, headers: answers.append((status, dict(headers))))
    assert [status for status, _ in answers] == ["204 No Content", "429 Too Many Requests"]
    assert answers[0][1]["X-RateLimit-Remaining"] == "0"


def test_django():
    limiter = FakeSyncSluice(limit=1)
    handler = sluice.django.RateLimit(limiter, key=bearer())(lambda request: HttpResponse(status=204))
    request = RequestFactory().get("/", headers=API_KEY)
    assert [handler(request).status_code for _ in range(2)] == [204, 429]
    limiter.down = True
    assert handler(request).status_code == 503
    assert handler.process_exception(request, Undecided("told to fail")).status_code == 503
    assert handler.process_exception(request, KeyError()) is None


@pytest.mark.parametrize("by_contract", [True, False])
def test_fastapi_dependency(by_contract):
    app = FastAPI()
    limit = sluice.fastapi.RateLimit(FakeSluice(limit=1), key=bearer())
    app.get("/", dependencies=[Depends(limit)])(lambda: "ok")
    if by_contract:
        app.add_exception_handler(sluice.fastapi.Refused, sluice.fastapi.answer)
    assert get(app)[1]["x-ratelimit-remaining"] == "0"
    status, headers, body = get(app)
    assert (status, headers["retry-after"]) == (429, "60")
    assert json.loads(body).get("error", "") == ("rate_limit_exceeded" if by_contract else "")


def test_fake_settles_and_frees():
    limiter = FakeSyncSluice(limit=10)
    with limiter.reserve("k", 8) as lease:
        assert limiter.used["k"] == 8
        lease.cost = 3
    assert limiter.used["k"] == 3
    with pytest.raises(LimitReached) as denied, limiter.reserve("k", 8):
        pass
    assert denied.value.decision.retry_after == 60


def test_fake_keeps_the_cost_that_a_key_has_of_its_own():
    limiter = FakeSluice()

    async def main():
        async with limiter.reserve("tokens", 2000, also=[Key("requests", cost=1), "org"]) as lease:
            lease.cost = 720

    asyncio.run(main())
    assert limiter.used == {"tokens": 720, "requests": 1, "org": 720}


@pytest.mark.parametrize(
    ("call", "field"),
    [
        ({"key": "k" * 300}, "/key"),
        ({"key": "\ud800"}, "/key"),
        ({"key": ""}, "/key"),
        ({"tier": "t" * 65}, "/tier"),
        ({"cost": -1}, "/cost"),
        ({"also": [""]}, "/1/key"),
        ({"also": ["org", Key("k", "pro")]}, "/2/key"),
        ({"also": list("12345678")}, "has 9 items"),
    ],
)
@pytest.mark.parametrize("method", ["check", "run", "reserve"])
def test_wrong_calls_never_pass(method, call, field):
    limiter = FakeSyncSluice(fail="open")
    for limiter.down in (False, True):
        with (
            pytest.raises(SluiceError, match=field) as error,
            getattr(limiter, method)(**{"key": "k", "cost": 1, **call}),
        ):
            pass
        assert not isinstance(error.value, Undecided)


def test_a_reservation_of_nothing_never_passes():
    limiter = FakeSyncSluice(fail="open")
    limiter.down = True
    with pytest.raises(SluiceError, match="/runs/1/request_cost"), limiter.reserve("k", 5, also=Key("org", cost=0)):
        pass


def test_a_run_that_is_going_on_is_refused_by_the_deadline_of_the_call():
    """The other keys' slots are given back meanwhile, and that gets no time of its own."""
    limiter = FakeSyncSluice()
    acquire_all = limiter._memory._acquireall

    def joined(request):
        answer = acquire_all(request)
        answer.results[0].joined = True
        return answer

    async def never_released(slot):
        await until(closing)

    closing = Future()
    limiter._memory._acquireall = joined
    engine = limiter._engines.get()
    engine.leases._release = never_released
    engine.leases._timeout = 3600
    engine.deadline = lambda: time.monotonic() + 1
    try:
        acquisition = Acquisition(engine, Run([Key("k"), Key("org")], 1, True, 30, "report-17", "", "")).begin()
        assert isinstance(acquisition.exception(60), AlreadyRunning)
    finally:
        closing.cancel()
        limiter.close()


@pytest.mark.parametrize("target", ["", "a:7070,", "sluice", "http://sluice:7070", "::1:7070"])
def test_wrong_targets(target):
    with pytest.raises(ValueError, match=r"write .*:7070|write host:port"):
        Sluice(target)


def test_an_address_in_place_of_a_client():
    with pytest.raises(TypeError, match="limiter is a str.*use Sluice"):
        SluiceMiddleware(None, limiter="a:7070", key=bearer())


def test_wrong_arguments():
    with pytest.raises(TypeError, match="host:port"):
        Sluice(None)
    with pytest.raises(ValueError, match="seconds"):
        Sluice("a:7070", timeout=50)
    limiter = FakeSyncSluice(limit=1)
    with pytest.raises(TypeError, match="cost"):
        limiter.check("k", cost=1.5)
    with pytest.raises(SluiceError, match="ttl"), limiter.run("k", ttl=0):
        pass
    with pytest.raises(TypeError, match="ttl"), limiter.run("k", ttl="30"):
        pass


def test_require_returns_only_if_the_request_may_pass():
    for_threads, for_asyncio = FakeSyncSluice(limit=3), FakeSluice(limit=3)
    call = {"key": "k", "cost": 2, "also": Key("org", cost=1)}
    for require in (lambda: for_threads.require(**call), lambda: asyncio.run(for_asyncio.require(**call))):
        assert require().remaining == 1
        with pytest.raises(LimitReached, match="denied the request: rate_limited") as denied:
            require()
        assert denied.value.decision.retry_after == 60
    assert for_threads.used == for_asyncio.used == {"k": 2, "org": 1}
    closed, opened = FakeSyncSluice(), FakeSyncSluice(fail="open")
    closed.down = opened.down = True
    assert not opened.require("k").decided
    with pytest.raises(Undecided):
        closed.require("k")


def test_a_decision_is_true_if_it_allows():
    limiter = FakeSyncSluice(limit=1)
    assert limiter.check("k", also="org")
    assert not limiter.check("k")
    assert limiter.used == {"k": 1, "org": 1}


def test_wrong_files(tmp_path):
    with pytest.raises(FileNotFoundError, match="ca.pem"):
        SyncSluice("a:7070", tls=TLS(ca=tmp_path / "ca.pem"))
    with pytest.raises(ValueError, match="no token"):
        (tmp_path / "token").write_text("# none\n")
        SyncSluice("a:7070", token_file=tmp_path / "token")


def test_cancelled_run_leaves_no_slot():
    """A caller that is canceled while its slot is being granted does not keep it."""
    limiter = FakeSluice()
    asked, answer = threading.Event(), threading.Event()
    acquire = limiter._memory._acquire

    def slow(request):
        asked.set()
        answer.wait(10)
        return acquire(request)

    limiter._memory._acquire = slow

    async def run():
        async with limiter.run("k"):
            raise AssertionError("it was canceled before")

    async def main():
        task = asyncio.create_task(run())
        await asyncio.to_thread(asked.wait)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        answer.set()
        while limiter._memory._leases or not limiter.used:
            await asyncio.sleep(0.01)

    asyncio.run(asyncio.wait_for(main(), 30))
