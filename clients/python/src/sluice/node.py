"""One address of the limiter: its connection, and what the client knows about its health."""

import math
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from operator import methodcaller
from typing import Any

import grpc

from .credentials import Credentials
from .v1 import liveness_pb2, topology_pb2, usage_pb2
from .v1 import rate_limiter_pb2 as pb

type Metadata = Sequence[tuple[str, str]]

_HEALTH_CHECK = "/grpc.health.v1.Health/Check"
_PROBE_TIMEOUT = 1.0
_READY = grpc.ChannelConnectivity.READY.value[0]

_OPTIONS: list[tuple[str, str | int]] = [
    # Nodes end connections that ping more often.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 2_000),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),
    # A node that comes back is used within a second. By default gRPC may wait two minutes.
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.min_reconnect_backoff_ms", 1_000),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.dns_min_time_between_resolutions_ms", 1_000),
    # Each connection to a name goes to one of its addresses at random.
    ("grpc.service_config", '{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}'),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.client_idle_timeout_ms", 2**31 - 1),
    # Nodes are near, and a proxy for the internet would be a detour.
    ("grpc.enable_http_proxy", 0),
    # These cost CPU time in every call. The client retries by itself.
    ("grpc.enable_retries", 0),
    ("grpc.enable_channelz", 0),
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 1 << 20),  # the window, which doesn't grow without the probes
]

_RESPONSES: dict[str, Any] = {
    "Check": pb.CheckResponse,
    "CheckAll": pb.CheckAllResponse,
    "CheckBatch": pb.CheckBatchResponse,
    "Acquire": pb.AcquireResponse,
    "AcquireAll": pb.AcquireAllResponse,
    "Renew": pb.RenewResponse,
    "Release": pb.ReleaseResponse,
    "Usage": usage_pb2.UsageResponse,
    "Ping": liveness_pb2.PingResponse,
}
_SERVICES = {"Usage": "UsageService", "Ping": "LivenessService"}  # the other methods are in RateLimiterService


class Node:
    """One address of the limiter, with its connection. Times are those of time.monotonic().

    `name` is the one that the node's certificate must have, if it is neither set by the user nor the address's host.
    """

    def __init__(self, address: str, credentials: Credentials, name: str = "") -> None:
        self.address = address
        self.answered_at = 0.0
        self.misses = 0  # since the last answer
        self.avoided = False  # it gets calls only if no other node is left
        self.unreachable = False  # its last probe got no response
        self.is_quick = False  # it responded to its last call long before the client would have tried another node
        self.confirmed_at = -math.inf  # it said in response to a ping that slow calls should wait
        self.pings_paused_until = -math.inf
        self.is_closed = False
        self.was_disconnected = False  # set by is_connected
        self._name = name
        self.connect(credentials)

    def connect(self, credentials: Credentials) -> None:
        self.channel: Any = credentials.channel(self.address, _OPTIONS, self._name)
        self._bare: Any = _without_interceptors(self.channel)
        self._methods: dict[str, Any] = {
            name: self.channel.unary_unary(
                _path_of(name),
                request_serializer=methodcaller("SerializeToString"),
                response_deserializer=response.FromString,
            )
            for name, response in _RESPONSES.items()
        }
        self._raw_methods: dict[str, Any] = {name: self.channel.unary_unary(_path_of(name)) for name in _RESPONSES}

    def close(self) -> None:
        self.is_closed = True
        self.channel.close()

    def is_connected(self) -> bool:
        """Reports whether a call can be sent without a handshake. An idle channel starts to connect.

        grpcio's public API for this needs a thread for each channel, and blocks when the channel is closed.
        """
        try:
            is_ready: bool = self._bare._channel.check_connectivity_state(True) == _READY
        except AttributeError:
            return True
        except ValueError:  # the channel is closed
            return False
        if not is_ready:
            self.was_disconnected = True
        return is_ready

    def ask(self, method: str, request: Any, timeout: float, metadata: Metadata) -> Any:
        """Begins a call and returns it as grpc has it: a future, a context and perhaps an error."""
        return self._methods[method].future(request, timeout=timeout, metadata=metadata)

    def ask_and_wait(self, method: str, request: Any, timeout: float, metadata: Metadata) -> Any:
        """Makes a call in this thread, and returns the response. Raises grpc.RpcError or DecodeError.

        If gRPC converted the messages, it would swallow an exception that a signal handler raises meanwhile.
        """
        response = self._raw_methods[method](request.SerializeToString(), timeout=timeout, metadata=metadata)
        return _RESPONSES[method].FromString(response)

    def watch(self, metadata: Metadata, timeout: float | None) -> Any:
        """Subscribes to the node's topology as soon as it is connected, and returns the stream."""
        method = self._bare.unary_stream(
            "/sluice.v1.TopologyService/Watch", response_deserializer=topology_pb2.WatchResponse.FromString
        )
        return method(b"", timeout=timeout, metadata=metadata, wait_for_ready=True)

    def check_health(self, on_end: Callable[[Any], None]) -> None:
        """Starts a health check, unless the channel is closed."""
        with suppress(ValueError):
            check = self._bare.unary_unary(_HEALTH_CHECK)
            check.future(b"", timeout=_PROBE_TIMEOUT).add_done_callback(on_end)

    def note_answer(self) -> None:
        self.answered_at = time.monotonic()
        self.misses = 0


def _path_of(method: str) -> str:
    return f"/sluice.v1.{_SERVICES.get(method, 'RateLimiterService')}/{method}"


def _without_interceptors(channel: Any) -> Any:
    """Returns the channel that a tracing library has wrapped. Its streams would be endless spans, and lack `cancel`."""
    while isinstance(inner := getattr(channel, "_channel", None), grpc.Channel):
        channel = inner
    return channel
