from collections.abc import Iterator

import pytest
from cluster import Cluster

from sluice.process import open_engines


@pytest.fixture(autouse=True)
def end_clients() -> Iterator[None]:
    """Ends the clients that a test leaves open. Otherwise their threads and reconnects slow down all later tests."""
    earlier = set(open_engines)
    yield
    for engine in set(open_engines) - earlier:
        engine.end().result()


@pytest.fixture(scope="session")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three nodes that answer, for all tests. Whoever stops or freezes one starts it again."""
    cluster = Cluster(tmp_path_factory.mktemp("nodes"))
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()
