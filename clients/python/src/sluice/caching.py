"""Keeps one caller's response from reaching another caller through an HTTP cache."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

type HeaderList = list[tuple[str, str]]

_KEY_HEADERS = ("Authorization", "X-Api-Key")
# An element of a header's list. A quoted comma separates nothing.
_ELEMENT = re.compile(r'(?:[^,"]|"(?:[^"\\]|\\.)*+"?)++')
_SHARING = ("public", "s-maxage", "private")  # with a list of headers, private would let caches share the others


def needs_privacy(keys: Iterable[str], scope: Mapping[str, Any]) -> bool:
    """Reports whether a request is counted by anything but its address, or has anything in the place of a key."""
    return not all(key.startswith("ip:") for key in keys) or _has_credentials(scope)


def _has_credentials(scope: Mapping[str, Any]) -> bool:
    """Looks in an ASGI scope or a WSGI environ."""
    if scope.get("HTTP_AUTHORIZATION") or scope.get("HTTP_X_API_KEY"):
        return True
    return any(value and name.lower() in (b"authorization", b"x-api-key") for name, value in scope.get("headers", ()))


def private(status: int, headers: HeaderList) -> HeaderList:
    """Returns a response's headers, changed so that only the client may store it.

    The headers of a 304 replace those that the client has stored, so a 304 gets no new ones.
    """
    result = [(n, _forbidding(n.lower()) or v) for n, v in headers if n.lower() not in ("cache-control", "vary")]
    directives, vary = _elements(headers, "cache-control"), _elements(headers, "vary")
    if directives == ["no-store"]:
        result.append(("Cache-Control", "no-store"))
    elif directives or status != 304:
        kept = [d for d in directives if d.partition("=")[0].strip().lower() not in _SHARING]
        result.append(("Cache-Control", ", ".join(["private", *kept])))
    if vary or status != 304:
        listed = {name.lower() for name in vary}
        missing = [name for name in _KEY_HEADERS if listed.isdisjoint({name.lower(), "*"})]
        result.append(("Vary", ", ".join(vary + missing)))
    return result


def _forbidding(name: str) -> str:
    """Returns the value that forbids storing, if some CDN or proxy obeys this header instead of Cache-Control."""
    if name == "x-accel-expires":
        return "0"
    return "no-store" if name in ("surrogate-control", "edge-control") or name.endswith("-cache-control") else ""


def _elements(headers: HeaderList, name: str) -> list[str]:
    found = (element for n, value in headers if n.lower() == name for element in _ELEMENT.findall(value))
    return [element.strip() for element in found if element.strip()]
