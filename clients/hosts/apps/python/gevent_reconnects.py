"""Ends once the client has reconnected twice without any call by the application."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402

import gevent  # noqa: E402
from grpc.experimental.gevent import init_gevent  # noqa: E402
from sluice import SyncSluice  # noqa: E402

init_gevent()
limiter = SyncSluice(os.environ["SLUICE"], timeout=10)
limiter.ready()
(node,) = limiter._engines.get().nodes.members.connected()
is_connected = node.is_connected
states = [True]


def record_state() -> bool:
    state: bool = is_connected()
    if state != states[-1]:
        states.append(state)
    return state


node.is_connected = record_state
while states.count(True) < 3:
    gevent.sleep(0.01)
assert limiter.check("gevent-reconnects").allowed
limiter.close()
