"""Runs the recipes of docs/code.md against a real node, with the tiers that the page gives."""

import contextlib
import re
import threading
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from cluster import Cluster, new_key

from sluice import LimitReached, SyncSluice

PAGE = (Path(__file__).parents[3] / "docs" / "code.md").read_text()
TIERS = re.findall("Add a tier such as `(.*?)`", PAGE)
POLICY = "default_tier: free\ntiers: {free: {windows: [{limit: 1}]}, " + ", ".join(TIERS) + "}\n"


def run_recipe(heading: str, **names: object) -> None:
    code = re.search(f"(?s)\n## {heading}\n.*?```python\n(.*?)```", PAGE)[1]
    exec(code, {"time": time, "LimitReached": LimitReached, **names})


def throttle(limiter: SyncSluice, call: Callable[[], object]) -> None:
    run_recipe("Throttle outgoing calls", limiter=limiter, call_vendor=call)


def log_in(limiter: SyncSluice, name: str, verify: Callable[[], bool]) -> str:
    """Returns the reason if the attempt was denied, and otherwise "verified"."""
    try:
        names = {"normalized_name": name, "password": "", "verify_password": lambda *_: verify()}
        run_recipe("Count failed logins", limiter=limiter, **names)
    except LimitReached as denial:
        return denial.decision.reason
    return "verified"


@contextlib.contextmanager
def connected(folder: Path, policy: str) -> Generator[SyncSluice]:
    cluster = Cluster(folder, 1, policy=policy)
    try:
        cluster.start()
        with contextlib.closing(SyncSluice(cluster.target, timeout=10)) as limiter:
            yield limiter
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def limiter(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SyncSluice]:
    with connected(tmp_path_factory.mktemp("recipes"), POLICY) as limiter:
        yield limiter


def test_workers_stay_under_the_limit(limiter: SyncSluice) -> None:
    start, calls = time.monotonic(), []
    with ThreadPoolExecutor(8) as workers:
        list(workers.map(lambda _: throttle(limiter, lambda: calls.append(time.monotonic() - start)), range(27)))
    assert len(calls) == 27
    assert all(at >= i // 9 for i, at in enumerate(sorted(calls)))


def test_only_failed_logins_count(limiter: SyncSluice) -> None:
    name = new_key()
    for _ in range(5):
        assert [log_in(limiter, name, lambda: True) for _ in range(3)] == ["verified"] * 3
        assert log_in(limiter, name, lambda: False) == "verified"
    assert log_in(limiter, name, lambda: True) == "rate_limited"


def test_parallel_logins_share_the_limit(limiter: SyncSluice) -> None:
    name, others_denied = new_key(), threading.Event()

    def verify_slowly() -> bool:
        others_denied.wait(60)
        return False

    with ThreadPoolExecutor(20) as pool:
        attempts = as_completed([pool.submit(log_in, limiter, name, verify_slowly) for _ in range(20)])
        first = [next(attempts).result() for _ in range(15)]
        others_denied.set()
        assert first + [attempt.result() for attempt in attempts] == ["rate_limited"] * 15 + ["verified"] * 5
    assert log_in(limiter, name, lambda: True) == "rate_limited"


class NoKeys(BaseHTTPRequestHandler):
    """A lookup endpoint that knows no key."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"keys": {}}')


@pytest.fixture
def lookup_url() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), NoKeys) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize("setting", ["require_known_keys: true", "key_lookup: {url: 'URL'}"])
def test_rejecting_unknown_keys_denies_both_recipes(tmp_path: Path, lookup_url: str, setting: str) -> None:
    listed = f"keys: [{{sha256: {'a' * 64}}}]\n"
    with connected(tmp_path, POLICY + listed + setting.replace("URL", lookup_url)) as limiter:
        assert log_in(limiter, "alice", lambda: True) == "key_unknown"
        with pytest.raises(LimitReached):
            throttle(limiter, pytest.fail)


def test_both_recipes_work_with_lookup_prefixes(tmp_path: Path, lookup_url: str) -> None:
    with connected(tmp_path, POLICY + f"key_lookup: {{url: '{lookup_url}', prefixes: [sk_live_]}}") as limiter:
        assert log_in(limiter, "alice", lambda: True) == "verified"
        throttle(limiter, lambda: None)
