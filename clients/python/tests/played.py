"""A cluster whose gRPC servers the test plays: it sets their topologies, and sees and holds back their calls."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc

from sluice.siphash import siphash
from sluice.v1 import rate_limiter_pb2 as pb
from sluice.v1.topology_pb2 import WatchResponse


class PlayedNode:
    def __init__(self, name, cluster):
        self.name = name
        self.calls = []  # the method and the keys of each
        self.topology = None  # None: that of the cluster
        self._cluster = cluster
        self._server = grpc.server(ThreadPoolExecutor(64))
        handlers = {
            "Check": unary(self._check, pb.CheckRequest),
            "CheckBatch": unary(self._check_batch, pb.CheckBatchRequest),
        }
        watch = grpc.unary_stream_rpc_method_handler(self._watch, None, WatchResponse.SerializeToString)
        self._server.add_generic_rpc_handlers(
            [
                grpc.method_handlers_generic_handler("sluice.v1.RateLimiterService", handlers),
                grpc.method_handlers_generic_handler("sluice.v1.TopologyService", {"Watch": watch}),
            ]
        )
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"
        self._server.start()

    def stop(self):
        self._server.stop(0).wait()

    def keys(self):
        return [key for _, keys in self.calls for key in keys]

    def _check(self, request, context):
        self.calls.append(("Check", [request.key]))
        result = self._cluster.decide(request, False, "")
        if result.error.code:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, result.error.message)
        return pb.CheckResponse(decision=result.decision)

    def _check_batch(self, request, _):
        self.calls.append(("CheckBatch", [check.key for check in request.checks]))
        skips = request.skip_lookup_wait
        results = [self._cluster.decide(check, skips, f"/checks/{i}") for i, check in enumerate(request.checks)]
        return pb.CheckBatchResponse(results=results)

    def _watch(self, _, context):
        sent, ended = None, threading.Event()
        context.add_callback(ended.set)
        while not ended.wait(0.01):
            topology = WatchResponse(answered_by=self.name)
            topology.MergeFrom(self.topology or self._cluster.topology)
            if topology != sent:
                yield (sent := topology)


def unary(handle, request):
    return grpc.unary_unary_rpc_method_handler(handle, request.FromString, lambda m: m.SerializeToString())


class PlayedCluster:
    """Node i leads partition i. Keys that begin with "new", "invalid" or "undecided" get such results."""

    def __init__(self, size=3):
        self.topology = WatchResponse(view_id=1, routing_key=bytes(16), holders=range(1, size + 1))
        self.nodes = [PlayedNode(f"node-{i}", self) for i in range(size)]
        for node in self.nodes:
            self.topology.nodes.add(name=node.name, address=node.address)
        self.target = ",".join(node.address for node in self.nodes)
        self.held = set()  # keys whose calls wait for `go`
        self.go = threading.Event()
        self.partitions = {}  # of the keys that count for an organization
        self.requests = []

    def stop(self):
        self.go.set()
        for node in self.nodes:
            node.stop()

    def keys_of(self, partition, count, prefix="key"):
        keys = (f"{prefix}-{i}" for i in itertools.count())
        own = (key for key in keys if siphash(0, 0, key.encode()) % len(self.topology.holders) == partition)
        return list(itertools.islice(own, count))

    def decide(self, check, skips_lookup, pointer):
        is_retry = any(earlier.key == check.key for earlier in self.requests)
        self.requests.append(check)
        decision = pb.Decision(exactness=pb.EXACTNESS_EXACT, partition=self.partitions.get(check.key))
        if check.key.startswith("new") and skips_lookup:
            decision.reason = pb.REASON_LOOKUP_PENDING
            return pb.CheckResult(decision=decision)
        if check.key in self.held:
            self.go.wait()
        if check.key.startswith("invalid"):
            return pb.CheckResult(error={"code": 3, "message": f"{pointer}/tier: is unknown"})
        if check.key.startswith("undecided") and not is_retry:
            return pb.CheckResult(error={"code": 14, "message": "no leader"})
        decision.allowed, decision.limit, decision.remaining = True, 1000, 999
        return pb.CheckResult(decision=decision)
