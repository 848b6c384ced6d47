"""Reads request bodies ahead of the application, within a limit for all of them together."""

from collections import deque

from .asgi import Message, Receive
from .errors import Undecided
from .estimate import TOO_LARGE
from .json_values import MAX_BODY, parse_json

# The most bytes that unfinished uploads may hold. The limiter is asked afterwards, so no key's limit covers them.
MAX_UNFINISHED = 256 << 20


class _Upload:
    def __init__(self) -> None:
        self.body = bytearray()


class Uploads:
    """Unfinished uploads. At the limit the oldest is dropped, so stalled ones can't lock others out."""

    def __init__(self) -> None:
        self._unfinished: dict[_Upload, None] = {}  # the oldest first
        self._bytes = 0

    async def read_ahead(self, receive: Receive) -> tuple[object, Receive]:
        """Returns the JSON of the request's body, and a `receive` that begins with the body again.

        Raises Undecided if the upload was dropped.
        """
        upload = _Upload()
        try:
            last = await self._read(upload, receive)
            body = bytes(upload.body)
        finally:
            self._drop(upload)
        disconnected = last["type"] != "http.request"
        more = disconnected or last.get("more_body", False)
        unread: deque[Message] = deque([{"type": "http.request", "body": body, "more_body": more}])
        if disconnected:
            unread.append(last)

        async def again() -> Message:
            return unread.popleft() if unread else await receive()

        request = parse_json(body)
        if request is None and len(body) > MAX_BODY and body.lstrip().startswith(b"{"):
            request = TOO_LARGE
        return request, again

    async def _read(self, upload: _Upload, receive: Receive) -> Message:
        """Reads to the end of the body, or just beyond MAX_BODY, and returns the last message."""
        self._unfinished[upload] = None
        while True:
            message = await receive()
            if upload not in self._unfinished:
                raise Undecided("the memory for unfinished uploads is full", "service_unavailable", "UNAVAILABLE")
            upload.body += message.get("body", b"")
            self._bytes += len(message.get("body", b""))
            if not message.get("more_body") or len(upload.body) > MAX_BODY:
                return message
            while self._bytes > MAX_UNFINISHED:
                self._drop(next(iter(self._unfinished)))

    def _drop(self, upload: _Upload) -> None:
        self._unfinished.pop(upload, None)
        self._bytes -= len(upload.body)
        upload.body = bytearray()
