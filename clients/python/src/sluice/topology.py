"""What the nodes say about their cluster, and whom to believe if they disagree."""

from collections import Counter
from collections.abc import Sequence

from .routes import MAX_PARTITIONS
from .v1.topology_pb2 import WatchResponse


def is_valid(topology: WatchResponse) -> bool:
    return (
        len(topology.routing_key) == 16
        and 0 < len(topology.holders) <= MAX_PARTITIONS
        and max(topology.holders) <= len(topology.nodes)
        and all(member.address for member in topology.nodes)
        and any(member.name == topology.answered_by for member in topology.nodes)
    )


def choose(topologies: Sequence[WatchResponse]) -> WatchResponse:
    """Returns the newest topology with the view that most nodes have. The list has the oldest first, and is not empty.

    A node that is cut off from the others, or hangs, is outvoted.
    """
    votes = Counter(view for view, _ in {(topology.view_id, topology.answered_by) for topology in topologies})
    return max(reversed(topologies), key=lambda topology: votes[topology.view_id])
