"""Runs deploy/clients/grpc_client.py against real nodes, through a proxy that makes calls fail."""

import itertools
import runpy
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest
from cluster import new_key

from sluice.v1 import rate_limiter_pb2 as pb

UNAVAILABLE, DEADLINE_EXCEEDED = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED
HANG = "hang"
SERVICE = "sluice.v1.RateLimiterService"


class Proxy:
    """Passes each try to the next node, and then replaces the response with the next of `faults`."""

    def __init__(self, nodes):
        self.channels = [grpc.insecure_channel(node.grpc) for node in nodes]
        self.faults = iter(())
        self.tries = 0
        methods = {"Check": grpc.unary_unary_rpc_method_handler(self.check)}
        self.server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler(SERVICE, methods)])
        self.target = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    def check(self, request, context):
        self.tries += 1
        fault = next(self.faults, None)
        response = self.channels[self.tries % 3].unary_unary(f"/{SERVICE}/Check")(request, timeout=60)
        if fault == HANG:
            ended = threading.Event()
            if context.add_callback(ended.set):
                ended.wait()
        elif fault:
            context.abort(fault, "told to fail")
        return response


@pytest.fixture
def proxy(nodes):
    proxy = Proxy(nodes.nodes)
    proxy.server.start()
    yield proxy
    proxy.server.stop(None).wait()
    for channel in proxy.channels:
        channel.close()


def new_limiter(target, nodes):
    example = runpy.run_path(str(Path(__file__).parents[3] / "deploy" / "clients" / "grpc_client.py"))
    return example["Limiter"](target, nodes, try_timeout=2)


@pytest.fixture
def limiter(proxy):
    return new_limiter(proxy.target, [proxy.target] * 3)


def test_retries_get_past_a_node_that_round_robin_keeps_picking(nodes, proxy):
    proxy.faults = itertools.repeat(DEADLINE_EXCEEDED)
    limiter = new_limiter(proxy.target, [proxy.target, nodes.nodes[1].grpc, nodes.nodes[2].grpc])
    assert [limiter.check(new_key()).remaining for _ in range(40)] == [9] * 40


@pytest.mark.parametrize("fault", [UNAVAILABLE, HANG])
def test_a_lost_response_counts_once(proxy, limiter, fault):
    key = new_key()
    assert [limiter.check(key).remaining for _ in range(9)] == [9, 8, 7, 6, 5, 4, 3, 2, 1]
    proxy.faults = iter([fault])
    assert limiter.check(key).allowed
    assert proxy.tries == 11
    assert limiter.check(key).reason == pb.REASON_RATE_LIMITED


@pytest.mark.parametrize("fault", [UNAVAILABLE, DEADLINE_EXCEEDED])
def test_retries_cover_one_failed_node_of_three(proxy, limiter, fault):
    proxy.faults = itertools.cycle([fault, None, None])
    assert all(limiter.check(new_key()) for _ in range(300))


@pytest.mark.parametrize(("fault", "most"), [(UNAVAILABLE, 250), (DEADLINE_EXCEEDED, 400)])
def test_retries_do_not_multiply_an_overload(proxy, limiter, fault, most):
    proxy.faults = itertools.repeat(fault)
    assert not any(limiter.check(new_key()) for _ in range(200))
    assert 200 < proxy.tries <= most


def test_a_rejected_call_is_not_an_outage(proxy, limiter):
    proxy.faults = iter([grpc.StatusCode.INVALID_ARGUMENT])
    with pytest.raises(grpc.RpcError):
        limiter.check(new_key())
    assert proxy.tries == 1


@pytest.mark.parametrize("fault", [None, UNAVAILABLE])
def test_a_missing_or_invalid_key_is_denied(proxy, limiter, fault):
    proxy.faults = itertools.repeat(fault)
    for key in [None, "", "k" * 257, "é" * 129, "\udcff"]:
        assert limiter.check(key) == pb.Decision(reason=pb.REASON_KEY_UNKNOWN)


def test_the_longest_key_is_checked(limiter):
    assert limiter.check(new_key().ljust(256, "k")).allowed
