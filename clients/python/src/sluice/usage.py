"""Counts tokens for the APIs of OpenAI (chat, completions, responses, embeddings) and Anthropic."""

import logging
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from typing import Any

from .client import Sluice
from .decision import MAX_COST, Decision, Key, Keys, Meters, key_list
from .errors import DeferredRequest
from .estimate import ModelRequest
from .events import Event, read_event
from .json_values import MAX_BODY as MAX_BODY
from .json_values import as_object, members, objects, text
from .json_values import parse_json as parse_json
from .reservation import Reservation
from .sse import EventStream
from .tally import Tally

log = logging.getLogger("sluice")

# The events of OpenAI's chat.completions.stream that repeat a part of its event "chunk".
_CHUNK_PARTS = ("content.", "refusal.", "tool_calls.", "logprobs.")


class Usage:
    """Counts the tokens of one request, and of all model calls that are made for it.

    `request` is the body, as a dict, and `path` that of its URL. `max_answer_reservation` caps the tokens that are
    reserved for each answer. It doesn't limit the answer, so concurrent requests can then exceed the key's limit.
    """

    def __init__(self, request: object, *, path: str = "", max_answer_reservation: int | None = None) -> None:
        check_max_answer(max_answer_reservation)
        self._request = ModelRequest(request, path)
        self._need = self._request.need(max_answer_reservation)
        #: The tokens to reserve, unless the key's limit is too small for them.
        self.estimate = self._need.total
        #: What the limiter said to `reserve_usage`.
        self.decision = Decision(allowed=True)
        #: Set it if the model server rejected the call or was not reached. A call without output costs nothing then.
        self.failed = False
        #: Whether an answer or an event was added.
        self.answered = False
        #: Set it if you may not see all of the answer. Without any `usage`, at least the reservation counts.
        self.keep_reservation = False
        self._reservation: Reservation | None = None
        self._tally = Tally(self._request)
        self._stream = EventStream()
        self._from_caller = False  # the caller has added something, so UsageMiddleware doesn't count the response
        self._client_left = False  # so an exception is not the model server's failure
        self._has_chunks = False  # see _CHUNK_PARTS
        self._has_foreign = False  # an object in an unknown format was added
        self._last_answer: object = None  # the SDK's object that was added last as a whole answer

    def add(self, answer: object) -> None:
        """Counts a whole answer, or the next part of a stream. Several model calls add up.

        It takes a dict, an object of OpenAI's or Anthropic's SDK, or any piece of server-sent events, as bytes or text.
        """
        if not isinstance(answer, (str, bytes, bytearray, memoryview)):
            return self._add_object(answer)
        piece = answer.encode(errors="replace") if isinstance(answer, str) else bytes(answer)
        if self._stream.between_events and piece.startswith(b"{") and (value := parse_json(piece)):
            return self._add_object(value)
        for event in self._stream.feed(piece):
            self._take_over()
            self._count_event(event)

    def add_json(self, body: bytes) -> None:
        """Counts an answer that is not a stream. If no call has a `usage`, the reservation stays."""
        self._take_over()
        self._count_answer(parse_json(body))

    @property
    def tokens(self) -> int | None:
        """What the server has reported, or else the prompt and the output so far. None: the reservation stays."""
        return self._used(self._reservation.amounts[0] if self._reservation else self.estimate)

    async def settle(self) -> None:
        """Settles now, and frees the slot of a run. The end of `reserve_usage` counts what is added after that.

        Call it before the last bytes of a response go out, so that the client's next request finds no reservation.
        """
        if self._reservation is not None:
            await self._reservation.settle(self._used)

    def _corrected_headers(self) -> dict[str, str]:
        """Returns the rate limit headers with the usage that the caller has reported, or none if it is not final."""
        if self._reservation is None or not self._from_caller or self._tally.is_streaming:
            return {}
        return self._reservation.corrected(self.decision, self._used).headers

    def _used(self, reserved: int) -> int | None:
        """Returns `tokens` for a key that has reserved this amount."""
        tally = self._tally
        if last := self._stream.unfinished():
            tally = tally.copy()
            tally.add_event(last)
        known = tally.tokens(self.failed)
        keeps = self.keep_reservation and not (tally.has_report or self.failed or tally.failed)
        keeps |= tally.unknown > 0 and not tally.has_report
        tokens = known + tally.unknown_tokens
        if keeps and tokens <= reserved or (known, tally.unknown) == (0, 1):
            return None
        return min(tokens, MAX_COST)

    def _take_over(self) -> None:
        """Notes that the caller reports the calls. That replaces what UsageMiddleware had to guess from a response."""
        settled = self._reservation is not None and self._reservation.settled
        if not (self._from_caller or self._tally.has_report or settled):
            self._tally = Tally(self._request)
        self._from_caller = True

    def _add_object(self, answer: object) -> None:
        self._take_over()
        fields = as_object(answer)
        if fields is None:
            return self._add_foreign(answer)
        kind = text(fields.get("type"))
        if kind == "chunk":
            self._has_chunks = True
            self._count_event(read_event(members(fields.get("chunk"))))
        elif self._has_chunks and kind.startswith(_CHUNK_PARTS):
            pass
        elif _is_answer(fields, self._request.stream):
            if answer is not self._last_answer:  # a tool runner returns its last message again
                self._count_answer(fields)
            self._last_answer = None if isinstance(answer, Mapping) else answer
        elif _is_event(fields) or (self._tally.awaits_usage and fields.get("usage") is not None):
            self._count_event(read_event(fields))
        else:
            self._add_foreign(fields)

    def _add_foreign(self, value: object) -> None:
        """Counts a value in no known format. Those without usage may be events of one stream, so they count once."""
        has_usage = any(any(read_event(part).report) for part in objects(value))
        if has_usage or not self._has_foreign:
            self._count_answer(value)
        self._has_foreign |= not has_usage

    def _count_event(self, event: Event) -> None:
        self.answered = True
        self._tally.add_event(event)

    def _count_answer(self, answer: object) -> None:
        self.answered = True
        self._tally.add_answer([read_event(part) for part in objects(answer)], self.failed)


