"""Limits in tokens for LiteLLM. Put it beside config.yaml: litellm_settings: {callbacks: litellm_callback.limits}"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from contextvars import ContextVar
from typing import Any

from litellm.integrations.custom_logger import CustomLogger  # type: ignore[import-not-found]
from litellm.proxy._types import ProxyException  # type: ignore[import-not-found]

from sluice import LimitReached, Sluice, SluiceError, Usage, refusal, reserve_usage

limiter = Sluice(os.environ["SLUICE"])
current: ContextVar[Usage] = ContextVar("usage")


class Limits(CustomLogger):  # type: ignore[misc]
    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Any, call_type: str) -> None:
        key = user_api_key_dict.team_id or user_api_key_dict.api_key or "anonymous"  # api_key is a hash
        path = getattr(user_api_key_dict, "request_route", None) or ""
        if path.endswith("/batches") and not data.keys() & {"input_file_id", "requests"}:
            path = ""  # it only lists the batches
        reservation = AsyncExitStack()
        try:
            usage = await reservation.enter_async_context(reserve_usage(limiter, key, data, path=path))
        except (LimitReached, SluiceError) as error:
            refused = refusal(error)
            raise ProxyException(refused.message, refused.code, None, refused.status, refused.headers) from error
        usage.keep_reservation = True  # on some routes no hook sees the answer
        current.set(usage)
        if request := asyncio.current_task():  # settles however the request ends, also if no other hook is called
            request.add_done_callback(lambda _: asyncio.create_task(reservation.aclose()))

    async def async_post_call_success_hook(self, data: Any, user_api_key_dict: Any, response: Any) -> None:
        usage = current.get(Usage(None))
        if not usage.answered:  # with guardrails, LiteLLM also shows streams here once they have ended
            usage.add(response)
            await usage.settle()

    async def async_post_call_failure_hook(self, original_exception: Exception, **_: Any) -> None:
        usage = current.get(Usage(None))
        usage.failed = getattr(original_exception, "status_code", 0) != 499  # 499: the client left
        usage.keep_reservation = False
        await usage.settle()

    async def async_post_call_streaming_iterator_hook(self, response: Any, **_: Any) -> AsyncIterator[Any]:
        async for chunk in counted(response, current.get(Usage(None))):
            yield chunk

    async def async_post_call_response_headers_hook(self, response: Any, **_: Any) -> None:
        """Only this hook sees the answer on a pass-through route, as a response of httpx."""
        usage = current.get(Usage(None))
        if not hasattr(response, "is_stream_consumed") or response.status_code >= 300 or usage.answered:
            return
        if response.request.method != "POST":  # it calls no model
            usage.failed = True
        elif response.is_stream_consumed:
            usage.add_json(response.content)
            await usage.settle()
        elif "text/event-stream" in response.headers.get("content-type", ""):
            read = response.aiter_bytes
            response.aiter_bytes = lambda *args, **kwargs: counted(read(*args, **kwargs), usage)


async def counted(chunks: AsyncIterator[Any], usage: Usage) -> AsyncIterator[Any]:
    usage.keep_reservation = False  # a client that leaves pays for the prompt and what was streamed
    chunk = None
    async for chunk in chunks:
        usage.add(chunk)
        yield chunk
    # If the client has not asked for the usage, LiteLLM attaches it to the last chunk when the stream has ended.
    if hidden := getattr(chunk, "_hidden_params", {}).get("usage"):
        usage.add({"choices": [], "usage": hidden})
    usage.keep_reservation = True
    await usage.settle()


limits = Limits()
