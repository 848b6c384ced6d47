"""Limits in tokens: UsageMiddleware and its example, with the SDKs of OpenAI and Anthropic."""

import asyncio
import functools
import runpy
from pathlib import Path

import anthropic
import model
import openai
import pytest
from cluster import new_key, wait_until

import sluice
from sluice import FakeSluice, Key, LimitReached, Sluice, Usage, UsageMiddleware, bearer, reserve_usage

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
    assert (tokens(), "has no token usage" in caplog.text) == (600, True)
    limiter.used_of("tokens")["sk_live_abc"] = 9950
    with pytest.raises((openai.RateLimitError, anthropic.RateLimitError)) as denial:
        ask("ok", stream=True)
    headers = denial.value.response.headers
    assert (headers["retry-after"], headers["x-ratelimit-remaining-tokens"]) == ("60", "50")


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
        ({"max_tokens": -5, "n": "many", "tools": [{"type": []}]}, 1001),
        ({"max_tokens": float("nan"), "prompt": "\ud800"}, 1001),
        (None, 2000),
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
            first.add({"usage": {"total_tokens": 10000}})
        await wait()
        await limiter.close()
        return found

    reserved, used = asyncio.run(waits())
    assert 10 <= reserved <= 20 and used > 3000


def test_helper_streams_of_the_sdks_count_once(upstream):
    """Each repeats its text in further events, and ends with the whole message."""
    options = {"api_key": "none", "max_retries": 0}
    gpt, claude = openai.OpenAI(base_url=upstream + "/v1", **options), anthropic.Anthropic(base_url=upstream, **options)
    chat = functools.partial(gpt.chat.completions.stream, messages=MESSAGES, stream_options={"include_usage": True})
    helpers = {
        "get_final_completion": chat,
        "get_final_response": functools.partial(gpt.responses.stream, input=MESSAGES),
        "get_final_message": functools.partial(claude.messages.stream, messages=MESSAGES, max_tokens=9),
    }
    usage = Usage({"messages": MESSAGES, "stream": True})
    for calls, (final, helper) in enumerate(2 * list(helpers.items()), 1):
        with helper(model="ok") as stream:
            for event in stream:
                usage.add(event)
            assert usage.tokens == 330 * calls, final
            usage.add(getattr(stream, final)())
        assert usage.tokens == 330 * calls, final
    usage = Usage({"messages": MESSAGES, "stream": True})
    with chat(model="no-usage") as stream:
        for event in stream:
            usage.add(event)
    assert usage.tokens == 110


def test_the_last_message_of_a_tool_runner_counts_once(upstream):
    claude, usage = anthropic.Anthropic(base_url=upstream, api_key="none"), Usage({})
    runner = claude.beta.messages.tool_runner(model="ok", messages=MESSAGES, max_tokens=9, tools=[])
    for message in runner:
        usage.add(message)
    usage.add(runner.until_done())
    assert usage.tokens == 330


WHOLE = {"id": "same", "object": "chat.completion", "usage": model.CHAT_USAGE}
TEXT = {"choices": [{"delta": {"content": model.WORDS}}]}
START = {"type": "message_start", "message": {"id": "a", "usage": {"input_tokens": 5000, "output_tokens": 1}}}


@pytest.mark.parametrize(
    ("parts", "failed", "tokens"),
    [
        ([WHOLE, WHOLE, {"usage": {"total_tokens": 7}}, b'{"usage": {"total_tokens": 3}}'], False, 670),
        ([TEXT, WHOLE, TEXT], False, 550),
        ([TEXT, TEXT, {"usage": {"total_tokens": 7}}], False, 7),
        ([{"choices": [{"delta": {"content": "1234"}, "message": {"content": "1234"}}]}] * 3, False, 106),
        ([WHOLE, {"object": "chat.completion"}], False, 430),
        ([{"object": "chat.completion"}] * 2, False, None),
        ([WHOLE, {"error": {"message": "overloaded"}}], False, 330),
        ([WHOLE, START], True, 330),
        ([START, WHOLE], False, 330),
        ([START], False, 5001),
        ([{"object": "list", "usage": {"prompt_tokens": 8}}], True, 8),
        ([{"response": "an unknown"}, {"response": "format"}], False, None),
    ],
)
def test_model_calls_add_up(parts, failed, tokens):
    usage = Usage({"messages": MESSAGES, "max_tokens": 500})
    for part in parts:
        usage.add(part)
    usage.failed = failed
    assert (usage.tokens, usage.answered) == (tokens, True)


