"""The middleware for WSGI: Flask and others."""

from collections.abc import Callable, Iterable, Iterator
from http.client import responses
from typing import Any

from .client import SyncSluice
from .contract import Refusal
from .counted import serving, streaming
from .errors import SluiceError
from .http import Headers, Request, RequestKeys, Rules, add_headers, check_client, not_async, note_count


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
        added = add_headers(environ, self._rules.shown(decision, question.request_id), question.keys)
        note_count(environ, self._limiter, decision, question.keys)
        has_length = False

        def start_with_headers(status: str, headers: list[tuple[str, str]], *exc_info: Any) -> Any:
            nonlocal has_length
            has_length = any(name.lower() == "content-length" for name, _ in headers)
            return start_response(status, added.complete(int(status[:3]), headers), *exc_info)

        with serving(environ):
            body = self._app(environ, start_with_headers)
        # Servers send files and lists faster if they get them as they are.
        return body if has_length or isinstance(body, list) else _Stream(environ, body)


class _Stream:
    """A body that the application makes while the server sends it."""

    def __init__(self, environ: dict[str, Any], body: Iterable[bytes]) -> None:
        self._environ = environ
        self._body = body

    def __iter__(self) -> Iterator[bytes]:
        return streaming(self._environ, self._body)

    def close(self) -> None:
        if close := getattr(self._body, "close", None):
            close()


def _answer(refusal: Refusal, start_response: Callable[..., Any]) -> Iterable[bytes]:
    start_response(f"{refusal.status} {responses.get(refusal.status, 'Refused')}", list(refusal.headers.items()))
    return [refusal.body]
