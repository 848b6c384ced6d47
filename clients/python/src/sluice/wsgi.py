"""The middleware for WSGI: Flask and others."""

from collections.abc import Callable, Iterable
from http.client import responses
from typing import Any

from .client import SyncSluice
from .contract import Refusal
from .errors import SluiceError
from .http import Headers, Request, RequestKeys, Rules, add_headers, check_client, not_async


class SluiceWSGI:
    """Asks the limiter about each request, and answers those that may not pass. See `Rules` for the arguments.

    With Flask: app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, key=bearer("sk_live_"))
    """

    def __init__(
        self,
        app: Callable[..., Iterable[bytes]],
        *,
        limiter: SyncSluice,
        key: Callable[[Request], RequestKeys],
        skip: Callable[[Request], bool] | None = None,
        refuse: Callable[[Refusal], object] | None = None,
        ietf: bool = False,
    ) -> None:
        check_client(limiter, SyncSluice)
        self._app = app
        self._limiter = limiter
        self._rules = Rules(not_async("key", key), skip, refuse, ietf)

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        headers = Headers((name[5:].replace("_", "-"), v) for name, v in environ.items() if name.startswith("HTTP_"))
        client = environ.get("REMOTE_ADDR", "")
        request = Request(environ["REQUEST_METHOD"], environ.get("PATH_INFO", ""), headers, client, environ)
        if self._rules.skips(request):
            return self._app(environ, start_response)
        question = self._rules.question(self._rules.key(request), headers.get("x-request-id"))
        try:
            decision = self._limiter.check(**question.arguments()) if question.keys else None
        except SluiceError as error:
            return _answer(self._rules.refusal(error, question.request_id), start_response)
        if decision is None or not decision.allowed:
            return _answer(self._rules.refusal(decision, question.request_id), start_response)
        added = add_headers(environ, self._rules.headers(decision, question.request_id), question.keys)

        def start_with_headers(status: str, headers: list[tuple[str, str]], *exc_info: Any) -> Any:
            return start_response(status, added.complete(int(status[:3]), headers), *exc_info)

        return self._app(environ, start_with_headers)


def _answer(refusal: Refusal, start_response: Callable[..., Any]) -> Iterable[bytes]:
    start_response(f"{refusal.status} {responses.get(refusal.status, 'Refused')}", list(refusal.headers.items()))
    return [refusal.body]
