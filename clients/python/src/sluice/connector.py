"""Makes gRPC finish its handshakes while the application makes no calls."""

from collections.abc import Sequence
from typing import Any

from .node import Node


class Connector:
    """Keeps a call waiting for a node that isn't connected. Use it only in the client's own thread.

    Older versions of grpcio work on a connection only while a call waits, or else every five
    seconds. The topology stream isn't always open, so the next check would pay for the handshakes.

    Under gevent, each channel with a waiting call takes one of the ten threads that also do the
    application's DNS lookups. So only one call waits at a time, and the nodes take turns. On Linux,
    gRPC works on all connections during that call.
    """

    def __init__(self) -> None:
        self._call: Any = None
        self._turn = 0

    def refresh(self, nodes: Sequence[Node]) -> None:
        """Starts a call if one of the nodes needs it, unless the last call is still waiting."""
        if self._call is not None and not self._call.done():
            return
        self._call = None
        if disconnected := [node for node in nodes if not node.is_connected()]:
            self._turn += 1
            self._call = disconnected[self._turn % len(disconnected)].call_when_connected()
