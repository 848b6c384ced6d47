import os
import threading
from collections.abc import Callable, Iterator

import pytest
from cluster import Cluster

from fake_model import FakeModel
from rig import KEYS, Customer, Gateway, policy

# The clients would send a developer's own settings along.
for name in [name for name in os.environ if name.startswith(("OPENAI_", "ANTHROPIC_"))]:
    del os.environ[name]


@pytest.fixture(scope="session")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("nodes")
    cluster = Cluster(folder)
    (folder / "policy.yaml").write_text(policy())
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="session")
def fake() -> Iterator[FakeModel]:
    with FakeModel() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def start_gateway(
    tmp_path_factory: pytest.TempPathFactory, nodes: Cluster, fake: FakeModel
) -> Iterator[Callable[..., Gateway]]:
    """Starts gateways. They stand before the fake and ask the three nodes, unless the arguments name others."""
    started: list[Gateway] = []

    def start(more: str = "", upstream: str = fake.url, limiter: str = nodes.target, timeout: str = "5s") -> Gateway:
        more += f"timeout: {timeout}\n"
        started.append(Gateway(tmp_path_factory.mktemp("gateway"), upstream, limiter, more))
        started[-1].wait_until_ready(has_node=limiter == nodes.target)
        return started[-1]

    yield start
    for gateway in started:
        gateway.stop()


@pytest.fixture(scope="session")
def gateway(start_gateway: Callable[..., Gateway]) -> Gateway:
    return start_gateway()


@pytest.fixture(scope="session")
def customer_of(nodes: Cluster) -> Callable[[Gateway], Customer]:
    """Returns customers whose keys have used nothing."""
    keys = iter(KEYS)
    return lambda gateway: Customer(next(keys), gateway, nodes)


@pytest.fixture
def customer(customer_of: Callable[[Gateway], Customer], gateway: Gateway) -> Customer:
    return customer_of(gateway)
