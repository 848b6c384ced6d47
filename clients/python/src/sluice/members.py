"""Follows the members of the cluster, starting from the addresses that the target names (the seeds).

The client subscribes to the topology of every seed and every member. A member gets calls only while its own topology
shows that it is that member of this cluster. So an address that is unreachable, leads elsewhere or rejects the client's
credentials is never used, and a client that can reach only a load balancer stays with that.
"""

from __future__ import annotations

import ipaddress
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import grpc

from .background import Background
from .credentials import Credentials
from .node import Node
from .routes import Routes
from .topology import choose, is_valid
from .v1.topology_pb2 import WatchResponse

#: How long a connection that is no longer needed stays open for its calls in flight.
CLOSE_AFTER = 5.0

_WATCH_AGAIN_AFTER = 0.25
_WATCH_REFUSED_FOR = 10.0  # a proxy doesn't pass the service on, or the token is wrong
_REFUSALS = (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)


@dataclass(frozen=True)
class Cluster:
    """The nodes that can be called now, and which of them leads which partition."""

    #: The members that the client can reach, and the seeds.
    nodes: Sequence[Node]
    members: frozenset[Node] = frozenset()
    #: The nodes that are draining or set aside.
    unwanted: frozenset[Node] = frozenset()
    #: None until a node has sent its topology.
    routes: Routes | None = None
    #: For each partition, its leader's number from 1 on, or 0 if it has no known leader.
    leader_numbers: Sequence[int] = ()
    #: By these numbers. None: the client can't reach that member.
    by_number: Sequence[Node | None] = (None,)
    #: Whether all nodes that the client knows of run 0.4.0 or later.
    is_upgraded: bool = False

    def leader_number(self, partition: int | None) -> int:
        return 0 if partition is None or partition >= len(self.leader_numbers) else self.leader_numbers[partition]

    def leader(self, partition: int | None) -> Node | None:
        return self.by_number[self.leader_number(partition)]


