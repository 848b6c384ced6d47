"""The client's own thread."""

import threading
from functools import partial

from sluice.background import Background


def test_calls_after_stop_run_in_order_and_leave_no_threads_waiting():
    background, ran = Background(), []
    is_busy, may_go_on = threading.Event(), threading.Event()
    earlier = set(threading.enumerate())
    background.start()
    (first,) = set(threading.enumerate()) - earlier
    background.call_soon(lambda: (is_busy.set(), may_go_on.wait()))
    is_busy.wait()
    background.stop()
    try:
        for i in range(20):
            background.call_soon(partial(ran.append, i))
        for thread in set(threading.enumerate()) - earlier - {first}:
            thread.join(10)
            assert not thread.is_alive()
    finally:
        may_go_on.set()
    first.join()
    assert ran == list(range(20))
    assert background.wait(lambda: background.run(answer()), 10) == 42


async def answer():
    return 42
