"""The cases that the clients of all languages must pass: ../../cases.json."""

import json
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from google.protobuf.json_format import ParseDict
from google.rpc import status_pb2
from grpc import StatusCode
from stub import Clock

from sluice import FakeSluice, FakeSyncSluice, LimitReached, SluiceError, Undecided, bearer, refusal
from sluice.contract import ietf_headers, rate_limit_headers
from sluice.decision import read_decision, read_grant
from sluice.errors import from_status
from sluice.http import Headers, Request
from sluice.v1 import rate_limiter_pb2 as pb

CASES = json.loads((Path(__file__).parents[2] / "cases.json").read_text())


def compare(want, status, headers, body):
    assert status == want["status"]
    for name, value in want.get("headers", {}).items():
        got = headers.get(name)
        if value is not None and (span := re.fullmatch(r"(\d+)\.\.(\d+)", value)):
            assert int(span[1]) <= int(got) <= int(span[2]), name
        else:
            assert got == value, name
    if "body" in want:
        assert json.loads(body) == want["body"]


@pytest.mark.parametrize("case", CASES["decisions"], ids=lambda c: c["name"])
def test_decision(case, monkeypatch):
    monkeypatch.setattr("sluice.decision.time", SimpleNamespace(time=lambda: CASES["now"]))
    if "grant" in case:
        decision = read_grant(ParseDict(case["grant"], pb.AcquireResponse()))
    else:
        decision = read_decision(ParseDict(case["decision"], pb.Decision()))
    compare_decision(case, replace(decision, at=CASES["now"]))


def compare_decision(case, decision):
    if decision.allowed:
        compare(case, 0, rate_limit_headers(decision), b"")
    else:
        answer = refusal(LimitReached(decision))
        compare(case, answer.status, answer.headers, answer.body)


@pytest.mark.parametrize("case", CASES["several"] + CASES["outages"], ids=lambda c: c["name"])
def test_calls(case, monkeypatch):
    clock = Clock()
    clock.now = CASES["now"]
    monkeypatch.setattr("sluice.jobs.time", clock)
    monkeypatch.setattr("sluice.engine.Engine.deadline", lambda _: clock.now + 10**9)
    limiter = FakeSyncSluice(fail="open")
    limiter._engines._denied_keys = 100  # so that it remembers denials, as a real client does
    node = limiter._memory
    node._check = lambda _: ParseDict(step["response"], pb.CheckResponse())
    node._checkall = lambda _: ParseDict(step["response"], pb.CheckAllResponse())
    node._acquireall = lambda _: ParseDict(step["response"], pb.AcquireAllResponse())
    for step in case.get("steps", [case]):
        clock.idle(step.get("after_ms", 0) / 1000)
        limiter.down = "response" not in step
        compare_decision(step, replace(decide(limiter, step), at=clock.now))


def decide(limiter, step):
    also = [f"other-{i}" for i in range(1, step["keys"])]
    call = {"cost": step.get("cost", 1), "meters": step.get("meters"), "also": also}
    if not step.get("run"):
        return limiter.check("key", **call)
    with pytest.raises(LimitReached) as denial, limiter.run("key", **call):
        pass
    return denial.value.decision


@pytest.mark.parametrize("case", CASES["errors"], ids=lambda c: c["grpc"])
@pytest.mark.parametrize("fail", ["open", "closed"])
def test_error(case, fail):
    error = from_status(status_pb2.Status(code=StatusCode[case["grpc"]].value[0], message="told to fail"))
    limiter = FakeSluice(fail=fail)
    try:
        if not isinstance(error, Undecided):
            raise error
        assert limiter._pass(error).allowed
    except SluiceError as e:
        answer = refusal(e)
        compare(case[fail], answer.status, answer.headers, answer.body)
    else:
        compare(case[fail], 0, {}, b"")


@pytest.mark.parametrize("case", CASES["keys"], ids=lambda c: c["name"])
def test_key(case):
    request = Request("GET", "/", Headers(case["headers"].items()), "", None)
    assert bearer(*case["prefixes"])(request) == case["key"]


@pytest.mark.parametrize("case", CASES["ietf"], ids=lambda c: c["name"])
def test_ietf_headers(case):
    assert ietf_headers(read_decision(ParseDict(case["decision"], pb.Decision()))) == case["headers"]
