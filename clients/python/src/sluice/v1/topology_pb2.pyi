from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WatchRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ("view_id", "nodes", "holders", "routing_key", "answered_by", "api_revision", "requires_tls")
    VIEW_ID_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    ROUTING_KEY_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_BY_FIELD_NUMBER: _ClassVar[int]
    API_REVISION_FIELD_NUMBER: _ClassVar[int]
    REQUIRES_TLS_FIELD_NUMBER: _ClassVar[int]
    view_id: int
    nodes: _containers.RepeatedCompositeFieldContainer[Node]
    holders: _containers.RepeatedScalarFieldContainer[int]
    routing_key: bytes
    answered_by: str
    api_revision: int
    requires_tls: bool
    def __init__(self, view_id: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[Node, _Mapping]]] = ..., holders: _Optional[_Iterable[int]] = ..., routing_key: _Optional[bytes] = ..., answered_by: _Optional[str] = ..., api_revision: _Optional[int] = ..., requires_tls: _Optional[bool] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ("name", "address", "draining", "set_aside")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    SET_ASIDE_FIELD_NUMBER: _ClassVar[int]
    name: str
    address: str
    draining: bool
    set_aside: bool
    def __init__(self, name: _Optional[str] = ..., address: _Optional[str] = ..., draining: _Optional[bool] = ..., set_aside: _Optional[bool] = ...) -> None: ...
