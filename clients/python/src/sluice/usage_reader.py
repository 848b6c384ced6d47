"""One call of `usage`: its requests, and the nodes that they try.

It doesn't use Call, because Call updates the health of nodes, and a slow report must not change where checks go.
"""

import itertools
import re
import time
from collections.abc import Generator, Iterable, Mapping
from concurrent.futures import Future
from typing import Any

import grpc

from .call import never_sent
from .engine import Engines
from .errors import SluiceError, Undecided, from_call, from_status, incomplete, undecided
from .host import rng
from .node import Node
from .nodes import Nodes
from .organization import Organization, id_of, to_message
from .organization_usage import UsageResult, read_usage
from .v1 import usage_pb2 as pb

USAGE_TIMEOUT = 10.0

_MAX_TIMEOUT = 600
_MAX_ITEMS = 1000  # in one request


class UsageReader:
    """Reads the usage of organizations into `results`.

    `steps` yields a future for each try, and the caller waits for it before it continues. So both clients share this
    code, and responses are converted in the caller's thread instead of one that checks and leases depend on.
    """

    def __init__(
        self, engines: Engines, organizations: Iterable[Organization], timeout: float, request_id: str
    ) -> None:
        if isinstance(organizations, (str, bytes, Mapping)):
            raise TypeError('organizations must be a list, as ["org_17"] or [{"id": "org_17", "tier": "pro"}]')
        if not 0 < timeout <= _MAX_TIMEOUT:
            raise ValueError(f"timeout is {timeout} seconds, must be above 0 and at most {_MAX_TIMEOUT}")
        self.results: list[UsageResult] = []
        self._engines = engines
        self._organizations = enumerate(organizations)
        self._timeout = timeout
        self._request_id = request_id
        self._last: Node | None = None  # served the previous request, so a silent node delays only one request

    def steps(self) -> Generator[Future[None]]:
        """Raises SluiceError if no node serves a request. Closing the generator cancels the try in flight."""
        while part := list(itertools.islice(self._organizations, _MAX_ITEMS)):
            results: dict[int, UsageResult] = {}
            messages: dict[int, pb.Organization] = {}
            for index, organization in part:
                try:
                    messages[index] = to_message(organization, f"/organizations/{index}")
                except SluiceError as error:
                    results[index] = UsageResult(id_of(organization), error=error.with_traceback(None))
            if messages:
                response = yield from self._read(pb.UsageRequest(organizations=messages.values()))
                for (index, message), result in zip(messages.items(), response.results):
                    results[index] = _read_result(result, message.id, index)
            self.results.extend(results[index] for index, _ in part)

    def _read(self, request: pb.UsageRequest) -> Generator[Future[None], None, pb.UsageResponse]:
        """Tries each node at most once."""
        nodes = self._engines.get().nodes
        nodes.refresh_credentials()
        end = time.monotonic() + self._timeout
        candidates = sorted(nodes.all, key=lambda node: (node.avoided, node is not self._last, rng.random()))
        unreadable: pb.UsageResponse | None = None  # is returned unless another node does better
        failures: list[SluiceError] = []
        for node in candidates:
            left = end - time.monotonic()
            if left <= 0:
                break
            try:  # half of the time stays for the next node
                response = yield from self._ask(nodes, node, request, left if node is candidates[-1] else left / 2)
            except SluiceError as error:
                if not isinstance(error, Undecided) and error.status != "UNIMPLEMENTED":
                    raise
                failures.append(error)
                continue
            if not _is_unreadable(response):
                self._last = node
                return response
            unreadable = response
        if unreadable is not None:
            return unreadable
        raise max(failures, key=_relevance, default=self._no_answer())

    def _ask(
        self, nodes: Nodes, node: Node, request: pb.UsageRequest, timeout: float
    ) -> Generator[Future[None], None, pb.UsageResponse]:
        ended: Future[None] = Future()
        nodes.calls.add(ended)  # so that a fork doesn't close the connection
        try:
            call = node.ask("Usage", request, timeout, nodes.credentials.metadata(self._request_id))
        except ValueError:  # the channel is closed
            nodes.calls.discard(ended)
            raise undecided("the client is closed", "CANCELLED") from None
        try:
            call.add_done_callback(lambda _: ended.set_result(None))
            yield ended
        finally:
            call.cancel()
            nodes.calls.discard(ended)
        if call.code() is not grpc.StatusCode.OK:
            raise self._error_of(call)
        response: pb.UsageResponse = call.result()
        if len(response.results) != len(request.organizations):
            raise incomplete("Usage")
        return response

    def _error_of(self, call: Any) -> SluiceError:
        error, from_node = from_call(call)
        return self._no_answer() if error.status == "DEADLINE_EXCEEDED" and not from_node else error

    def _no_answer(self) -> SluiceError:
        return undecided(f"no answer within {self._timeout:g} s", "DEADLINE_EXCEEDED")


def _read_result(result: pb.UsageResult, organization_id: str, index: int) -> UsageResult:
    """Converts the result for the organization at `index` in the caller's list."""
    if result.usage.exactness:
        return UsageResult(organization_id, usage=read_usage(result.usage))
    if not result.error.code:
        return UsageResult(organization_id, error=incomplete("Usage"))
    result.error.message = re.sub(r"^/organizations/\d+", f"/organizations/{index}", result.error.message)
    return UsageResult(organization_id, error=from_status(result.error))


def _is_unreadable(response: pb.UsageResponse) -> bool:
    """Reports whether the node could read nothing for now, as when it is cut off from its cluster."""
    if any(result.HasField("usage") for result in response.results):
        return False
    return any(result.error.code == grpc.StatusCode.UNAVAILABLE.value[0] for result in response.results)


def _relevance(error: SluiceError) -> int:
    """Chooses which error to report when all nodes have failed.

    A node that is only busy makes a retry worthwhile, but an unreachable address must not hide that the other addresses
    have the wrong port.
    """
    if never_sent(error):
        return 0
    return 1 if error.status == "UNIMPLEMENTED" else 2
