"""Limits in tokens. Run it: SLUICE=127.0.0.1:7070 OPENAI_BASE_URL=... OPENAI_API_KEY=... uvicorn ai_fastapi:app"""

import json
import os
from collections.abc import AsyncIterator
from typing import Any

from fastapi import FastAPI, Request, Response
from fastapi.responses import StreamingResponse
from openai import APIError, APIStatusError, AsyncOpenAI, AsyncStream

from sluice import Sluice, Usage, UsageMiddleware, bearer

model = AsyncOpenAI()
app = FastAPI()
app.add_middleware(UsageMiddleware, limiter=Sluice(os.environ["SLUICE"]), key=bearer("sk_live_"), run=True)


@app.post("/v1/chat/completions")
async def chat(request: Request) -> Response:
    """Passes on only bodies, so that no header of the customer or of the provider's account gets through."""
    body = await request.json()
    try:
        if not body.get("stream"):
            answer = await model.post("/chat/completions", body=body, cast_to=bytes)
            return Response(answer, media_type="application/json")
        options = body.get("stream_options") or {}
        body["stream_options"] = {**options, "include_usage": True}
        chunks = await model.post(
            "/chat/completions", body=body, cast_to=object, stream=True, stream_cls=AsyncStream[object]
        )
    except APIStatusError as error:  # costs no tokens
        return Response(error.response.content, error.status_code, media_type="application/json")
    stream = events(chunks, request.state.usage, bool(options.get("include_usage")))
    return StreamingResponse(stream, media_type="text/event-stream")


async def events(chunks: AsyncStream[Any], usage: Usage, wants_usage: bool) -> AsyncIterator[str]:
    held = None  # a choice's last chunk, which gets back the timings that llama.cpp moves to the usage
    try:
        async with chunks:
            async for chunk in chunks:
                usage.add(chunk)  # the middleware can't read a usage that the client doesn't get
                hidden = not wants_usage and chunk.pop("usage", None) and not chunk.get("choices")
                if held:
                    yield event({**held, "timings": chunk["timings"]} if hidden and "timings" in chunk else held)
                held = chunk if any(choice.get("finish_reason") for choice in chunk.get("choices") or ()) else None
                if not held and not hidden:
                    yield event(chunk)
        end = "data: [DONE]\n\n"
    except APIError as error:  # the SDK raises error events
        end = event({"error": error.body or {"message": error.message}})
    yield (event(held) if held else "") + end


def event(data: object) -> str:
    return f"data: {json.dumps(data)}\n\n"
