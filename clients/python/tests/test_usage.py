"""Limits in tokens: UsageMiddleware and the two examples, with the SDKs of OpenAI and Anthropic."""

import asyncio
import contextlib
import functools
import runpy
import sys
import types
from pathlib import Path

import anthropic
import model
import openai
import pytest
from cluster import new_key, wait_until

import sluice
from sluice import FakeSluice, LimitReached, Sluice, Usage, UsageMiddleware, bearer, reserve_usage

EXAMPLES = Path(__file__).parents[1] / "examples"
MESSAGES = [{"role": "user", "content": "x" * 400}]  # 100 tokens by the estimate


def ask(url, api, name, **more):
    options = {"api_key": "sk_live_abc", "max_retries": 0}
    if api == "messages":
        client = anthropic.Anthropic(base_url=url, **options)
        return client.messages.create(model=name, messages=MESSAGES, max_tokens=500, **more)
    client = openai.OpenAI(base_url=url + "/v1", **options)
    if api == "responses":
        return client.responses.create(model=name, input=MESSAGES, max_output_tokens=500, **more)
    if more.get("stream"):
        more["stream_options"] = {"include_usage": True}
    return client.chat.completions.create(model=name, messages=MESSAGES, max_tokens=500, **more)


def settled(limiter):
    """Returns the requests and tokens that count when all leases have ended."""
    wait_until(lambda: not limiter._memory._leases, "a lease goes on")
    return limiter.used["sk_live_abc"], limiter.used_of("tokens")["sk_live_abc"]


def example(name, limiter, monkeypatch):
    monkeypatch.setenv("SLUICE", "127.0.0.1:0")
    monkeypatch.setattr(sluice, "Sluice", lambda target: limiter)
    return runpy.run_path(str(EXAMPLES / name))


@pytest.fixture(scope="module")
def upstream():
    with model.serve(model.app) as url:
        yield url


@pytest.fixture(params=["chat", "responses", "messages", "example"])
def served(request, upstream, monkeypatch):
    """The limiter, a function that asks an API behind it, and the tokens of a stream that ends early."""
    limiter = FakeSluice(meters={"tokens": 10000})
    app = UsageMiddleware(model.app, limiter=limiter, key=bearer(), run=True)
    if request.param == "example":
        monkeypatch.setenv("OPENAI_BASE_URL", upstream + "/v1")
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        app = example("ai_fastapi.py", limiter, monkeypatch)["app"]
    with model.serve(app) as url:
        yield limiter, functools.partial(ask, url, request.param), 311 if request.param == "messages" else 110


def test_each_way_that_an_answer_ends(served, caplog):
    limiter, ask, partial = served

    def tokens():
        requests, tokens = settled(limiter)
        limiter.used.clear()
        limiter.used_of("tokens").clear()
        assert requests == 1
        return tokens

    ask("ok")
    assert tokens() == 330
    list(ask("ok", stream=True))
    assert tokens() == 330
    list(ask("no-usage", stream=True))
    assert tokens() == partial
    with ask("hangs", stream=True) as stream:
        next(stream)
        assert limiter.used_of("tokens")["sk_live_abc"] == 600
    assert tokens() == partial
    with pytest.raises(Exception, match="(?i)connection"):
        list(ask("dies", stream=True))
    assert tokens() == partial
    with pytest.raises((openai.BadRequestError, anthropic.BadRequestError), match="too long"):
        ask("refuses")
    assert tokens() == 0
    ask("no-usage")
    assert (tokens(), "has no usage" in caplog.text) == (600, True)
    limiter.used_of("tokens")["sk_live_abc"] = 9500
    with pytest.raises((openai.RateLimitError, anthropic.RateLimitError)) as denial:
        ask("ok", stream=True)
    headers = denial.value.response.headers
    assert (headers["retry-after"], headers["x-ratelimit-remaining-tokens"]) == ("60", "500")


@pytest.mark.parametrize("api", ["chat", "responses", "messages"])
def test_objects_of_the_sdks(upstream, api):
    for parts in ([ask(upstream, api, "ok")], ask(upstream, api, "ok", stream=True)):
        usage = Usage({})
        for part in parts:
            usage.add(part)
        assert usage.tokens == 330


