import subprocess

import pytest
from cluster import Cluster, free_address
from runtimes import RUNTIMES, install

POLICY = """
default_tier: free
tiers:
  free: {windows: [{limit: 5, per: 1h}], concurrent: 1}
"""


def pytest_addoption(parser):
    parser.addoption("--all", action="store_true", help="use every host, and the oldest and newest runtimes")


def pytest_generate_tests(metafunc):
    """Runs each row of a test's `rows` marker with the runtimes of its language."""
    wants_all = metafunc.config.getoption("--all")
    cases = [
        pytest.param(runtime, row, id=f"{runtime}-{row.name}")
        for runtime in RUNTIMES
        for row in metafunc.definition.get_closest_marker("rows").args
        if row.language == runtime.language and bool(runtime.version) == wants_all and (wants_all or row.is_quick)
    ]
    metafunc.parametrize(("installed", "row"), cases, indirect=["installed"])


def pytest_configure(config):
    config.addinivalue_line("markers", "rows(*rows): the table of a test")


@pytest.fixture
def installed(request):
    return install(request.param)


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