@pytest.mark.parametrize("cap", [0, -1, 10**9 + 1, 1.5, "4000", True])
def test_an_invalid_cap_for_answers(cap):
    with pytest.raises((TypeError, ValueError), match="max_answer_reservation"):
        UsageMiddleware(model.app, limiter=FakeSluice(), key=bearer(), max_answer_reservation=cap)


def test_each_key_reserves_its_own_amount(nodes, caplog):
    member, organization, fixed = new_key(), new_key(), new_key()

    async def play():
        limiter = Sluice(nodes.target, timeout=5)

        async def left():
            found = [await limiter.check(k, tier="ai", cost=0, meters={"tokens": 0}) for k in keys]
            return [(d.remaining, d.meters["tokens"].remaining) for d in found]

        keys = (member, organization, fixed)
        also = [Key(organization, "ai"), Key(fixed, "ai", 2, {"tokens": 7})]
        async with reserve_usage(limiter, member, {"max_tokens": 9000}, tier="ai", also=also, run=True) as usage:
            assert await left() == [(59, 5000), (59, 5000), (58, 9993)]
            usage.add({"usage": {"total_tokens": 100}})
        await limiter.require(member, tier="ai", cost=0, meters={"tokens": 9600})
        async with reserve_usage(limiter, member, {"max_tokens": 4000}, tier="ai", also=also) as usage:
            assert await left() == [(58, 0), (58, 5900), (56, 9986)]
            usage.add({"usage": {"total_tokens": 300}})
            await usage.settle()
            usage.add({"usage": {"total_tokens": 50}})  # counts although the member has nothing left
        assert await left() == [(58, 0), (58, 9550), (56, 9986)]
        assert (await limiter.check(member, tier="ai", meters={"tokens": 1})).meters["tokens"].windows[0].used == 10050
        await limiter.close()

    asyncio.run(play())
    assert not caplog.records


@pytest.mark.parametrize("asks", [False, True])
def test_the_example_passes_on_what_the_client_asked_for(upstream, monkeypatch, asks):
    monkeypatch.setenv("OPENAI_BASE_URL", upstream + "/v1")
    monkeypatch.setenv("OPENAI_API_KEY", "none")
    limiter, options = FakeSluice(), {"include_usage": asks, "include_obfuscation": False}
    with model.serve(example("ai_fastapi.py", limiter, monkeypatch)["app"]) as url:
        client = openai.OpenAI(base_url=url + "/v1", api_key="sk_live_abc", organization="of-the-customer")
        create = functools.partial(client.chat.completions.create, messages=MESSAGES, stream=True)
        chunks = list(create(model="ok", stream_options=options))
        with pytest.raises(openai.APIError, match="overloaded"):
            list(create(model="error-event"))
        assert settled(limiter) == (2, 330)
    assert [chunk.usage.total_tokens for chunk in chunks if chunk.usage] == [330] * asks
    assert (len(chunks), chunks[-1].timings) == (2 + asks, {"predicted_n": 30})
    assert chunks[0].received == {"stream_options": {**options, "include_usage": True}, "organization": None}


@pytest.mark.parametrize("choice", [{"text": "x" * 40}, {"message": {"content": "x" * 40}}])
@pytest.mark.parametrize(("n", "more", "want"), [(2, {"timings": {}}, 120), (2, {}, 3), (1, {"timings": {}}, 3)])
def test_all_choices_of_llama_cpp_count(choice, n, more, want):
    usage = Usage({"messages": MESSAGES})
    reported = {"prompt_tokens": 1, "completion_tokens": 2, "total_tokens": 3}
    usage.add({"choices": [{"index": i, **choice} for i in range(n)], "usage": reported, **more})
    assert usage.tokens == want
