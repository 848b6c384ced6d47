"""Plans without request windows, and meters that a plan doesn't include. cases.json has the headers."""

import uuid

import pytest

from sluice import FakeSyncSluice, LimitReached, SyncSluice, refusal


@pytest.fixture(params=["node", "fake"])
def limiter_and_key(request, nodes):
    key = uuid.uuid4().hex
    if request.param == "fake":
        limiter = FakeSyncSluice(meters={"tokens": 50})
        limiter.exclude_meter(key, "search")
    else:
        limiter = SyncSluice(nodes.target, timeout=10)
    yield limiter, key
    limiter.close()


def test_a_plan_without_windows_shows_only_its_meters(limiter_and_key):
    limiter, key = limiter_and_key
    decision = limiter.check(key, tier="metered")
    assert (decision.allowed, decision.limit, decision.headers) == (True, 0, {})
    with limiter.run(key, tier="metered", meters={"tokens": 20}) as lease:
        headers = lease.decision.headers
    assert (headers["X-RateLimit-Limit"], headers["X-RateLimit-Remaining"]) == ("50", "30")


def test_a_meter_that_is_not_in_the_plan_denies_only_its_requests(limiter_and_key):
    limiter, key = limiter_and_key
    decision = limiter.check(key, tier="metered", meters={"search": 1})
    assert (decision.reason, decision.denied_by, decision.retry_after) == ("not_in_plan", "search", None)
    with pytest.raises(LimitReached) as denial, limiter.run(key, tier="metered", meters={"search": 1}):
        pass
    answer = refusal(denial.value)
    assert (answer.status, answer.message) == (403, "The plan of this API key doesn't include search.")
    assert "Retry-After" not in answer.headers
    assert limiter.check(key, tier="metered", meters={"tokens": 1}).allowed