def test_events_in_pieces_with_tool_calls_and_reasoning():
    usage = Usage({"prompt": "x" * 40})
    events = (
        b': ping\r\ndata:{"choices":[{"delta":{"reasoning":"1234","tool_calls":[{"function":{"arguments":"1234"}}]}}]}'
    )
    for byte in events + b'\r\n\r\ndata: {"choices":[{"text":"1234"}],"usage":{"total_tokens":0}}\n\ndata: [DONE]\n\n':
        usage.add(bytes([byte]))
    assert usage.tokens == 13


@pytest.mark.parametrize(
    ("body", "estimate"),
    [
        ({"messages": MESSAGES, "max_tokens": 5, "max_completion_tokens": 50, "n": 3}, 250),
        ({"input": [{"type": "input_image", "image_url": "x" * 99999}], "max_output_tokens": 1}, 1001),
        ({"system": "é" * 20, "prompt": [1, 2, 3], "max_tokens": 1}, 14),
        ({"max_tokens": float("inf"), "n": 10**30}, 10**9),
        ({"max_tokens": -5, "n": "many", "tools": [{"type": []}]}, 1000),
        (None, 1000),
    ],
)
def test_the_estimate(body, estimate):
    assert Usage(body).estimate == estimate


def test_half_a_window_at_most_and_an_early_retry(nodes):
    async def waits():
        limiter, found = Sluice(nodes.target, timeout=5), []
        reserve = functools.partial(reserve_usage, limiter, new_key(), {"max_tokens": 50000}, tier="ai")

        async def wait():
            with pytest.raises(LimitReached) as denial:
                await reserve().__aenter__()
            found.append(denial.value.decision.retry_after)

        async with reserve() as first, reserve():
            assert first.decision.meters["tokens"].remaining == 5000
            await wait()
            first.add({"usage": {"total_tokens": 9000}})
        await wait()
        await limiter.close()
        return found

    reserved, used = asyncio.run(waits())
    assert 10 <= reserved <= 20 and used > 3000


def test_the_callback_for_litellm(monkeypatch):
    """The stand-in calls the hooks as the proxy does: those of one request in one task."""
    monkeypatch.setitem(sys.modules, "litellm.integrations.custom_logger", types.SimpleNamespace(CustomLogger=object))
    monkeypatch.setitem(sys.modules, "litellm.proxy._types", types.SimpleNamespace(ProxyException=RuntimeError))
    limiter = FakeSluice(meters={"tokens": 10000})
    hooks = example("litellm_callback.py", limiter, monkeypatch)["limits"]
    user = types.SimpleNamespace(team_id=None, api_key="sk_live_abc")

    async def chunks(end):
        yield {"choices": [{"delta": {"content": model.WORDS}}]}
        if end == "leaves":
            raise asyncio.CancelledError
        yield {"choices": [], "usage": model.CHAT_USAGE}

    async def request(end):
        data = {"messages": MESSAGES, "stream": end in ("streams", "leaves")}
        await hooks.async_pre_call_hook(user_api_key_dict=user, cache=None, data=data, call_type="acompletion")
        if end == "answers":
            await hooks.async_post_call_success_hook(data, user, response={"usage": model.CHAT_USAGE})
        elif end == "fails":
            await hooks.async_post_call_failure_hook(request_data=data, original_exception=OSError())
        else:
            async for _ in hooks.async_post_call_streaming_iterator_hook(response=chunks(end), request_data=data):
                pass

    async def proxy():
        for end, tokens in (("answers", 330), ("fails", 0), ("streams", 330), ("leaves", 110)):
            limiter.used_of("tokens").clear()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.create_task(request(end))
            assert (await asyncio.to_thread(settled, limiter))[1] == tokens, end
        limiter.deny("sk_live_abc", 17)
        with pytest.raises(RuntimeError) as denial:
            await request("answers")
        *_, status, headers = denial.value.args
        assert (status, headers["Retry-After"]) == (429, "17")

    asyncio.run(proxy())


@pytest.mark.parametrize("choice", [{"text": "x" * 40}, {"message": {"content": "x" * 40}}])
@pytest.mark.parametrize(("n", "more", "want"), [(2, {"timings": {}}, 120), (2, {}, 3), (1, {"timings": {}}, 3)])
def test_all_choices_of_llama_cpp_count(choice, n, more, want):
    usage = Usage({"messages": MESSAGES})
    reported = {"prompt_tokens": 1, "completion_tokens": 2, "total_tokens": 3}
    usage.add({"choices": [{"index": i, **choice} for i in range(n)], "usage": reported, **more})
    assert usage.tokens == want
