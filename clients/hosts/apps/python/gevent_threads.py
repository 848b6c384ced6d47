"""Fails if the client keeps threads of gevent's pool, takes one for each check in flight, or doesn't work in one."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402

import gevent  # noqa: E402
from grpc.experimental.gevent import init_gevent  # noqa: E402
from sluice import SyncSluice  # noqa: E402

init_gevent()
pool = gevent.get_hub().threadpool
nodes = os.environ["SLUICE"].split(",")
limiter = SyncSluice(nodes[0], timeout=10)
while len(limiter._engines.get().nodes.members.cluster.members) < len(nodes):
    gevent.sleep(0.01)
while len(pool) > 1:  # gRPC always keeps one
    gevent.sleep(0.01)

checks = [gevent.spawn(limiter.check, f"gevent-{i}") for i in range(200)]
most = 0
while not all(check.ready() for check in checks):
    most = max(most, len(pool))
    gevent.sleep(0.0005)
assert all(check.get().allowed for check in checks)
assert most < pool.maxsize, f"{most} calls wanted a thread"
assert pool.apply(limiter.check, ["gevent-pool"]).allowed
