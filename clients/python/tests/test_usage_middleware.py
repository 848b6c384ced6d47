"""UsageMiddleware in front of bare ASGI applications: what counts, and when it is settled."""

import asyncio
import contextlib
import json

import pytest

from sluice import FakeSluice, UsageMiddleware, bearer, uploads
from sluice.v1 import rate_limiter_pb2 as pb

REQUEST = {"messages": [{"content": "x" * 400}], "max_tokens": 500, "stream": True}  # reserves 100 + 500
ANSWER = {"object": "chat.completion", "usage": {"prompt_tokens": 900, "completion_tokens": 100}}
ROLE = {"choices": [{"delta": {"role": "assistant"}}]}
TEXT = {"choices": [{"delta": {"content": "x" * 40}}]}
USAGE = {"choices": [], "usage": ANSWER["usage"]}
ERROR = {"error": {"message": "overloaded"}}
JSON, SSE = {"content-type": "application/json"}, {"content-type": "text/event-stream"}
BODY, DONE, END = json.dumps(ANSWER).encode(), b"data: [DONE]\n\n", None


def sse(*events):
    return "".join(f"data: {json.dumps(event)}\n\n" for event in events).encode()


def route(headers, *steps, status=200):
    """Returns an application that sends bytes, adds dicts to the usage, raises exceptions and ends the body at END."""

    async def app(scope, receive, send):
        encoded = [(name.encode(), value.encode()) for name, value in headers.items()]
        await send({"type": "http.response.start", "status": status, "headers": encoded})
        for step in steps:
            if isinstance(step, BaseException):
                raise step
            if isinstance(step, dict):
                scope["state"]["usage"].add(step)
            else:
                await send({"type": "http.response.body", "body": step or b"", "more_body": step is not END})

    return app


def post(limiter, app, request=REQUEST, path="/v1/chat/completions", leaves=False, **options):
    """Returns the status, and each piece of the body with the tokens that counted when it went out."""
    sent = []

    async def receive():
        return {"type": "http.request", "body": request if isinstance(request, bytes) else json.dumps(request).encode()}

    async def send(message):
        if leaves and "body" in message:
            raise BrokenPipeError
        sent.append(message.get("status") or (message["body"], limiter.used_of("tokens")["k"]))

    scope = {"type": "http", "method": "POST", "path": path, "headers": [(b"x-api-key", b"k")]}
    with contextlib.suppress(OSError, asyncio.CancelledError):
        asyncio.run(UsageMiddleware(app, limiter=limiter, key=bearer(), **options)(scope, receive, send))
    return sent


@pytest.mark.parametrize(
    ("app", "while_sent", "in_the_end"),
    [
        pytest.param(route(JSON, BODY, END), [600, 1000], 1000, id="JSON"),
        pytest.param(route({**JSON, "content-length": str(len(BODY))}, BODY, END), [1000, 1000], 1000, id="length"),
        pytest.param(route(SSE, sse(TEXT, USAGE), DONE, END), [600, 1000, 1000], 1000, id="stream"),
        pytest.param(route({}, sse(TEXT, USAGE), END), [600, 1000], 1000, id="stream without its type"),
        pytest.param(route({}, b"text", END), [600, 600], 600, id="plain text"),
        pytest.param(route({**SSE, "content-encoding": "gzip"}, b"?", END), [600, 600], 600, id="compressed"),
        pytest.param(route(SSE, sse(TEXT, USAGE) + DONE, sse(TEXT, USAGE), END), [1000, 1000, 2000], 2000, id="two"),
        pytest.param(route(JSON, BODY, END, ANSWER), [600, 1000], 2000, id="a call after the response"),
        pytest.param(route(JSON, b"{}", END, ANSWER), [600, 600], 1000, id="usage after the response"),
        pytest.param(route(JSON, ANSWER, ANSWER, BODY, END), [600, 2000], 2000, id="the route adds"),
        pytest.param(route(SSE, sse(TEXT), ANSWER, END), [600, 1000], 1000, id="the route adds after the text"),
        pytest.param(route(JSON, b"{}", END, status=502), [600, 0], 0, id="502"),
        pytest.param(route(JSON, ANSWER, END, status=502), [1000], 1000, id="502 after a call"),
        pytest.param(route(JSON, json.dumps(ERROR).encode(), END), [600, 0], 0, id="error with 200"),
        pytest.param(route(SSE, sse(ROLE, ERROR), END), [600, 0], 0, id="error event"),
        pytest.param(route(SSE, ROLE, sse(ERROR), END), [600, 0], 0, id="the route's error event"),
        pytest.param(route(SSE, sse(ROLE), OSError()), [600], 0, id="breaks before output"),
        pytest.param(route(SSE, sse(TEXT), OSError()), [600], 110, id="breaks after output"),
        pytest.param(route(JSON, BODY[:9], OSError()), [600], 0, id="JSON breaks"),
        pytest.param(route(SSE, sse(ROLE), asyncio.CancelledError()), [600], 100, id="canceled"),
    ],
)
def test_what_counts_and_when(app, while_sent, in_the_end):
    limiter = FakeSluice()
    _, *pieces = post(limiter, app)
    assert [tokens for _, tokens in pieces] == while_sent
    assert (limiter.used["k"], limiter.used_of("tokens")["k"]) == (1, in_the_end)


