"""The client leaves alone what belongs to the application's process, and survives what that does to it."""

import asyncio
import copy
import os
import pickle
import random
import subprocess
import sys

import anyio
import pytest
from cluster import new_key

from sluice import Decision, FakeSluice, FakeSyncSluice, LimitReached, Sluice, SyncSluice, Undecided, errors, refusal


def run_program(nodes, text, **variables):
    setup = "import os, signal, sys, time, sluice\nlimiter = sluice.SyncSluice(os.environ['SLUICE'], timeout=10)\n"
    environment = {**os.environ, "SLUICE": nodes.target, "KEY": new_key(), **variables}
    subprocess.run([sys.executable, "-c", setup + text], env=environment, check=True, timeout=120)


DENIAL = Decision(allowed=False, reason="rate_limited", retry_after=3.5)


@pytest.mark.parametrize(
    "error",
    [
        LimitReached(DENIAL, "request"),
        errors.PromptTooLarge(DENIAL, 900, 500),
        errors.SluiceError("text", "gone", "FAILED_PRECONDITION"),
        errors.Overloaded("text", "service_unavailable", "UNAVAILABLE"),
        errors.KeyBusy("text"),
        errors.AlreadyRunning("text", "conflict", "ALREADY_EXISTS"),
        errors.DeferredRequest(),
    ],
    ids=type,
)
def test_errors_can_be_pickled_and_copied(error):
    for other in (pickle.loads(pickle.dumps(error)), pickle.loads(pickle.dumps(error, 0)), copy.deepcopy(error)):
        assert (type(other), str(other), vars(other)) == (type(error), str(error), vars(error))


def test_a_seeded_job_does_not_look_like_a_retry(nodes):
    limiter, key = SyncSluice(nodes.target, timeout=10), new_key()
    random.seed(42)
    with limiter.run(key, run_id="job"):
        random.seed(42)
        with pytest.raises(errors.AlreadyRunning), limiter.run(key, run_id="job"):
            pass
    limiter.close()


def test_the_client_draws_none_of_the_applications_random_numbers():
    limiter, before = FakeSyncSluice(), random.getstate()
    with limiter.run("key"):
        limiter.down = True
    with pytest.raises(Undecided) as outage:
        limiter.check("key")
    refusal(outage.value)
    limiter.down = False
    limiter.close()
    assert random.getstate() == before


def test_the_client_changes_no_environment_variable_and_needs_no_event_loop(nodes):
    program = """
import asyncio
asyncio.new_event_loop = asyncio.get_event_loop = None
with limiter.run(os.environ["KEY"]):
    assert "GRPC_ENABLE_FORK_SUPPORT" not in os.environ
"""
    run_program(nodes, program)


INTERRUPTS = """
class TimeLimit(BaseException):
    pass

def interrupted(work, step):
    '''Raises an exception where a signal handler could: at the entry of the step-th function that work calls.'''
    def count(frame, event, _):
        nonlocal step
        step -= 1
        if step == 0:
            raise TimeLimit
    sys.settrace(count)
    try:
        work()
    except TimeLimit:
        pass
    finally:
        sys.settrace(None)
    return step <= 0

def wait_until(condition):
    while not condition():
        time.sleep(0.01)

key, tier = os.environ["KEY"], "=100000/1m;1"
limiter.ready()
engine = limiter._engines.get()
"""


def test_a_run_that_is_interrupted_at_any_point_keeps_no_slot(nodes):
    program = """
def run():
    with limiter.run(f"{key}-{step}", tier=tier, ttl=600):
        pass

step = 1
while interrupted(run, step):
    step += 1
assert step > 20
engine.background.wait(lambda: engine.background.run(sluice.tasks.sleep(0)))
wait_until(lambda: not engine.nodes.calls and engine.leases.idle() and not engine.queues._queues)
for step in range(step):
    run()
"""
    run_program(nodes, INTERRUPTS + program)


def test_a_check_that_is_interrupted_at_any_point_blocks_no_later_call(nodes):
    program = """
def check():
    assert limiter.check(key, tier=tier).allowed

def is_blocking():
    check()
    cluster = engine.nodes.members.cluster
    leader = engine.nodes.leader(engine.nodes.route(key, tier).partition) if len(cluster.members) == 3 else None
    return leader is not None and leader.is_quick

for step in range(1, 150):
    wait_until(is_blocking)
    is_interrupted = interrupted(check, step)
    with limiter.run(key, tier=tier):  # the client's own thread uses the same channel
        pass
assert not is_interrupted
wait_until(lambda: not engine.nodes.calls and engine.leases.idle() and not engine.queues._queues)
"""
    run_program(nodes, INTERRUPTS + program)


def test_an_exception_from_a_signal_handler_is_never_swallowed(nodes):
    program = """
def raise_after_conversion(frame, event, function):
    if event == "c_return" and function.__name__ in ("SerializeToString", "FromString"):
        raise KeyError

sys.setprofile(raise_after_conversion)
try:
    sluice.blocking._try(sluice.jobs.Check(engine, [sluice.jobs.pb.CheckRequest(key=key)], ""), engine.nodes.all[0])
    raise AssertionError
except KeyError:
    pass
"""
    run_program(nodes, INTERRUPTS + program)


