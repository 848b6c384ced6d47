from collections.abc import Iterator

import pytest
from cluster import Cluster


@pytest.fixture(scope="session")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three nodes that answer, for all tests. Whoever stops or freezes one starts it again."""
    cluster = Cluster(tmp_path_factory.mktemp("nodes"))
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()
