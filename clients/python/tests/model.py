"""A small server with OpenAI's and Anthropic's APIs. The request's `model` says how it answers."""

import asyncio
import contextlib
import json
import socket
import threading
import uuid

import uvicorn
from cluster import wait_until
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse, StreamingResponse

WORDS = "8 bytes." * 5  # 10 tokens by the estimate
CHAT_USAGE = {"prompt_tokens": 300, "completion_tokens": 30, "total_tokens": 330}
app = FastAPI()


def respond(body, whole, words, end):
    """Returns the whole answer, or a stream of the events `words` and then `end`."""
    if body["model"] == "refuses":
        return JSONResponse({"error": {"message": "too long", "code": "context_length_exceeded"}}, 400)
    if not body.get("stream"):
        return {**whole, "usage": None} if body["model"] == "no-usage" else whole

    def lines(events):
        return "".join((f"event: {e['type']}\n" if "type" in e else "") + f"data: {json.dumps(e)}\n\n" for e in events)

    async def stream():
        if body["model"] == "error-event":
            yield lines([{"error": {"message": "overloaded"}}])
            return
        yield lines(words)
        if body["model"] == "hangs":
            await asyncio.Future()
        if body["model"] == "dies":
            raise ZeroDivisionError
        if body["model"] != "no-usage":
            yield lines(end)

    return StreamingResponse(stream(), media_type="text/event-stream")


@app.post("/v1/chat/completions")
async def chat(request: Request):
    body = await request.json()
    head = {"id": uuid.uuid4().hex, "created": 1, "model": "m", "object": "chat.completion.chunk"}
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": WORDS}}
    words = [{**head, "choices": [{"index": 0, "delta": {"role": "assistant", "content": WORDS}}]}]
    words[0]["received"] = {
        "stream_options": body.get("stream_options"),
        "organization": request.headers.get("openai-organization"),
    }
    end = [{**head, "choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}]}]
    if body.get("stream_options"):
        end.append({**head, "choices": [], "usage": CHAT_USAGE, "timings": {"predicted_n": 30}})
    return respond(body, {**head, "object": "chat.completion", "choices": [choice], "usage": CHAT_USAGE}, words, end)


@app.post("/v1/responses")
async def responses(request: Request):
    usage = {"input_tokens": 300, "input_tokens_details": {"cached_tokens": 200}, "output_tokens": 30}
    whole = {"object": "response", "created_at": 1, "output": [], "usage": {**usage, "total_tokens": 330}}
    whole["id"], place = uuid.uuid4().hex, {"item_id": "i", "output_index": 0, "content_index": 0}
    words = [
        {"type": "response.created", "response": {**whole, "usage": None}},
        {"type": "response.output_item.added", "item": {"id": "i", "type": "message", "content": []}, **place},
        {"type": "response.content_part.added", "part": {"type": "output_text", "text": ""}, **place},
        {"type": "response.output_text.delta", "delta": WORDS, "logprobs": [], "sequence_number": 3, **place},
    ]
    end = [
        {"type": "response.output_item.done", "item": {"id": "i", "type": "message", "content": []}, **place},
        {"type": "response.completed", "response": whole},
    ]
    return respond(await request.json(), whole, words, end)


@app.post("/v1/messages")
async def messages(request: Request):
    usage = {"input_tokens": 50, "cache_creation_input_tokens": 50, "cache_read_input_tokens": 200, "output_tokens": 1}
    message = {"type": "message", "role": "assistant", "model": "m", "content": [], "usage": usage}
    message["id"] = uuid.uuid4().hex
    words = [
        {"type": "message_start", "message": message},
        {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
        {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": WORDS}},
    ]
    end = [
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": {"output_tokens": 30}},
        {"type": "message_stop"},
    ]
    return respond(await request.json(), {**message, "usage": {**usage, "output_tokens": 30}}, words, end)


@contextlib.contextmanager
def serve(app):
    """Serves an application on loopback, and yields its URL."""
    server = uvicorn.Server(uvicorn.Config(app, log_level="critical", timeout_graceful_shutdown=1))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=server.run, args=([listener],), daemon=True)
        thread.start()
        try:
            wait_until(lambda: server.started, "the server has not started")
            yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            server.should_exit = True
            thread.join()
