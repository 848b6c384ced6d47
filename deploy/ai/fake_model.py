"""A fake model server with OpenAI's and Anthropic's APIs, on loopback. It needs only the standard library.

    python3 fake_model.py [PORT]

It listens on port 8000 by default. Each answer reports 100 tokens in and 400 out. The names of MODELS choose other
behaviour; any other name works too.
"""

import argparse
import json
import select
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Literal

type JSON = dict[str, Any]
type Kind = Literal["text", "tool", "reasoning"]
CHAT, COMPLETIONS, RESPONSES, MESSAGES = "/v1/chat/completions", "/v1/completions", "/v1/responses", "/v1/messages"


@dataclass(frozen=True)
class Model:
    """How the server answers requests that name this model."""

    pieces: tuple[str, ...] = ("Hello", " from", " a", " fake", " model.")
    kind: Kind = "text"  # what the pieces of a stream are
    input_tokens: int = 100
    output_tokens: int = 400
    cached_tokens: int = 0  # Anthropic's API: so many were read from the cache, and so many written to it
    usage: bool = True  # whether answers report their tokens
    pause: float = 0  # seconds before each piece of a stream
    hold: Literal["answer", "end", None] = None  # waits for `resume`: before it answers, or after a stream's pieces
    resume: threading.Event = field(default_factory=threading.Event)
    breaks: bool = False  # closes the connection after a stream's pieces
    refuses_stream_options: int = 0  # the status for a request with stream_options; 0 accepts the field
    error: tuple[int, JSON] | None = None  # status and body of every answer


TOO_LONG = {"error": {"message": "Too long.", "type": "invalid_request_error", "code": "context_length_exceeded"}}
MODELS = {
    "slow": Model(pause=1),
    "broken": Model(breaks=True),
    "no-usage": Model(usage=False),
    "large": Model(output_tokens=60_000),
    "too-long": Model(error=(400, TOO_LONG)),
}


@dataclass
class Request:
    """What the server got."""

    headers: Message
    body: JSON
    canceled: bool = False  # whether the caller closed the connection while the model held its answer


