"""What the client needs to know about the application's process, and the state that it must not share with it."""

import os
import random
import sys
import traceback
from collections.abc import Generator
from contextlib import contextmanager, suppress
from threading import Condition

from .errors import SluiceError

#: The functions of the module `random` would follow the application's seed, and change the numbers that it gets.
rng = random.SystemRandom()

_FORK_SUPPORT = "GRPC_ENABLE_FORK_SUPPORT"
_has_started_grpc = False


def setup_error(message: str) -> SluiceError:
    """Returns the error for a process in which the client can't work. It is no outage, so it never fails open."""
    return SluiceError(message, "internal_error", "FAILED_PRECONDITION")


def uses_gevent() -> bool:
    """Reports whether gevent has replaced threads with greenlets."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and monkey.is_module_patched("threading")


def is_uwsgi_parent() -> bool:
    """Reports whether uWSGI is going to fork workers from this process. It does that without Python's fork hooks."""
    uwsgi = sys.modules.get("uwsgi")
    if uwsgi is None or not hasattr(uwsgi, "masterpid") or uwsgi.worker_id() != 0:
        return False
    return bool(uwsgi.masterpid() == os.getpid() if uwsgi.masterpid() else uwsgi.numproc > 1)


def is_multiprocessing_child() -> bool:
    multiprocessing = sys.modules.get("multiprocessing")
    return multiprocessing is not None and multiprocessing.parent_process() is not None


def grpc_can_fork() -> bool:
    return os.environ.get(_FORK_SUPPORT, "").lower() in ("1", "true", "yes")


@contextmanager
def opening_channel() -> Generator[None]:
    """Raises SluiceError if gRPC would hang in this process.

    gRPC's fork handlers crash one child in ten while a thread of the parent is inside gRPC, as ours always are. They
    stay off if the environment says so when gRPC starts. Other programs don't inherit that setting.
    """
    global _has_started_grpc
    _check_greenlets()
    sets_variable = not _has_started_grpc and _FORK_SUPPORT not in os.environ
    _has_started_grpc = True
    try:
        if sets_variable:
            os.environ[_FORK_SUPPORT] = "0"
        yield
    finally:
        if sets_variable:
            del os.environ[_FORK_SUPPORT]


def _check_greenlets() -> None:
    eventlet = sys.modules.get("eventlet.patcher")
    if eventlet is not None and eventlet.is_monkey_patched("thread"):
        raise setup_error("gRPC does not work with eventlet: use gevent or threads instead")
    if not uses_gevent():
        return
    grpc = sys.modules.get("grpc._cython.cygrpc")
    if not getattr(grpc, "g_gevent_activated", True):
        raise setup_error(
            "gRPC would block all greenlets: call grpc.experimental.gevent.init_gevent() before you use the client"
        )
    pool = getattr(grpc, "g_gevent_threadpool", None)
    if pool is not None and pool.hub is not sys.modules["gevent"].get_hub():
        raise setup_error("gRPC can't connect from gevent's thread pool: call ready() in a greenlet first")


def release_conditions(error: BaseException) -> None:
    """A Condition stays held if a signal handler raises inside its methods. gRPC's would block the whole channel."""
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if frame.f_code in (Condition.__enter__.__code__, Condition.__exit__.__code__):
            with suppress(RuntimeError):  # this thread doesn't hold it
                frame.f_locals["self"].release()


def native_threads() -> int:
    """Returns how many threads run no Python code, or 1 if the system doesn't say."""
    try:
        return len(os.listdir("/proc/self/task")) - len(sys._current_frames())
    except OSError:
        return 1
