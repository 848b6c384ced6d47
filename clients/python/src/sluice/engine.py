"""What a client has in each process: connections, and the thread that renews leases. It is made when first needed."""

from __future__ import annotations

import asyncio
import atexit
import logging
import os
import re
import threading
import time
from concurrent.futures import TimeoutError as NotInTime

from .background import Background
from .credentials import Credentials
from .deadline import MAX_EXTENDED, Deadline
from .denials import MAX_DENIED_KEYS, Denials
from .denied_keys import DeniedKeys
from .errors import Overloaded, SluiceError
from .idempotency import IdempotencyKeys
from .leases import Leases
from .nodes import Nodes
from .queues import Queues
from .waiting import WaitingRoom

log = logging.getLogger("sluice")

# How long the first calls of a process may take, as they wait for the first connection.
_CONNECT_FOR = 1.0

_LOG_EVERY = 10.0

# How long gRPC's threads may take to end after its last connection.
_GRPC_ENDS_WITHIN = 0.5

# A single name may stand for several nodes, as a Service of Kubernetes does. With several connections one of them can
# hang, and others are asked.
_CONNECTIONS_TO_A_NAME = 3


class Engine:
    def __init__(
        self, addresses: list[str], credentials: Credentials, timeout: float, denied_keys: int, waits: bool
    ) -> None:
        self.born = time.monotonic()
        self.timeout = timeout
        self.background = Background()
        self.nodes = Nodes(addresses, credentials, self.background)
        self.waiting_room = WaitingRoom(self.nodes) if waits else None
        self.queues = Queues(self.nodes.delays, self.background, self.waiting_room)
        self.denials = Denials(denied_keys)
        self.denied_keys = DeniedKeys(denied_keys, self.denials.hash)
        self.leases = Leases(self.nodes, self.background, self.denials, timeout, self.waiting_room)
        self.idempotency_keys = IdempotencyKeys()
        self.ended = False
        self._undecided = 0  # since the last line of the log
        self._log_at = 0.0
        _engines.append(self)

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

    async def wind_down(self) -> None:
        """Frees all slots, and lets the calls in flight get their decisions. Run it in the background thread."""
        await self.leases.close()
        until = time.monotonic() + MAX_EXTENDED
        while self.nodes.calls and time.monotonic() < until:
            await asyncio.sleep(0.005)

    def end(self) -> None:
        """Ends connections and the thread, once the leases are closed."""
        self.ended = True
        if self in _engines:
            _engines.remove(self)
        self.nodes.close()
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
    ) -> None:
        self._addresses = addresses(target, credentials.tls is not None)
        self._credentials = credentials
        self._timeout = timeout
        self._denied_keys = denied_keys
        self._waits = waits
        self._by_process: dict[int, Engine] = {}  # inherited ones stay, as gRPC must not end them here

    def get(self) -> Engine:
        engine = self._by_process.get(_forks)
        if engine is None or engine.ended:
            with _lock:
                engine = self._by_process.get(_forks)
                if engine is None or engine.ended:
                    if _grpc_is_broken:
                        raise SluiceError(_BROKEN, "internal_error", "FAILED_PRECONDITION")
                    engine = Engine(self._addresses, self._credentials, self._timeout, self._denied_keys, self._waits)
                    self._by_process[_forks] = engine
        return engine

    def take(self) -> Engine | None:
        """Returns the engine of this process to end it. The next call makes another one."""
        with _lock:
            return self._by_process.pop(_forks, None)


_BROKEN = (
    "this process was forked while its parent asked the limiter or held a lease, so gRPC does not work here: "
    'start it by "spawn", or set GRPC_ENABLE_FORK_SUPPORT=1 in the environment'
)

_lock = threading.RLock()  # guards that engines are made, and no process forks meanwhile
_forks = 0  # between the first process and this one
_grpc_is_broken = False
_engines: list[Engine] = []  # of this process that have not ended


def _before_fork() -> None:
    """Ends the connections that nobody uses at this moment, as a child can use gRPC only if its parent does not."""
    _lock.acquire()
    idle = [engine for engine in _engines if not engine.nodes.calls and engine.leases.idle()]
    if idle and not _grpc_can_fork():
        for engine in idle:
            engine.end()
        until = time.monotonic() + _GRPC_ENDS_WITHIN
        while _native_threads() > 0 and time.monotonic() < until:
            time.sleep(0.005)


def _after_fork_in_child() -> None:
    global _forks, _grpc_is_broken
    _forks += 1
    _grpc_is_broken = _grpc_is_broken or bool(_engines) and not _grpc_can_fork()
    _engines.clear()
    _lock.release()


# gRPC's own handlers for forks make one child in ten crash while a thread of the parent is inside gRPC. They are off if
# this says so when gRPC is first used.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")


def _grpc_can_fork() -> bool:
    return os.environ.get("GRPC_ENABLE_FORK_SUPPORT", "").lower() in ("1", "true", "yes")


def _native_threads() -> int:
    """Returns how many threads there are beside those of Python; 1 if the system does not say."""
    try:
        return len(os.listdir("/proc/self/task")) - threading.active_count()
    except OSError:
        return 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_lock.release, after_in_child=_after_fork_in_child)


@atexit.register
def _free_slots() -> None:
    """Frees the slots of runs that the end of the process has interrupted."""
    for closing in [engine.background.run(engine.leases.close()) for engine in _engines]:
        try:
            closing.result(timeout=4)
        except NotInTime:
            pass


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
