"""Random idempotency keys, by which nodes count a retried check once."""

import secrets

_LENGTH = 16  # characters, which have 96 bits
_AT_ONCE = 256  # because asking the operating system gives up the GIL


class IdempotencyKeys:
    """Each process needs its own, or a fork would repeat keys. Its method may be called from any thread."""

    def __init__(self) -> None:
        self._unused: list[str] = []

    def take(self) -> str:
        try:
            return self._unused.pop()
        except IndexError:
            text = secrets.token_urlsafe(_AT_ONCE * _LENGTH * 3 // 4)  # random.seed() has no effect on this
            self._unused = [text[start : start + _LENGTH] for start in range(_LENGTH, len(text), _LENGTH)]
            return text[:_LENGTH]
