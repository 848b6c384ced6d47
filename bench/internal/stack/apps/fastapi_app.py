"""An API that limits itself with the ASGI middleware, and counts the requests that it serves."""

import os
from collections import Counter

import uvicorn
from fastapi import FastAPI, Response

from sluice import Sluice, SluiceMiddleware, bearer

limiter = Sluice(os.environ["NODES"], fail="open")
reached: Counter[str] = Counter()
app = FastAPI()
app.add_middleware(SluiceMiddleware, limiter=limiter, key=bearer("sk_live_"), skip=lambda r: r.path == "/reached")


@app.get("/reached")
async def report() -> dict[str, int]:
    return dict(reached)


@app.get("/api/{name}")
async def serve(name: str) -> Response:
    reached[f"/api/{name}"] += 1
    return Response()


# The backlog has room for a whole flood.
uvicorn.run(app, host="127.0.0.1", port=8080, backlog=4096, access_log=False)
