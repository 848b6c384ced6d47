#!/usr/bin/env python3
"""Checks requests over gRPC, with load balancing, deadlines and a retry budget. docs/grpc.md explains the settings.

To try it, start `sluice demo --cluster`, and run these commands in the directory that contains `proto`:

    pip install grpcio-tools grpcio-status
    mkdir -p src
    python3 -m grpc_tools.protoc -I proto --python_out=src sluice/v1/rate_limiter.proto
    PYTHONPATH=src deploy/clients/grpc_client.py
"""

import json
import random
import secrets
import threading

import grpc
from sluice.v1 import rate_limiter_pb2 as pb

# The service config is the same in other languages.
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "healthCheckConfig": {"serviceName": ""},
    "methodConfig": [
        {
            "name": [{"service": "sluice.v1.RateLimiterService", "method": "Check"}],
            "retryPolicy": {
                "retryableStatusCodes": ["UNAVAILABLE"],
                "maxAttempts": 2,
                "initialBackoff": "0.01s",
                "maxBackoff": "0.01s",
                "backoffMultiplier": 1,
            },
        }
    ],
    "retryThrottling": {"maxTokens": 100, "tokenRatio": 0.6},
}
TIMEOUTS = {"DEADLINE_EXCEEDED", "CANCELLED"}
OUTAGES = {"UNAVAILABLE", "ABORTED", "INTERNAL", "UNKNOWN", "DATA_LOSS"}


class RetryBudget:
    """Allows a burst of 100 retries, and then one for every two requests."""

    def __init__(self) -> None:
        self._tokens = 100.0
        self._lock = threading.Lock()

    def earn(self) -> None:
        with self._lock:
            self._tokens = min(self._tokens + 0.5, 100)

    def spend(self) -> bool:
        with self._lock:
            if self._tokens < 1:
                return False
            self._tokens -= 1
            return True


def connect(target: str) -> grpc.UnaryUnaryMultiCallable:
    channel = grpc.insecure_channel(
        target,
        options=[
            ("grpc.service_config", json.dumps(SERVICE_CONFIG)),
            ("grpc.keepalive_time_ms", 10_000),
            ("grpc.keepalive_timeout_ms", 1000),
            ("grpc.http2.ping_timeout_ms", 1000),
            ("grpc.max_reconnect_backoff_ms", 1000),
        ],
    )
    method = "/sluice.v1.RateLimiterService/Check"
    return channel.unary_unary(method, pb.CheckRequest.SerializeToString, pb.CheckResponse.FromString)


def is_valid_key(key: str | None) -> bool:
    """Reports whether the key has 1 to 256 bytes of UTF-8, as nodes require."""
    try:
        return key is not None and 1 <= len(key.encode()) <= 256
    except UnicodeEncodeError:
        return False


class Limiter:
    def __init__(self, target: str, nodes: list[str], try_timeout: float = 0.1) -> None:
        """`target` covers all nodes, and `nodes` are the single nodes to try after a timeout.

        On Kubernetes, `target` is dns:///sluice-nodes.limits.svc:7070, and `nodes` are the names of the first three
        pods, such as sluice-0.sluice-nodes.limits.svc:7070.
        """
        self._any_node = connect(target)
        self._nodes = [connect(node) for node in nodes]
        self._budget = RetryBudget()
        self._try_timeout = try_timeout

    def check(self, key: str | None) -> pb.Decision | None:
        """Returns None in an outage, and raises grpc.RpcError if you must not fail open.

        A missing or invalid key is denied like an unknown key, even in an outage. Respond with 401.
        """
        if not is_valid_key(key):
            return pb.Decision(allowed=False, reason=pb.REASON_KEY_UNKNOWN)
        request = pb.CheckRequest(key=key, idempotency_key=secrets.token_urlsafe(12))
        self._budget.earn()
        for call in [self._any_node, *random.sample(self._nodes, min(2, len(self._nodes)))]:
            if call is not self._any_node and not self._budget.spend():
                break
            try:
                return call(request, timeout=self._try_timeout).decision
            except grpc.RpcError as error:
                if error.code().name in OUTAGES:
                    break
                if error.code().name not in TIMEOUTS:
                    raise
        return None


if __name__ == "__main__":
    nodes = ["127.0.0.1:7070", "127.0.0.1:7170", "127.0.0.1:7270"]
    limiter = Limiter("ipv4:" + ",".join(nodes), nodes)
    print(limiter.check("sk_live_demo_pro"))
