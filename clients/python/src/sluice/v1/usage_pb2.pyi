from google.rpc import status_pb2 as _status_pb2
from sluice.v1 import rate_limiter_pb2 as _rate_limiter_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PlanSource(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PLAN_SOURCE_UNSPECIFIED: _ClassVar[PlanSource]
    PLAN_SOURCE_POLICY: _ClassVar[PlanSource]
    PLAN_SOURCE_LOOKUP: _ClassVar[PlanSource]
    PLAN_SOURCE_REQUEST: _ClassVar[PlanSource]
PLAN_SOURCE_UNSPECIFIED: PlanSource
PLAN_SOURCE_POLICY: PlanSource
PLAN_SOURCE_LOOKUP: PlanSource
PLAN_SOURCE_REQUEST: PlanSource

class UsageRequest(_message.Message):
    __slots__ = ("organizations",)
    ORGANIZATIONS_FIELD_NUMBER: _ClassVar[int]
    organizations: _containers.RepeatedCompositeFieldContainer[Organization]
    def __init__(self, organizations: _Optional[_Iterable[_Union[Organization, _Mapping]]] = ...) -> None: ...

class Organization(_message.Message):
    __slots__ = ("id", "tier", "limits", "renews_on", "quota", "status", "name")
    class QuotaEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    TIER_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    RENEWS_ON_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    id: str
    tier: str
    limits: str
    renews_on: int
    quota: _containers.ScalarMap[str, int]
    status: str
    name: str
    def __init__(self, id: _Optional[str] = ..., tier: _Optional[str] = ..., limits: _Optional[str] = ..., renews_on: _Optional[int] = ..., quota: _Optional[_Mapping[str, int]] = ..., status: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class UsageResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[UsageResult]
    def __init__(self, results: _Optional[_Iterable[_Union[UsageResult, _Mapping]]] = ...) -> None: ...

class UsageResult(_message.Message):
    __slots__ = ("id", "usage", "error")
    ID_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    id: str
    usage: OrganizationUsage
    error: _status_pb2.Status
    def __init__(self, id: _Optional[str] = ..., usage: _Optional[_Union[OrganizationUsage, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class OrganizationUsage(_message.Message):
    __slots__ = ("tier", "source", "renews_on", "status", "name", "windows", "meters", "runs_in_use", "runs_limit", "exactness", "shadow")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: MeterUsage
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[MeterUsage, _Mapping]] = ...) -> None: ...
    TIER_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    RENEWS_ON_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    RUNS_IN_USE_FIELD_NUMBER: _ClassVar[int]
    RUNS_LIMIT_FIELD_NUMBER: _ClassVar[int]
    EXACTNESS_FIELD_NUMBER: _ClassVar[int]
    SHADOW_FIELD_NUMBER: _ClassVar[int]
    tier: str
    source: PlanSource
    renews_on: int
    status: str
    name: str
    windows: _containers.RepeatedCompositeFieldContainer[WindowUsage]
    meters: _containers.MessageMap[str, MeterUsage]
    runs_in_use: int
    runs_limit: int
    exactness: _rate_limiter_pb2.Exactness
    shadow: bool
    def __init__(self, tier: _Optional[str] = ..., source: _Optional[_Union[PlanSource, str]] = ..., renews_on: _Optional[int] = ..., status: _Optional[str] = ..., name: _Optional[str] = ..., windows: _Optional[_Iterable[_Union[WindowUsage, _Mapping]]] = ..., meters: _Optional[_Mapping[str, MeterUsage]] = ..., runs_in_use: _Optional[int] = ..., runs_limit: _Optional[int] = ..., exactness: _Optional[_Union[_rate_limiter_pb2.Exactness, str]] = ..., shadow: _Optional[bool] = ...) -> None: ...

class MeterUsage(_message.Message):
    __slots__ = ("windows",)
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    windows: _containers.RepeatedCompositeFieldContainer[WindowUsage]
    def __init__(self, windows: _Optional[_Iterable[_Union[WindowUsage, _Mapping]]] = ...) -> None: ...

class WindowUsage(_message.Message):
    __slots__ = ("calendar", "per_ms", "limit", "used", "remaining", "reset_unix", "reset_offset", "refill", "fixed")
    CALENDAR_FIELD_NUMBER: _ClassVar[int]
    PER_MS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RESET_UNIX_FIELD_NUMBER: _ClassVar[int]
    RESET_OFFSET_FIELD_NUMBER: _ClassVar[int]
    REFILL_FIELD_NUMBER: _ClassVar[int]
    FIXED_FIELD_NUMBER: _ClassVar[int]
    calendar: _rate_limiter_pb2.Calendar
    per_ms: int
    limit: int
    used: int
    remaining: int
    reset_unix: int
    reset_offset: int
    refill: _rate_limiter_pb2.Refill
    fixed: bool
    def __init__(self, calendar: _Optional[_Union[_rate_limiter_pb2.Calendar, str]] = ..., per_ms: _Optional[int] = ..., limit: _Optional[int] = ..., used: _Optional[int] = ..., remaining: _Optional[int] = ..., reset_unix: _Optional[int] = ..., reset_offset: _Optional[int] = ..., refill: _Optional[_Union[_rate_limiter_pb2.Refill, _Mapping]] = ..., fixed: _Optional[bool] = ...) -> None: ...
