"""Tokens of requests and answers in the forms of OpenAI (chat, completions, responses) and Anthropic."""

from __future__ import annotations

import json
import logging
import math
import random
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from typing import Any

from .client import Sluice
from .decision import MAX_COST, Decision, Keys, Meters
from .errors import LimitReached
from .held import Lease

log = logging.getLogger("sluice")

# The most bytes of a request, an answer or an event that stay in memory to be read. Larger ones pass unread.
MAX_BODY = 32 << 20

_BYTES_PER_TOKEN = 4
_FILE_TOKENS = 1000
_DEFAULT_ANSWER = 1000  # tokens, if the request names no maximum

_PROMPT = ("messages", "prompt", "input", "system", "instructions", "tools", "functions", "response_format", "suffix")
_MAXIMUM = ("max_completion_tokens", "max_tokens", "max_output_tokens")
_FILES = ("image", "image_url", "input_image", "file", "input_file", "input_audio", "document")
_NO_TEXT = ("role", "type", "id", "signature", "audio")
_INPUT = ("prompt_tokens", "input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens")
_OUTPUT = ("completion_tokens", "output_tokens")


class Usage:
    """Counts the tokens of one request and its answer. `request` is the body, as a dict."""

    def __init__(self, request: object) -> None:
        body = _fields(request)
        self._prompt = math.ceil(sum(_text_bytes(body.get(name)) for name in _PROMPT) / _BYTES_PER_TOKEN)
        answer = max(_count(body.get(name)) for name in _MAXIMUM) or _DEFAULT_ANSWER
        #: The tokens to reserve.
        self.estimate = min(self._prompt + answer * (_count(body.get("n")) or 1), MAX_COST)
        #: What the limiter said to `reserve_usage`.
        self.decision = Decision(allowed=True)
        #: Set it if the model's server refused the request or was not reached. Without an answer no tokens count then.
        self.failed = False
        #: Whether an answer or an event was added.
        self.answered = False
        self._reported: dict[str, int] = {}  # the last value of each field of `usage`
        self._unreported = 0  # bytes of the answer since the last `usage`
        self._whole = False  # the answer is no stream
        # llama.cpp, whose answers have `timings`, reports the usage of one choice, however many the client gets.
        self._timings = self._several_choices = False
        self._text = 0  # bytes of all choices
        self._line = bytearray()  # of server-sent events, until it is complete

    def add(self, answer: object) -> None:
        """Counts the answer, or the next part of its stream.

        It takes a dict, an object of OpenAI's or Anthropic's SDK, or any piece of server-sent events, as bytes or text.
        """
        if not isinstance(answer, (str, bytes, bytearray, memoryview)):
            return self._add_event(answer)
        *ends, rest = (answer.encode(errors="replace") if isinstance(answer, str) else bytes(answer)).split(b"\n")
        for end in ends:
            line, self._line = bytes(self._line + end), bytearray()
            if line.startswith(b"data:"):
                self._add_event(parse_json(line[5:]))
        if len(self._line) <= MAX_BODY:
            self._line += rest

    def _add_event(self, answer: object) -> None:
        event = _fields(answer)
        listed = event.get("choices")
        choices = [_fields(c) for c in listed] if isinstance(listed, list) else []
        deltas = [c.get("delta") or c.get("text") for c in choices]
        self._timings |= isinstance(event.get("timings"), dict)
        self._several_choices |= any(_count(c.get("index")) for c in choices)
        self._text += _text_bytes([*deltas, *(c.get("message") for c in choices)])
        if "audio.delta" not in str(event.get("type")):
            self._unreported += _text_bytes([*deltas, event.get("delta"), event.get("content_block")])
        for part in (event, event.get("response"), event.get("message"), event.get("chunk")):
            usage = _fields(_fields(part).get("usage"))
            if counts := {name: n for name in ("total_tokens", *_INPUT, *_OUTPUT) if (n := _count(usage.get(name)))}:
                self._reported.update(counts)
                self._unreported = 0
        self._whole = event.get("object") in ("chat.completion", "response", "list") or event.get("type") == "message"
        self.answered = True

    def add_json(self, body: bytes) -> None:
        """Counts an answer that is no stream. If it has no `usage`, the reservation stays."""
        self._add_event(parse_json(body))
        self._whole = True

    @property
    def tokens(self) -> int | None:
        """What the answer has reported, else the prompt and what was seen. None: a whole answer had no `usage`."""
        if self.failed and not self.answered:
            return 0
        if self._whole and not self._reported:
            return None
        prompt, output = (sum(self._reported.get(name, 0) for name in names) for names in (_INPUT, _OUTPUT))
        if self._timings and self._several_choices:
            return min(max(prompt, self._prompt) + max(output, math.ceil(self._text / _BYTES_PER_TOKEN)), MAX_COST)
        known = self._reported.get("total_tokens") or (prompt or self._prompt) + output
        return min(known + math.ceil(self._unreported / _BYTES_PER_TOKEN), MAX_COST)


