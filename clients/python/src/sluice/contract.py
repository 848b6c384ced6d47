"""What the clients of an API see: headers and errors by the API contract (docs/contract.md)."""

import json
import math
import os
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from .credentials import REQUEST_ID
from .errors import AlreadyRunning, DeferredRequest, LimitReached, PromptTooLarge, SluiceError, Undecided
from .host import rng
from .outcome import Decision, Meter, suggested_wait
from .outcome import rate_limit_headers as rate_limit_headers

# The codes of refusals, with their status and default message.
_CATALOGUE = {
    "invalid_request": (400, "The request cannot be understood."),
    "invalid_api_key": (401, "The API key is missing, malformed or no longer valid."),
    "forbidden": (403, "This API key is not permitted to do that."),
    "validation_error": (422, "A field of the request has a value that is not accepted."),
    "conflict": (409, "The request does not fit the state of the resource."),
    "rate_limit_exceeded": (429, "Too many requests. Please wait a moment and try again."),
    "internal_error": (500, "Something went wrong on our side. Support can look it up by the request id."),
    "service_unavailable": (503, "The service is at capacity or under maintenance. Please try again in a minute."),
}

# Codes and messages for the reasons of denials.
_DENIALS = {
    "rate_limited": ("rate_limit_exceeded", ""),
    "concurrency_limited": (
        "rate_limit_exceeded",
        "This API key has as many concurrent runs as its tier allows. Please wait until one of them has finished.",
    ),
    "cost_exceeds_limit": (
        "validation_error",
        "/cost: this request costs more than the tier's limit, so it can never pass.",
    ),
    "not_in_plan": ("forbidden", ""),
    "key_unknown": ("invalid_api_key", ""),
    "key_revoked": ("invalid_api_key", ""),
    "key_suspended": ("forbidden", "The organization of this API key is suspended."),
    "lookup_pending": ("service_unavailable", "This API key could not be verified yet. Please try again in a second."),
}

# Messages for the denials of a meter, with a place for its name.
_METER_DENIALS = {
    "rate_limited": "Too many requests for the {} limit. Please wait a moment and try again.",
    "cost_exceeds_limit": "/cost: this request costs more than the tier's {} limit, so it can never pass.",
}

_SUBJECTS = {"key": "This API key", "organization": "The organization of this API key"}
_PERIODS = {"calendar_day": "daily", "calendar_month": "monthly"}


@dataclass
class Refusal:
    """The response to a request that may not pass. A function `refuse` may change status, headers and body."""

    code: str
    message: str
    #: What the limiter said; None if the request has no key.
    cause: Decision | SluiceError | None = None
    status: int = 0
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""

    def __post_init__(self) -> None:
        status, message = _CATALOGUE[self.code]
        self.status = self.status or status
        self.message = self.message or message
        self.headers = {"Content-Type": "application/json", "Cache-Control": "no-store", **self.headers}
        if self.status == 401:
            self.headers["WWW-Authenticate"] = 'Bearer realm="api"'
        if isinstance(self.cause, Decision) and self.cause.reason == "lookup_pending":
            self.headers["Retry-After"] = "1"
        elif self.status == 503:  # at random, so that not all clients return at once
            self.headers["Retry-After"] = str(rng.randint(30, 60))
        error = {"success": False, "error": self.code, "message": self.message}
        self.body = self.body or json.dumps(error, separators=(",", ":")).encode()


def refusal(cause: Decision | LimitReached | SluiceError | None) -> Refusal:
    """Returns the response after a denial or an error. None: the request has no valid key."""
    if isinstance(cause, PromptTooLarge):
        return Refusal("validation_error", cause.message, cause.decision, headers=rate_limit_headers(cause.decision))
    if isinstance(cause, DeferredRequest):
        return Refusal("invalid_request", str(cause), cause)
    if isinstance(cause, LimitReached):
        cause = cause.decision
    if cause is None:
        return Refusal("invalid_api_key", "")
    if isinstance(cause, Undecided):
        return Refusal("service_unavailable", "", cause)
    if isinstance(cause, AlreadyRunning):
        message = "A run with this id is going on already. Please wait until it has finished, or use another id."
        return Refusal("conflict", message, cause)
    if isinstance(cause, SluiceError):  # the fault of this program, not of its client
        return Refusal("internal_error", "", cause)
    code, message = _DENIALS.get(cause.reason, ("service_unavailable", ""))
    if cause.reason == "concurrency_limited" and cause.retry_after is None:
        code, message = "forbidden", "The tier of this API key has no concurrent runs."
    if cause.denied_by not in ("", "requests"):
        message = _METER_DENIALS.get(cause.reason, message).format(cause.denied_by)
    headers = rate_limit_headers(cause)
    if code == "service_unavailable":  # Refusal replaces the wait with a short one
        headers.pop("X-Should-Retry", None)
    return Refusal(code, _renewal_message(cause) or _subject_message(cause) or message, cause, headers=headers)


