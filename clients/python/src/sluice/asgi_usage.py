"""The middleware for ASGI that limits an AI API in tokens."""

import math
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack

from .asgi import App, Message, Receive, Send, SluiceMiddleware, resolve, send_refusal
from .client import Sluice
from .contract import Refusal
from .decision import check_meters
from .errors import LimitReached, SluiceError
from .estimate import is_model_path, is_ordinary_post
from .events import Event
from .http import Headers, Request, RequestKeys, add_headers, note_count
from .json_values import MAX_BODY, parse_json
from .sse import EventStream
from .uploads import Uploads
from .usage import Usage, check_max_answer, reserve_usage

_CLIENT_LEFT = 499  # nginx's status for that, which applications have adopted


class UsageMiddleware(SluiceMiddleware):
    """A SluiceMiddleware that reserves an estimate of `meter` for each model call, and settles the response's `usage`.

    A model call is a POST to one of the model endpoints of OpenAI's or Anthropic's API, such as /v1/chat/completions.
    If your API has other paths, `calls_model` tells which POST requests are model calls. Others count as one request.

    It reads JSON and server-sent events as they pass. A route that answers in another form, or calls the model several
    times, gives all that the model said to `request.state.usage.add`: then the response is not counted. With `run` each
    model call takes a slot too. `max_answer_reservation` is as in Usage.
    """

    def __init__(
        self,
        app: App,
        *,
        limiter: Sluice,
        key: Callable[[Request], RequestKeys | Awaitable[RequestKeys]],
        skip: Callable[[Request], bool | Awaitable[bool]] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        calls_model: Callable[[Request], bool | Awaitable[bool]] | None = None,
        meter: str = "tokens",
        run: bool = False,
        max_answer_reservation: int | None = None,
    ) -> None:
        super().__init__(app, limiter=limiter, key=key, skip=skip, refuse=refuse)
        check_meters("/meter", {meter: 0})
        check_max_answer(max_answer_reservation)
        self._options = {"meter": meter, "run": run, "max_answer_reservation": max_answer_reservation}
        self._calls_model = calls_model
        self._uploads = Uploads()

    async def _may_call_model(self, request: Request) -> bool:
        return await resolve(self._calls_model(request)) if self._calls_model else is_model_path(request.path)

    async def _limit(self, request: Request, scope: Message, receive: Receive, send: Send) -> None:
        if request.method != "POST" or not await self._may_call_model(request):
            return await super()._limit(request, scope, receive, send)
        skipped = await resolve(self._skip(request)) if self._skip else False
        if skipped:
            return await self._app(scope, receive, send)
        question = self._rules.question(await resolve(self._rules.key(request)), request.headers.get("x-request-id"))
        if not question.keys:
            return await send_refusal(self._rules.refusal(None, question.request_id), scope, send)
        try:
            body, receive = await self._uploads.read_ahead(receive)
        except SluiceError as error:
            return await send_refusal(self._rules.refusal(error, question.request_id), scope, send)
        if self._calls_model is None and is_ordinary_post(request.path, body):
            return await super()._limit(request, scope, receive, send)
        arguments = {**question.arguments(), **self._options, "path": request.path}
        del arguments["explain"]
        async with AsyncExitStack() as stack:
            try:
                usage = await stack.enter_async_context(reserve_usage(self._limiter, request=body, **arguments))
            except (LimitReached, SluiceError) as error:
                return await send_refusal(self._rules.refusal(error, question.request_id), scope, send)
            shown = self._rules.shown(usage.decision, question.request_id)
            shown.corrected = lambda: shown.headers | usage._corrected_headers()
            add_headers(scope, shown, question.keys)
            note_count(scope, self._limiter, usage.decision, question.keys)
            scope.setdefault("state", {})["usage"] = usage
            reader = _Reader(usage, send)
            stack.push(reader.end)
            await self._app(scope, receive, reader)


class _Reader:
    """The `send` of ASGI, which shows the response to a Usage. It changes nothing.

    It settles before the response's last bytes go out, because the client may send its next request right after them.
    """

    def __init__(self, usage: Usage, send: Send) -> None:
        self._usage = usage
        self._send = send
        self._events: EventStream | None = None  # if the response is a stream
        self._whole: bytearray | None = None  # if it is a whole answer that has not been counted yet
        self._is_json = False
        self._unsent = math.inf  # bytes, by Content-Length

    async def __call__(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self._start(message)
        elif message["type"] == "http.response.body":
            await self._read(message.get("body", b""), message.get("more_body", False))
        try:
            await self._send(message)
        except OSError:
            self._usage._client_left = True
            raise

    def end(self, error: type[BaseException] | None, *_: object) -> None:
        """Counts a response that the application has not finished. JSON that breaks off is an error, not output."""
        failed = error is not None and issubclass(error, Exception) and not self._usage._client_left
        if self._whole and not (failed and self._is_json):
            self._count_whole()

    def _start(self, message: Message) -> None:
        headers = Headers((n.decode("latin-1"), v.decode("latin-1")) for n, v in message.get("headers") or ())
        media, length = headers.get("content-type", "").lower(), headers.get("content-length", "")
        compressed = headers.get("content-encoding", "identity").lower() != "identity"
        self._is_json = "json" in media
        if length.isdecimal():
            self._unsent = float(length)
        if message["status"] >= 300:
            self._usage.failed |= message["status"] != _CLIENT_LEFT
        elif "text/event-stream" in media and not compressed:
            self._events = EventStream()
        else:
            self._whole = bytearray()
            if self._usage._request.stream and not self._is_json and not compressed:
                self._events = EventStream()  # it may be a stream with the wrong type: its first event shows that

    async def _read(self, data: bytes, more: bool) -> None:
        self._unsent -= len(data)
        last = not more or self._unsent <= 0
        if self._events is not None:
            for event in self._events.feed(data + b"\n\n" if last else data):
                self._count_event(event)
                self._whole = None
                last |= event.done
        if self._whole is not None:
            if len(self._whole) <= MAX_BODY and not self._usage._from_caller:
                self._whole += data
            if last:
                self._count_whole()
        # If the response has no usage, the route may still report it, as from a background task.
        if last and self._usage.tokens is not None:
            await self._usage.settle()

    def _count_event(self, event: Event) -> None:
        if not self._usage._from_caller:
            self._usage._count_event(event)
        elif event.failed:  # the SDKs raise such an event, so the route has not added it
            self._usage.failed = True

    def _count_whole(self) -> None:
        body, self._whole = self._whole or b"", None
        if not self._usage._from_caller:
            self._usage._count_answer(parse_json(body))
