"""Estimates the tokens of a request to a model. clients/usage-cases.json has the cases that all clients agree on."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .decision import MAX_COST
from .json_values import (
    BYTES_PER_TOKEN,
    MAX_BODY,
    as_object,
    integer,
    is_number,
    is_true,
    objects,
    size,
    text,
    tokens_of,
)

#: Stands for a JSON body that is too large to read.
TOO_LARGE = sentinel("TOO_LARGE")

_FILE_TOKENS = 1000  # for each image or file
_FILE_BYTES = _FILE_TOKENS * BYTES_PER_TOKEN
_DEFAULT_ANSWER = 1000  # tokens, if the request leaves the length open
_MAX_MARKUP = 64  # bytes; a longer role or type is counted as text

# How the paths of model endpoints end. Those of batches are here so that they are rejected.
_MODEL_PATHS = (
    *("/completions", "/responses", "/responses/compact", "/messages", "/embeddings"),
    *("/images/generations", "/images/edits", "/audio/transcriptions"),
    *("/completion", "/embedding", "/infill", "/rerank"),  # llama.cpp and vLLM
    *("/v1/batches", "/openai/batches", "/messages/batches"),
)

# Ordinary endpoints have these endings too. A model call has a version in front, or one of these fields.
_COMMON_ENDING = re.compile(r"(?<!/v\d)/(messages|responses)$")
_MODEL_FIELDS = {"model", "messages", "input", "prompt", "instructions", "conversation", "previous_response_id"}

# The top-level members that the model reads. It reads schemas as JSON, with the names of their members.
_SCHEMAS = ("tools", "functions", "response_format", "output_config", "output_format", "text", "chat_template_kwargs")
_CONTENT = (
    *("messages", "prompt", "input", "system", "instructions", "suffix", "prediction"),  # OpenAI and Anthropic
    *("query", "documents", "texts", "inputs", "content"),  # reranking and embeddings
    *("input_prefix", "input_suffix", "input_extra", "chat_template"),  # llama.cpp and vLLM
)
_LENGTHS = ("max_tokens", "max_completion_tokens", "max_output_tokens", "max_new_tokens", "n_predict")
_FILES = (
    *("image", "images", "image_url", "file_data", "file_id", "file_url", "document_url", "data", "result"),
    *("multimodal_data", "image_embeds", "audio_embeds"),
)
_TEXTS = ("content", "text", "prompt", "system", "instructions")
_FILE_URLS = ("image_url", "audio_url", "video_url", "source")
_OPAQUE = ("signature", "encrypted_content", "encrypted_index")
_MARKUP = ("role", "type", "id", "detail", "media_type")


@dataclass(frozen=True)
class Need:
    """The tokens that a request may use. The prompt is certain, while most answers are far shorter than allowed."""

    prompt: int  # is always reserved in full
    answers: int  # is reserved as far as the limit allows; it includes any guess about the prompt

    @property
    def total(self) -> int:
        """The tokens to ask for. A node may reserve fewer, but not fewer than the prompt."""
        return max(min(self.prompt + self.answers, MAX_COST), 1)


class ModelRequest:
    """What a request's body and the path of its URL say about its tokens."""

    def __init__(self, body: object, path: str = "") -> None:
        found = as_object(body)
        fields, path = found or {}, _plain_path(path)
        prompt_bytes = _prompt_bytes(fields)
        self._known_prompt = min(tokens_of(prompt_bytes - _optional_bytes(fields)), MAX_COST)
        #: The estimated tokens of the prompt. A body that is not a JSON object is guessed to be one file.
        self.prompt = _FILE_TOKENS if found is None else min(tokens_of(prompt_bytes), MAX_COST)
        self._guess = tokens_of(MAX_BODY) if body is TOO_LARGE else self.prompt - self._known_prompt
        # A negative length means no limit, and llama.cpp prefers its n_predict to a max_tokens next to it.
        longest = max(_DEFAULT_ANSWER if (n := integer(fields.get(name))) < 0 else n for name in _LENGTHS)
        #: The most tokens that one answer may have.
        self.answer_length = longest or _DEFAULT_ANSWER
        #: How many answers the client gets for each prompt.
        self.per_prompt = max(integer(fields.get("n")), integer(fields.get("n_cmpl")), 1)
        generated = _prompts(fields.get("prompt")) * max(self.per_prompt, integer(fields.get("best_of")))
        self._answers = generated if _generates(fields, path, longest) else 0
        self.stream = is_true(fields.get("stream"))
        #: Whether the model goes on after the response, which therefore has no usage.
        self.deferred = _is_deferred(fields, path)

    def need(self, max_answer: int | None = None) -> Need:
        """Returns the tokens to reserve, with at most `max_answer` for each answer."""
        length = min(self.answer_length, max_answer or MAX_COST)
        return Need(self._known_prompt, min(self._guess + self._answers * length, MAX_COST))


