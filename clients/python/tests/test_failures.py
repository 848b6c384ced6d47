"""What hand-written callers get wrong when something fails, before three real nodes."""

import asyncio
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from cluster import free_address, wait_until

from sluice import LimitReached, Sluice, SluiceError, SyncSluice, Undecided

EXAMPLES = Path(__file__).parents[1] / "examples"


@contextlib.asynccontextmanager
async def client(nodes, **options):
    limiter = Sluice(nodes.target, **options)
    await limiter.ready(30)
    try:
        yield limiter
    finally:
        await limiter.close()


def slots_taken(limiter, key, limit):
    """Returns how many of a key's slots are taken, by taking the others."""
    with contextlib.ExitStack() as held:
        for free in range(limit + 1):
            try:
                held.enter_context(limiter.run(key, tier=f"=100000/1m;{limit}"))
            except LimitReached:
                return limit - free
    raise AssertionError("a key got more slots than its limit")


def test_jobs_go_on_while_a_node_hangs(nodes):
    async def job(limiter, started):
        async with limiter.run("jobs", tier="=100000/1m;6", ttl=6) as lease:
            started.release()
            await asyncio.sleep(9)
            assert not lease.lost.done()

    async def main():
        started = asyncio.Semaphore(0)
        async with client(nodes, timeout=2) as limiter, asyncio.TaskGroup() as tasks:
            jobs = [tasks.create_task(job(limiter, started)) for _ in range(6)]
            for _ in jobs:
                await started.acquire()
            nodes.nodes[0].hang()
            await asyncio.sleep(4)
            nodes.nodes[0].wake()
            with pytest.raises(LimitReached):  # all six still have their slots
                async with limiter.run("jobs", tier="=100000/1m;6"):
                    pass

    try:
        asyncio.run(main())
    finally:
        nodes.nodes[0].wake()
    assert slots_taken(SyncSluice(nodes.target, timeout=2), "jobs", 6) == 0


def test_a_wrong_call_never_passes(nodes):
    limiter = SyncSluice(nodes.target, fail="open", timeout=2)
    limiter.ready()
    for wrong in ({"key": "k" * 300}, {"key": "k", "tier": "none of the policy"}, {"key": ""}):
        with pytest.raises(SluiceError) as error:
            limiter.check(**wrong)
        assert not isinstance(error.value, Undecided)


def test_answers_count_that_came_while_the_loop_was_blocked(nodes):
    async def main():
        async with client(nodes, fail="open", timeout=1) as limiter:
            checks = [asyncio.create_task(limiter.check("blocked", tier="=10/1m")) for _ in range(60)]
            await asyncio.sleep(0)  # all are sent
            time.sleep(2)
            return await asyncio.gather(*checks)

    decisions = asyncio.run(main())
    assert all(d.decided for d in decisions)
    assert 0 < sum(d.allowed for d in decisions) <= 10


def test_a_job_that_blocks_the_loop_keeps_its_slot(nodes):
    async def main():
        async with client(nodes, timeout=2) as limiter:
            async with limiter.run("blocking", tier="=100000/1m;1", ttl=1) as lease:
                time.sleep(4)
                assert not lease.lost.done()
                with pytest.raises(LimitReached):
                    async with limiter.run("blocking", tier="=100000/1m;1"):
                        pass

    asyncio.run(main())


def test_a_job_is_told_that_its_slot_is_lost(nodes):
    async def main():
        async with client(nodes, timeout=2) as limiter, client(nodes, timeout=2) as other:
            async with limiter.run("lost", ttl=1) as lease:
                async with other.attach(lease._slots[0].lease_id):
                    pass  # which ends the run
                reason = await asyncio.wait_for(lease.lost, 30)
                assert reason.status == "FAILED_PRECONDITION"

    asyncio.run(main())


def test_only_a_decision_ends_the_time_for_the_first_call(nodes):
    limiter = SyncSluice(nodes.target)
    engine = limiter._engines.get()
    engine.born = time.monotonic() + 1000  # its first second does not end during this test
    wait_until(lambda: all(node.answered_at for node in engine.nodes.all), "the nodes answer no probe")
    assert engine.deadline() > engine.born
    limiter.check("k")
    assert engine.deadline() < engine.born
    limiter.close()


def wait_for_takeover(survivors, keys):
    """Waits until these nodes decide every key. It has its own client, so no other client learns of the failure."""
    limiter = SyncSluice(",".join(node.grpc for node in survivors), timeout=2)

    def all_decided():
        try:
            return all(limiter.check(key, cost=0).decided for key in keys)
        except Undecided:
            return False

    with contextlib.closing(limiter):
        wait_until(all_decided, "the other nodes don't take over the keys")


def test_a_hung_node_is_passed_over(nodes):
    keys = [f"key-{i}" for i in range(60)]

    async def main():
        async with client(nodes, timeout=2) as limiter:
            nodes.nodes[1].hang()
            await asyncio.to_thread(wait_for_takeover, nodes.nodes[::2], keys)
            for key in keys:
                assert (await limiter.check(key)).decided

    try:
        asyncio.run(main())
    finally:
        nodes.nodes[1].wake()


