"""The check of a thread that waits for it. A blocking call of gRPC costs half as much as one in the background.

Such a call can't be interrupted when a second try succeeds. So its deadline is the moment at which a Call would try
another node, and a Call takes over if it fails. That gives up a try which might still have succeeded, so it is only
for a node that has been quick lately, and that counts both tries once.
"""

import time
from concurrent.futures import Future
from functools import partial
from typing import Any

import grpc
from google.protobuf.message import DecodeError

from .deadline import Deadline, Stopwatch, without_delay
from .errors import from_call, undecided
from .host import release_conditions
from .jobs import Check
from .node import Node
from .tries import Reply, Terms, Try, is_lookup_pending, silence_of
from .waiting import SLOW_AFTER, WaitingRoom


def run_check(check: Check) -> Any:
    """Returns the response to a check, or raises SluiceError.

    A signal handler may raise an exception anywhere in the caller's thread. So that thread does only the first try, and
    leaves retries, and the calls that are queued behind this one, to the client's own thread.
    """
    engine = check.engine
    try:
        engine.nodes.calls.add(check)
        response = _run(check)
        if check.place is None or not check.place.waiting:
            _leave(check, response)
        else:
            engine.background.call_soon(partial(_leave, check, response))
        return response
    except BaseException as error:
        release_conditions(error)
        engine.background.call_soon(partial(_leave, check, None))
        raise


def _leave(check: Check, response: Any) -> None:
    check.engine.nodes.calls.discard(check)
    check.engine.queues.leave(check, response)


def _run(check: Check) -> Any:
    engine, nodes = check.engine, check.engine.nodes
    check.prepare()
    # Under gevent, each blocking call would take one of the threads that do the application's DNS lookups.
    if nodes.members.cluster.routes is not None and not engine.uses_gevent:
        node = nodes.pick((), None if check.route is None else check.route.partition)
        if node is not None and node.is_quick and engine.queues.enter(check.keys, check):
            return _try(check, node)
    return engine.background.wait(check.begin)


def _try(check: Check, node: Node) -> Any:
    engine, nodes = check.engine, check.engine.nodes
    begun = check.begun = time.monotonic()
    silence = silence_of(engine.timeout) if len(nodes.members.cluster.nodes) > 1 else None
    if engine.waiting_room is not None:
        nodes.background.call_at(begun + SLOW_AFTER, partial(_ping_if_in_flight, check, engine.waiting_room))
    method, request = check.message()
    metadata = nodes.credentials.metadata(check.request_id)
    try:
        response = node.ask_and_wait(method, request, silence or engine.timeout, metadata)
    except grpc.RpcError as error:
        reply = Reply(None, *from_call(error))
    except ValueError:
        reply = Reply(None, undecided("the client is closed", "CANCELLED"))
    except DecodeError:
        reply = Reply(None, undecided("the response is not a message of Sluice", "INTERNAL"))
    except BaseException:
        engine.has_leaked_call = True
        raise
    else:
        if not is_lookup_pending(response):
            nodes.note_decision(node, begun)
            nodes.retry_budget.count_call()
            return response
        reply = Reply(response)
    return engine.background.wait(partial(_take_over, check, node, silence, reply))


def _take_over(check: Check, node: Node, silence: float | None, reply: Reply) -> Future[Any]:
    """Starts a Call whose first try has ended with this reply."""
    engine, delays, now = check.engine, check.engine.nodes.delays, time.monotonic()
    check.deadline = Deadline(delays, now, engine.timeout)
    check.deadline.backdate(check.begun, without_delay(now - check.begun, silence or engine.timeout))
    engine.nodes.retry_budget.begin_call()
    terms = Terms(Stopwatch(delays, now), now, silence)
    return check.call(Try(node, terms, lambda on_reply: on_reply(reply), is_short=True))


def _ping_if_in_flight(check: Check, room: WaitingRoom) -> None:
    if check in check.engine.nodes.calls:
        room.liveness.ping(check.begun)
