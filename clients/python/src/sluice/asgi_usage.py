"""The middleware for ASGI that limits an AI API in tokens."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack

from .asgi import App, Message, Receive, Send, SluiceMiddleware, resolve, send_refusal
from .client import Sluice
from .contract import Refusal
from .decision import Keys, check_meters
from .errors import LimitReached, SluiceError
from .http import Headers, Request, add_headers
from .uploads import Uploads
from .usage import MAX_BODY, Usage, reserve_usage


class UsageMiddleware(SluiceMiddleware):
    """A SluiceMiddleware that reserves an estimate of `meter` for each POST, and settles the response's `usage`.

    It reads JSON and server-sent events as they pass. A route that answers in another form gives what the model said to
    `request.state.usage.add`: then the response is not read. With `run` each POST takes a slot too.
    """

    def __init__(
        self,
        app: App,
        *,
        limiter: Sluice,
        key: Callable[[Request], Keys | None | Awaitable[Keys | None]],
        skip: Callable[[Request], bool | Awaitable[bool]] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        meter: str = "tokens",
        run: bool = False,
    ) -> None:
        super().__init__(app, limiter=limiter, key=key, skip=skip, refuse=refuse)
        check_meters("/meter", {meter: 0})
        self._meter = meter
        self._run = run
        self._uploads = Uploads()

    async def _limit(self, request: Request, scope: Message, receive: Receive, send: Send) -> None:
        if request.method != "POST":
            return await super()._limit(request, scope, receive, send)
        skipped = await resolve(self._skip(request)) if self._skip else False
        if skipped:
            return await self._app(scope, receive, send)
        question = self._rules.question(await resolve(self._rules.key(request)), request.headers.get("x-request-id"))
        if not question.keys:
            return await send_refusal(self._rules.refusal(None, question.request_id), send)
        arguments = question.arguments()
        del arguments["explain"]
        async with AsyncExitStack() as stack:
            try:
                body, receive = await self._uploads.read_ahead(receive)
                usage = await stack.enter_async_context(
                    reserve_usage(self._limiter, request=body, meter=self._meter, run=self._run, **arguments)
                )
            except (LimitReached, SluiceError) as error:
                return await send_refusal(self._rules.refusal(error, question.request_id), send)
            add_headers(scope, self._rules.headers(usage.decision, question.request_id))
            scope.setdefault("state", {})["usage"] = usage
            await self._app(scope, receive, _Reader(usage, send))


class _Reader:
    """The `send` of ASGI, which shows the response to a Usage. It delays and changes nothing."""

    def __init__(self, usage: Usage, send: Send) -> None:
        self._usage = usage
        self._send = send
        self._events = False  # the response is a stream of server-sent events
        self._reading = False  # the Usage has its answer from here, not from the route
        self._json = bytearray()

    async def __call__(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            headers = Headers((n.decode("latin-1"), v.decode("latin-1")) for n, v in message.get("headers") or ())
            self._events = "text/event-stream" in headers.get("content-type", "") and "content-encoding" not in headers
            self._usage.failed = message["status"] >= 300
        elif message["type"] == "http.response.body" and not self._usage.failed:
            if self._reading or not self._usage.answered:
                self._read(message.get("body", b""), last=not message.get("more_body"))
                self._reading = self._usage.answered
        await self._send(message)

    def _read(self, data: bytes, last: bool) -> None:
        if self._events:
            self._usage.add(data + b"\n" if last else data)
            return
        if len(self._json) <= MAX_BODY:
            self._json += data
        self._usage.add_json(bytes(self._json) if last else b"")