def test_a_node_that_was_away_for_long_is_tried_each_second(nodes):
    address = free_address()
    limiter = SyncSluice(f"{nodes.target},{address}")
    limiter.ready()
    time.sleep(15)  # by default gRPC would now wait for 6 s, then for 10 s and so on
    host, port = address.split(":")
    with socket.create_server((host, int(port))) as listener:
        end = time.monotonic() + 12
        for _ in range(5):
            listener.settimeout(end - time.monotonic())
            listener.accept()[0].close()


def test_connected_again_when_all_nodes_are_back(nodes):
    limiter = SyncSluice(nodes.target, timeout=0.2)
    limiter.ready()
    nodes.stop()
    for _ in range(10):
        with pytest.raises(Undecided):
            limiter.check("k")
    nodes.start()

    def answers():
        with contextlib.suppress(Undecided):
            return limiter.check("k", cost=0).decided

    wait_until(answers, "the client has not connected again")


def test_the_first_program_of_the_readme(nodes):
    program = re.search("(?s)```python\n(.*?)```", (EXAMPLES.parent / "README.md").read_text())[1]
    program = program.replace("127.0.0.1:7070", nodes.target)
    out = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True).stdout
    assert out == "True 9 None\n"


def post(url, key="sk_live_abc"):
    """Returns the status of a POST."""
    request = urllib.request.Request(url, b"", {"Authorization": f"Bearer {key}"})
    try:
        return urllib.request.urlopen(request, timeout=30).status
    except urllib.error.HTTPError as e:
        return e.code


@contextlib.contextmanager
def served(nodes, folder, *command):
    """Runs a server of the examples, until it has ended by SIGTERM. It waits long for a node, as tests are slow."""
    for name in ("fastapi_app.py", "flask_app.py"):
        (folder / name).write_text((EXAMPLES / name).read_text().replace('fail="open")', 'fail="open", timeout=2)'))
    address = free_address()
    host, port = address.split(":")
    command = [part.format(host=host, port=port) for part in command]
    server = subprocess.Popen([sys.executable, "-m", *command], cwd=folder, env={**os.environ, "SLUICE": nodes.target})
    try:
        wait_until(lambda: port_answers(address), "the example does not start")
        yield f"http://{address}", server
    finally:
        server.terminate()
        server.wait(60)


def port_answers(address):
    try:
        urllib.request.urlopen(f"http://{address}/health", timeout=5)
    except urllib.error.HTTPError:
        return True
    except OSError:
        return False
    return True


UVICORN = ["uvicorn", "--host", "{host}", "--port", "{port}", "fastapi_app:app"]
FLASK = ["flask", "--app", "flask_app", "run", "--host", "{host}", "--port", "{port}"]


@pytest.mark.parametrize("command", [UVICORN, FLASK], ids=["FastAPI", "Flask"])
def test_examples_have_a_client_that_was_made_at_import(nodes, tmp_path, command):
    key = f"sk_live_{command[0]}"
    with served(nodes, tmp_path, *command) as (url, _):
        assert post(f"{url}/reports/{key}", key="") == 401
        statuses = [post(f"{url}/reports/org_{command[0]}", key) for _ in range(11)]
    assert statuses == [200] * 10 + [429]


def test_sigterm_frees_the_slots(nodes):
    job = """
import os, signal, sys, time
from sluice import SyncSluice
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
limiter = SyncSluice(os.environ["SLUICE"], timeout=2)
with limiter.run("sigterm", tier="=100000/1m;1", ttl=600):
    print("running", flush=True)
    time.sleep(600)
"""
    environment = {**os.environ, "SLUICE": nodes.target}
    process = subprocess.Popen([sys.executable, "-c", job], stdout=subprocess.PIPE, env=environment)
    assert process.stdout.readline() == b"running\n"
    limiter = SyncSluice(nodes.target, timeout=2)
    assert slots_taken(limiter, "sigterm", 1) == 1
    process.send_signal(signal.SIGTERM)
    assert process.wait(60) == 0
    assert slots_taken(limiter, "sigterm", 1) == 0


def test_forked_processes(nodes):
    """They connect by themselves, also if the parent has asked. While it holds a slot they are told what to do."""
    program = """
import os, signal
from sluice import SluiceError, SyncSluice
limiter = SyncSluice(os.environ["SLUICE"], timeout=2)

def fork(work):
    child = os.fork()
    if child == 0:
        signal.alarm(30)
        work()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0

def ask():
    assert limiter.check("fork", tier="wide").allowed

def is_told():
    try:
        ask()
    except SluiceError as error:
        assert "spawn" in str(error)
    else:
        raise AssertionError

fork(ask)
for _ in range(3):
    ask()
    fork(ask)
with limiter.run("fork"):
    for _ in range(50):
        fork(is_told)
    ask()
"""
    environment = {**os.environ, "SLUICE": nodes.target}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True, timeout=120)