def _is_answer(fields: Mapping[str, Any], stream: bool) -> bool:
    """Returns whether the object says that it is a whole answer."""
    choices = objects(fields.get("choices"))
    if any(choice.get("delta") for choice in choices):  # some servers repeat the message so far next to each delta
        return False
    has_text_and_usage = fields.get("usage") is not None and any("text" in choice for choice in choices)
    return (
        fields.get("object") in ("chat.completion", "response", "list")
        or (not stream and (fields.get("object") == "text_completion" or has_text_and_usage))
        or fields.get("type") == "message"
        or any(choice.get("message") is not None for choice in choices)
    )


def _is_event(fields: Mapping[str, Any]) -> bool:
    says_so = fields.get("object") in ("chat.completion.chunk", "error")
    return says_so or any(fields.get(name) is not None for name in ("choices", "type", "delta", "error"))


def check_max_answer(tokens: int | None) -> None:
    if tokens is None:
        return
    if not isinstance(tokens, int) or isinstance(tokens, bool):
        raise TypeError(f"max_answer_reservation must be a whole number of tokens or None, not {tokens!r}")
    if not 1 <= tokens <= MAX_COST:
        raise ValueError(f"max_answer_reservation is {tokens}, must be from 1 to 1,000,000,000, or None for no cap")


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
    path: str = "",
    max_answer_reservation: int | None = None,
) -> AsyncGenerator[Usage]:
    """Reserves the estimate for a request to a model, and at the end of the block settles what `Usage.add` has seen.

    With `run` it takes a slot too. An exception before any output costs no tokens. `path` and `max_answer_reservation`
    are as in Usage. The other arguments and the errors are those of Sluice.reserve. A background or batch request
    raises a SluiceError, which `refusal` turns into a 400.
    """
    usage = Usage(request, path=path, max_answer_reservation=max_answer_reservation)
    if usage._request.deferred:
        raise DeferredRequest()
    reservation = Reservation(limiter, [Key(key, tier), *key_list(also)], meter, run, cost, meters or {}, request_id)
    usage.decision = await reservation.take(usage._need)
    usage._reservation = reservation
    try:
        yield usage
    except Exception:
        usage.failed |= not usage._client_left
        raise
    finally:
        if usage.tokens is None:
            log.warning("a response has no token usage, so its estimate stays counted [request %s]", request_id or "-")
        await usage.settle()
