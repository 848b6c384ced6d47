"""The cases of clients/usage-cases.json, which the clients of all languages must pass."""

import asyncio
import contextlib
import json
import re
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from cluster import Cluster, new_key

from sluice import FakeSluice, Key, LimitReached, Sluice, SluiceError, Usage, refusal, reserve_usage
from sluice.estimate import ModelRequest, Need

TEXT = (Path(__file__).parents[2] / "usage-cases.json").read_text(encoding="utf-8")
CASES = json.loads(re.sub(r"<(\d+)>", lambda match: "x" * int(match[1]), TEXT))


def cases(kind):
    return pytest.mark.parametrize("case", CASES[kind], ids=lambda case: case["name"])


@cases("requests")
def test_requests(case):
    request = ModelRequest(case["body"], case["path"])
    assert request.need(case.get("max_answer_reservation")) == Need(case["prompt"], case["answers"])
    assert request.deferred == case.get("deferred", False)


def test_deferred_requests_get_400_and_reserve_nothing():
    async def play():
        limiter = FakeSluice()
        for case in (case for case in CASES["requests"] if case.get("deferred")):
            with pytest.raises(SluiceError) as error:
                await reserve_usage(limiter, "k", case["body"], path=case["path"]).__aenter__()
            refused = refusal(error.value)
            assert (refused.status, refused.code, "Background" in refused.message) == (400, "invalid_request", True)
        assert not limiter.used

    asyncio.run(play())


@cases("responses")
def test_responses(case):
    def count(parts, add=Usage.add):
        usage = Usage({**case.get("request", {"prompt": "x" * 400}), "stream": "json" not in case})
        for part in parts:
            add(usage, part)
        usage.failed = case.get("broken", False)
        return usage.tokens

    if "json" in case:
        assert count([json.dumps(case["json"]).encode()], Usage.add_json) == case["tokens"]
        assert count([case["json"]]) == case["tokens"]
        return
    events = case.get("events", [])
    raw = case.get("raw") or "".join(f"data: {e if e == '[DONE]' else json.dumps(e)}\n\n" for e in events)
    assert count([raw]) == case["tokens"]
    step = 1 + len(raw) // 10000  # byte by byte, unless it is long
    assert count(raw[i : i + step].encode() for i in range(0, len(raw), step)) == case["tokens"]
    if events:
        assert count(event for event in events if event != "[DONE]") == case["tokens"]


@cases("reservations")
@pytest.mark.parametrize("is_fake", [False, True])
def test_reservations(case: dict[str, Any], nodes: Cluster, is_fake: bool) -> None:
    key, tier = new_key(), f"=100/1h;tokens={case['limit']}/1h"
    request = {"prompt": "1234" * case["prompt"], "max_tokens": case["answers"]}
    path = "/v1/completions" if case["answers"] else "/v1/embeddings"

    async def play() -> None:
        limiter = FakeSluice(100, meters={"tokens": case["limit"]}) if is_fake else Sluice(nodes.target, timeout=5)
        await limiter.require(key, tier=tier, cost=0, meters={"tokens": case["used"] - case["reserved"]})
        other = limiter.reserve(key, 0, tier=tier, meters={"tokens": case["reserved"]})
        async with other if case["reserved"] else contextlib.nullcontext():
            with patch.object(limiter, "reserve", wraps=limiter.reserve) as reserve:
                try:
                    async with reserve_usage(limiter, key, request, tier=tier, path=path) as usage:
                        decision = usage.decision
                except LimitReached as denial:
                    decision = denial.decision
        requests = 100 - (await limiter.check(key, tier=tier, cost=0)).remaining
        await limiter.close()
        asks = [call.kwargs["meters"]["tokens"] for call in reserve.call_args_list]
        assert asks == [max(case["prompt"] + case["answers"], 1)]
        granted, meter = case["granted"], decision.meters["tokens"]
        assert (decision.allowed, requests, meter.fitted) == (granted, int(granted), case["fitted"])
        assert meter.remaining == case["limit"] - case["used"] - granted * case["fitted"]

    asyncio.run(play())


@pytest.mark.parametrize("is_fake", [False, True])
def test_the_wait_is_short_if_only_reservations_are_in_the_way(nodes: Cluster, is_fake: bool) -> None:
    busy, spent, tier = new_key(), new_key(), "=100/1h;tokens=1000/1h"

    async def play() -> None:
        limiter = FakeSluice(100, meters={"tokens": 1000}) if is_fake else Sluice(nodes.target, timeout=5)

        async def wait_for(prompt: int, *also: Key) -> float | None:
            with pytest.raises(LimitReached) as denial:
                await reserve_usage(limiter, busy, {"prompt": "1234" * prompt}, tier=tier, also=also).__aenter__()
            return denial.value.decision.retry_after

        await limiter.require(busy, tier=tier, meters={"tokens": 900})
        await limiter.require(spent, tier=tier, meters={"tokens": 1000})
        async with reserve_usage(limiter, busy, {"prompt": "1234"}, tier=tier):
            assert 10 <= await wait_for(100) <= 20
            assert await wait_for(101) > 20, "the prompt would not fit"
            assert await wait_for(1, Key(spent, tier)) > 20, "another key has nothing left"
        await limiter.close()

    asyncio.run(play())
