"""A dependency for FastAPI, to limit single routes.

    limit = RateLimit(limiter, key=bearer("sk_live_"))

    @app.get("/reports", dependencies=[Depends(limit)])

With app.add_exception_handler(Refused, answer) the body of a refusal is that of the API contract.
"""

from collections.abc import Awaitable, Callable
from typing import cast

from fastapi import HTTPException, Request, Response
from fastapi.requests import HTTPConnection

from .added import Preview, added_headers
from .asgi import resolve, wrap_starlette
from .client import Sluice
from .contract import Refusal, bearer
from .decision import Decision
from .errors import LimitReached, SluiceError
from .http import RequestKeys, Rules, add_headers, check_client, note_count


class Refused(HTTPException):
    """A request may not pass. Without the exception handler `answer` its body is FastAPI's, with the same message."""

    def __init__(self, refusal: Refusal) -> None:
        headers = {n: v for n, v in refusal.headers.items() if n.lower() not in ("content-type", "content-length")}
        super().__init__(refusal.status, refusal.message, headers)
        self.refusal = refusal


class RateLimit:
    """Asks the limiter about a request, and returns its decision to the route. See `Rules` for the arguments."""

    def __init__(
        self,
        limiter: Sluice,
        key: Callable[[Request], RequestKeys | Awaitable[RequestKeys]],
        *,
        refuse: Callable[[Refusal], object] | None = None,
        ietf: bool = False,
    ) -> None:
        check_client(limiter, Sluice)
        self._limiter = limiter
        self._rules = Rules(key, None, refuse, ietf)
        wrap_starlette()

    async def __call__(self, request: HTTPConnection, response: Response) -> Decision:
        keys = await resolve(self._rules.key(cast(Request, request)))  # or a WebSocket
        question = self._rules.question(keys, request.headers.get("x-request-id"))
        try:
            decision = await self._limiter.check(**question.arguments()) if question.keys else None
        except SluiceError as error:
            raise self._refused(request, error, question.request_id) from error
        if decision is None or not decision.allowed:
            raise self._refused(request, decision, question.request_id)
        headers = add_headers(request.scope, self._rules.shown(decision, question.request_id), question.keys)
        note_count(request.scope, self._limiter, decision, question.keys)
        _preview(response, headers)
        return decision

    def _refused(self, request: HTTPConnection, cause: Decision | SluiceError | None, request_id: str) -> Refused:
        refused = Refused(self._rules.refusal(cause, request_id))
        added = added_headers(request.scope)
        added.update(refused.headers or {})  # a handler for HTTPException may drop them
        added.is_refused = True
        return refused


def _preview(response: Response, headers: dict[str, str]) -> None:
    """Lets the route read the headers from its `response` argument."""
    own = [(name, value) for name, value in response.raw_headers if type(value) is not Preview]
    taken = {name for name, _ in own}
    previews = ((name.lower().encode(), Preview(value.encode())) for name, value in headers.items())
    response.raw_headers[:] = [*own, *(header for header in previews if header[0] not in taken)]


def answer(request: Request, error: Exception) -> Response:
    """The exception handler for Refused, and for LimitReached and SluiceError of `limiter.require`, `run` and so on."""
    assert isinstance(error, (Refused, LimitReached, SluiceError))
    if isinstance(error, Refused):
        refused = error.refusal
    else:
        refused = Rules(bearer()).refusal_of_raised(error, request, request.scope)
    return Response(refused.body, refused.status, refused.headers)
