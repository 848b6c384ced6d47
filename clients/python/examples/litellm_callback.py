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
usage: ContextVar[Usage] = ContextVar("usage")


class Limits(CustomLogger):  # type: ignore[misc]
    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Any, call_type: str) -> None:
        key = user_api_key_dict.team_id or user_api_key_dict.api_key or "anonymous"  # api_key is a hash
        reservation = AsyncExitStack()
        try:
            usage.set(await reservation.enter_async_context(reserve_usage(limiter, key, data)))
        except (LimitReached, SluiceError) as error:
            refused = refusal(error)
            raise ProxyException(refused.message, refused.code, None, refused.status, refused.headers) from error
        if request := asyncio.current_task():  # settles however the request ends, also if no other hook is called
            request.add_done_callback(lambda _: asyncio.create_task(reservation.aclose()))

    async def async_post_call_success_hook(self, data: Any, user_api_key_dict: Any, response: Any) -> None:
        usage.get(Usage(None)).add(response)

    async def async_post_call_failure_hook(self, original_exception: Exception, **_: Any) -> None:
        usage.get(Usage(None)).failed = getattr(original_exception, "status_code", 0) != 499  # 499: the client left

    async def async_post_call_streaming_iterator_hook(self, response: Any, **_: Any) -> AsyncIterator[Any]:
        async for chunk in response:
            usage.get(Usage(None)).add(chunk)
            yield chunk


limits = Limits()
