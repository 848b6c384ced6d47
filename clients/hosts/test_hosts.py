"""Runs a small application in each server and job queue that the clients' READMEs name.

Every application serves the same routes, with the API key in the header X-Api-Key:

    /check  counts a request.
    /run    holds a slot, creates the file $FOLDER/KEY.began, and ends once $FOLDER/KEY.end exists.

A job queue has a web server in front, which submits a job and responds with its result.
"""

import contextlib
import json
import os
import signal
import subprocess
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from cluster import Cluster, free_address, new_key, wait_until
from runtimes import OLDEST_FOLDER


@dataclass(frozen=True)
class Host:
    name: str
    language: str
    #: The shell's commands that start the host. It gets SIGTERM, and the one in `front` doesn't.
    command: str
    front: str = ""
    build: str = ""
    exit_codes: tuple[int, ...] = (0,)
    is_quick: bool = False  # it runs without --all too


def gunicorn(name, flags, env="", app="shop", is_quick=False):
    command = f"env {env} gunicorn {app} --bind 127.0.0.1:$PORT --workers 2 {flags}"
    return Host(f"gunicorn-{name}", "python", command, is_quick=is_quick)


def uwsgi(name, flags, env="", is_quick=False):
    command = (
        f"env {env} pyuwsgi --http-socket 127.0.0.1:$PORT --module shop --need-app --master --processes 2 {flags} "
        "--enable-threads --hook-master-start 'unix_signal:15 gracefully_kill_them_all'"
    )
    return Host(f"uwsgi-{name}", "python", command, is_quick=is_quick)


HOSTS = [
    gunicorn("sync", ""),
    gunicorn("sync-preload", "--preload"),
    gunicorn("threads", "--threads 4"),
    gunicorn("threads-preload", "--threads 4 --preload"),
    gunicorn("threads-opentelemetry", "--threads 4", "TRACES=1", is_quick=True),
    gunicorn("gevent", "--worker-class gevent", app="green"),
    gunicorn("gevent-preload", "--worker-class gevent --preload", app="green", is_quick=True),
    uwsgi("lazy-apps", "--lazy-apps"),
    uwsgi("prefork", "", is_quick=True),
    Host("uvicorn", "python", "uvicorn api:app --host 127.0.0.1 --port $PORT --workers 2"),
    Host("celery", "python", "celery --app jobs worker --concurrency 2", front="python jobs.py"),
    Host("cluster", "node", "node cluster.js", is_quick=True),
    Host("bullmq", "node", "node jobs.js worker", front="node jobs.js front"),
    Host("jest", "node", "jest --runInBand --detectOpenHandles serve.test.js"),
    Host("next", "node", "next start next -H 127.0.0.1", build="next build next", exit_codes=(0, 143)),
]


class App:
    def __init__(self, process, port, folder):
        self.process = process
        self.folder = folder
        self._port = port

    def get(self, path, key):
        """Returns the status, or None if there is no response."""
        request = urllib.request.Request(f"http://127.0.0.1:{self._port}{path}", headers={"X-Api-Key": key})
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return response.status
        except urllib.error.HTTPError as error:
            return error.code
        except OSError:
            return None

    @contextlib.contextmanager
    def running(self, key):
        """Keeps a run going until the block ends, and checks that its request succeeds."""
        with ThreadPoolExecutor() as threads:
            status = threads.submit(self.get, "/run", key)
            try:
                wait_until(lambda: status.done() or (self.folder / f"{key}.began").exists(), "the run does not begin")
                yield
            finally:
                (self.folder / f"{key}.end").touch()
        assert status.result() == 200

    def log(self):
        return (self.folder / "log").read_text()


@pytest.fixture
def start(installed, row, nodes, tmp_path, request):
    """Returns a function that starts the row's host."""
    apps, env = installed
    port = free_address().partition(":")[2]
    env = {**env, "SLUICE": nodes.target, "PORT": port, "FOLDER": str(tmp_path), "HOME": str(tmp_path)}
    if row.front:
        env["REDIS_PORT"] = request.getfixturevalue("redis_port")
    processes = []

    def spawn(command):
        with open(tmp_path / "log", "ab") as log:
            options = {"cwd": apps, "env": env, "stdout": log, "stderr": log, "start_new_session": True}
            processes.append(subprocess.Popen(f"exec {command}", shell=True, **options))
        return processes[-1]

    def start():
        assert not row.build or spawn(row.build).wait() == 0
        app = App(spawn(row.command), port, tmp_path)
        if row.front:
            spawn(row.front)
        wait_until(lambda: app.process.poll() is not None or app.get("/check", new_key()), "the host does not start")
        return app

    yield start
    for process in processes:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
    if processes:
        print((tmp_path / "log").read_text())