def _renewal_message(denial: Decision) -> str:
    """Returns the message for a denial that lasts until a calendar window renews, and otherwise ""."""
    state: Decision | Meter = denial.meters.get(denial.denied_by, denial)
    # The wait is shorter than the reset if only reservations are in the way.
    if denial.reason != "rate_limited" or state.reset_at is None or (suggested_wait(denial) or 0) < state.reset:
        return ""
    if state.reset_offset is not None and not denial.denied_calendar:  # a fixed window is no quota
        return ""
    unit, renews = denial.denied_by or "requests", f"It renews on {_local_time(state.reset_at, state.reset_offset)}."
    if denial.denied_calendar not in _PERIODS:
        return f"Not enough of the {unit} allowance is left. {renews}"
    who = _SUBJECTS.get(denial.subject, _SUBJECTS["key"])
    quota = f"its {_PERIODS[denial.denied_calendar]} quota of {unit}"
    if state.remaining > 0:
        return f"{who} has too little left of {quota} for this request. {renews}"
    return f"{who} has used up {quota}. {renews}"


def _local_time(unix: int, offset: int | None) -> str:
    """Returns a time as "2027-01-05 at 00:00 -08:00", or in UTC if `offset` is None."""
    local = time.strftime("%Y-%m-%d at %H:%M", time.gmtime(unix + (offset or 0)))
    if offset is None:
        return f"{local} UTC"
    hours, minutes = divmod(abs(offset) // 60, 60)
    return f"{local} {'-' if offset < 0 else '+'}{hours:02}:{minutes:02}"


def _subject_message(denial: Decision) -> str:
    """Returns the message that names the key or its organization as the cause, or "" if the usual one applies."""
    if denial.reason == "not_in_plan":
        owner = "this API key's organization" if denial.subject == "organization" else "this API key"
        return f"The plan of {owner} doesn't include {denial.denied_by or 'this kind of request'}."
    who = _SUBJECTS.get(denial.subject)
    if who is None:
        return ""
    if denial.reason == "rate_limited":
        limit = "rate" if denial.denied_by in ("", "requests") else denial.denied_by
        return f"{who} has reached its {limit} limit. Please wait a moment and try again."
    if denial.reason == "key_suspended":
        return f"{who} is suspended."
    if denial.reason != "concurrency_limited":
        return ""
    if denial.retry_after is None:
        return f"{who} has a tier that allows no concurrent runs."
    return f"{who} has as many concurrent runs as its tier allows. Please wait until one of them has finished."


def ietf_headers(decision: Decision) -> dict[str, str]:
    """Returns the headers of draft-ietf-httpapi-ratelimit-headers-12, with an item for each window, also of meters."""
    policies, limits = [], []
    wait = suggested_wait(decision)
    of_meters = ((f"{name}.", w) for name, meter in decision.meters.items() if meter.limit for w in meter.windows)
    for prefix, w in [*(("", w) for w in decision.windows), *of_meters]:
        whole = w.per == int(w.per) and w.calendar != "calendar_month"  # months differ in length
        length = f"{int(w.per)}s" if whole else f"{round(w.per * 1000)}ms"
        name = f'"{prefix}{w.calendar or length}"'
        policies.append(f"{name};q={w.limit}" + (f";w={int(w.per)}" if whole else ""))
        # Retry-After must not end before the w of an item, so an item that takes longer has none.
        late = wait is not None and math.ceil(w.reset) > math.ceil(wait)
        limits.append(f"{name};a={w.remaining}" + ("" if late else f";w={math.ceil(w.reset)}"))
    if not policies:
        return {}
    return {"RateLimit-Policy": ", ".join(policies), "RateLimit": ", ".join(limits)}


class HasHeaders(Protocol):
    """A request of this package, of Starlette, Flask or Django."""

    @property
    def headers(self) -> Mapping[str, str]: ...


_KEY = re.compile(r"(?!ip:)[!-+\--~]{1,256}")  # a comma may join two headers
_LONG_TOKEN = re.compile(r"[A-Za-z0-9._~+/=-]{257,}")


def bearer(*prefixes: str) -> Callable[[HasHeaders], str]:
    """Returns a function that reads the API key from Authorization, as a bearer token, or from X-Api-Key.

    With prefixes, such as "sk_live_", only what begins with one of them is a key. A request without a key, or with two
    different ones, has the key "": it is answered with 401. A key has up to 256 visible ASCII characters other than
    commas, and doesn't begin with "ip:". Without prefixes, a token that is too long for that, such as a user's JWT,
    is ignored.
    """

    def key_of(request: HasHeaders) -> str:
        authorization = request.headers.get("authorization") or ""
        if "," in authorization:  # two headers: the API behind might read the other one
            return ""
        scheme, _, token = authorization.strip().partition(" ")
        shown = [(request.headers.get("x-api-key") or "").strip()]
        if scheme.lower() == "bearer":
            shown.append(token.strip())
        keys = {s for s in shown if s and (s.startswith(prefixes) if prefixes else not _LONG_TOKEN.fullmatch(s))}
        if len(keys) != 1:
            return ""
        key = keys.pop()
        return key if key not in prefixes and _KEY.fullmatch(key) else ""

    return key_of


def request_id(shown: str | None, key: str) -> str:
    """Returns the id by which support finds a request: that of its client if it is valid and does not tell the key."""
    valid = shown and REQUEST_ID.fullmatch(shown)
    if not valid or shown == key or len(key) >= 16 and key in (shown or ""):
        return os.urandom(16).hex()
    return shown or ""
