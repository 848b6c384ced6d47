"""Which members the client connects to."""

import copy
import socket
import threading

import pytest
import trustme
from cluster import Cluster, wait_until
from played import PlayedCluster

from sluice import TLS, SyncSluice
from sluice.members import _Member
from sluice.v1.topology_pb2 import WatchResponse


@pytest.fixture
def played():
    cluster = PlayedCluster()
    yield cluster
    cluster.stop()


def members_after_refresh(limiter):
    """Returns the client's Members once all seeds have sent a topology, and it has dialed whatever it wants to."""
    engine, done = limiter._engines.get(), threading.Event()
    members = engine.nodes.members
    wait_until(lambda: all(seed.topology for seed in members._seeds), "no topology has come")
    engine.background.call_soon(lambda: (members.refresh(), done.set()))
    done.wait()
    return members


@pytest.mark.parametrize(
    ("target_only", "requires_tls", "connections"),
    [(False, None, 3), (False, False, 3), (False, True, 1), (True, None, 1)],
)
def test_members_are_not_dialed_from_behind_a_proxy(played, target_only, requires_tls, connections):
    if requires_tls is not None:
        played.topology.requires_tls = requires_tls
    limiter = SyncSluice(played.nodes[0].address, timeout=10, target_only=target_only)
    assert len(members_after_refresh(limiter).connected()) == connections
    assert limiter.check(played.keys_of(2, 1)[0]).allowed
    limiter.close()


def test_nodes_that_are_listed_by_other_addresses_get_the_calls_for_their_keys(played, monkeypatch):
    monkeypatch.setattr("sluice.members._SEEDS_RESPOND_WITHIN", 3600)
    monkeypatch.setattr("sluice.tries.silence_of", lambda _: None)
    limiter = SyncSluice(played.target.replace("127.0.0.1", "localhost"), timeout=10)
    assert len(members_after_refresh(limiter).connected()) == 3
    for partition, node in enumerate(played.nodes):
        (key,) = played.keys_of(partition, 1)
        limiter.check(key)
        assert key in node.keys()
    limiter.close()


def test_a_member_that_is_never_reached_is_tried_less_and_less_often():
    class Unreachable:
        topology = None

        def __init__(self):
            self.node = socket.socket()

    member, tries = _Member(), []
    for now in range(7200):
        member.hang_up_if_unreached(now)
        if member.is_due(now):
            tries.append(now)
            member.connect(Unreachable(), now)
    assert tries == [0, 4, 11, 30, 97, 356, 1383, 3186, 4989, 6792]


def test_the_client_reconnects_after_a_goaway_without_any_call(tmp_path):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(pem := tmp_path / "node.pem")
    cluster = Cluster(tmp_path, 1, ["--max-connection-age", "1s", "--tls-cert", str(pem), "--tls-key", str(pem)])
    try:
        cluster.start()
        limiter = SyncSluice(cluster.target, tls=TLS(tmp_path / "ca.pem"))
        (seed,) = members_after_refresh(limiter)._seeds
        assert seed.topology.requires_tls
        streams = set()
        wait_until(lambda: streams.add(seed._stream) or len(streams - {None}) >= 3, "the client does not reconnect")
        limiter.close()
    finally:
        cluster.stop()


def test_members_that_return_with_another_view_are_called_only_until_the_seed_is_back(played):
    limiter = SyncSluice(played.nodes[0].address, timeout=10)
    members = members_after_refresh(limiter)
    wait_until(lambda: len(members.cluster.members) == 3, "the members are not reached")
    for node in played.nodes:
        node.topology = WatchResponse()  # which is invalid, and counts as a lost subscription
    wait_until(lambda: not members.cluster.members, "the members are not lost")
    other = copy.deepcopy(played.topology)
    other.view_id = 2
    played.nodes[1].topology = played.nodes[2].topology = other
    wait_until(lambda: len(members.cluster.members) == 2, "the members are not called")
    played.nodes[0].topology = None
    wait_until(lambda: members.cluster.members == {members._seeds[0].node}, "the seed is outvoted")
    limiter.close()


def test_another_cluster_with_the_same_key_does_not_take_over_the_address_of_a_member(played):
    limiter = SyncSluice(played.nodes[0].address, timeout=10)
    members, taken = members_after_refresh(limiter), played.nodes[2]
    wait_until(lambda: len(members.cluster.members) == 3, "the members are not reached")
    taken.topology = WatchResponse()  # which is invalid, and counts as a lost subscription
    wait_until(lambda: len(members.cluster.members) == 2, "the member is not lost")
    stranger = copy.deepcopy(played.topology)
    stranger.view_id = 2
    taken.topology = stranger
    wait_until(lambda: members._others[taken.address].subscription.topology, "the stranger sends no topology")
    assert len(members_after_refresh(limiter).cluster.members) == 2
    taken.topology = None
    wait_until(lambda: len(members.cluster.members) == 3, "the member does not come back")
    limiter.close()
