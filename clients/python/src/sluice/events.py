"""What one JSON object of a model's response says about tokens: an event of a stream, or a whole answer."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from .json_values import as_object, integer, members, objects, size, strings, text

_OUTPUT = ("content", "text", "refusal", "name", "arguments", "transcript", "thinking", "partial_json", "delta")
_LAST = ("message_stop", "response.completed", "response.incomplete", "response.failed")


class Counts(NamedTuple):
    """The numbers of a `usage`. 0 means that a number was not reported."""

    total: int = 0
    prompt: int = 0
    input: int = 0
    cache_written: int = 0
    cache_read: int = 0
    output: int = 0

    def updated(self, later: Counts) -> Counts:
        """Takes the numbers of a later report, but never a zero.

        The prompt's may shrink, because some servers begin with an estimate, or move tokens to the cache's share later.
        """
        same_prompt = later.prompt_tokens == self.prompt_tokens  # it may be divided in another way
        earlier = Counts(total=self.total) if same_prompt else self
        merged = Counts(*(new or old for old, new in zip(earlier, later)))
        return merged._replace(output=max(self.output, later.output))

    @property
    def prompt_tokens(self) -> int:
        """Includes cached tokens. Anthropic reports those apart, while OpenAI's prompt_tokens has them already."""
        if self.prompt and self.total:
            return self.prompt
        return (self.prompt or self.input) + self.cache_written + self.cache_read

    @property
    def output_tokens(self) -> int:
        """Includes reasoning, which some servers count only in the total."""
        return max(self.output, self.total - self.prompt_tokens)


# The names that servers use for each field of Counts. The short ones are those of llama.cpp's timings.
_COUNT_NAMES = (
    ("total_tokens",),
    ("prompt_tokens",),
    ("input_tokens", "prompt_n"),
    ("cache_creation_input_tokens",),
    ("cache_read_input_tokens", "cache_n"),
    ("completion_tokens", "output_tokens", "predicted_n"),
)


class Iterations(NamedTuple):
    """The model calls that Anthropic lists in usage.iterations."""

    tokens: int = 0
    has_message: bool = False  # the list has more than compactions, so it includes the usage's own numbers


@dataclass
class Event:
    id: str = ""
    kind: str = ""  # its member "type"
    failed: bool = False
    done: bool = False  # it is OpenAI's [DONE]
    report: Counts = Counts()
    iterations: Iterations = Iterations()
    images: int = 0  # tokens of images, which OpenAI reports apart from the usage
    has_timings: bool = False  # the server is llama.cpp
    is_chunk: bool = False  # it has the member "choices", even if that is empty
    choices: int = 0  # the highest index of its choices plus 1
    finished: int = 0  # choices that end here
    cut_off: int = 0  # those of them that reached the maximum length
    has_output: bool = False
    text_bytes: int = 0  # of the output, unless that is audio, whose size says nothing about tokens

    @property
    def is_first(self) -> bool:
        return self.kind in ("message_start", "response.created")

    @property
    def is_last(self) -> bool:
        return self.done or self.kind in _LAST


def read_event(fields: Mapping[str, Any]) -> Event:
    kind, error = text(fields.get("type")), fields.get("error")
    choices = objects(fields.get("choices"))
    wrappers = [fields, members(fields.get("response")), members(fields.get("message"))]
    usages = objects([part.get("usage") for part in (*wrappers, *choices, members(fields.get("x_groq")))])
    reasons = [reason for choice in choices if (reason := text(choice.get("finish_reason")))]
    timings, output = objects(fields.get("timings")), _output_bytes(fields)
    report = _counts(usages)
    if not any(report) and (reasons or not choices):
        report = _counts(timings)
    image_usages = [(part.get("svg_usage"), members(part.get("tool_usage")).get("image_gen")) for part in wrappers[:2]]
    images = _counts(objects([*pair for pair in image_usages]))
    has_error = bool(text(error)) or as_object(error) is not None
    return Event(
        id=max(text(part.get("id")) for part in wrappers),
        kind=kind,
        failed=has_error or kind == "response.failed" or "error" in (kind, fields.get("object"), *reasons),
        report=report,
        iterations=_iterations([*objects(usage.get("iterations")) for usage in usages]),
        images=images.prompt_tokens + images.output_tokens,
        has_timings=bool(timings),
        is_chunk=isinstance(fields.get("choices"), (list, tuple)),
        choices=max((max(integer(choice.get("index")), 0) + 1 for choice in choices), default=0),
        finished=len(reasons),
        cut_off=reasons.count("length"),
        has_output=output > 0,
        text_bytes=0 if kind.endswith("audio.delta") else output,
    )


def _counts(usages: list[Mapping[str, Any]]) -> Counts:
    if not usages:
        return Counts()
    reported = ((integer(usage.get(name), math.ceil) for usage in usages for name in names) for names in _COUNT_NAMES)
    return Counts(*(max(0, *numbers) for numbers in reported))


def _iterations(items: Iterable[Mapping[str, Any]]) -> Iterations:
    tokens, has_message = 0, False
    for item in items:
        counts = _counts([item])
        tokens += counts.prompt_tokens + counts.output_tokens
        has_message |= item.get("type") != "compaction"
    return Iterations(tokens, has_message)


def _output_bytes(fields: Mapping[str, Any]) -> int:
    """Returns the size of the generated text."""
    total = reasoning = 0
    for top in ("choices", "delta", "content"):
        for outer, name, value in strings(top, fields.get(top)):
            if outer == "reasoning_details":  # repeats the reasoning
                continue
            if name in ("reasoning", "reasoning_content"):  # some servers send the same text in both
                reasoning = max(reasoning, size(value))
            elif name in _OUTPUT:
                total += size(value)
    return total + reasoning
