"""A program as users write it, which mypy --strict must accept, and its wrong lines refuse."""

import asyncio

from sluice import Decision, FakeSluice, Key, Lease, LimitReached, Sluice, SyncSluice, Undecided

limiter = Sluice("a:7070,b:7070,c:7070", fail="open", timeout=0.05)


async def job(lease: Lease) -> None:
    lease.cost = 730
    await asyncio.wait({asyncio.create_task(asyncio.sleep(1)), lease.lost}, return_when=asyncio.FIRST_COMPLETED)


async def ask(limiter: Sluice) -> Decision:
    try:
        async with limiter.run("org_17", ttl=30, also=[Key("all", tier="=60/1m")]) as lease:
            await job(lease)
    except LimitReached, Undecided:
        pass
    return await limiter.require("sk_live_abc", tier="pro", cost=1)


def in_threads() -> float | None:
    decision: Decision = SyncSluice("sluice:7070").check("sk_live_abc")
    return decision.retry_after


async def used_this_month(limiter: Sluice, rows: list[dict[str, str | int | None]]) -> list[int]:
    results = await limiter.usage(rows) + await limiter.usage(["org_17", 18])
    return [month.used for result in results if result.usage and (month := result.usage.month("tokens"))]


asyncio.run(ask(FakeSluice(limit=10)))
limiter.require("await is missing")  # type: ignore[unused-coroutine]
limiter.check(17)  # type: ignore[arg-type, unused-coroutine]
Sluice("sluice:7070", fail="ajar")  # type: ignore[arg-type]