def test_a_child_of_a_process_whose_check_was_interrupted_names_the_fix(nodes):
    program = """
def interrupt(*_, **__):
    raise TimeLimit

sluice.node.Node.ask_and_wait = interrupt
while not engine.has_leaked_call:
    interrupted(lambda: limiter.check(key, tier=tier), -1)
limiter.close()
if (child := os.fork()) == 0:
    try:
        limiter.check(key)
    except sluice.SluiceError as error:
        sys.exit(0 if "spawn" in str(error) else 1)
    sys.exit(1)
assert os.waitpid(child, 0)[1] == 0
"""
    run_program(nodes, INTERRUPTS + program)


def test_no_thread_stays_after_a_fork_has_ended_the_connections(nodes):
    program = """
with limiter.run(key, tier=tier, ttl=600):
    pass
if os.fork() == 0:
    os._exit(0)
wait_until(lambda: len(sys._current_frames()) == 1)
"""
    run_program(nodes, INTERRUPTS + program)


def test_a_child_that_leaves_its_parents_run_neither_hangs_nor_frees_the_slot(nodes):
    program = """
with limiter.run(os.environ["KEY"], tier="=100/1m;1") as lease:
    if (child := os.fork()) == 0:
        signal.alarm(60)
        try:
            lease.detach()
        except sluice.SluiceError as error:
            sys.exit(0 if "parent process" in str(error) else 1)
    assert os.waitpid(child, 0)[1] == 0
    try:
        with limiter.run(os.environ["KEY"], tier="=100/1m;1"):
            raise AssertionError
    except sluice.LimitReached:
        pass
"""
    run_program(nodes, program)


def run_file(nodes, folder, text):
    """Runs a program from a file, which multiprocessing can import again. It must print no error or warning."""
    setup = "import multiprocessing, os, sys, threading, time, sluice\n"
    setup += "limiter = sluice.SyncSluice(os.environ['SLUICE'], timeout=10)\n"
    setup += "key, tier = os.environ['KEY'], '=100/1m;1'\n"
    (folder / "program.py").write_text(setup + text)
    environment = {**os.environ, "SLUICE": nodes.target, "KEY": new_key()}
    command = [sys.executable, "-W", "default", folder / "program.py"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120)
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.parametrize("client", ["limiter", "sluice.FakeSyncSluice(limit=100)"])
@pytest.mark.parametrize("method", ["forkserver", "spawn", "fork"])
def test_a_client_in_use_can_be_passed_to_a_new_process(nodes, tmp_path, method, client):
    program = f"""
def work(client):
    assert client.check(key, tier=tier).remaining == 98

if __name__ == "__main__":
    client = {client}
    client.check(key, tier=tier)
    child = multiprocessing.get_context({method!r}).Process(target=work, args=[client])
    child.start()
    child.join()
    assert child.exitcode == 0 and client.check(key, tier=tier)
"""
    run_file(nodes, tmp_path, program)


@pytest.mark.parametrize("method", ["forkserver", "spawn", "fork"])
def test_a_child_of_multiprocessing_frees_its_slots_when_it_exits(nodes, tmp_path, method):
    program = f"""
def hold(began):
    with limiter.run(key, tier=tier, ttl=600):
        began.set()
        time.sleep(600)

def work():
    began = threading.Event()
    threading.Thread(target=hold, args=[began], daemon=True).start()
    began.wait()

if __name__ == "__main__":
    child = multiprocessing.get_context({method!r}).Process(target=work)
    child.start()
    child.join()
    with limiter.run(key, tier=tier):
        pass
"""
    run_file(nodes, tmp_path, program)


def test_a_finalizer_can_close_the_client_at_exit(nodes, tmp_path):
    program = """
class Service:
    def __del__(self):
        self.limiter.close()

service = Service()
service.limiter = limiter
limiter.ready()
"""
    run_file(nodes, tmp_path, program)


def test_a_run_can_outlive_a_closed_client_until_exit(nodes, tmp_path):
    program = """
def stream():
    with limiter.run(key, tier=tier):
        yield

unfinished = stream()
next(unfinished)
limiter.close()
"""
    run_file(nodes, tmp_path, program)


def test_a_run_that_anyio_cancels_has_freed_its_slot_when_its_block_ends():
    limiter = FakeSluice()

    async def main():
        for _ in range(20):
            with anyio.CancelScope() as scope:
                async with limiter.run("key"):
                    scope.cancel()
                    await anyio.sleep_forever()
            assert scope.cancelled_caught and not limiter._memory._leases

    anyio.run(main)


@pytest.mark.parametrize("is_fake", [False, True])
def test_a_run_of_a_request_that_took_the_last_unit_starts(nodes, is_fake):
    limiter, key = FakeSluice(limit=1) if is_fake else Sluice(nodes.target, timeout=10), new_key()

    async def main():
        assert (await limiter.require(key, tier="=1/1h;1")).remaining == 0
        assert not await limiter.check(key, tier="=1/1h;1")
        async with limiter.run(key, tier="=1/1h;1", already_counted=True) as lease:
            assert lease.decision.decided
        with pytest.raises(LimitReached, match="rate_limited"):
            async with limiter.run(key, tier="=1/1h;1", cost=0):
                pass
        await limiter.close()

    asyncio.run(main())
