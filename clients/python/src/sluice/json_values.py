"""Reads values from the JSON of model APIs, whose form can't be trusted. SDK objects count as JSON objects."""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from .decision import MAX_COST

# The most bytes of a request, an answer or an event that stay in memory to be read. Larger ones pass unread.
MAX_BODY = 32 << 20

BYTES_PER_TOKEN = 4

_DECIMAL = re.compile(r"-?[0-9]+(\.[0-9]+)?")


def parse_json(text: bytes | bytearray) -> object:
    """Returns the value, or None if the text is not JSON."""
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return None


def as_object(value: Any) -> Mapping[str, Any] | None:
    """Returns the members of a dict or of an SDK's object, or None for any other value."""
    if value is None or isinstance(value, (str, int, float, list)):
        return None
    if isinstance(value, Mapping):
        return value
    # Events of the SDKs' helper streams carry the whole answer so far, so model_dump would take quadratic time.
    if hasattr(value, "__pydantic_extra__"):
        return {**vars(value), **(value.__pydantic_extra__ or {})}
    dumped = value.model_dump(warnings=False) if hasattr(value, "model_dump") else None
    return dumped if isinstance(dumped, Mapping) else None


def members(value: object) -> Mapping[str, Any]:
    """Returns the members of an object. Other values have none."""
    return as_object(value) or {}


def objects(value: object) -> list[Mapping[str, Any]]:
    """Returns the objects in a list, or the value itself if it is an object."""
    items = value if isinstance(value, (list, tuple)) else [value]
    return [found for item in items if (found := as_object(item)) is not None]


def strings(name: str, value: object) -> Iterator[tuple[str, str, str]]:
    """Yields each string within the member `name`, after the names of the two members around it, the outer first."""
    unread = [("", name, value)]
    while unread:
        outer, name, value = unread.pop()
        if isinstance(value, str):
            yield outer, name, value
        elif isinstance(value, (list, tuple)):
            unread += ((outer, name, item) for item in value)
        else:
            unread += ((name, inner, item) for inner, item in members(value).items() if item)


def text(value: object) -> str:
    return value if isinstance(value, str) else ""


def size(value: str) -> int:
    """Returns the length in bytes of UTF-8."""
    return len(value) if value.isascii() else len(value.encode(errors="surrogatepass"))


def is_number(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def integer(value: Any, rounding: Callable[[float], int] = int) -> int:
    """Returns a number from -1 to MAX_COST, or 0 if the value is none. Many servers accept a number in a string."""
    if isinstance(value, str) and _DECIMAL.fullmatch(value):
        value = float(value)
    if not is_number(value) or value != value:  # NaN
        return 0
    return rounding(min(max(value, -1), MAX_COST))


def is_true(value: object) -> bool:
    """Returns whether the value is true, or something that lenient servers take for true."""
    if isinstance(value, str):
        return value.lower() in ("true", "t", "yes", "y", "on", "1")
    return value is True or integer(value) == 1


def tokens_of(text_bytes: int) -> int:
    return -(-text_bytes // BYTES_PER_TOKEN)
