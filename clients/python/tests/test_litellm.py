"""The callback for LiteLLM. The stand-in calls its hooks as LiteLLM 1.116 does: those of one request in one task."""

import asyncio
import contextlib
import json
import runpy
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from cluster import wait_until

import sluice

REQUEST = {"messages": [{"content": "x" * 400}], "max_tokens": 500}  # reserves 100 + 500
USAGE = {"prompt_tokens": 5000, "completion_tokens": 100, "total_tokens": 5100}
TEXT = {"choices": [{"delta": {"content": "x" * 40}}]}
FINISH = {"choices": [{"delta": {}, "finish_reason": "stop"}]}
START = {"type": "message_start", "message": {"usage": {"input_tokens": 5000, "output_tokens": 1}}}
STOP = {"type": "message_delta", "delta": {}, "usage": {"output_tokens": 100}}
HIDDEN = sentinel("HIDDEN")  # the last chunk, if the client has not asked for the usage


class Chunk(dict):
    def __init__(self, fields):
        super().__init__(fields)
        self._hidden_params = {}


async def stream(*items):
    for item in items:
        if isinstance(item, BaseException):
            raise item
        if item is HIDDEN:
            yield (last := Chunk(FINISH))
            last._hidden_params["usage"] = USAGE
        else:
            yield item


def sse(*events):
    return [f"data: {json.dumps(event)}\n\n".encode() for event in events]


async def whole(hooks, answer):
    await hooks.async_post_call_success_hook(data={}, user_api_key_dict=None, response=answer)
    await hooks.async_post_call_response_headers_hook(data={}, response=answer)


async def streamed(hooks, *chunks):
    response = stream(*chunks)
    await hooks.async_post_call_response_headers_hook(data={}, response=response)
    async for _ in hooks.async_post_call_streaming_iterator_hook(response=response, request_data={}):
        pass


async def passed_through(hooks, method, body):
    response = SimpleNamespace(status_code=200, request=SimpleNamespace(method=method), content=body)
    response.is_stream_consumed = isinstance(body, bytes)
    response.headers = {"content-type": "application/json" if isinstance(body, bytes) else "text/event-stream"}
    response.aiter_bytes = lambda: stream(*body)
    await hooks.async_post_call_response_headers_hook(data={}, response=response)
    if not response.is_stream_consumed:
        assert [piece async for piece in response.aiter_bytes()] == body


async def unseen(hooks):
    pass


@pytest.fixture
def proxy(monkeypatch):
    """Returns a function that plays one request, and returns the tokens that count in the end."""
    limiter = sluice.FakeSluice(meters={"tokens": 10000})
    monkeypatch.setitem(sys.modules, "litellm.integrations.custom_logger", SimpleNamespace(CustomLogger=object))
    monkeypatch.setitem(sys.modules, "litellm.proxy._types", SimpleNamespace(ProxyException=RuntimeError))
    monkeypatch.setenv("SLUICE", "127.0.0.1:0")
    monkeypatch.setattr(sluice, "Sluice", lambda target: limiter)
    hooks = runpy.run_path(str(Path(__file__).parents[1] / "examples/litellm_callback.py"))["limits"]

    async def request(data, path, respond, *arguments):
        user = SimpleNamespace(team_id=None, api_key="k", request_route=path)
        await hooks.async_pre_call_hook(user_api_key_dict=user, cache=None, data=data, call_type="acompletion")
        try:
            await respond(hooks, *arguments)
        except OSError as error:
            await hooks.async_post_call_failure_hook(request_data=data, original_exception=error)

    async def play(*arguments):
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.create_task(request(*arguments))
        await asyncio.to_thread(wait_until, lambda: not limiter._memory._leases, "a lease goes on")
        return limiter.used_of("tokens")["k"]

    return lambda *response, data=REQUEST, path="/v1/chat/completions": asyncio.run(play(data, path, *response))


@pytest.mark.parametrize(
    ("response", "tokens"),
    [
        ((whole, {"usage": USAGE}), 5100),
        ((whole, {"object": "chat.completion", "usage": dict.fromkeys(USAGE, 0)}), 600),
        ((streamed, TEXT, FINISH, {"choices": [{"delta": {}}], "usage": USAGE}), 5100),
        ((streamed, TEXT, HIDDEN), 5100),
        ((streamed, *sse(START, STOP)), 5100),
        ((streamed, TEXT, FINISH), 600),
        ((streamed, *[TEXT] * 60, FINISH), 700),
        ((streamed, TEXT, asyncio.CancelledError()), 110),
        ((streamed, TEXT, OSError()), 110),
        ((streamed, *sse(START), OSError()), 0),
        ((passed_through, "POST", json.dumps({"usage": USAGE}).encode()), 5100),
        ((passed_through, "POST", b'{"error": {}}'), 0),
        ((passed_through, "POST", sse(START, STOP)), 5100),
        ((passed_through, "POST", sse(TEXT, FINISH)), 600),
        ((passed_through, "POST", sse(START, {"type": "error"})), 0),
        ((passed_through, "POST", sse({"error": {}})), 0),
        ((passed_through, "GET", json.dumps({"usage": USAGE}).encode()), 0),
        ((unseen,), 600),
    ],
)
def test_what_counts(proxy, response, tokens):
    assert proxy(*response) == tokens


def test_rejections(proxy):
    def status(**request):
        with pytest.raises(RuntimeError) as error:
            proxy(unseen, **request)
        *_, status, headers = error.value.args
        return status, headers.get("Retry-After")

    assert status(data={"background": True}) == (400, None)
    assert status(data={"requests": []}, path="/anthropic/v1/messages/batches") == (400, None)
    assert proxy(passed_through, "GET", b"{}", data={}, path="/anthropic/v1/messages/batches") == 0
    assert status(data={"prompt": "x" * 40004}) == (422, None)
    proxy(whole, {"usage": {"total_tokens": 10000}})
    assert status() == (429, "60")


@pytest.mark.parametrize(("wait", "expected"), [(120, None), (121, "false")])
def test_should_retry(proxy: Any, wait: int, expected: str | None) -> None:
    sluice.Sluice("").deny("k", wait)  # the fixture's fake
    with pytest.raises(RuntimeError) as error:
        proxy(unseen)
    assert error.value.args[-1].get("X-Should-Retry") == expected
