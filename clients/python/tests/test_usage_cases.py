"""The cases of clients/usage-cases.json, which the clients of all languages must pass."""

import asyncio
import contextlib
import json
import re
from pathlib import Path

import pytest
from cluster import new_key

from sluice import FakeSluice, LimitReached, Sluice, SluiceError, Usage, refusal, reserve_usage
from sluice.estimate import ModelRequest, Need
from sluice.jobs import FlexibleMeters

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
@pytest.mark.parametrize("older_node", [False, True])
def test_reservations(case, nodes, older_node: bool):
    key, tier = new_key(), f"=100/1h;tokens={case['limit']}/1h"
    asks: list[int] = []
    fitted: list[int] = []
    request = {"prompt": "1234" * case["prompt"], "max_tokens": case["answers"]}
    path = "/v1/completions" if case["answers"] else "/v1/embeddings"

    class Spy(Sluice):
        def reserve(self, key, cost=1, *, tier="", meters=None, also=(), ttl=30.0, request_id=""):
            if isinstance(meters, FlexibleMeters):
                asks.append(meters["tokens"])
            meters = dict(meters) if older_node else meters  # such a node ignores the minimums
            return super().reserve(key, cost, tier=tier, meters=meters, also=also, ttl=ttl, request_id=request_id)

    async def play():
        limiter = Spy(nodes.target, timeout=5)
        await limiter.require(key, tier=tier, cost=0, meters={"tokens": case["used"] - case["reserved"]})
        other = limiter.reserve(key, 0, tier=tier, meters={"tokens": case["reserved"]})
        async with other if case["reserved"] else contextlib.nullcontext():
            try:
                async with reserve_usage(limiter, key, request, tier=tier, path=path) as usage:
                    decision = usage.decision
                granted = True
            except LimitReached as denial:
                decision, granted = denial.decision, False
        fitted.append(decision.meters["tokens"].fitted)
        requests = 100 - (await limiter.check(key, tier=tier, cost=0)).remaining
        await limiter.close()
        return granted, requests

    assert asyncio.run(play()) == (case["granted"], int(case["granted"]))
    assert (asks, fitted) == ((case["asks"], [0]) if older_node else (case["asks"][:1], case["asks"][-1:]))
