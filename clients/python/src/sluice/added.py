"""Combines the headers of a request's limiters with each other, and with the application's."""

import math
from collections.abc import Callable, MutableMapping
from dataclasses import dataclass
from typing import Any

from .caching import HeaderList, private

_PLAIN = frozenset({"x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"})


@dataclass(slots=True)
class Shown:
    """The headers of one limiter that has allowed a request."""

    headers: dict[str, str]
    #: The suffixes of the headers that report a shadow tier's limit, such as "" or "-Tokens".
    shadow: list[str]
    #: Returns the headers with what the handler has reported so far.
    corrected: Callable[[], dict[str, str]] | None = None

    def looseness(self, suffix: str) -> tuple[bool, bool, float, float]:
        """Ranks enforced limits first, then those of shadow tiers, and then no limit."""
        remaining = float(self.headers.get(f"X-RateLimit-Remaining{suffix}", math.inf))
        reset = float(self.headers.get(f"X-RateLimit-Reset{suffix}", 0))
        return remaining == math.inf, suffix in self.shadow, remaining, -reset


class Preview(bytes):
    """A header value that is only there for a FastAPI route to read, and so is not the application's own."""


class Added(dict[str, str]):
    """The headers that the limiters of a request add to its response.

    For the tier's windows, and for each meter by itself, they are those of the tightest limiter.
    """

    #: A limiter has counted the request for an API key, so shared caches must not store the response.
    is_private = False
    #: The response is an error of this package, and not the application's.
    is_refused = False
    _limiters: tuple[Shown, ...] = ()

    def add(self, shown: Shown) -> None:
        self._limiters += (shown,)
        self._choose(shown.headers)

    def complete(self, status: int, headers: HeaderList) -> HeaderList:
        """Returns the application's headers, with those that they lack."""
        for shown in self._limiters:
            if shown.corrected:
                shown.headers = shown.corrected()
                self._choose(shown.headers)
        taken = {name.lower() for name, _ in headers}
        if self._yields_to_application(status, taken):
            taken |= _PLAIN
        headers = [*headers, *((name, value) for name, value in self.items() if name.lower() not in taken)]
        return private(status, headers) if self.is_private else headers

    def _yields_to_application(self, status: int, names: set[str]) -> bool:
        """Reports whether the response is the application's own 429, or has its numbers during a dry run."""
        if self.is_refused or not self._limiters:
            return False
        return status == 429 or not _PLAIN.isdisjoint(names) and "" in self._tightest("X-RateLimit-Limit").shadow

    def _choose(self, headers: dict[str, str]) -> None:
        if len(self._limiters) > 1:
            headers = {name: self._tightest(name).headers[name] for name in headers}
        self.update(headers)

    def _tightest(self, name: str) -> Shown:
        """Returns the limiter whose value of a header is sent."""
        meter = "".join(name.split("-", 3)[3:])  # as Tokens of X-RateLimit-Limit-Tokens
        suffix = meter and f"-{meter}"
        return min(self._limiters, key=lambda shown: (name not in shown.headers, shown.looseness(suffix)))


def added_headers(scope: MutableMapping[str, Any]) -> Added:
    """Returns the headers for the response, which all limiters of a request keep in its scope or environ."""
    added: Added = scope.setdefault("sluice.headers", Added())
    return added
