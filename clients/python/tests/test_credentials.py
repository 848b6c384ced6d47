"""Certificates and tokens from files, which are replaced while the program runs."""

from datetime import UTC, datetime, timedelta
from unittest.mock import MagicMock

import grpc
import pytest
import trustme
from cluster import Cluster, free_address, wait_until

from sluice import TLS, SluiceError, SyncSluice, Undecided
from sluice.subscription import Subscription
from sluice.v1.topology_pb2 import WatchResponse


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """A node that wants a certificate of clients_ca, or the token of this folder's tokens."""
    folder = tmp_path_factory.mktemp("secured")
    nodes_ca, clients_ca = trustme.CA(), trustme.CA()
    nodes_ca.cert_pem.write_to_path(folder / "nodes-ca.pem")
    clients_ca.cert_pem.write_to_path(folder / "clients-ca.pem")
    write_certificate(nodes_ca, folder / "node.pem")
    (folder / "tokens").write_text("0123456789abcdef\n")
    files = {
        "--tls-cert": "node.pem",
        "--tls-key": "node.pem",
        "--tls-ca": "clients-ca.pem",
        "--grpc-token-file": "tokens",
    }
    node = Cluster(folder, 1, [part for flag, name in files.items() for part in (flag, str(folder / name))])
    try:
        node.start()
        yield node.nodes[0], folder, clients_ca
    finally:
        node.stop()


def write_certificate(authority, file):
    authority.issue_cert("sluice.internal").private_key_and_cert_chain_pem.write_to_path(file)


def answer(limiter):
    """Returns what becomes of a check: decided, or the error's type."""
    try:
        return "decided" if limiter.check("k", cost=0).decided else "passed"
    except SluiceError as error:
        return type(error)


def test_certificates(secured, tmp_path):
    node, folder, clients_ca = secured
    own = tmp_path / "client.pem"
    write_certificate(clients_ca, own)
    limiter = SyncSluice(node.grpc, timeout=1, tls=TLS(folder / "nodes-ca.pem", own, own, "sluice.internal"))
    limiter.ready()
    assert answer(limiter) == "decided"
    write_certificate(trustme.CA(), own)  # of an authority that the node does not know
    wait_until(lambda: answer(limiter) != "decided", "the old certificate is still used")
    write_certificate(clients_ca, own)
    wait_until(lambda: answer(limiter) == "decided", "the new certificate is not used")
    stranger = SyncSluice(node.grpc, tls=TLS(folder / "clients-ca.pem", own, own, "sluice.internal"))
    assert answer(stranger) is Undecided


def test_token(secured, tmp_path):
    node, folder, _ = secured
    token = tmp_path / "token"
    token.write_text("not-the-token-of-the-node\n")
    tls = TLS(folder / "nodes-ca.pem", name="sluice.internal")
    limiter = SyncSluice(node.grpc, fail="open", timeout=1, tls=tls, token_file=token)
    with pytest.raises(SluiceError) as refused:
        limiter.ready()
    assert refused.value.status == "UNAUTHENTICATED"
    assert answer(limiter) is SluiceError  # it never passes
    token.write_text('# ours\n"0123456789abcdef" # since today\n')
    wait_until(lambda: answer(limiter) == "decided", "the new token is not used")


def test_errors_name_the_right_port_and_what_is_wrong_with_tls(secured, nodes, tmp_path):
    node, folder, clients_ca = secured
    plain, own = nodes.nodes[0], tmp_path / "client.pem"
    write_certificate(clients_ca, own)
    tls = TLS(folder / "nodes-ca.pem", own, own, "sluice.internal")
    for address, options, hint in [
        (plain.http, None, "speaks HTTP and not gRPC.*7070"),
        (node.http, tls, "speaks HTTP and not gRPC.*7070"),
        (plain.admin, None, "not a node's gRPC port.*7070"),
        (plain.peer, None, "not a node's gRPC port.*7070"),
        (free_address(), None, "nothing is listening"),
        (plain.grpc, tls, "speaks plain text"),
        (node.grpc, None, "may require TLS"),
        (node.grpc, TLS(folder / "clients-ca.pem", name="sluice.internal"), "the CA that signed"),
        (node.grpc, TLS(folder / "nodes-ca.pem"), "a host name that is in"),
    ]:
        limiter = SyncSluice(address, tls=options, timeout=1)
        with pytest.raises(SluiceError, match=hint):
            limiter.check("k")
        limiter.close()


def test_the_error_for_an_expired_client_certificate_names_the_certificate(secured, tmp_path):
    node, folder, clients_ca = secured
    own, now = tmp_path / "client.pem", datetime.now(UTC)
    expired = clients_ca.issue_cert("a.test", not_before=now - timedelta(days=2), not_after=now - timedelta(days=1))
    expired.private_key_and_cert_chain_pem.write_to_path(own)
    limiter = SyncSluice(node.grpc, timeout=1, tls=TLS(folder / "nodes-ca.pem", own, own, "sluice.internal"))
    with pytest.raises(Undecided, match="client('s)? certificate"):
        limiter.check("k")
    limiter.close()


@pytest.mark.parametrize("was_accepted", [True, False])
def test_a_watch_is_reopened_at_once_only_if_its_token_was_removed(was_accepted):
    def messages():
        yield from [WatchResponse()] if was_accepted else []
        error = grpc.RpcError()
        error.code = lambda: grpc.StatusCode.UNAUTHENTICATED
        raise error

    node, background = MagicMock(is_closed=False), MagicMock(call_soon=lambda function: function())
    node.watch.return_value = None
    subscription = Subscription(node, MagicMock(), background, MagicMock(), MagicMock())
    subscription._stream = messages()
    subscription._read(subscription._stream)
    subscription.refresh()
    assert node.watch.called == was_accepted
