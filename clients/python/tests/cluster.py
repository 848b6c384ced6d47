"""Real nodes for the tests, on loopback. SLUICE_BINARY is the program that make has built."""

import contextlib
import itertools
import os
import signal
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

POLICY = """
default_tier: free
tiers:
  free: {windows: [{limit: 10, per: 1m}], concurrent: 2, meters: &unmetered {tokens: unlimited, search: unlimited}}
  jobs: {windows: [{limit: 100000, per: 1m}], concurrent: 100, meters: *unmetered}
  wide: {windows: [{limit: 100000, per: 1m}], concurrent: none, meters: *unmetered}
  metered: {concurrent: unlimited, meters: {tokens: [{limit: 50, per: 1h}], search: none}}
  ai:
    windows: [{limit: 60, per: 1m}]
    concurrent: 2
    meters: {tokens: [{limit: 10000, per: 1h}], search: [{limit: 1, per: 1m}]}
call_limits: {}
"""


class Node:
    """One node. Its ports stay the same when it starts again."""

    def __init__(self, folder: Path, name: str, gossip: str, members: str, more: list[str]) -> None:
        self.name = name
        self.folder = folder
        self.grpc, self.http, self.peer, self.admin = (free_address() for _ in range(4))
        arguments = ["serve", "--name", name, "--join", members, "--bootstrap-after", "2s"]
        arguments += ["--policy", str(folder / "policy.yaml"), "--key-file", str(folder / "key")]
        arguments += ["--grpc", self.grpc, "--http", self.http, "--gossip", gossip]
        arguments += ["--peer", self.peer, "--admin", self.admin, *more]
        self._command = [os.environ["SLUICE_BINARY"], *arguments]
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with open(self.folder / f"{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(self._command, stdout=log, stderr=log)

    def wait_until_ready(self) -> None:
        wait_until(lambda: self._is_ready(), f"{self.name} is not ready: see {self.folder}")

    def _is_ready(self) -> bool:
        try:
            return urllib.request.urlopen(f"http://{self.admin}/readyz", timeout=1).status == 200
        except OSError:
            return False

    def count(self, metric: str) -> float:
        """Returns the sum of the series whose names and labels begin like this."""
        lines = urllib.request.urlopen(f"http://{self.admin}/metrics", timeout=30).read().decode().splitlines()
        return sum(float(line.rpartition(" ")[2]) for line in lines if line.startswith(metric))

    def hang(self) -> None:
        """Freezes the node, and waits for that. Its threads can still serve calls just after the signal is sent."""
        self._signal(signal.SIGSTOP)
        if self.process is not None and self.process.returncode is None:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def wake(self) -> None:
        self._signal(signal.SIGCONT)

    def stop(self) -> None:
        """Ends the node as an upgrade does, and waits for that."""
        if self.process is not None:
            self.wake()
            self._signal(signal.SIGTERM)
            self.process.wait(60)
            self.process = None

    def _signal(self, number: int) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(number)


class Cluster:
    """Three nodes that are one limiter. `more` are further arguments of sluice serve."""

    def __init__(self, folder: Path, size: int = 3, more: list[str] | None = None, policy: str = POLICY) -> None:
        (folder / "policy.yaml").write_text(policy)
        (folder / "key").write_text("a secret of the tests, for this cluster\n")
        gossip = [free_address() for _ in range(size)]
        self.nodes = [Node(folder, f"node-{i}", own, ",".join(gossip), more or []) for i, own in enumerate(gossip)]
        self.target = ",".join(node.grpc for node in self.nodes)

    def start(self) -> None:
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            node.wait_until_ready()

    def stop(self) -> None:
        for node in self.nodes:
            node.stop()


def _own_ports() -> Iterator[int]:
    """Yields ports that nothing else takes before the caller uses them.

    They are below the range from which the system assigns ports. Test processes that run at the same time
    share them out in blocks: a block belongs to the process that listens on its first port.
    """
    with contextlib.ExitStack() as claims:
        for first in range(11_000, 20_000, 100):
            try:
                claims.enter_context(socket.create_server(("127.0.0.1", first)))
            except OSError:
                continue
            yield from range(first + 1, first + 100)


_ports = _own_ports()


def free_address() -> str:
    """Returns an address of loopback whose port is free for TCP and UDP, and that no other call has returned."""
    for port in _ports:
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp, contextlib.suppress(OSError):
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
            return f"127.0.0.1:{port}"
    raise AssertionError("no port from 11000 to 19999 is free")


_keys = itertools.count()


def new_key() -> str:
    """Returns a key that no other test of this run has used."""
    return f"unused-key-{next(_keys)}"


def wait_until(condition: object, problem: str) -> None:
    """Polls the condition. Fails with the problem after a minute, which only a hanging test reaches."""
    end = time.monotonic() + 60
    while not condition():  # type: ignore[operator]
        if time.monotonic() > end:
            raise AssertionError(problem)
        time.sleep(0.02)
