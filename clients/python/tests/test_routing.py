"""Calls go to the leaders of real nodes, also when the cluster changes and connections get old."""

import asyncio
import hashlib
import random
import time

import pytest
import trustme
from cluster import POLICY, Cluster, new_key, wait_until

from sluice import TLS, Sluice, SyncSluice
from sluice.members import _expected_name
from sluice.routes import Routes
from sluice.siphash import siphash, siphash_all
from sluice.v1 import rate_limiter_pb2 as pb

MEMBERS = [f"member-{i}" for i in range(30)]  # keys that have only their organization's limits
LISTED = "  - {sha256: '%s', organization: of-%s, tier: '@organization'}"
WITH_ORGANIZATIONS = "\n".join(
    [POLICY, "organizations:"]
    + [f"  of-{key}: {{tier: jobs}}" for key in MEMBERS]
    + ["keys:"]
    + [LISTED % (hashlib.sha256(key.encode()).hexdigest(), key) for key in MEMBERS]
)


def test_siphash_has_the_values_of_its_specification():
    k0, k1 = int.from_bytes(bytes(range(8)), "little"), int.from_bytes(bytes(range(8, 16)), "little")
    assert [siphash(k0, k1, bytes(range(size))) for size in (0, 15)] == [0x726FDB47DD0E0E31, 0xA129CA6149BE45E5]


def test_many_hashes_at_once_equal_single_ones():
    rng = random.Random(1)
    messages = [rng.choice([rng.randbytes(size), b"\xff" * size]) for size in [*range(257)] * 3]
    for k0, k1 in [(rng.getrandbits(64), rng.getrandbits(64)), (2**64 - 1, 2**64 - 1)]:
        assert siphash_all(k0, k1, messages) == [siphash(k0, k1, message) for message in messages]


def test_the_cache_keeps_nearly_all_corrections_and_ignores_impossible_ones():
    routes, wanted = Routes(bytes(16), 1021), {f"key-{i}": i % 1021 for i in range(20_000)}
    for key, partition in wanted.items():
        routes.find(key, "").learn(pb.Decision(partition=partition))
    found = routes.find_all([(key, "") for key in wanted])
    assert sum(route.partition != partition for route, partition in zip(found, wanted.values())) < 20
    before = routes.find("other", "").partition
    routes.find("other", "").learn(pb.Decision(partition=1021))
    assert routes.find("other", "").partition == before


@pytest.mark.parametrize(
    ("member", "seed", "name"),
    [
        ("10.0.0.2:7070", "sluice.svc:7070", "sluice.svc"),
        ("[fd00::2]:7070", "dns:///sluice.svc", "sluice.svc"),
        ("10.0.0.2:7070", "10.0.0.1:7070", ""),
        ("[fd00::2]:7070", "ipv6:[fd00::1]:7070", ""),
        ("b:7070", "a:7070", ""),
    ],
)
def test_the_name_in_the_certificate_of_a_member(member, seed, name):
    assert _expected_name(member, seed) == name


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("routing"), more=["--set-aside=false"], policy=WITH_ORGANIZATIONS)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()


def until_nothing_is_forwarded(nodes, calls):
    """Partitions may still be moving, and a busy machine may cause a second try."""

    def is_direct():
        before = sum(node.count("sluice_forwards_total") for node in nodes)
        calls()
        return sum(node.count("sluice_forwards_total") for node in nodes) == before

    wait_until(is_direct, "calls are still forwarded")


def in_threads(target, keys, **options):
    limiter = SyncSluice(target, timeout=10, **options)
    return limiter.close, lambda: [limiter.require(key, tier=tier) for key, tier in keys()]


def in_tasks(target, keys):
    async def check_all():
        await asyncio.gather(*(limiter.require(key, tier=tier) for key, tier in keys()))

    limiter = Sluice(target, timeout=10)
    return lambda: asyncio.run(limiter.close()), lambda: asyncio.run(check_all())


def in_runs(target, keys):
    def run_all():
        for key, tier in keys():
            with limiter.run(key, tier=tier):
                pass

    limiter = SyncSluice(target, timeout=10)
    return limiter.close, run_all


def new_keys():
    return [(new_key() + "é" * i, "jobs") for i in range(30)]


def member_keys():
    return [(key, "") for key in MEMBERS]


def organizations():
    return [(f"of-{key}", "@organization") for key in MEMBERS]


@pytest.mark.parametrize("way", [in_threads, in_tasks, in_runs])
@pytest.mark.parametrize("keys", [new_keys, member_keys, organizations])
def test_a_client_that_knows_one_node_calls_each_leader(cluster, way, keys):
    close, calls = way(cluster.nodes[0].grpc, keys)
    until_nothing_is_forwarded(cluster.nodes, calls)
    close()


def test_a_client_follows_the_members_with_the_name_and_token_of_its_target(tmp_path):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    authority.issue_cert("localhost").private_key_and_cert_chain_pem.write_to_path(tmp_path / "node.pem")
    (tmp_path / "tokens").write_text("0123456789abcdef\n")
    files = {"--tls-cert": "node.pem", "--tls-key": "node.pem", "--grpc-token-file": "tokens"}
    cluster = Cluster(tmp_path, more=[part for flag, name in files.items() for part in (flag, str(tmp_path / name))])
    first, second, added = cluster.nodes
    try:
        for node in (first, second):
            node.start()
        for node in (first, second):
            node.wait_until_ready()
        target = first.grpc.replace("127.0.0.1", "localhost")
        close, calls = in_threads(target, new_keys, tls=TLS(tmp_path / "ca.pem"), token_file=tmp_path / "tokens")
        until_nothing_is_forwarded([first, second], calls)
        added.start()
        added.wait_until_ready()
        first.stop()
        until_nothing_is_forwarded([second, added], calls)
        assert added.count('sluice_calls_total{code="OK",method="Check"}') > 0
        close()
    finally:
        cluster.stop()


@pytest.mark.parametrize("way", [in_threads, in_tasks, in_runs])
def test_no_call_fails_or_counts_twice_when_connections_get_old(tmp_path, way):
    cluster = Cluster(tmp_path, 1, ["--max-connection-age", "1s"])
    try:
        cluster.start()
        close, calls = way(cluster.target, lambda: [("key", "jobs")] * 5)
        rounds, end = 0, time.monotonic() + 3.5
        while time.monotonic() < end and rounds < 10_000:
            calls()
            rounds += 1
        close()
        reader = SyncSluice(cluster.target, timeout=10)
        assert reader.check("key", tier="jobs", cost=0).remaining == 100_000 - 5 * rounds
        reader.close()
    finally:
        cluster.stop()
