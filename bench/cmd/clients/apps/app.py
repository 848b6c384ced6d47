"""An application with a limiter. Usage: app.py SERVERS check|sync|lease|serve sluice|redis

For each line of JSON on its input it makes calls for a while, and prints their number. With serve it prints its
address instead.
"""

import asyncio
import json
import random
import socket
import sys
import time
import uuid
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import limits
import limits.aio
import redis.asyncio
import sluice
import uvicorn
from fastapi import FastAPI

SERVERS, WORK, LIMITER = sys.argv[1:]
LIMIT = limits.parse("600/minute")

# A semaphore whose slots expire, in a sorted set.
ACQUIRE = """
    redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1])
    if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
    return redis.call('ZADD', KEYS[1], ARGV[1] + 30, ARGV[2])
"""


class WithSluice:
    def __init__(self) -> None:
        self.client = sluice.Sluice(SERVERS, timeout=1)
        self.check = self.client.require
        self.sync = sluice.SyncSluice(SERVERS, timeout=1).require

    async def lease(self, key: str) -> bool:
        async with self.client.run(key, cost=0):
            return True

    def limit(self, app: FastAPI) -> None:
        app.add_middleware(sluice.SluiceMiddleware, limiter=self.client, key=sluice.bearer("sk_live_"))


class WithRedis:
    def __init__(self) -> None:
        storage = limits.storage.storage_from_string(f"async+redis://{SERVERS}", implementation="redispy")
        self.windows = limits.aio.strategies.MovingWindowRateLimiter(storage)
        self.sync_windows = limits.strategies.MovingWindowRateLimiter(limits.storage.RedisStorage(f"redis://{SERVERS}"))
        self.redis = redis.asyncio.from_url(f"redis://{SERVERS}")
        self.acquire = self.redis.register_script(ACQUIRE)

    def check(self, key: str) -> Awaitable[bool]:
        return self.windows.hit(LIMIT, key)

    def sync(self, key: str) -> bool:
        return self.sync_windows.hit(LIMIT, key)

    async def lease(self, key: str) -> bool:
        run = uuid.uuid4().hex
        return bool(
            await self.acquire([f"runs:{key}"], [time.time(), run]) and await self.redis.zrem(f"runs:{key}", run)
        )

    def limit(self, app: FastAPI) -> None:
        """Adds a middleware that sets no headers, as `limits` would need a second call for them."""

        def middleware(inner: Any) -> Any:
            async def call(scope: Any, receive: Any, send: Any) -> None:
                assert await self.check(dict(scope["headers"])[b"authorization"].decode().removeprefix("Bearer "))
                await inner(scope, receive, send)

            return call

        app.add_middleware(middleware)


def serve(ways: WithSluice | WithRedis) -> None:
    app = FastAPI()
    ways.limit(app)

    @app.get("/api")
    async def api() -> dict[str, bool]:
        return {"ok": True}

    listener = socket.socket(proto=socket.IPPROTO_TCP)  # or asyncio would leave Nagle's algorithm on
    listener.bind(("127.0.0.1", 0))
    listener.listen(128)
    print(json.dumps(f"127.0.0.1:{listener.getsockname()[1]}"), flush=True)
    uvicorn.Server(uvicorn.Config(app, lifespan="off", access_log=False, log_level="warning")).run([listener])


async def in_tasks(call: Callable[[str], Awaitable[object]], callers: int, seconds: float, keys: int) -> int:
    async def caller() -> int:
        calls = 0
        while time.perf_counter() < end:
            assert await call(f"sk_live_{random.randrange(keys)}")
            calls += 1
        return calls

    end = time.perf_counter() + seconds
    return sum(await asyncio.gather(*(caller() for _ in range(callers))))


def in_threads(call: Callable[[str], object], callers: int, seconds: float, keys: int) -> int:
    def caller(_: int) -> int:
        calls = 0
        while time.perf_counter() < end:
            assert call(f"sk_live_{random.randrange(keys)}")
            calls += 1
        return calls

    end = time.perf_counter() + seconds
    with ThreadPoolExecutor(callers) as threads:
        return sum(threads.map(caller, range(callers)))


def main() -> None:
    ways = WithSluice() if LIMITER == "sluice" else WithRedis()
    if WORK == "serve":
        serve(ways)
        return
    with asyncio.Runner() as runner:
        for line in sys.stdin:
            load, call = json.loads(line), getattr(ways, WORK)
            calls = in_threads(call, **load) if WORK == "sync" else runner.run(in_tasks(call, **load))
            print(calls, flush=True)


main()
