"""A FastAPI application."""

import asyncio
import os

from common import OPTIONS, TTL, has_ended
from fastapi import FastAPI, Request
from sluice import Sluice, SluiceMiddleware, bearer

limiter = Sluice(os.environ["SLUICE"], **OPTIONS)
app = FastAPI()
app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer())


@app.get("/check")
async def check() -> None:
    pass


@app.get("/run")
async def run(request: Request) -> None:
    key = request.headers["X-Api-Key"]
    async with limiter.run(key, ttl=TTL):
        while not has_ended(key):
            await asyncio.sleep(0.02)