def calls(nodes, *methods):
    return sum(node.count(f'sluice_calls_total{{code="OK",method="{method}"}}') for node in nodes for method in methods)


def wait_for_renewal(nodes):
    before = calls(nodes.nodes, "Renew")
    wait_until(lambda: calls(nodes.nodes, "Renew") > before, "the lease is not renewed")


def has_free_slot(nodes, key):
    body = json.dumps({"key": key, "run_id": "of the test", "ttl_ms": 1000}).encode()
    request = urllib.request.Request(f"http://{nodes.nodes[1].http}/v1/acquire", body)
    request.add_header("Content-Type", "application/json")
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response).get("granted", False)


def check_limit(app):
    key = new_key()
    assert [app.get("/check", key) for _ in range(8)] == [200] * 5 + [429] * 3


def check_run(app, nodes):
    key = new_key()
    with app.running(key):
        assert app.get("/run", key) == 429
        wait_for_renewal(nodes)
    assert has_free_slot(nodes, key)


def check_restart(app, node):
    node.stop()
    try:
        check_limit(app)
    finally:
        node.start()
        node.wait_until_ready()

    def calls_the_node():
        assert app.get("/check", new_key()) == 200
        return calls([node], "Check", "CheckBatch", "CheckStream") > 0

    wait_until(calls_the_node, "the restarted node gets no calls")


def check_graceful_stop(app, nodes, exit_codes):
    key = new_key()
    with app.running(key):
        app.process.terminate()
        wait_for_renewal(nodes)
    assert app.process.wait(60) in exit_codes
    assert has_free_slot(nodes, key)


@pytest.mark.rows(*HOSTS)
def test_an_application(start, row, nodes):
    app = start()
    check_limit(app)
    check_run(app, nodes)
    check_restart(app, nodes.nodes[0])
    check_graceful_stop(app, nodes, row.exit_codes)
    for problem in ("Traceback", "Exception in thread", "RuntimeWarning", "DeprecationWarning", "open handle"):
        assert problem not in app.log()


# These fail open, which must not hide the mistake.
MISTAKES = {
    uwsgi("check-before-the-fork", "", "FAIL=open CHECKS_EARLY=1", is_quick=True): "set lazy-apps = true",
    gunicorn("gevent-without-init", "-k gevent", "FAIL=open CONNECTS_LATER=1", is_quick=True): "init_gevent()",
    Host(
        "next-bundled", "node", "env FAIL=open next start next -H 127.0.0.1", build="env BUNDLES=1 next build next"
    ): "serverExternalPackages",
}


@pytest.mark.rows(*MISTAKES)
def test_a_host_in_which_the_client_cannot_work_names_the_fix(start, row):
    app = start()
    assert app.process.poll() or app.get("/check", new_key()) == 500
    wait_until(lambda: MISTAKES[row] in app.log(), "the log does not name the fix")


@pytest.mark.rows(Host("gevent", "python", "python gevent_threads.py", is_quick=True))
def test_the_client_leaves_gevents_threads_to_the_application(installed, row, nodes):
    apps, env = installed
    subprocess.run(row.command.split(), cwd=apps, env={**env, "SLUICE": nodes.target}, check=True, timeout=120)


@pytest.mark.rows(Host("gevent-oldest-dependencies", "python", "python gevent_reconnects.py", is_quick=True))
def test_the_client_reconnects_after_a_goaway_without_any_call(installed, row, tmp_path):
    apps, env = installed
    cluster = Cluster(tmp_path, 1, ["--max-connection-age", "1s"])
    env = {**env, "SLUICE": cluster.target, "PYTHONPATH": str(apps / OLDEST_FOLDER)}
    env["GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS"] = "0"  # so that grpcio's timer can't finish a handshake
    try:
        cluster.start()
        subprocess.run(row.command.split(), cwd=apps, env=env, check=True, timeout=120)
    finally:
        cluster.stop()
