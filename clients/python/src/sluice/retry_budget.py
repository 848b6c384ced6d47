"""A limit on retries, so that they cover a failed node but can't multiply the load on slow ones."""

import threading

_RESERVE = 100
_TOKENS_PER_CALL = 0.5  # one failed node of three needs a third


class RetryBudget:
    """A token bucket that calls fill and retries drain. Its methods may be called from any thread.

    The bucket has room for the reserve, and for one more token for each call in flight. With a fixed size, the tokens
    of a burst would overflow before the calls that went to a hung node need them.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()  # guards what follows
        self._tokens: float = _RESERVE
        self._in_flight = 0

    def begin_call(self, calls: int = 1) -> None:
        with self._lock:
            self._in_flight += calls
            self._tokens += calls * _TOKENS_PER_CALL

    def end_call(self, calls: int = 1) -> None:
        with self._lock:
            self._in_flight -= calls
            self._tokens = min(self._tokens, _RESERVE + self._in_flight)

    def count_call(self) -> None:
        """Is `begin_call` and `end_call` for a call that has ended already."""
        if self._tokens < _RESERVE + self._in_flight:
            self.begin_call()
            self.end_call()

    def take(self) -> bool:
        """Takes the token for one retry, and reports whether there was one."""
        with self._lock:
            if self._tokens < 1:
                return False
            self._tokens -= 1
            return True