def _prompts(prompt: object) -> int:
    """Returns how many prompts the member "prompt" has. A list with token ids is a single one."""
    if not isinstance(prompt, (list, tuple)) or any(map(is_number, prompt)):
        return 1
    return max(len(prompt), 1)


def is_model_path(path: str) -> bool:
    """Reports whether a POST to this path makes a model use tokens, in OpenAI's or Anthropic's API."""
    return _plain_path(path).endswith(_MODEL_PATHS)


def is_ordinary_post(path: str, body: object) -> bool:
    """Reports whether a POST to a path such as /tickets/7/messages has a JSON body that no model call could have."""
    fields = as_object(body)
    if fields is None or not _COMMON_ENDING.search(_plain_path(path)):
        return False
    return _MODEL_FIELDS.isdisjoint(name.lower() for name in fields)


def _plain_path(path: str) -> str:
    """Removes the differences that servers may overlook: case, further slashes, and suffixes such as ".json"."""
    return "".join("/" + re.split("[.;]", segment, maxsplit=1)[0] for segment in path.lower().split("/") if segment)


def _is_deferred(fields: Mapping[str, Any], path: str) -> bool:
    """A path may be any of the application's, so "background" matters only in what looks like a request to a model."""
    if path.endswith(("/v1/batches", "/messages/batches")):
        return True
    if path.endswith("/batches") and fields.keys() & {"input_file_id", "requests"}:
        return True
    for_model = path.endswith(("/completions", "/responses")) or fields.keys() & {"model", "input", "messages"}
    return bool(for_model) and (is_true(fields.get("background")) or is_true(fields.get("deferred")))


def _generates(fields: Mapping[str, Any], path: str, longest: int) -> bool:
    """Returns whether the response has generated tokens. At an unknown path, the model's name reveals embeddings."""
    endpoint = path.rpartition("/")[2]
    if endpoint in ("embeddings", "moderations", "rerank", "count_tokens", "input_tokens"):
        return False
    if endpoint in ("completions", "responses", "messages"):
        return True
    return "input" not in fields or longest > 0 or "embed" not in text(fields.get("model")).lower()


def _prompt_bytes(fields: Mapping[str, Any]) -> int:
    """Returns the size of the prompt as bytes of text, so that it is rounded only once."""
    total = sum(_schema_bytes(name, fields[name]) for name in _SCHEMAS if name in fields)
    unread = [("", name, fields[name]) for name in _CONTENT if name in fields]
    while unread:
        outer, name, value = unread.pop()
        if outer and name == "input":  # of a tool
            total += _schema_bytes(name, value)
        elif isinstance(value, str):
            total += _string_bytes(outer, name, value)
        elif isinstance(value, (list, tuple)):
            others = [item for item in value if type(item) is not int]  # a list of token ids may have millions
            total += 0 if outer else BYTES_PER_TOKEN * (len(value) - len(others))
            unread += ((outer, name, item) for item in others)
        elif is_number(value):
            total += 0 if outer else BYTES_PER_TOKEN  # a token id
        elif part := as_object(value):
            if name == "source" and part.get("type") == "text":  # Anthropic's document, whose data is not a file
                total += size(text(part.get("data")))
                part = {**part, "data": None}
            unread += ((name, inner, item) for inner, item in part.items())
    return total


def _optional_bytes(fields: Mapping[str, Any]) -> int:
    """Returns the size of what the model may not read: deferred tools, and the messages before a compaction."""
    deferred = [tool for tool in objects(fields.get("tools")) if tool.get("defer_loading") is True]
    messages, compacted = objects(fields.get("messages")), 0
    for i, message in enumerate(messages):
        if any(block.get("type") == "compaction" for block in objects(message.get("content"))):
            compacted = i
    return _prompt_bytes({"tools": deferred, "messages": messages[:compacted]})


def _is_data_url(name: str, value: str) -> bool:
    """Returns whether the value is a file in base64, and not in a place where the model reads text."""
    return value.startswith("data:") and ";base64," in value[:_MAX_MARKUP] and name not in _TEXTS


def _string_bytes(outer: str, name: str, value: str) -> int:
    if name in _FILES or name == "url" and outer in _FILE_URLS or _is_data_url(name, value):
        return _FILE_BYTES
    if name in _OPAQUE or name in _MARKUP and size(value) <= _MAX_MARKUP:
        return 0
    return size(value)


def _schema_bytes(name: str, schema: object) -> int:
    """Returns the size of all names and values. The client chooses these names, so none of them marks a file."""
    total, unread = 0, [(name, schema)]
    while unread:
        name, value = unread.pop()
        if isinstance(value, str):
            total += _FILE_BYTES if _is_data_url(name, value) else size(value)
        elif isinstance(value, (list, tuple)):
            unread += ((name, item) for item in value)
        elif (part := as_object(value)) is not None:
            total += sum(size(str(inner)) for inner in part)
            unread += part.items()
        else:
            total += BYTES_PER_TOKEN
    return total
