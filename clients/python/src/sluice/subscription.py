"""Follows the topology that one node sends."""

import math
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import grpc

from .background import Background
from .credentials import Credentials
from .host import uses_gevent
from .node import Node
from .topology import is_valid
from .v1.topology_pb2 import WatchResponse

_AGAIN_AFTER = 0.25
_REFUSED_FOR = 10.0  # a proxy doesn't pass the service on, or the token is wrong
_REFUSALS = (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)
_POLL_EVERY = 2.0
_POLL_TIMEOUT = 1.0


class Subscription:
    """Keeps a stream open to a node. Without one, gRPC would also start a thread for each call.

    Under gevent, each open stream would take one of the ten threads that also do the application's DNS lookups. So the
    subscription polls instead, and ends each stream after its first message.

    Use it only in the client's own thread. `on_lost` is called if the stream breaks, as when the node shuts down.
    """

    def __init__(
        self,
        node: Node,
        credentials: Credentials,
        background: Background,
        on_change: Callable[[], None],
        on_lost: Callable[[Node], None],
    ) -> None:
        self.node = node
        self.topology: WatchResponse | None = None  # None while the node sends none
        self.changed_at = 0.0
        self.name = ""  # of the node that sent the last topology
        self._credentials = credentials
        self._background = background
        self._on_change = on_change
        self._on_lost = on_lost
        self._polls = uses_gevent()
        self._stream: Any = None
        self._due = 0.0  # when to open a stream

    def refresh(self) -> None:
        """Connects an idle channel, and opens a stream if one is due.

        After a GOAWAY, the stream would keep the old connection open, and the new one may lead to another node.
        """
        is_connected = self.node.is_connected()
        if is_connected and self.node.was_disconnected:
            self.node.was_disconnected = False
            if self.topology is not None:
                self._due = 0.0
        if time.monotonic() >= self._due and (is_connected or not self._polls):
            self._open()

    def _open(self) -> None:
        if self._stream is not None:
            self._stream.cancel()
        self._stream = self.node.watch(self._credentials.metadata(""), _POLL_TIMEOUT if self._polls else None)
        self._due = math.inf
        if self._stream is not None:
            threading.Thread(target=self._read, args=(self._stream,), name="sluice-topology", daemon=True).start()

    def _read(self, stream: Any) -> None:
        """Runs in a thread of its own."""
        code, was_accepted = grpc.StatusCode.OK, False
        try:
            for topology in stream:
                was_accepted = True
                self._background.call_soon(partial(self._receive, stream, topology))
        except grpc.RpcError as error:
            code = error.code()
        if not self.node.is_closed:
            self._background.call_soon(partial(self._end, stream, code, was_accepted))

    def _receive(self, stream: Any, topology: WatchResponse) -> None:
        if stream is not self._stream:
            return
        if self._polls:
            stream.cancel()
            self._stream, self._due = None, time.monotonic() + _POLL_EVERY
        self._set(topology if is_valid(topology) else None)

    def _end(self, stream: Any, code: grpc.StatusCode, was_accepted: bool) -> None:
        if stream is not self._stream:
            return
        self._stream = None
        if was_accepted and code is grpc.StatusCode.UNAUTHENTICATED:
            self._due = 0.0  # the stream's token was removed, but the file may have a newer one
            return
        self._due = time.monotonic() + (_REFUSED_FOR if code in _REFUSALS else _AGAIN_AFTER)
        self._set(None)
        if code is grpc.StatusCode.UNAVAILABLE:
            self._on_lost(self.node)

    def _set(self, topology: WatchResponse | None) -> None:
        if topology is not None:
            self.name = topology.answered_by
        if topology != self.topology:
            self.topology, self.changed_at = topology, time.monotonic()
            self._on_change()
