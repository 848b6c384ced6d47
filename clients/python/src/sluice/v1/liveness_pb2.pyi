from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class PingRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PingResponse(_message.Message):
    __slots__ = ("worth_waiting",)
    WORTH_WAITING_FIELD_NUMBER: _ClassVar[int]
    worth_waiting: bool
    def __init__(self, worth_waiting: _Optional[bool] = ...) -> None: ...