class FakeModel(ThreadingHTTPServer):
    """The server. Tests add to `models`, and read `requests`."""

    request_queue_size = 128

    def __init__(self, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.models = dict(MODELS)
        self.requests: list[Request] = []

    def add(self, model: Model) -> str:
        """Serves the model under a new name, and returns that."""
        name = f"m{len(self.models)}"
        self.models[name] = model
        return name

    def received(self, name: str) -> list[Request]:
        return [request for request in self.requests if request.body.get("model") == name]


class Handler(BaseHTTPRequestHandler):
    server: FakeModel
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(ConnectionError):  # callers may leave at any time
            super().handle()

    def do_GET(self) -> None:
        self.server.requests.append(Request(self.headers, {}))
        self.send_json(200, {"object": "list", "data": [{"id": name, "object": "model"} for name in MODELS]})

    def do_POST(self) -> None:
        try:
            request = Request(self.headers, json.loads(self.read_body()))
        except ValueError:
            return self.send_json(400, {"error": {"message": "The body is not JSON."}})
        self.server.requests.append(request)
        model = self.server.models.get(request.body.get("model", ""), Model())
        path = self.path.partition("?")[0]
        if path not in STREAMS:
            self.send_json(404, {"error": {"message": f"This server has only {', '.join(STREAMS)}."}})
        elif model.error:
            self.send_json(*model.error)
        elif model.refuses_stream_options and "stream_options" in request.body:
            self.send_json(model.refuses_stream_options, {"error": {"message": "Unknown field: stream_options"}})
        elif model.hold == "answer" and not self.wait(model, request):
            pass
        elif request.body.get("stream"):
            self.send_stream(path, model, request)
        else:
            self.send_json(200, whole_answer(path, model))

    def read_body(self) -> bytes:
        if "Content-Length" in self.headers or "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return body

    def wait(self, model: Model, request: Request) -> bool:
        """Waits until the model may go on. Returns False if the caller closes the connection first."""
        while not model.resume.wait(0.02):
            if select.select([self.connection], [], [], 0)[0]:
                request.canceled = self.close_connection = True
                return False
        return True

    def send_head(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name in ("limit", "remaining", "reset"):  # the limits of the provider's own account
            headers |= {f"x-ratelimit-{name}-requests": "77777", f"x-ratelimit-{name}-tokens": "77777"}
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def send_json(self, status: int, answer: JSON) -> None:
        body = json.dumps(answer).encode()
        retry = {"Retry-After": "7"} if status in (429, 503, 529) else {}
        self.send_head(status, {"Content-Type": "application/json", "Content-Length": str(len(body)), **retry})
        self.wfile.write(body)

    def send_stream(self, path: str, model: Model, request: Request) -> None:
        self.send_head(200, {"Content-Type": "text/event-stream; charset=utf-8", "Transfer-Encoding": "chunked"})
        first, pieces, last = STREAMS[path](model, request.body)
        self.send_events(first)
        self.send_events(pieces, model.pause)
        if model.breaks or model.hold == "end" and not self.wait(model, request):
            self.close_connection = True
            return
        self.send_events(last)
        if path in (CHAT, COMPLETIONS):
            self.send_chunk("data: [DONE]\n\n")
        self.send_chunk("")

    def send_events(self, events: list[JSON], pause: float = 0) -> None:
        for event in events:
            time.sleep(pause)
            name = f"event: {event['type']}\n" if "type" in event else ""
            self.send_chunk(f"{name}data: {json.dumps(event)}\n\n")

    def send_chunk(self, text: str) -> None:
        self.wfile.write(f"{len(text.encode()):x}\r\n{text}\r\n".encode())


def usage(path: str, model: Model) -> JSON:
    """Returns the field `usage` as the API of the path has it, or nothing."""
    if not model.usage:
        return {}
    names = ("prompt_tokens", "completion_tokens") if path in (CHAT, COMPLETIONS) else ("input_tokens", "output_tokens")
    counts = dict(zip(names, (model.input_tokens, model.output_tokens)))
    if path == MESSAGES:
        counts |= {"cache_read_input_tokens": model.cached_tokens, "cache_creation_input_tokens": model.cached_tokens}
    else:
        counts["total_tokens"] = model.input_tokens + model.output_tokens
    return {"usage": counts}


def whole_answer(path: str, model: Model) -> JSON:
    text = "".join(model.pieces)
    choice = {"index": 0, "finish_reason": "stop"}
    output = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": text}]}
    answers: dict[str, JSON] = {
        CHAT: {"object": "chat.completion", "choices": [{**choice, "message": {"role": "assistant", "content": text}}]},
        COMPLETIONS: {"object": "text_completion", "choices": [{**choice, "text": text}]},
        RESPONSES: {"object": "response", "status": "completed", "output": [output]},
        MESSAGES: {"type": "message", "role": "assistant", "content": [{"type": "text", "text": text}]},
    }
    return {"id": "fake-1", "model": "fake", **answers[path], **usage(path, model)}


# A stream's events: those before the model's pieces, one for each piece, and those after them.
type Stream = tuple[list[JSON], list[JSON], list[JSON]]


def chat_stream(model: Model, body: JSON) -> Stream:
    def delta(piece: str) -> JSON:
        if model.kind == "tool":
            return {"tool_calls": [{"index": 0, "function": {"arguments": piece}}]}
        return {"content" if model.kind == "text" else "reasoning_content": piece}

    return choices_stream(model, body, [{"delta": delta(piece)} for piece in model.pieces], {"delta": {}})


def completions_stream(model: Model, body: JSON) -> Stream:
    return choices_stream(model, body, [{"text": piece} for piece in model.pieces], {"text": ""})


def choices_stream(model: Model, body: JSON, choices: list[JSON], empty: JSON) -> Stream:
    asked = model.usage and (body.get("stream_options") or {}).get("include_usage")
    chunk: JSON = {"id": "fake-1", "object": "chat.completion.chunk", **({"usage": None} if asked else {})}
    last = [{**chunk, "choices": [{"index": 0, "finish_reason": "stop", **empty}]}]
    if asked:
        last.append({**chunk, "choices": [], **usage(CHAT, model)})
    return [], [{**chunk, "choices": [{"index": 0, **choice}]} for choice in choices], last


def responses_stream(model: Model, body: JSON) -> Stream:
    name = {"text": "output_text", "tool": "function_call_arguments", "reasoning": "reasoning_text"}[model.kind]
    return (
        [{"type": "response.created", "response": {"id": "fake-1", "output": [], "usage": None}}],
        [{"type": f"response.{name}.delta", "output_index": 0, "delta": piece} for piece in model.pieces],
        [{"type": "response.completed", "response": whole_answer(RESPONSES, model)}],
    )


def messages_stream(model: Model, body: JSON) -> Stream:
    block, delta, name = {
        "text": ({"type": "text", "text": ""}, "text_delta", "text"),
        "tool": ({"type": "tool_use", "id": "t", "name": "f", "input": {}}, "input_json_delta", "partial_json"),
        "reasoning": ({"type": "thinking", "thinking": ""}, "thinking_delta", "thinking"),
    }[model.kind]
    start = {**whole_answer(MESSAGES, model), "content": []}
    if model.usage:
        start["usage"]["output_tokens"] = 1

    def ends() -> Iterator[JSON]:  # the counts of message_delta are totals so far
        for tokens in (model.output_tokens // 2, model.output_tokens):
            counts = {"usage": {"output_tokens": tokens}} if model.usage else {}
            yield {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, **counts}

    return (
        [
            {"type": "message_start", "message": start},
            {"type": "content_block_start", "index": 0, "content_block": block},
        ],
        [{"type": "content_block_delta", "index": 0, "delta": {"type": delta, name: piece}} for piece in model.pieces],
        [{"type": "content_block_stop", "index": 0}, *ends(), {"type": "message_stop"}],
    )


STREAMS = {CHAT: chat_stream, COMPLETIONS: completions_stream, RESPONSES: responses_stream, MESSAGES: messages_stream}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="A fake model server with OpenAI's and Anthropic's APIs.")
    parser.add_argument("port", nargs="?", type=int, default=8000, help="on 127.0.0.1 (default 8000)")
    with FakeModel(parser.parse_args().port) as fake:
        print(f"A fake model server listens on {fake.url}. Models: fake, {', '.join(MODELS)}", flush=True)
        with suppress(KeyboardInterrupt):
            fake.serve_forever()
