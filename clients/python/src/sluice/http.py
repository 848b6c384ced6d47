"""What the middlewares for ASGI, WSGI, Django and FastAPI have in common."""

import inspect
import logging
from collections.abc import Callable, Iterable, Mapping, MutableMapping
from dataclasses import dataclass, replace
from typing import Any
from uuid import UUID

from .added import Added, Shown, added_headers
from .caching import needs_privacy
from .client import Sluice, SyncSluice
from .contract import HasHeaders, Refusal, bearer, ietf_headers, rate_limit_headers, refusal, request_id
from .counted import Count, counts_of
from .decision import Decision, Key, check_text
from .errors import AlreadyRunning, DeferredRequest, LimitReached, SluiceError, Undecided
from .outcome import shadow_suffixes

log = logging.getLogger("sluice")


#: What a middleware's `key` function returns: one key, several, or None. An int or a UUID is the same key as its str().
type RequestKeys = str | int | UUID | Key | Iterable[str | int | UUID | Key] | None


@dataclass(frozen=True)
class Request:
    """A request as `key` and `skip` get it from the middlewares for ASGI and WSGI."""

    method: str
    path: str
    #: Ask for names in lower case or as usual: "x-api-key" and "X-Api-Key" are the same.
    headers: Mapping[str, str]
    #: The address that the request comes from, which may be a proxy's. Empty: not known.
    client: str
    #: The scope of ASGI, or the environ of WSGI.
    raw: Any


class Headers(dict[str, str]):
    """Headers by name in any case. Several with one name are joined by commas."""

    def __init__(self, items: Iterable[tuple[str, str]]) -> None:
        super().__init__()
        for name, value in items:
            name = name.lower()
            self[name] = f"{self[name]}, {value}" if name in self else value

    def __getitem__(self, name: str) -> str:
        return super().__getitem__(name.lower())

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and super().__contains__(name.lower())

    def get(self, name: str, default: Any = None) -> Any:
        return super().get(name.lower(), default)


@dataclass(frozen=True)
class Question:
    """What the limiter is asked about a request."""

    keys: list[Key]
    request_id: str
    explain: bool

    def arguments(self) -> dict[str, Any]:
        """Returns the arguments for `check`."""
        first, *also = self.keys
        cost = 1 if first.cost is None else first.cost
        return {
            "key": first.key,
            "tier": first.tier,
            "cost": cost,
            "meters": first.meters,
            "also": also,
            "explain": self.explain,
            "request_id": self.request_id,
        }


def add_headers(scope: MutableMapping[str, Any], shown: Shown, keys: list[Key]) -> Added:
    """Adds the headers of a limiter that has allowed a request for these keys, and returns those of all limiters."""
    added = added_headers(scope)
    added.add(shown)
    added.is_private |= needs_privacy((key.key for key in keys), scope)
    return added


def note_count(scope: MutableMapping[str, Any], limiter: object, decision: Decision, keys: list[Key]) -> None:
    """Records for which keys a limiter has counted a request that it has allowed: see counted.py."""
    if decision.decided:
        counted = (key for key in keys if (keys[0].cost if key.cost is None else key.cost) != 0)
        counts_of(scope).append(Count(getattr(limiter, "_cluster", limiter), counted))


def _id_of(request: HasHeaders, scope: MutableMapping[str, Any]) -> str:
    """Returns the id of a request. If no limiter has allowed it, its key can only be guessed."""
    known = added_headers(scope).get("X-Request-Id")
    return known or request_id(request.headers.get("x-request-id"), bearer()(request))


def check_client(limiter: object, wanted: type[Sluice | SyncSluice]) -> None:
    """Raises TypeError if the limiter is an address, or the other one of the clients for asyncio and for threads."""
    if isinstance(limiter, (Sluice, SyncSluice, str)) and not isinstance(limiter, wanted):
        name = wanted.__name__
        raise TypeError(f"limiter is a {type(limiter).__name__}, which does not work here: use {name}, or Fake{name}")


