"""Gateways with the files of docs/ai.md, and the customers who call them."""

import hashlib
import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

import anthropic
import httpx2
import openai
from cluster import Cluster, free_address, wait_until

from fake_model import JSON

PAGE = Path(__file__).parents[2] / "docs" / "ai.md"
PATIENCE = 30  # seconds after which a test gives up waiting
PROVIDER_KEY = "the-providers-key"
KEYS = [f"sk_live_customer{i}" for i in range(200)]
BUSY_KEY = "sk_live_busy"  # only its tokens limit it
BRIEF_KEY = "sk_live_brief"  # its tokens count for 8 s
HTTP = httpx2.Client(timeout=PATIENCE, trust_env=False)  # one for all, as a new one takes 60 ms of processor time


def file_of_page(name: str) -> str:
    """Returns the page's block of YAML whose first line is a comment with the name."""
    [text] = re.findall(rf"^```yaml\n(# {re.escape(name)}\n.*?)^```$", PAGE.read_text(), re.M | re.S)
    return str(text)


def policy() -> str:
    """Returns the page's policy, with the tests' keys at the end of its list."""

    def entry(key: str, more: str = "") -> str:
        return f"  - {{sha256: {hashlib.sha256(key.encode()).hexdigest()}{more}}}\n"

    busy = entry(BUSY_KEY, ", windows: [{limit: 100000}], concurrent: 100")
    brief = entry(BRIEF_KEY, ", meters: {tokens: [{limit: 100000, per: 8s}]}")
    return file_of_page("policy.yaml") + "".join(map(entry, KEYS)) + busy + brief


class Gateway:
    """A running sluice gateway. Its file is the page's, and `more` after that."""

    def __init__(self, folder: Path, upstream: str, limiter: str, more: str) -> None:
        (folder / "policy.yaml").write_text(policy())
        (folder / "provider.key").write_text(PROVIDER_KEY + "\n")
        (folder / "gateway.yaml").write_text(
            f"{file_of_page('gateway.yaml')}{more}upstream_key_file: provider.key\nlimiter: [{limiter}]\n"
        )
        listen, self.admin = free_address(), free_address()
        self.url, self.log = f"http://{listen}", folder / "gateway.log"
        command = [os.environ["SLUICE_BINARY"], "gateway", "--upstream", upstream, "--config", "gateway.yaml"]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                [*command, "--listen", listen, "--admin", self.admin], cwd=folder, stdout=log, stderr=log
            )

    def wait_until_ready(self, has_node: bool) -> None:
        """Without a node, a gateway never becomes ready, so this waits only until it responds."""

        def is_ready() -> bool:
            assert self.process.poll() is None, self.log.read_text()
            try:
                return HTTP.get(f"http://{self.admin}/{'readyz' if has_node else 'livez'}").is_success
            except httpx2.ConnectError:
                return False

        wait_until(is_ready, f"the gateway is not ready: see {self.log}")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


@dataclass(frozen=True)
class Used:
    """What the nodes count for a key."""

    requests: int
    tokens: int


class Customer:
    """A key, with the clients of both providers. They repeat no request."""

    def __init__(self, key: str, gateway: Gateway, nodes: Cluster) -> None:
        self.key, self.nodes = key, nodes
        self.openai = openai.OpenAI(api_key=key, base_url=f"{gateway.url}/v1", max_retries=0, http_client=HTTP)
        self.anthropic = anthropic.Anthropic(api_key=key, base_url=gateway.url, max_retries=0, http_client=HTTP)

    def _look(self) -> JSON:
        """Asks for a run with more tokens than any window has. The denial takes nothing, and has all numbers."""
        run = {"key": self.key, "run_id": "look", "ttl_ms": 1000, "request_cost": 1, "meters": {"tokens": 10**9}}
        return dict(HTTP.post(f"http://{self.nodes.nodes[0].http}/v1/acquire", json=run).json())

    def counted(self) -> Used:
        """Returns what counts now, reservations included."""
        decision = self._look()["decision"]
        return Used(decision["windows"][0]["used"], decision["meters"]["tokens"]["windows"][-1]["used"])

    def used(self) -> Used:
        """Waits until the key's runs are settled, and returns what counts then."""
        wait_until(lambda: self._look()["in_use"] == 0, "a run is not released")
        return self.counted()
