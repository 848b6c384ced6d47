"""The middleware for ASGI: FastAPI, Starlette, Litestar, Quart and others."""

import copy
import functools
import inspect
import sys
from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from typing import Any

from .added import Preview, added_headers
from .client import Sluice
from .contract import Refusal
from .counted import serving
from .errors import LimitReached, SluiceError
from .http import Headers, Request, RequestKeys, Rules, add_headers, check_client, note_count

type Message = MutableMapping[str, Any]
type Receive = Callable[[], Awaitable[Message]]
type Send = Callable[[Message], Awaitable[None]]
type App = Callable[[Message, Receive, Send], Awaitable[None]]

# The key of the scope under which SluiceMiddleware keeps the function that makes a Refusal of an error.
_REFUSAL_OF = "sluice.refusal_of"

_POLICY_VIOLATION = 1008  # a close code of WebSockets


class SluiceMiddleware:
    """Asks the limiter about each HTTP request and WebSocket handshake, and answers those that may not pass.

    See `Rules` for the arguments. It also answers for a handler that does not catch LimitReached or SluiceError, as of
    `limiter.run`.
    """

    def __init__(
        self,
        app: App,
        *,
        limiter: Sluice,
        key: Callable[[Request], RequestKeys | Awaitable[RequestKeys]],
        skip: Callable[[Request], bool | Awaitable[bool]] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        ietf: bool = False,
    ) -> None:
        check_client(limiter, Sluice)
        self._app = app
        self._limiter = limiter
        self._rules = Rules(key, None, refuse, ietf)
        self._skip = skip
        wrap_starlette()

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] not in ("http", "websocket"):
            await self._app(scope, receive, send)
            return
        client = (scope.get("client") or [""])[0]
        headers = Headers((name.decode("latin-1"), value.decode("latin-1")) for name, value in scope["headers"])
        request = Request(scope.get("method", "GET"), scope["path"], headers, client, scope)
        scope[_REFUSAL_OF] = lambda error: self._rules.refusal_of_raised(error, request, scope)
        with serving(scope):
            await _answer_errors(functools.partial(self._limit, request), scope, receive, send)

    async def _limit(self, request: Request, scope: Message, receive: Receive, send: Send) -> None:
        skipped = await resolve(self._skip(request)) if self._skip else False
        if not skipped:
            keys = await resolve(self._rules.key(request))
            question = self._rules.question(keys, request.headers.get("x-request-id"))
            try:
                decision = await self._limiter.check(**question.arguments()) if question.keys else None
            except SluiceError as error:
                return await send_refusal(self._rules.refusal(error, question.request_id), scope, send)
            if decision is None or not decision.allowed:
                return await send_refusal(self._rules.refusal(decision, question.request_id), scope, send)
            add_headers(scope, self._rules.shown(decision, question.request_id), question.keys)
            note_count(scope, self._limiter, decision, question.keys)
        await self._app(scope, receive, send)


async def _answer_errors(app: App, scope: Message, receive: Receive, send: Send) -> None:
    """Calls an application inside of SluiceMiddleware, and answers for it if it raises an error of this package."""
    sender = _Sender(scope, send)
    try:
        await app(scope, receive, sender)
    except (LimitReached, SluiceError) as error:
        if sender.started:
            raise
        await send_refusal(scope[_REFUSAL_OF](error), scope, sender)


async def resolve[T](result: T | Awaitable[T]) -> T:
    """Returns the result of a user's function, which may be async."""
    return await result if inspect.isawaitable(result) else result


def wrap_starlette() -> None:
    """Makes `add_headers` work in all applications of Starlette and FastAPI, if the program has imported them.

    Without it a user loses the headers on responses that routes and exception handlers make, which a dependency never
    sees, and on the 500 after an unhandled error, which no added middleware sees. Starlette has no hook for these, so
    this wraps the class of its outermost middleware, once. Responses to requests that are not limited stay the same.
    """
    if errors := sys.modules.get("starlette.middleware.errors"):
        _wrap(errors.ServerErrorMiddleware)


@functools.cache
def _wrap(middleware: Any) -> None:
    call = middleware.__call__

    @functools.wraps(call)
    async def call_with_headers(self: Any, scope: Message, receive: Receive, send: Send) -> None:
        if _REFUSAL_OF in scope:  # a mounted application would answer 500 before SluiceMiddleware sees the error
            self = copy.copy(self)
            self.app = functools.partial(_answer_errors, self.app)
        with serving(scope):  # for the counts of dependencies
            await call(self, scope, receive, _Sender(scope, send))

    middleware.__call__ = call_with_headers


class _Sender:
    """The `send` of ASGI, which completes the response by the headers of `add_headers`."""

    def __init__(self, scope: Message, send: Send) -> None:
        self.started = False
        self._added = added_headers(scope)  # made here, so that copies of the scope share it
        self._send = send

    async def __call__(self, message: Message) -> None:
        self.started |= message["type"] == "websocket.close"
        if message["type"] in ("http.response.start", "websocket.accept", "websocket.http.response.start"):
            self.started = True
            if self._added:
                sent = message.get("headers") or ()
                own = [(n.decode("latin-1"), v.decode("latin-1")) for n, v in sent if type(v) is not Preview]
                headers = self._added.complete(message.get("status", 101), own)
                encoded = [(n.lower().encode("latin-1"), v.encode("latin-1")) for n, v in headers]
                message = {**message, "headers": encoded}
        await self._send(message)


async def send_refusal(refusal: Refusal, scope: Message, send: Send) -> None:
    """Rejects a request or a handshake. A server that can't send a response to a handshake rejects it with 403."""
    kind = "websocket.http.response" if scope["type"] == "websocket" else "http.response"
    if scope["type"] == "websocket" and kind not in (scope.get("extensions") or ()):
        return await send({"type": "websocket.close", "code": _POLICY_VIOLATION})
    await send({"type": f"{kind}.start", "status": refusal.status, "headers": _encode(refusal.headers)})
    await send({"type": f"{kind}.body", "body": refusal.body})


def _encode(headers: Mapping[str, str]) -> list[tuple[bytes, bytes]]:
    """Returns the headers as ASGI wants them: other middlewares find only names in lower case."""
    return list({name.lower().encode(): value.encode() for name, value in headers.items()}.items())