def test_a_client_that_leaves_pays_for_the_prompt():
    limiter = FakeSluice()
    post(limiter, route(SSE, sse(ROLE)), leaves=True)
    assert limiter.used_of("tokens")["k"] == 100


def test_the_bytes_pass_unchanged():
    pieces = [b": ping\r\n\r", b"\n" + sse(TEXT)[:9], sse(TEXT)[9:] + sse(USAGE), DONE]
    assert [body for body, _ in post(FakeSluice(), route(SSE, *pieces))[1:]] == pieces


def test_a_customer_can_use_all_of_an_allowance():
    limiter, request = FakeSluice(meters={"tokens": 5000}), {**REQUEST, "max_tokens": 32000}
    assert [post(limiter, route(JSON, BODY, END), request)[0] for _ in range(6)] == [200] * 5 + [429]
    assert (limiter.used["k"], limiter.used_of("tokens")["k"]) == (5, 5000)


@pytest.mark.parametrize(
    ("body", "path", "status", "message"),
    [
        ({"background": True}, "/v1/responses", 400, "Background and batch requests"),
        ({}, "/v1/messages/batches", 400, "Background and batch requests"),
        ({"prompt": "x" * 4004}, "/v1/completions", 422, "estimated at 1001 tokens and the limit is 1000"),
    ],
)
def test_rejected_requests(body, path, status, message, caplog):
    limiter = FakeSluice(meters={"tokens": 1000})
    got, (error, tokens) = post(limiter, route(JSON, BODY, END), body, path)
    assert (got, message in json.loads(error)["message"], tokens, caplog.text) == (status, True, 0, "")


@pytest.mark.parametrize(
    ("body", "path", "options", "reserved"),
    [
        (REQUEST, "/v1/completions", {"max_answer_reservation": 50}, 150),
        ({"input": "12345678"}, "/v1/embeddings", {}, 2),
        (b"\x1f\x8b compressed", "/v1/completions", {}, 2000),
        (b'{"prompt": "' + b"x" * 1000, "/v1/completions", {}, 5000),
    ],
    ids=["capped", "embeddings", "compressed", "too large"],
)
def test_what_is_reserved(body, path, options, reserved, monkeypatch):
    monkeypatch.setattr(uploads, "MAX_BODY", 1000)
    assert post(FakeSluice(meters={"tokens": 10000}), route(JSON, b"{"), body, path, **options)[1][1] == reserved


def test_a_prompt_above_the_limit_of_an_unverified_key_may_be_retried(monkeypatch):
    limiter = FakeSluice(meters={"tokens": 1000})
    decide = limiter._memory._decide

    def deny_as_unverified(request: pb.CheckRequest, minimums: dict[str, int]) -> pb.Decision:
        decision = decide(request, minimums)
        decision.reason, decision.retry_after_ms = pb.REASON_LOOKUP_PENDING, 1000
        return decision

    monkeypatch.setattr(limiter._memory, "_decide", deny_as_unverified)
    status, *_ = post(limiter, route(JSON, BODY, END), {"prompt": "x" * 4004}, "/v1/completions")
    assert status == 503


def test_background_means_nothing_on_other_routes():
    limiter = FakeSluice(meters={"tokens": 10000})
    status, *_ = post(limiter, route(JSON, BODY, END), {"background": True}, "/reports", calls_model=lambda _: True)
    assert status == 200


@pytest.mark.parametrize(
    ("path", "tokens"),
    [
        *((path, 600) for path in ("/v1/chat/completions", "/api/responses", "/v1/Messages/", "/v1/completions.json")),
        *((path, 0) for path in ("/feedback", "/v1/files", "/v1/messages/count_tokens", "/v1/responses/7/cancel")),
    ],
)
def test_only_model_paths_use_tokens(path, tokens):
    limiter = FakeSluice()
    assert post(limiter, route(JSON, b"{}", END), path=path)[0] == 200
    assert (limiter.used["k"], limiter.used_of("tokens")["k"]) == (1, tokens)


@pytest.mark.parametrize(
    ("path", "body", "options", "is_counted"),
    [
        ("/tickets/7/messages", {"text": "hello"}, {}, False),
        ("/surveys/7/responses", {"rating": 5}, {}, False),
        ("/deployments/gpt4/responses", {"Input": "hello"}, {}, True),
        ("/v1/messages", {"text": "hello"}, {}, True),
        ("/tickets/7/messages", {"text": "hello"}, {"calls_model": lambda _: True}, True),
    ],
)
def test_an_ordinary_endpoint_may_end_like_a_model_path(path, body, options, is_counted):
    limiter = FakeSluice()
    assert post(limiter, route(JSON, BODY, END), body, path, **options)[0] == 200
    assert (limiter.used["k"], limiter.used_of("tokens")["k"] > 0) == (1, is_counted)


def test_other_paths_work_without_tokens():
    limiter = FakeSluice()
    limiter.exclude_meter("k", "tokens")
    assert [post(limiter, route(JSON, BODY, END), path=path)[0] for path in ("/feedback", "/messages")] == [200, 403]


def test_an_api_names_its_own_model_paths():
    limiter, options = FakeSluice(), {"calls_model": lambda request: request.path == "/chat"}
    for path in ("/chat", "/tickets/7/messages"):
        post(limiter, route(JSON, BODY, END), path=path, **options)
    assert (limiter.used["k"], limiter.used_of("tokens")["k"]) == (2, 1000)
