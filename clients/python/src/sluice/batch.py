"""Sends the first tries of several checks in one call.

A batch is as slow as its slowest check, so its checks have the same leader, or else the same key. It doesn't wait for
key lookups. It never retries either: if it is slow, or a check gets no final decision, each check that is still open
goes on in a Call of its own.
"""

import threading
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from .burst import Burst
from .deadline import Deadline
from .errors import from_status, incomplete
from .node import Node
from .nodes import Nodes
from .routes import Route
from .tries import MIN_ALARM, SILENT_TICKS, Reply, Terms, Try, plan
from .v1 import rate_limiter_pb2 as pb
from .waiting import SLOW_AFTER

# A batch has the deadline of its first check, so those of the others may differ by this many seconds at most.
_MAX_SPREAD = 0.005


class Batchable(Protocol):
    """A check of one key. A batch calls exactly one of the methods, in any thread."""

    deadline: Deadline
    requests: list[pb.CheckRequest]
    route: Route | None

    def succeed(self, result: Any) -> None:
        """Ends the check with a message that has its `decision`."""

    def continue_alone(self, first: Try | None) -> None:
        """Goes on in a Call of its own, which takes over the try if one was sent."""


def add_to_batch(burst: Burst, nodes: Nodes, check: Batchable) -> None:
    """Has a check sent at the end of the burst."""
    group = nodes, _group_of(nodes, check)
    batch = burst.batches.get(group)
    if isinstance(batch, _Batch) and batch.fits(check):
        batch.checks.append(check)
        return
    burst.batches[group] = _Batch(nodes, [check])
    if batch is not None:
        batch.send()


def _group_of(nodes: Nodes, check: Batchable) -> Hashable:
    """Returns the number of the key's leader if that is known, and otherwise the key."""
    cluster, route = nodes.members.cluster, check.route
    if route is not None and route.is_known and (number := cluster.leader_number(route.partition)):
        return number
    return check.requests[0].key, check.requests[0].tier


@dataclass
class _Batch:
    """The checks that will be sent together."""

    nodes: Nodes
    checks: list[Batchable]

    def fits(self, check: Batchable) -> bool:
        own, other = self.checks[0].deadline, check.deadline
        return other is own or other.is_near(own, _MAX_SPREAD)

    def send(self) -> None:
        if not self._send():
            for check in self.checks:
                check.continue_alone(None)

    def _send(self) -> bool:
        """Returns False if that is not possible. The Call of each check then finds out why."""
        nodes, deadline, route, now = self.nodes, self.checks[0].deadline, self.checks[0].route, time.monotonic()
        if deadline.left(now) <= 0:
            return False
        method, request, request_id = self._message()
        try:
            node = nodes.pick((), None if route is None else route.partition)
            assert node is not None
            terms, metadata = plan(nodes, deadline, now, len(nodes.all) > 1)
            rpc = node.ask(method, request, deadline.limit - now, metadata + nodes.credentials.metadata(request_id))
        except Exception:  # as when the channel is closed; no check may be left waiting
            return False
        _Flight(nodes, node, terms, self.checks, rpc).follow(deadline)
        return True

    def _message(self) -> tuple[str, Any, str]:
        """Returns the method, its request and its request ID. A lone check delays no other, so it waits for lookups."""
        if len(self.checks) == 1:
            request = self.checks[0].requests[0]
            return "Check", request, request.request_id
        requests = [check.requests[0] for check in self.checks]
        return "CheckBatch", pb.CheckBatchRequest(checks=requests, skip_lookup_wait=True), ""


class _Flight:
    """A batch that has been sent. Either its reply or its alarm sees to the checks, whichever comes first."""

    def __init__(self, nodes: Nodes, node: Node, terms: Terms, checks: list[Batchable], rpc: Any) -> None:
        self._nodes = nodes
        self._node = node
        self._terms = terms
        self._checks = checks
        self._rpc = rpc
        self._claim = threading.Lock()  # is never released
        self._wanted_by = set(range(len(checks)))  # once they are handed over

    def follow(self, deadline: Deadline) -> None:
        self._nodes.calls.add(self)
        self._nodes.retry_budget.begin_call(len(self._checks))
        self._rpc.add_done_callback(self._end)
        self._hand_over_if_slow(deadline)

    def done(self) -> bool:
        return self._claim.locked()

    def _hand_over_if_slow(self, deadline: Deadline) -> None:
        if self.done():
            return
        now = time.monotonic()
        left = min(SLOW_AFTER - deadline.elapsed(now), deadline.left(now))
        if left > MIN_ALARM and self._terms.stopwatch.ticks() < SILENT_TICKS:
            self._nodes.background.call_at(now + left, lambda: self._hand_over_if_slow(deadline), self)
        elif self._claim.acquire(blocking=False):
            self._hand_over(range(len(self._checks)))

    def _end(self, rpc: Any) -> None:
        if self._claim.acquire(blocking=False):
            with Burst():
                self._deliver(Reply.of(rpc))
        self._nodes.calls.discard(self)

    def _deliver(self, reply: Reply) -> None:
        results = self._results_of(reply)
        decided = [i for i, result in enumerate(results) if _is_final(result.decision)]
        if decided:
            self._nodes.note_decision(self._node, self._terms.stopwatch.begun)
            self._nodes.retry_budget.end_call(len(decided))
        for index in decided:
            self._checks[index].succeed(results[index])
        if len(decided) < len(self._checks):
            self._hand_over(sorted(self._wanted_by.difference(decided)))

    def _results_of(self, reply: Reply) -> Sequence[Any]:
        """Returns a message with a `decision` for each check, or nothing if the batch has failed."""
        if reply.error is not None:
            return ()
        results = [reply.response] if len(self._checks) == 1 else reply.response.results
        return results if len(results) == len(self._checks) else ()

    def _hand_over(self, indexes: Iterable[int]) -> None:
        for index in indexes:
            listen, cancel = partial(self._listen, index), partial(self._cancel, index)
            first = Try(self._node, self._terms, listen, cancel, skips_lookup=len(self._checks) > 1)
            self._checks[index].continue_alone(first)

    def _listen(self, index: int, on_reply: Callable[[Reply], None]) -> None:
        self._rpc.add_done_callback(lambda rpc: on_reply(self._reply_for(index, Reply.of(rpc))))

    def _cancel(self, index: int) -> None:
        """Cancels the call when no check waits for it any more, so that a node which wakes up doesn't count them."""
        self._wanted_by.discard(index)
        if not self._wanted_by:
            self._rpc.cancel()

    def _reply_for(self, index: int, reply: Reply) -> Reply:
        """Returns the reply that one check would have got alone."""
        if reply.error is not None or len(self._checks) == 1:
            return reply
        if not (results := self._results_of(reply)):
            return Reply(None, incomplete("CheckBatch"), True)
        if not (error := results[index].error).code:
            return Reply(pb.CheckResponse(decision=results[index].decision))
        error.message = error.message.removeprefix(f"/checks/{index}")
        return Reply(None, from_status(error), True)


def _is_final(decision: pb.Decision) -> bool:
    return bool(decision.exactness) and decision.reason != pb.REASON_LOOKUP_PENDING
