"""The middleware for Django.

    rate_limit = RateLimit(SyncSluice("sluice:7070"), key=bearer("sk_live_"))

in a module of the project, such as myproject/limits.py, is named in its settings as "myproject.limits.rate_limit".
"""

from collections.abc import Callable

from django.http import HttpRequest, HttpResponse
from django.http.response import HttpResponseBase

from .client import SyncSluice
from .contract import Refusal
from .counted import serving, streaming, streaming_async
from .errors import LimitReached, SluiceError
from .http import RequestKeys, Rules, add_headers, check_client, not_async, note_count

type Handler = Callable[[HttpRequest], HttpResponseBase]


class RateLimit:
    """Asks the limiter about each request, and answers those that may not pass. See `Rules` for the arguments.

    It also answers for a view that does not catch LimitReached or SluiceError, as of `limiter.run`.
    """

    def __init__(
        self,
        limiter: SyncSluice,
        key: Callable[[HttpRequest], RequestKeys],
        *,
        skip: Callable[[HttpRequest], bool] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        ietf: bool = False,
    ) -> None:
        check_client(limiter, SyncSluice)
        self.limiter = limiter
        self.rules = Rules(not_async("key", key), skip, refuse, ietf)

    def __call__(self, get_response: Handler) -> _Middleware:
        return _Middleware(self, get_response)


class _Middleware:
    def __init__(self, limit: RateLimit, get_response: Handler) -> None:
        self._limiter = limit.limiter
        self._rules = limit.rules
        self._get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponseBase:
        if self._rules.skips(request):
            return self._get_response(request)
        question = self._rules.question(self._rules.key(request), request.headers.get("x-request-id"))
        try:
            decision = self._limiter.check(**question.arguments()) if question.keys else None
        except SluiceError as error:
            return _answer(self._rules.refusal(error, question.request_id))
        if decision is None or not decision.allowed:
            return _answer(self._rules.refusal(decision, question.request_id))
        added = add_headers(request.META, self._rules.shown(decision, question.request_id), question.keys)
        note_count(request.META, self._limiter, decision, question.keys)
        with serving(request.META):
            response = self._get_response(request)
        if response.streaming and "Content-Length" not in response.headers:  # a file stays one that servers can send
            stream = streaming_async if response.is_async else streaming
            response.streaming_content = stream(request.META, response.streaming_content)
        for name, value in added.complete(response.status_code, list(response.headers.items())):
            response.headers[name] = value
        return response

    def process_exception(self, request: HttpRequest, error: Exception) -> HttpResponseBase | None:
        """Answers for a view that has raised an error of this package. Django calls it."""
        if not isinstance(error, (LimitReached, SluiceError)):
            return None
        return _answer(self._rules.refusal_of_raised(error, request, request.META))


def _answer(refusal: Refusal) -> HttpResponse:
    return HttpResponse(refusal.body, status=refusal.status, headers=refusal.headers)
