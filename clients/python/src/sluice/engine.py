"""What a client has in each process: connections, and the thread that renews leases. It is made when first needed."""

import logging
import os
import re
import time
from concurrent.futures import Future
lazy from multiprocessing.context import get_spawning_popen

from .background import Background
from .credentials import Credentials
from .deadline import MAX_EXTENDED, Deadline
from .denials import MAX_DENIED_KEYS, Denials
from .denied_keys import DeniedKeys
from .errors import Overloaded, SluiceError
from .host import uses_gevent
from .idempotency import IdempotencyKeys
from .leases import Leases
from .nodes import Nodes
from .process import engines_lock, open_engines, require_grpc, restore_exit_handler
from .queues import Queues
from .tasks import result_of, sleep
from .waiting import WaitingRoom

log = logging.getLogger("sluice")

# How long the first calls of a process may take, as they wait for the first connection.
_CONNECT_FOR = 1.0

_LOG_EVERY = 10.0

# A single name may stand for several nodes, as a Service of Kubernetes does. With several connections one of them can
# hang, and others are asked.
_CONNECTIONS_TO_A_NAME = 3


class Engine:
    def __init__(
        self,
        addresses: list[str],
        credentials: Credentials,
        timeout: float,
        denied_keys: int,
        waits: bool,
        target_only: bool,
    ) -> None:
        self.pid = os.getpid()
        self.uses_gevent = uses_gevent()
        self.born = time.monotonic()
        self.timeout = timeout
        self.background = Background()
        self.nodes = Nodes(addresses, credentials, self.background, target_only)
        self.waiting_room = WaitingRoom(self.nodes) if waits else None
        self.queues = Queues(self.nodes.delays, self.background, self.waiting_room)
        self.denials = Denials(denied_keys)
        self.denied_keys = DeniedKeys(denied_keys, self.denials.hash)
        self.leases = Leases(self.nodes, self.background, self.denials, timeout, self.waiting_room)
        self.idempotency_keys = IdempotencyKeys()
        #: gRPC never ends a call that a signal has interrupted, so its threads stay, and no child can use it.
        self.has_leaked_call = False
        self._has_ended = False
        self._undecided = 0  # since the last line of the log
        self._log_at = 0.0
        open_engines.add(self)

    def note_undecided(self, error: SluiceError) -> None:
        """Notes that no node has decided a call, and logs that every ten seconds at most."""
        if isinstance(error, Overloaded):
            self.denied_keys.note_rejection(time.monotonic())
        self._undecided += 1
        if time.monotonic() >= self._log_at:
            log.warning("calls that got no decision from any node: %d, last error: %s", self._undecided, error)
            self._undecided, self._log_at = 0, time.monotonic() + _LOG_EVERY

    def deadline(self) -> float:
        """Returns when a call that begins now must end, unless this process is delayed."""
        end = time.monotonic() + self.timeout
        return end if self.nodes.decided_at else max(end, self.born + _CONNECT_FOR)

    def new_deadline(self) -> Deadline:
        """Returns the deadline of a check or an acquisition that begins now."""
        now = time.monotonic()
        return Deadline(self.nodes.delays, now, self.deadline() - now)

    def is_usable(self) -> bool:
        """Its threads can't wake greenlets if gevent has patched the process since they began."""
        return not self._has_ended and self.pid == os.getpid() and self.uses_gevent == uses_gevent()

    def is_idle(self) -> bool:
        return not self.has_leaked_call and not self.nodes.calls and self.leases.idle()

    def free_slots(self) -> Future[None]:
        return self.background.run(self.leases.close())

    def close(self) -> Future[None]:
        """Frees all slots, lets the calls in flight get their decisions, and ends the engine."""
        return self.background.run(self._close())

    def end(self) -> Future[None]:
        """Ends the connections and the thread."""
        self._has_ended = True
        return self.background.run(self._end())

    async def _close(self) -> None:
        await self.leases.close()
        until = time.monotonic() + MAX_EXTENDED
        while self.nodes.calls and time.monotonic() < until:
            await sleep(0.005)
        await result_of(self.end())

    async def _end(self) -> None:
        self.leases.stop_renewing()
        self.nodes.close()
        if not self.has_leaked_call:
            open_engines.discard(self)
        self.background.stop()


class Engines:
    """The engines of one client. A process never uses that of the process from which it was forked."""

    def __init__(
        self,
        target: str,
        credentials: Credentials,
        timeout: float,
        denied_keys: int = MAX_DENIED_KEYS,
        waits: bool = False,
        target_only: bool = False,
    ) -> None:
        self._addresses = addresses(target, credentials.tls is not None)
        self._credentials = credentials
        self._timeout = timeout
        self._denied_keys = denied_keys
        self._waits = waits
        self._target_only = target_only
        self._engine: Engine | None = None

    def __getstate__(self) -> dict[str, object]:
        """Lets a client be an argument of a new process. Unless multiprocessing forks, it pickles the arguments.

        A client in use can't be pickled otherwise. As the argument of a pool's tasks, it would connect again for each.
        """
        return vars(self) if get_spawning_popen() is None else vars(self) | {"_engine": None}

    def get(self, ends_before_fork: bool = False) -> Engine:
        engine = self._engine
        if engine is not None and engine.is_usable():
            return engine
        with engines_lock:
            if (engine := self._engine) is None or not engine.is_usable():
                require_grpc(ends_before_fork)
                restore_exit_handler()
                engine = self._engine = Engine(
                    self._addresses, self._credentials, self._timeout, self._denied_keys, self._waits, self._target_only
                )
                try:  # only now, as starting a thread lets other greenlets run
                    engine.background.start()
                except BaseException:
                    engine.background.stop()  # so that `end` gets a thread of its own
                    engine.end()
                    raise
        return engine

    def take(self) -> Engine | None:
        """Returns the engine of this process to end it. The next call makes another one."""
        with engines_lock:
            engine, self._engine = self._engine, None
        return engine if engine is not None and engine.is_usable() else None


def addresses(target: str, tls: bool) -> list[str]:
    """Returns where to connect for a target such as "a:7070,b:7070". Raises ValueError if that can never work."""
    if not isinstance(target, str):
        raise TypeError(f"target is {target!r}; write text with host:port, and commas between several")
    found = [part.strip() for part in target.split(",")]
    for address in found:
        if not address:
            raise ValueError(f"target {target!r}: an address is empty; write host:port, and commas between several")
        has_resolver = re.match(r"(dns|ipv4|ipv6|unix|unix-abstract|xds):", address)
        if not has_resolver and re.search("[/@?]", address):  # is not shown, as it may have a password
            raise ValueError(
                "target: an address has a scheme, password, path or query, as /0; write host:port, as sluice:7070"
            )
        if address.count(":") > 1 and not has_resolver and not address.startswith("["):
            host, _, port = address.rpartition(":")
            raise ValueError(f"target {target!r}: {address} is not clear; write [{host}]:{port}")
        if not tls and not re.search(r":\d+$", address) and not address.startswith("unix:"):
            raise ValueError(f"target {target!r}: {address} has no port; write {address.partition(':')[0]}:7070")
    if len(found) == 1 and not re.match(r"[\d.]+:\d+$|\[|unix:", found[0]):
        return found * _CONNECTIONS_TO_A_NAME
    return list(dict.fromkeys(found))
