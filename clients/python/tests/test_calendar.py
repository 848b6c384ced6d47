"""Calendar windows in denials that the client remembers or shortens. cases.json has the plain ones."""

import asyncio
import time
from dataclasses import replace
from unittest.mock import patch

import pytest

from sluice import FakeSluice, Key, LimitReached, SluiceError, refusal, reserve_usage
from sluice.decision import Decision, check_requests, read_decision, together
from sluice.denials import Denials
from sluice.v1 import rate_limiter_pb2 as pb

DAY = 86400
END = (int(time.time()) // DAY + 60) * DAY  # too far for the API's milliseconds
LONGEST_MS = 2**32 - 1
DATE = time.strftime("%F", time.gmtime(END))
RENEWS = f"This API key has used up its monthly quota of tokens. It renews on {DATE} at 00:00 UTC."


def month_denial(reserved: int = 0, requests_left: int = 9, left: int = 0) -> Decision:
    """Returns a denial by a month of tokens, for a key that also has 10 requests a minute."""
    waits = {"reset_after_ms": LONGEST_MS, "retry_after_ms": LONGEST_MS}
    denial = {"reason": pb.REASON_RATE_LIMITED, "reset_unix": END, "calendar_reset": True, **waits}
    month = pb.WindowState(
        limit=100, used=100 - left, remaining=left, calendar=pb.CALENDAR_MONTH, ends_unix=END, **waits
    )
    minute = pb.WindowState(
        limit=10, used=10 - requests_left, remaining=requests_left, per_ms=60_000, reset_after_ms=50_000
    )
    if not requests_left:
        minute.retry_after_ms = 50_000
    meters = {"tokens": pb.MeterState(limit=100, remaining=left, reserved=reserved, windows=[month], **denial)}
    numbers = {"limit": 10, "remaining": requests_left, "exactness": pb.EXACTNESS_EXACT}
    cause = {"denied_by": "tokens", "denied_calendar": pb.CALENDAR_MONTH}
    return read_decision(pb.Decision(windows=[minute], meters=meters, **cause, **numbers, **denial))


def assert_lasts_until_the_end(decision: Decision) -> None:
    answer = refusal(decision)
    assert answer.message == RENEWS
    assert answer.headers["X-RateLimit-Reset-Tokens"] == str(END)
    assert time.time() + int(answer.headers["Retry-After"]) >= END


def test_a_meter_names_its_renewal() -> None:
    denial = month_denial()
    assert_lasts_until_the_end(denial)
    assert_lasts_until_the_end(together([Decision(allowed=True), denial], False, LONGEST_MS / 1000))
    [month] = denial.meters["tokens"].windows
    assert (month.calendar, month.ends_at) == ("calendar_month", END)
    assert (denial.windows[0].calendar, denial.windows[0].ends_at) == ("", None)


def test_a_remembered_denial_has_the_renewal_of_its_own_limit() -> None:
    denials, metered = Denials(10), check_requests([Key("k")], 1, {"tokens": 5}, False)
    denials.note(metered, month_denial(requests_left=0), 0, 0)
    assert_lasts_until_the_end(denials.find(metered, 0))
    plain = denials.find(check_requests([Key("k")], 1, None, False), 0)
    assert (plain.reset_at, plain.retry_after) == (None, 50)


@pytest.mark.parametrize(("prompt", "denied"), [(30, False), (31, True)])
def test_a_remembered_denial_spares_a_reservation_whose_minimum_fits(prompt: int, denied: bool) -> None:
    denials, metered = Denials(10), check_requests([Key("k")], 1, {"tokens": 50}, False)
    denials.note(metered, month_denial(left=30), 0, 0)
    assert (denials.find(metered, 0, [{"tokens": prompt}]) is not None) == denied


def test_reservations_do_not_use_up_a_month() -> None:
    limiter = FakeSluice()
    denial = replace(month_denial(reserved=100), early_retry_after=14)
    with patch.object(limiter, "reserve", side_effect=LimitReached(denial)), pytest.raises(LimitReached) as raised:
        asyncio.run(reserve_usage(limiter, "k", {}).__aenter__())
    answer = refusal(raised.value)
    assert answer.headers["Retry-After"] == "14"
    assert "renews" not in answer.message


def test_limits_cannot_have_calendar_windows() -> None:
    with pytest.raises(SluiceError, match="/tier: only the policy can have calendar windows"):
        check_requests([Key("k", "=60/1m;tokens=5/calendar_month")], 1, None, False)
