"""The middleware checks the handshake of a WebSocket, on a real server."""

import asyncio
import contextlib
import json
import socket

import pytest
import uvicorn
from fastapi import FastAPI, WebSocket
from test_offline import API_KEY
from websockets import InvalidStatus
from websockets.asyncio.client import connect

from sluice import FakeSluice, SluiceMiddleware, UsageMiddleware, bearer

KEY = "sk_live_abc"


def echo_app(limiter, middleware=SluiceMiddleware, **options):
    """Returns an application that starts a run for each message."""
    app = FastAPI()
    app.add_middleware(middleware, limiter=limiter, key=bearer(), **options)

    @app.websocket("/")
    async def echo(socket: WebSocket):
        await socket.accept()
        async for text in socket.iter_text():
            async with limiter.run(KEY):
                await socket.send_text(text)

    return app


@contextlib.asynccontextmanager
async def served(app):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = uvicorn.Server(uvicorn.Config(app, log_config=None, lifespan="off"))
        running = asyncio.create_task(server.serve([listener]))
        try:
            yield f"ws://127.0.0.1:{listener.getsockname()[1]}/"
        finally:
            server.should_exit = True
            await running


def handshakes(app, *all_headers):
    """Returns the response to a handshake with each set of headers."""

    async def shake(url, headers):
        try:
            async with connect(url, additional_headers=headers, proxy=None) as connection:
                return connection.response
        except InvalidStatus as error:
            return error.response

    async def play():
        async with served(app) as url:
            return [await shake(url, headers) for headers in all_headers]

    return asyncio.run(play())


@pytest.mark.parametrize("middleware", [SluiceMiddleware, UsageMiddleware])
def test_a_handshake_counts_as_a_request(middleware):
    missing, allowed, denied = handshakes(echo_app(FakeSluice(limit=1), middleware), {}, API_KEY, API_KEY)
    assert [response.status_code for response in (missing, allowed, denied)] == [401, 101, 429]
    assert allowed.headers["X-RateLimit-Remaining"] == "0"
    assert (denied.headers["Retry-After"], json.loads(denied.body)["error"]) == ("60", "rate_limit_exceeded")


def test_skip_exempts_a_handshake():
    app = echo_app(FakeSluice(), skip=lambda request: request.raw["type"] == "websocket")
    assert handshakes(app, {})[0].status_code == 101


def test_a_server_without_denial_responses_rejects_with_403():
    app = echo_app(FakeSluice())

    async def without_extensions(scope, receive, send):
        await app({**scope, "extensions": {}}, receive, send)

    assert handshakes(without_extensions, {})[0].status_code == 403


def test_the_handshake_pays_for_only_one_run():
    limiter = FakeSluice()

    async def play():
        async with served(echo_app(limiter)) as url, connect(url, additional_headers=API_KEY, proxy=None) as connection:
            for _ in range(3):
                await connection.send("hello")
                await connection.recv()

    asyncio.run(play())
    assert limiter.used[KEY] == 3
