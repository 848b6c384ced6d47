"""Limits in tokens. Run it: SLUICE=127.0.0.1:7070 OPENAI_BASE_URL=... OPENAI_API_KEY=... uvicorn ai_fastapi:app"""

import os
from collections.abc import AsyncIterator

from fastapi import FastAPI, Request, Response
from fastapi.responses import StreamingResponse
from openai import APIStatusError, AsyncOpenAI

from sluice import Sluice, UsageMiddleware, bearer

model = AsyncOpenAI()
app = FastAPI()
app.add_middleware(UsageMiddleware, limiter=Sluice(os.environ["SLUICE"]), key=bearer("sk_live_"))


@app.post("/v1/chat/completions")
async def chat(request: Request) -> Response:
    body = await request.json()
    if body.get("stream"):
        body["stream_options"] = {"include_usage": True}
    try:
        answer = await model.chat.completions.create(**body)
    except APIStatusError as error:  # counts no tokens
        return Response(error.response.content, error.status_code, media_type="application/json")
    if not body.get("stream"):
        return Response(answer.to_json(), media_type="application/json")

    async def events() -> AsyncIterator[str]:
        async with answer:
            async for chunk in answer:
                request.state.usage.add(chunk)  # needed only as the last chunk, with the usage, is not sent on
                if chunk.choices:
                    yield f"data: {chunk.to_json(indent=None)}\n\n"
        yield "data: [DONE]\n\n"

    return StreamingResponse(events(), media_type="text/event-stream")
