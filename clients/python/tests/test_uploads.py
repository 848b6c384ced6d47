"""UsageMiddleware reads bodies before it asks the limiter, within a limit for all of them."""

import asyncio

from sluice import FakeSluice, UsageMiddleware, bearer, uploads


class Post:
    """A request whose body the test sends piece by piece. The app echoes what it receives."""

    def __init__(self, middleware, key):
        self.incoming, self.sent = asyncio.Queue(), []
        headers = [(b"authorization", b"Bearer " + key)]
        scope = {"type": "http", "method": "POST", "path": "/v1/messages", "query_string": b"", "headers": headers}
        self.task = asyncio.create_task(middleware(scope, self.incoming.get, self.send))

    async def send(self, message):
        self.sent.append(message)

    async def upload(self, body):
        self.incoming.put_nowait({"type": "http.request", "body": body, "more_body": True})
        while not self.incoming.empty():
            await asyncio.sleep(0)

    async def finish(self, last):
        self.incoming.put_nowait(last)
        await self.task
        return self.sent[0]["status"], self.sent[1]["body"]


async def echo(scope, receive, send):
    body, message = b"", {"more_body": True}
    while message.get("more_body"):
        message = await receive()
        body += message.get("body", b"<disconnected>")
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": body})


def test_the_oldest_unfinished_upload_makes_room(monkeypatch):
    monkeypatch.setattr(uploads, "MAX_UNFINISHED", 10)

    async def play():
        middleware = UsageMiddleware(echo, limiter=FakeSluice(limit=10), key=bearer())
        posts = []
        for key in (b"a", b"b", b"c"):
            posts.append(Post(middleware, key))
            await posts[-1].upload(key * 4)
        end = {"type": "http.request", "body": b"."}
        assert (await posts[0].finish(end))[0] == 503
        assert await posts[1].finish(end) == (200, b"bbbb.")
        assert await posts[2].finish({"type": "http.disconnect"}) == (200, b"cccc<disconnected>")
        last = Post(middleware, b"d")  # all of the memory is free again
        await last.upload(b"d" * 10)
        assert await last.finish(end) == (200, b"d" * 10 + b".")

    asyncio.run(play())
