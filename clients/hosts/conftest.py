import subprocess

import pytest
from cluster import Cluster, free_address
from runtimes import install

POLICY = """
default_tier: free
tiers:
  free: {windows: [{limit: 5, per: 1h}], concurrent: 1}
"""


def pytest_addoption(parser):
    parser.addoption("--all", action="store_true", help="use every host")


def pytest_generate_tests(metafunc):
    """Runs each row of a test's `rows` marker. Without --all, it runs only the quick rows."""
    wants_all = metafunc.config.getoption("--all")
    rows = [row for row in metafunc.definition.get_closest_marker("rows").args if wants_all or row.is_quick]
    metafunc.parametrize("row", rows, ids=lambda row: f"{row.language}-{row.name}")


def pytest_configure(config):
    config.addinivalue_line("markers", "rows(*rows): the table of a test")


@pytest.fixture
def installed(request, row):
    return install(row.language, request.config.getoption("--all"))


@pytest.fixture(scope="session")
def nodes(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("nodes"), more=["--set-aside=false"], policy=POLICY)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="session")
def redis_port(tmp_path_factory):
    port = free_address().partition(":")[2]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", port, "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path_factory.mktemp("redis"), stdout=subprocess.DEVNULL) as server:
        yield port
        server.terminate()
