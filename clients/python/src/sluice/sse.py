"""Reads the events of a model from server-sent events, which may arrive in pieces of any size."""

from .events import Event, read_event
from .json_values import MAX_BODY, as_object, parse_json


class EventStream:
    def __init__(self) -> None:
        self._line = bytearray()  # the incomplete last line
        self._data = bytearray()  # data lines of the current event that are not JSON by themselves
        self._after_cr = False

    @property
    def between_events(self) -> bool:
        return not self._line and not self._data

    def feed(self, piece: bytes) -> list[Event]:
        """Returns the events that the next piece of the stream completes."""
        if not piece:
            return []
        rest_of_break = self._after_cr and piece.startswith(b"\n")
        self._after_cr = piece.endswith(b"\r")
        events = []
        for part in piece[rest_of_break:].splitlines(keepends=True):
            if len(self._line) <= MAX_BODY:
                self._line += part
            if part.endswith((b"\r", b"\n")) and (event := self._end_line()):
                events.append(event)
        return events

    def unfinished(self) -> Event | None:
        """Returns the last event, if only its line breaks are missing."""
        name, _, value = self._line.partition(b":")
        return _read(self._data + value if name == b"data" else self._data)

    def _end_line(self) -> Event | None:
        line, self._line = self._line.rstrip(b"\r\n"), bytearray()
        name, _, value = line.partition(b":")
        if not line:
            data, self._data = self._data, bytearray()
            return _read(data)
        if name == b"error" or name == b"event" and value.strip() == b"error":
            return Event(failed=True)
        if name != b"data":
            return None
        # An event counts without waiting for its empty line, which callers who read line by line may leave out.
        if not self._data and (event := _read(value)):
            return event
        if len(self._data) <= MAX_BODY:
            self._data += value
        return None


def _read(data: bytearray) -> Event | None:
    if data.strip() == b"[DONE]":
        return Event(done=True)
    fields = as_object(parse_json(data)) if data else None
    return None if fields is None else read_event(fields)
