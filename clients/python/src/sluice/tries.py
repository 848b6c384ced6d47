"""One try of a call at one node: how long the node gets, what it is told, and how the try ends.

Each try gives gRPC the latest time to which the call's timeout can grow, so that no request has to be sent again. The
node is told the present timeout in metadata, so that it counts nothing afterwards.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple

import grpc

from .deadline import Deadline, Stopwatch
from .errors import SluiceError, from_call
from .node import Node
from .nodes import Nodes
from .v1 import rate_limiter_pb2 as pb

# How long a node may be silent before another is asked too: a third of the time left, within these bounds. A node that
# answers other calls meanwhile has the longer time: it is probably waiting for the key's leader, as another node would.
MIN_SILENCE = 0.04
MAX_SILENCE = 0.5
# A process that is always busy must leave a frozen node too. Once the timer of DelayMonitor has run this often, gRPC's
# thread has had its turns as well, and delay no longer explains that a node answers nothing at all.
SILENT_TICKS = 50
MIN_ALARM = 0.001

# Metadata with the milliseconds until the call gives up, if that is before gRPC's deadline.
_TIMEOUT = "x-sluice-timeout-ms"
# Metadata with the milliseconds until the call gives up or asks another node. A node stops waiting for a key lookup
# before then. Otherwise a new key could pass by fail-open.
_PATIENCE = "x-sluice-patience-ms"


class Phase(Enum):
    """A try from an earlier phase can still decide the call, but its failure or silence causes no further try."""

    NORMAL = auto()
    WAITING = auto()  # the call has sent a try since it entered the waiting room
    LOOKUP = auto()  # the call has sent its last try, which waits for a key lookup


class Reply(NamedTuple):
    """How a try has ended: with a response, or with an error."""

    response: Any = None
    error: SluiceError | None = None
    from_node: bool = False  # the node sent the error, rather than gRPC or a proxy

    @staticmethod
    def of(rpc: Any) -> Reply:
        """Returns the reply of a call of grpc that has ended."""
        return Reply(rpc.result()) if rpc.code() is grpc.StatusCode.OK else Reply(None, *from_call(rpc))


class Terms(NamedTuple):
    """The times of a try."""

    stopwatch: Stopwatch
    expires: float  # when the node was told to give up
    silence: float | None  # after which another node is called too; None: never


@dataclass(eq=False, slots=True)
class Try:
    node: Node
    terms: Terms
    #: Calls its argument with the reply, at once if the try has ended, and otherwise in a thread of grpc.
    listen: Callable[[Callable[[Reply], None]], object]
    cancel: Callable[[], object] = lambda: None
    phase: Phase = Phase.NORMAL
    #: The node was told not to wait for a key lookup.
    skips_lookup: bool = False
    #: gRPC's deadline was that of `terms`, which can be before the call's.
    is_short: bool = False


def silence_of(left: float) -> float | None:
    """Returns after how much of the time left another node is called too, or None if that is too late."""
    silence = min(max(left / 3, MIN_SILENCE), MAX_SILENCE)
    return silence if silence < left else None


def plan(nodes: Nodes, deadline: Deadline, now: float, may_hedge: bool) -> tuple[Terms, list[tuple[str, str]]]:
    """Returns the terms of a try that begins now, and the metadata that tells them to the node."""
    left = deadline.left(now)
    silence = silence_of(left) if may_hedge else None
    metadata = [(_PATIENCE, str(max(0, int(1000 * (silence or left)))))]
    expires = deadline.limit
    # If this process is lagging, a node on the same machine is short of CPU time too.
    if now + left < expires - MIN_ALARM and not nodes.delays.is_lagging(now):
        expires = now + left
        metadata.append((_TIMEOUT, str(max(1, int(1000 * left)))))
    return Terms(Stopwatch(nodes.delays, now), expires, silence), metadata


def is_lookup_pending(response: Any) -> bool:
    """Reports whether a check or an acquisition was denied because a key is still being looked up."""
    if isinstance(response, pb.CheckResponse):
        return response.decision.reason == pb.REASON_LOOKUP_PENDING
    if isinstance(response, pb.AcquireResponse):
        return response.reason == pb.REASON_LOOKUP_PENDING
    parts = response.decisions if isinstance(response, pb.CheckAllResponse) else response.results
    return any(part.reason == pb.REASON_LOOKUP_PENDING for part in parts)
