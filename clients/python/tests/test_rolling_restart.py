"""Fifty requests a second and ten runs, while three nodes restart in turn and one hangs."""

import asyncio
import time
from collections import Counter

from test_failures import client, slots_taken

from sluice import SyncSluice, Undecided

KEYS = 20
LIMIT = 30
RUNS = "=100000/1m;10"
TIMEOUT = 3  # a busy machine may stop the nodes for longer than a second
UNSENT = 0.1  # what a node has counted within this time before it hangs may not have reached its copy


class Traffic:
    """Requests of several keys, each of which has fewer units than it asks for. None comes back within the test."""

    def __init__(self, limiter):
        self.limiter = limiter
        self.allowed = []  # keys of requests that passed, when they began, and when they were answered
        self.denied = 0
        self.failed = []  # keys of requests that nobody decided, and when they began
        self.over = asyncio.Event()

    async def send(self):
        requests = []
        # A busy machine sends fewer than fifty a second, so time alone doesn't take every key past its limit.
        while not self.over.is_set() or len(requests) < KEYS * (LIMIT + 1):
            requests.append(asyncio.create_task(self.request(f"traffic-{len(requests) % KEYS}")))
            await asyncio.sleep(0.02)
        await asyncio.gather(*requests)

    async def request(self, key):
        begun = time.monotonic()
        try:
            decision = await self.limiter.check(key, tier=f"={LIMIT}/10m")
        except Undecided:
            self.failed.append((key, begun))
            return
        if decision.allowed:
            self.allowed.append((key, begun, time.monotonic()))
        self.denied += not decision.allowed

    async def short_runs(self):
        """Takes and frees a slot again and again, also while its answer may be lost."""
        while not self.over.is_set():
            begun = time.monotonic()
            try:
                async with self.limiter.run("short", tier=RUNS):
                    await asyncio.sleep(0.05)
            except Undecided:
                self.failed.append(("short", begun))


async def long_run(limiter, started, over):
    async with limiter.run("long", tier=RUNS, ttl=8) as lease:
        started.release()
        await over.wait()
        assert not lease.lost.done()


def test_rolling_restart(nodes):
    async def main():
        async with client(nodes, timeout=TIMEOUT) as limiter, asyncio.TaskGroup() as tasks:
            traffic = Traffic(limiter)
            started = asyncio.Semaphore(0)
            runs = [tasks.create_task(long_run(limiter, started, traffic.over)) for _ in range(10)]
            for _ in runs:
                await started.acquire()
            tasks.create_task(traffic.send())
            tasks.create_task(traffic.short_runs())
            for node in nodes.nodes:
                await asyncio.to_thread(node.stop)
                node.start()
                await asyncio.to_thread(node.wait_until_ready)
            await asyncio.sleep(3)  # the last node gets its keys
            assert traffic.failed == []
            hung_at = time.monotonic()
            nodes.nodes[0].hang()
            await asyncio.sleep(6)
            nodes.nodes[0].wake()
            await asyncio.sleep(3)
            traffic.over.set()
            return traffic, hung_at

    try:
        traffic, hung_at = asyncio.run(main())
    finally:
        nodes.nodes[0].wake()
    late = [(key, begun - hung_at) for key, begun in traffic.failed if not -TIMEOUT < begun - hung_at < 2]
    assert late == [], "seconds after the node hung"
    assert len({key for key, _ in traffic.failed}) < KEYS  # those of the other nodes never fail
    assert traffic.denied > 0
    kept = Counter(key for key, begun, answered in traffic.allowed if answered < hung_at - UNSENT or begun > hung_at)
    assert max(kept.values()) <= LIMIT
    limiter = SyncSluice(nodes.target, timeout=TIMEOUT)
    assert [slots_taken(limiter, key, 10) for key in ("long", "short")] == [0, 0]
    print(f"{len(traffic.allowed)} allowed, {traffic.denied} denied, {len(traffic.failed)} failed")