@asynccontextmanager
async def reserve_usage(
    limiter: Sluice,
    key: str,
    request: object,
    *,
    meter: str = "tokens",
    run: bool = False,
    tier: str = "",
    cost: int = 1,
    meters: Meters | None = None,
    also: Keys = (),
    request_id: str = "",
) -> AsyncIterator[Usage]:
    """Reserves the estimate for a request to a model, and at the end of the block settles what `Usage.add` has seen.

    With `run` it takes a slot too. An exception before any answer counts no tokens. The other arguments and the errors
    are those of Sluice.reserve.
    """
    usage = Usage(request)
    stack = AsyncExitStack()
    hold = limiter.run if run else limiter.reserve

    async def take(units: int) -> Lease:
        asked = {**(meters or {}), meter: units}
        try:
            return await stack.enter_async_context(
                hold(key, tier=tier, cost=cost, meters=asked, also=also, request_id=request_id)
            )
        except LimitReached as error:
            # A request that needs more than half of a window would starve. Only a denial tells the windows.
            limits = [w.limit for d in _denials(error.decision) if meter in d.meters for w in d.meters[meter].windows]
            if limits and (half := max(min(limits) // 2, 1)) < units:
                return await take(half)
            error.decision = _with_early_retry(error.decision, meter, units, cost)
            raise

    async with stack:
        lease = await take(usage.estimate)
        usage.decision = lease.decision
        try:
            yield usage
        except Exception:
            usage.failed = True
            raise
        finally:
            if (tokens := usage.tokens) is None:
                log.warning("an answer has no usage, so its estimate stays counted [request %s]", request_id or "-")
            else:
                lease.meters = {meter: tokens}


def _denials(decision: Decision) -> list[Decision]:
    return [d for d in decision.each or (decision,) if not d.allowed]


def _with_early_retry(decision: Decision, meter: str, units: int, cost: int) -> Decision:
    """Shortens the wait to 10 to 20 s if only reservations are in the way, as most of those come back soon."""

    def only_reserved(d: Decision) -> bool:
        if [name for name, m in d.meters.items() if m.reason] != [meter] or d.remaining < cost:
            return False
        return all(w.used - d.meters[meter].reserved + units <= w.limit for w in d.meters[meter].windows)

    if decision.retry_after is None or not all(map(only_reserved, _denials(decision))):
        return decision
    return replace(decision, retry_after=min(decision.retry_after, random.uniform(10, 20)))


def parse_json(text: bytes) -> object:
    """Returns the value, or None if the text is no JSON."""
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _fields(value: Any) -> dict[str, Any]:
    """Returns the fields of a dict or of a model of pydantic, which the SDKs use. Other values have none."""
    if hasattr(value, "model_dump"):
        value = value.model_dump(warnings=False)
    return value if isinstance(value, dict) else {}


def _count(value: object) -> int:
    """Returns a number of tokens, or 0 if the value is none."""
    return int(min(value, MAX_COST)) if isinstance(value, (int, float)) and value > 0 else 0


def _text_bytes(value: object) -> int:
    """Returns the bytes of text in a value of JSON. An image, a file or a token's id counts as so much text."""
    size, unread = 0, [value]
    while unread:
        part = unread.pop()
        if isinstance(part, str):
            size += len(part.encode(errors="replace"))
        elif isinstance(part, list):
            size += _BYTES_PER_TOKEN * sum(isinstance(item, int) for item in part)
            unread += part
        elif fields := _fields(part):
            if fields.get("type") in _FILES and _fields(fields.get("source")).get("type") != "text":
                size += _FILE_TOKENS * _BYTES_PER_TOKEN
            else:
                unread += (item for name, item in fields.items() if name not in _NO_TEXT)
    return size