def not_async[R, T](name: str, function: Callable[[R], T]) -> Callable[[R], T]:
    """Guards a user's function whose result nobody awaits. A coroutine is true, so it would skip every request."""
    problem = f"{name} is async, and nothing awaits it here: write it with def, and return the result itself"
    if inspect.iscoroutinefunction(function):
        raise TypeError(problem)

    def call(argument: R) -> T:
        result = function(argument)
        if inspect.isawaitable(result):  # as of a lambda that calls an async function
            raise TypeError(problem)
        return result

    return call


def _request_keys(keys: RequestKeys) -> list[Key]:
    """Returns the result of a `key` function as a list. A key that is missing has empty text."""
    if isinstance(keys, str):
        return [Key(keys)]
    several = keys if isinstance(keys, Iterable) and not isinstance(keys, (bytes, bytearray)) else [keys]
    return [replace(key, key=_key_text(key.key)) if isinstance(key, Key) else Key(_key_text(key)) for key in several]


def _key_text(value: object) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, (int, UUID)) and not isinstance(value, bool):
        return str(value)
    if not value:
        return ""
    raise TypeError(f"key returned a value of type {type(value).__name__}: return a str, an int, a UUID or a Key")


class Rules[R]:
    """How requests are limited.

    key     returns a request's key, or several that it counts for, or nothing: 401. See `bearer`.
            An int or a UUID, such as a user ID, is the same key as its str()
    skip    tells which requests are not limited, such as health checks
    refuse  may change the response to a request that may not pass
    ietf    adds the headers RateLimit and RateLimit-Policy of the IETF's draft
    """

    def __init__(
        self,
        key: Callable[[R], Any],
        skip: Callable[[R], bool] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        ietf: bool = False,
    ) -> None:
        self.key = key
        self._skip = None if skip is None else not_async("skip", skip)
        self._refuse = None if refuse is None else not_async("refuse", refuse)
        self._ietf = ietf

    def skips(self, request: R) -> bool:
        return self._skip is not None and self._skip(request)

    def question(self, keys: RequestKeys, shown_id: str | None) -> Question:
        """Returns what to ask. Without keys the request has none that is valid: answer it with `refusal(None)`."""
        found = _request_keys(keys)
        try:
            for key in found:
                check_text("/key", key.key, 256)
        except SluiceError:
            found = []
        if not all(key.key for key in found):
            found = []
        return Question(found, request_id(shown_id, found[0].key if found else ""), self._ietf)

    def refusal(self, cause: Decision | LimitReached | SluiceError | None, request_id: str) -> Refusal:
        """Returns the response to a request that may not pass, and logs faults of this program."""
        if isinstance(cause, SluiceError) and not isinstance(cause, (Undecided, AlreadyRunning, DeferredRequest)):
            log.error("the limiter rejected a call: %s [request %s]", cause, request_id)
        answer = refusal(cause)
        decision = cause.decision if isinstance(cause, LimitReached) else cause
        if isinstance(decision, Decision):
            answer.headers.update(self._headers(decision, request_id))
        answer.headers["X-Request-Id"] = request_id
        if self._refuse is not None:
            self._refuse(answer)
        # `refuse` may have written a name in another case: the last one counts.
        headers = [*answer.headers.items(), ("Content-Length", str(len(answer.body)))]
        answer.headers = dict({name.lower(): (name, value) for name, value in headers}.values())
        return answer

    def refusal_of_raised(
        self, error: LimitReached | SluiceError, request: HasHeaders, scope: MutableMapping[str, Any]
    ) -> Refusal:
        """Returns the response for an error that a handler has not caught."""
        added_headers(scope).is_refused = True
        return self.refusal(error, _id_of(request, scope))

    def shown(self, decision: Decision, request_id: str) -> Shown:
        """Returns the headers for the response to a request that may pass."""
        return Shown(self._headers(decision, request_id), shadow_suffixes(decision))

    def _headers(self, decision: Decision, request_id: str) -> dict[str, str]:
        ietf = ietf_headers(decision) if self._ietf else {}
        return {**rate_limit_headers(decision), **ietf, "X-Request-Id": request_id}
