"""The engines of this process, and what happens to them when it forks or exits.

A child can use gRPC only if its parent had no channel open at the fork.
"""

import atexit
import os
import threading
import time
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import Protocol

from .host import grpc_can_fork, is_multiprocessing_child, is_uwsgi_parent, native_threads, setup_error

_GRPC_ENDS_WITHIN = 0.5  # after its last channel
EXIT_WITHIN = 4.0

_FORKED_WHILE_BUSY = (
    "this process was forked while its parent called the limiter or held a lease, or after a signal had interrupted a "
    "check, so gRPC does not work here: "
    'start it with the "forkserver" or "spawn" method, or set GRPC_ENABLE_FORK_SUPPORT=1 in the environment'
)
_UWSGI_PARENT = (
    "uWSGI's workers would hang if the client were used before they are forked: "
    "set lazy-apps = true, or call only SyncSluice.ready() while the application loads"
)


class Engine(Protocol):
    pid: int

    def is_idle(self) -> bool: ...

    def end(self) -> Future[None]: ...

    def free_slots(self) -> Future[None]: ...


#: Held while an engine is made, so that no thread forks meanwhile.
engines_lock = threading.RLock()
#: Those that have not ended. Inherited ones stay, because gRPC must not close their channels in a child.
open_engines: set[Engine] = set()
_exit_handler_pid = os.getpid()  # the process that last registered _free_slots


def restore_exit_handler() -> None:
    """Registers our exit handler again in a child of multiprocessing, which drops those that it inherits."""
    global _exit_handler_pid
    if _exit_handler_pid != os.getpid() and is_multiprocessing_child():
        _exit_handler_pid = os.getpid()
        atexit.unregister(_free_slots)
        atexit.register(_free_slots)


def require_grpc(ends_before_fork: bool) -> None:
    """Raises SluiceError if a new channel would hang, here or in a child."""
    if any(engine.pid != os.getpid() for engine in list(open_engines)) and not grpc_can_fork():
        raise setup_error(_FORKED_WHILE_BUSY)
    if is_uwsgi_parent() and not ends_before_fork:
        raise setup_error(_UWSGI_PARENT)


def end_idle_engines() -> None:
    """Ends the connections that nobody uses at this moment, and waits for their threads."""
    if ending := [engine.end() for engine in _own_engines() if engine.is_idle()]:
        wait(ending, EXIT_WITHIN)
        until = time.monotonic() + _GRPC_ENDS_WITHIN
        while native_threads() > 0 and time.monotonic() < until:
            time.sleep(0.005)


def _own_engines() -> list[Engine]:
    return [engine for engine in list(open_engines) if engine.pid == os.getpid()]


def _before_fork() -> None:
    engines_lock.acquire()
    if not grpc_can_fork():
        end_idle_engines()


def _after_fork() -> None:
    with suppress(RuntimeError):  # with py-call-osafterfork, uWSGI runs only this hook
        engines_lock.release()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)


@atexit.register
def _free_slots() -> None:
    """Frees the slots of runs that the end of the process has interrupted."""
    wait([engine.free_slots() for engine in _own_engines()], EXIT_WITHIN)