class Members:
    """Keeps `cluster` up to date. Its methods may be called from any thread.

    `on_lost` is called when a node's subscription breaks, as it does when the node shuts down.
    """

    def __init__(
        self,
        seeds: Sequence[Node],
        credentials: Credentials,
        background: Background,
        on_lost: Callable[[Node], None],
    ) -> None:
        self.cluster = Cluster(seeds)
        self._seeds = seeds
        self._credentials = credentials
        self._background = background
        self._on_lost = on_lost
        self._lock = threading.RLock()  # guards what follows, and changes of `cluster`
        self._found: dict[str, Node] = {}  # the members that aren't seeds, by address
        self._leaving: set[Node] = set()  # former members that are still open
        self._topologies: dict[Node, WatchResponse] = {}  # of open subscriptions, the oldest first
        self._is_closed = False

    def start(self) -> None:
        for seed in self._seeds:
            self._watch(seed)

    def connected(self) -> list[Node]:
        """Returns all nodes that have a channel, except former members."""
        with self._lock:
            return [*self._seeds, *self._found.values()]

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            nodes = [*self.connected(), *self._leaving]
        for node in nodes:
            node.close()

    def update(self) -> None:
        """Chooses the topology again. That of an avoided node may be out of date, so it is the last resort."""
        with self._lock:
            trusted = {node: topology for node, topology in self._topologies.items() if self._trusts(node, topology)}
            fresh = [topology for node, topology in trusted.items() if not node.avoided] or list(trusted.values())
            if self._is_closed:
                return
            if not fresh:  # the members stay connected, as the seeds may never come back
                self.cluster = Cluster(self._seeds, routes=self.cluster.routes)
                return
            topology = choose(fresh)
            added = self._connect_to(topology)
            self.cluster = self._cluster_of(topology, all(t.api_revision >= 1 for t in trusted.values()))
        for node in added:
            self._watch(node)

    def _trusts(self, node: Node, topology: WatchResponse) -> bool:
        """Reports whether a topology is about this cluster. The address of a former member may lead to another."""
        routes = self.cluster.routes
        return node in self._seeds or routes is not None and routes.routing_key == topology.routing_key

    def _connect_to(self, topology: WatchResponse) -> list[Node]:
        """Opens channels to new members and returns them. Those of former members are closed a little later."""
        addresses = {member.address for member in topology.nodes} - {seed.address for seed in self._seeds}
        for address in self._found.keys() - addresses:
            self._retire(self._found.pop(address))
        if len(topology.nodes) == 1:  # the client reaches that node already
            return []
        added = [
            Node(address, self._credentials, _expected_name(address, self._seeds[0].address))
            for address in addresses - self._found.keys()
        ]
        self._found.update((node.address, node) for node in added)
        return added

    def _retire(self, node: Node) -> None:
        def close() -> None:
            node.close()
            with self._lock:
                self._leaving.discard(node)

        self._topologies.pop(node, None)
        self._leaving.add(node)
        self._background.call_at(time.monotonic() + CLOSE_AFTER, close)

    def _cluster_of(self, topology: WatchResponse, is_upgraded: bool) -> Cluster:
        reached = {
            (own.answered_by, node.address): node
            for node, own in self._topologies.items()
            if own.routing_key == topology.routing_key
        }
        by_number = [None, *(reached.get((member.name, member.address)) for member in topology.nodes)]
        members = [node for node in by_number if node is not None]
        names = {member.name for member in topology.nodes if member.draining or member.set_aside}
        routes, partitions = self.cluster.routes, len(topology.holders)
        if routes is None or (routes.routing_key, routes.partitions) != (topology.routing_key, partitions):
            routes = Routes(topology.routing_key, partitions)
        return Cluster(
            nodes=[*members, *(seed for seed in self._seeds if seed not in members)],
            members=frozenset(members),
            unwanted=frozenset(node for node in members if self._topologies[node].answered_by in names),
            routes=routes,
            leader_numbers=list(topology.holders),
            by_number=by_number,
            is_upgraded=is_upgraded,
        )

    def _watch(self, node: Node) -> None:
        """Subscribes to a node's topology. Without such an open call, grpc would also start a thread for each call."""
        try:
            stream = node.watch(self._credentials.metadata(""))
        except ValueError:  # the channel is closed
            if not node.is_closed:  # and has just been replaced
                self._watch_later(node, _WATCH_AGAIN_AFTER)
            return
        if stream is not None:
            threading.Thread(target=self._follow, args=(node, stream), name="sluice-topology", daemon=True).start()

    def _follow(self, node: Node, stream: Any) -> None:
        was_accepted = False
        with suppress(grpc.RpcError):
            for topology in stream:
                was_accepted = True
                self._set_topology(node, topology if is_valid(topology) else None)
        if node.is_closed:
            return
        if was_accepted and stream.code() is grpc.StatusCode.UNAUTHENTICATED:
            self._watch(node)  # the stream's token was removed, but the file may have a newer one
            return
        self._set_topology(node, None)
        if stream.code() is grpc.StatusCode.UNAVAILABLE:
            self._on_lost(node)
        self._watch_later(node, _WATCH_REFUSED_FOR if stream.code() in _REFUSALS else _WATCH_AGAIN_AFTER)

    def _watch_later(self, node: Node, pause: float) -> None:
        self._background.call_at(time.monotonic() + pause, lambda: self._watch(node))

    def _set_topology(self, node: Node, topology: WatchResponse | None) -> None:
        with self._lock:
            self._topologies.pop(node, None)
            if topology is not None and node not in self._leaving:
                self._topologies[node] = topology
        self.update()


def _expected_name(member: str, seed: str) -> str:
    """Returns the name that a member's certificate must have, or "" for the host of its address.

    Members usually advertise IP addresses that no certificate has, and share the name that the target has.
    """
    host = _host_of(seed)
    return host if _is_ip(_host_of(member)) and not _is_ip(host) else ""


def _host_of(address: str) -> str:
    address = address.rpartition("/")[2].removeprefix("dns:").removeprefix("ipv4:").removeprefix("ipv6:")
    host, _, port = address.rpartition(":")
    return (host if port.isdigit() else address).strip("[]")


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
