from google.rpc import status_pb2 as _status_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Subject(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SUBJECT_UNSPECIFIED: _ClassVar[Subject]
    SUBJECT_KEY: _ClassVar[Subject]
    SUBJECT_ORGANIZATION: _ClassVar[Subject]

class Calendar(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALENDAR_UNSPECIFIED: _ClassVar[Calendar]
    CALENDAR_DAY: _ClassVar[Calendar]
    CALENDAR_MONTH: _ClassVar[Calendar]

class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REASON_UNSPECIFIED: _ClassVar[Reason]
    REASON_RATE_LIMITED: _ClassVar[Reason]
    REASON_CONCURRENCY_LIMITED: _ClassVar[Reason]
    REASON_COST_EXCEEDS_LIMIT: _ClassVar[Reason]
    REASON_KEY_UNKNOWN: _ClassVar[Reason]
    REASON_KEY_REVOKED: _ClassVar[Reason]
    REASON_KEY_SUSPENDED: _ClassVar[Reason]
    REASON_TABLE_FULL: _ClassVar[Reason]
    REASON_LOOKUP_PENDING: _ClassVar[Reason]
    REASON_NOT_IN_PLAN: _ClassVar[Reason]

class Exactness(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    EXACTNESS_UNSPECIFIED: _ClassVar[Exactness]
    EXACTNESS_EXACT: _ClassVar[Exactness]
    EXACTNESS_RECOVERING: _ClassVar[Exactness]
    EXACTNESS_DEGRADED: _ClassVar[Exactness]
SUBJECT_UNSPECIFIED: Subject
SUBJECT_KEY: Subject
SUBJECT_ORGANIZATION: Subject
CALENDAR_UNSPECIFIED: Calendar
CALENDAR_DAY: Calendar
CALENDAR_MONTH: Calendar
REASON_UNSPECIFIED: Reason
REASON_RATE_LIMITED: Reason
REASON_CONCURRENCY_LIMITED: Reason
REASON_COST_EXCEEDS_LIMIT: Reason
REASON_KEY_UNKNOWN: Reason
REASON_KEY_REVOKED: Reason
REASON_KEY_SUSPENDED: Reason
REASON_TABLE_FULL: Reason
REASON_LOOKUP_PENDING: Reason
REASON_NOT_IN_PLAN: Reason
EXACTNESS_UNSPECIFIED: Exactness
EXACTNESS_EXACT: Exactness
EXACTNESS_RECOVERING: Exactness
EXACTNESS_DEGRADED: Exactness

class CheckRequest(_message.Message):
    __slots__ = ("key", "tier", "cost", "explain", "request_id", "meters", "organization", "quota", "idempotency_key", "customers_only", "scope")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class QuotaEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    KEY_FIELD_NUMBER: _ClassVar[int]
    TIER_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    EXPLAIN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    ORGANIZATION_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    CUSTOMERS_ONLY_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    key: str
    tier: str
    cost: int
    explain: bool
    request_id: str
    meters: _containers.ScalarMap[str, int]
    organization: str
    quota: _containers.ScalarMap[str, int]
    idempotency_key: str
    customers_only: bool
    scope: str
    def __init__(self, key: _Optional[str] = ..., tier: _Optional[str] = ..., cost: _Optional[int] = ..., explain: _Optional[bool] = ..., request_id: _Optional[str] = ..., meters: _Optional[_Mapping[str, int]] = ..., organization: _Optional[str] = ..., quota: _Optional[_Mapping[str, int]] = ..., idempotency_key: _Optional[str] = ..., customers_only: _Optional[bool] = ..., scope: _Optional[str] = ...) -> None: ...

class CheckResponse(_message.Message):
    __slots__ = ("decision",)
    DECISION_FIELD_NUMBER: _ClassVar[int]
    decision: Decision
    def __init__(self, decision: _Optional[_Union[Decision, _Mapping]] = ...) -> None: ...

class Decision(_message.Message):
    __slots__ = ("allowed", "limit", "remaining", "reset_unix", "reset_after_ms", "retry_after_ms", "reason", "exactness", "windows", "meters", "denied_by", "calendar_reset", "subject", "full_retry_after_ms", "denied_calendar", "would_deny", "shadow", "partition", "max_body", "tier_meters", "early_retry_after_ms", "reset_offset", "not_a_customer")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: MeterState
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[MeterState, _Mapping]] = ...) -> None: ...
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RESET_UNIX_FIELD_NUMBER: _ClassVar[int]
    RESET_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    EXACTNESS_FIELD_NUMBER: _ClassVar[int]
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    DENIED_BY_FIELD_NUMBER: _ClassVar[int]
    CALENDAR_RESET_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    FULL_RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    DENIED_CALENDAR_FIELD_NUMBER: _ClassVar[int]
    WOULD_DENY_FIELD_NUMBER: _ClassVar[int]
    SHADOW_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    MAX_BODY_FIELD_NUMBER: _ClassVar[int]
    TIER_METERS_FIELD_NUMBER: _ClassVar[int]
    EARLY_RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RESET_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NOT_A_CUSTOMER_FIELD_NUMBER: _ClassVar[int]
    allowed: bool
    limit: int
    remaining: int
    reset_unix: int
    reset_after_ms: int
    retry_after_ms: int
    reason: Reason
    exactness: Exactness
    windows: _containers.RepeatedCompositeFieldContainer[WindowState]
    meters: _containers.MessageMap[str, MeterState]
    denied_by: str
    calendar_reset: bool
    subject: Subject
    full_retry_after_ms: int
    denied_calendar: Calendar
    would_deny: WouldDeny
    shadow: bool
    partition: int
    max_body: int
    tier_meters: MeterNames
    early_retry_after_ms: int
    reset_offset: int
    not_a_customer: bool
    def __init__(self, allowed: _Optional[bool] = ..., limit: _Optional[int] = ..., remaining: _Optional[int] = ..., reset_unix: _Optional[int] = ..., reset_after_ms: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., reason: _Optional[_Union[Reason, str]] = ..., exactness: _Optional[_Union[Exactness, str]] = ..., windows: _Optional[_Iterable[_Union[WindowState, _Mapping]]] = ..., meters: _Optional[_Mapping[str, MeterState]] = ..., denied_by: _Optional[str] = ..., calendar_reset: _Optional[bool] = ..., subject: _Optional[_Union[Subject, str]] = ..., full_retry_after_ms: _Optional[int] = ..., denied_calendar: _Optional[_Union[Calendar, str]] = ..., would_deny: _Optional[_Union[WouldDeny, _Mapping]] = ..., shadow: _Optional[bool] = ..., partition: _Optional[int] = ..., max_body: _Optional[int] = ..., tier_meters: _Optional[_Union[MeterNames, _Mapping]] = ..., early_retry_after_ms: _Optional[int] = ..., reset_offset: _Optional[int] = ..., not_a_customer: _Optional[bool] = ...) -> None: ...

class MeterNames(_message.Message):
    __slots__ = ("names",)
    NAMES_FIELD_NUMBER: _ClassVar[int]
    names: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, names: _Optional[_Iterable[str]] = ...) -> None: ...

class WouldDeny(_message.Message):
    __slots__ = ("reason", "subject", "meters")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: MeterState
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[MeterState, _Mapping]] = ...) -> None: ...
    REASON_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    reason: Reason
    subject: Subject
    meters: _containers.MessageMap[str, MeterState]
    def __init__(self, reason: _Optional[_Union[Reason, str]] = ..., subject: _Optional[_Union[Subject, str]] = ..., meters: _Optional[_Mapping[str, MeterState]] = ...) -> None: ...

class MeterState(_message.Message):
    __slots__ = ("limit", "remaining", "reset_unix", "reset_after_ms", "retry_after_ms", "reason", "reserved", "windows", "calendar_reset", "full_retry_after_ms", "fitted", "reset_offset")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RESET_UNIX_FIELD_NUMBER: _ClassVar[int]
    RESET_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RESERVED_FIELD_NUMBER: _ClassVar[int]
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    CALENDAR_RESET_FIELD_NUMBER: _ClassVar[int]
    FULL_RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    FITTED_FIELD_NUMBER: _ClassVar[int]
    RESET_OFFSET_FIELD_NUMBER: _ClassVar[int]
    limit: int
    remaining: int
    reset_unix: int
    reset_after_ms: int
    retry_after_ms: int
    reason: Reason
    reserved: int
    windows: _containers.RepeatedCompositeFieldContainer[WindowState]
    calendar_reset: bool
    full_retry_after_ms: int
    fitted: int
    reset_offset: int
    def __init__(self, limit: _Optional[int] = ..., remaining: _Optional[int] = ..., reset_unix: _Optional[int] = ..., reset_after_ms: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., reason: _Optional[_Union[Reason, str]] = ..., reserved: _Optional[int] = ..., windows: _Optional[_Iterable[_Union[WindowState, _Mapping]]] = ..., calendar_reset: _Optional[bool] = ..., full_retry_after_ms: _Optional[int] = ..., fitted: _Optional[int] = ..., reset_offset: _Optional[int] = ...) -> None: ...

class WindowState(_message.Message):
    __slots__ = ("limit", "per_ms", "used", "remaining", "reset_after_ms", "retry_after_ms", "calendar", "ends_unix", "warm_up_ms", "refill", "fixed", "period_end")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PER_MS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RESET_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    CALENDAR_FIELD_NUMBER: _ClassVar[int]
    ENDS_UNIX_FIELD_NUMBER: _ClassVar[int]
    WARM_UP_MS_FIELD_NUMBER: _ClassVar[int]
    REFILL_FIELD_NUMBER: _ClassVar[int]
    FIXED_FIELD_NUMBER: _ClassVar[int]
    PERIOD_END_FIELD_NUMBER: _ClassVar[int]
    limit: int
    per_ms: int
    used: int
    remaining: int
    reset_after_ms: int
    retry_after_ms: int
    calendar: Calendar
    ends_unix: int
    warm_up_ms: int
    refill: Refill
    fixed: bool
    period_end: PeriodEnd
    def __init__(self, limit: _Optional[int] = ..., per_ms: _Optional[int] = ..., used: _Optional[int] = ..., remaining: _Optional[int] = ..., reset_after_ms: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., calendar: _Optional[_Union[Calendar, str]] = ..., ends_unix: _Optional[int] = ..., warm_up_ms: _Optional[int] = ..., refill: _Optional[_Union[Refill, _Mapping]] = ..., fixed: _Optional[bool] = ..., period_end: _Optional[_Union[PeriodEnd, _Mapping]] = ...) -> None: ...

class Refill(_message.Message):
    __slots__ = ("units", "per_ms")
    UNITS_FIELD_NUMBER: _ClassVar[int]
    PER_MS_FIELD_NUMBER: _ClassVar[int]
    units: int
    per_ms: int
    def __init__(self, units: _Optional[int] = ..., per_ms: _Optional[int] = ...) -> None: ...

class PeriodEnd(_message.Message):
    __slots__ = ("unix", "offset")
    UNIX_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    unix: int
    offset: int
    def __init__(self, unix: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...

class CheckBatchRequest(_message.Message):
    __slots__ = ("checks", "skip_lookup_wait")
    CHECKS_FIELD_NUMBER: _ClassVar[int]
    SKIP_LOOKUP_WAIT_FIELD_NUMBER: _ClassVar[int]
    checks: _containers.RepeatedCompositeFieldContainer[CheckRequest]
    skip_lookup_wait: bool
    def __init__(self, checks: _Optional[_Iterable[_Union[CheckRequest, _Mapping]]] = ..., skip_lookup_wait: _Optional[bool] = ...) -> None: ...

class CheckBatchResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[CheckResult]
    def __init__(self, results: _Optional[_Iterable[_Union[CheckResult, _Mapping]]] = ...) -> None: ...

class CheckResult(_message.Message):
    __slots__ = ("decision", "error")
    DECISION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    decision: Decision
    error: _status_pb2.Status
    def __init__(self, decision: _Optional[_Union[Decision, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class CheckStreamRequest(_message.Message):
    __slots__ = ("sequence", "timeout_ms", "checks", "skip_lookup_wait", "calls")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    CHECKS_FIELD_NUMBER: _ClassVar[int]
    SKIP_LOOKUP_WAIT_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    timeout_ms: int
    checks: _containers.RepeatedCompositeFieldContainer[CheckRequest]
    skip_lookup_wait: bool
    calls: _containers.RepeatedCompositeFieldContainer[StreamCall]
    def __init__(self, sequence: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., checks: _Optional[_Iterable[_Union[CheckRequest, _Mapping]]] = ..., skip_lookup_wait: _Optional[bool] = ..., calls: _Optional[_Iterable[_Union[StreamCall, _Mapping]]] = ...) -> None: ...

class CheckStreamResponse(_message.Message):
    __slots__ = ("sequence", "results", "call_results")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    CALL_RESULTS_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    results: _containers.RepeatedCompositeFieldContainer[CheckResult]
    call_results: _containers.RepeatedCompositeFieldContainer[StreamCallResult]
    def __init__(self, sequence: _Optional[int] = ..., results: _Optional[_Iterable[_Union[CheckResult, _Mapping]]] = ..., call_results: _Optional[_Iterable[_Union[StreamCallResult, _Mapping]]] = ...) -> None: ...

class StreamCall(_message.Message):
    __slots__ = ("id", "timeout_ms", "request_id", "check_all", "acquire", "acquire_all", "release", "cancel")
    ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    CHECK_ALL_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_ALL_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    id: int
    timeout_ms: int
    request_id: str
    check_all: CheckAllRequest
    acquire: AcquireRequest
    acquire_all: AcquireAllRequest
    release: ReleaseRequest
    cancel: bool
    def __init__(self, id: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., request_id: _Optional[str] = ..., check_all: _Optional[_Union[CheckAllRequest, _Mapping]] = ..., acquire: _Optional[_Union[AcquireRequest, _Mapping]] = ..., acquire_all: _Optional[_Union[AcquireAllRequest, _Mapping]] = ..., release: _Optional[_Union[ReleaseRequest, _Mapping]] = ..., cancel: _Optional[bool] = ...) -> None: ...

class StreamCallResult(_message.Message):
    __slots__ = ("id", "error", "check_all", "acquire", "acquire_all", "release")
    ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CHECK_ALL_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_ALL_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    id: int
    error: _status_pb2.Status
    check_all: CheckAllResponse
    acquire: AcquireResponse
    acquire_all: AcquireAllResponse
    release: ReleaseResponse
    def __init__(self, id: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., check_all: _Optional[_Union[CheckAllResponse, _Mapping]] = ..., acquire: _Optional[_Union[AcquireResponse, _Mapping]] = ..., acquire_all: _Optional[_Union[AcquireAllResponse, _Mapping]] = ..., release: _Optional[_Union[ReleaseResponse, _Mapping]] = ...) -> None: ...

class AcquireRequest(_message.Message):
    __slots__ = ("key", "tier", "run_id", "task_id", "ttl_ms", "request_cost", "attempt", "without_slot", "meters", "organization", "quota", "seek_lost_lease", "min_meters", "estimates", "customers_only", "key_only", "scope", "explain")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class QuotaEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class MinMetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    KEY_FIELD_NUMBER: _ClassVar[int]
    TIER_FIELD_NUMBER: _ClassVar[int]
    RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_COST_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_SLOT_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    ORGANIZATION_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    SEEK_LOST_LEASE_FIELD_NUMBER: _ClassVar[int]
    MIN_METERS_FIELD_NUMBER: _ClassVar[int]
    ESTIMATES_FIELD_NUMBER: _ClassVar[int]
    CUSTOMERS_ONLY_FIELD_NUMBER: _ClassVar[int]
    KEY_ONLY_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    EXPLAIN_FIELD_NUMBER: _ClassVar[int]
    key: str
    tier: str
    run_id: str
    task_id: str
    ttl_ms: int
    request_cost: int
    attempt: int
    without_slot: bool
    meters: _containers.ScalarMap[str, int]
    organization: str
    quota: _containers.ScalarMap[str, int]
    seek_lost_lease: bool
    min_meters: _containers.ScalarMap[str, int]
    estimates: MeterNames
    customers_only: bool
    key_only: bool
    scope: str
    explain: bool
    def __init__(self, key: _Optional[str] = ..., tier: _Optional[str] = ..., run_id: _Optional[str] = ..., task_id: _Optional[str] = ..., ttl_ms: _Optional[int] = ..., request_cost: _Optional[int] = ..., attempt: _Optional[int] = ..., without_slot: _Optional[bool] = ..., meters: _Optional[_Mapping[str, int]] = ..., organization: _Optional[str] = ..., quota: _Optional[_Mapping[str, int]] = ..., seek_lost_lease: _Optional[bool] = ..., min_meters: _Optional[_Mapping[str, int]] = ..., estimates: _Optional[_Union[MeterNames, _Mapping]] = ..., customers_only: _Optional[bool] = ..., key_only: _Optional[bool] = ..., scope: _Optional[str] = ..., explain: _Optional[bool] = ...) -> None: ...

class AcquireResponse(_message.Message):
    __slots__ = ("granted", "lease_id", "expires_in_ms", "in_use", "limit", "retry_after_ms", "reason", "exactness", "decision", "joined", "subject", "paired_lease_id", "would_deny", "partition")
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_IN_MS_FIELD_NUMBER: _ClassVar[int]
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    EXACTNESS_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    JOINED_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    PAIRED_LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    WOULD_DENY_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    granted: bool
    lease_id: str
    expires_in_ms: int
    in_use: int
    limit: int
    retry_after_ms: int
    reason: Reason
    exactness: Exactness
    decision: Decision
    joined: bool
    subject: Subject
    paired_lease_id: str
    would_deny: WouldDeny
    partition: int
    def __init__(self, granted: _Optional[bool] = ..., lease_id: _Optional[str] = ..., expires_in_ms: _Optional[int] = ..., in_use: _Optional[int] = ..., limit: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., reason: _Optional[_Union[Reason, str]] = ..., exactness: _Optional[_Union[Exactness, str]] = ..., decision: _Optional[_Union[Decision, _Mapping]] = ..., joined: _Optional[bool] = ..., subject: _Optional[_Union[Subject, str]] = ..., paired_lease_id: _Optional[str] = ..., would_deny: _Optional[_Union[WouldDeny, _Mapping]] = ..., partition: _Optional[int] = ...) -> None: ...

class RenewRequest(_message.Message):
    __slots__ = ("leases",)
    LEASES_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[LeaseRenewal]
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseRenewal, _Mapping]]] = ...) -> None: ...

class LeaseRenewal(_message.Message):
    __slots__ = ("lease_id", "ttl_ms", "limits")
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    lease_id: str
    ttl_ms: int
    limits: str
    def __init__(self, lease_id: _Optional[str] = ..., ttl_ms: _Optional[int] = ..., limits: _Optional[str] = ...) -> None: ...

class RenewResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[LeaseRenewalResult]
    def __init__(self, results: _Optional[_Iterable[_Union[LeaseRenewalResult, _Mapping]]] = ...) -> None: ...

class LeaseRenewalResult(_message.Message):
    __slots__ = ("expires_in_ms", "error")
    EXPIRES_IN_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    expires_in_ms: int
    error: _status_pb2.Status
    def __init__(self, expires_in_ms: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class ReleaseRequest(_message.Message):
    __slots__ = ("lease_id", "cost", "meters")
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    LEASE_ID_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    lease_id: str
    cost: int
    meters: _containers.ScalarMap[str, int]
    def __init__(self, lease_id: _Optional[str] = ..., cost: _Optional[int] = ..., meters: _Optional[_Mapping[str, int]] = ...) -> None: ...

class ReleaseResponse(_message.Message):
    __slots__ = ("released", "settled", "meters_settled")
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    METERS_SETTLED_FIELD_NUMBER: _ClassVar[int]
    released: bool
    settled: bool
    meters_settled: bool
    def __init__(self, released: _Optional[bool] = ..., settled: _Optional[bool] = ..., meters_settled: _Optional[bool] = ...) -> None: ...

class CheckAllRequest(_message.Message):
    __slots__ = ("checks",)
    CHECKS_FIELD_NUMBER: _ClassVar[int]
    checks: _containers.RepeatedCompositeFieldContainer[CheckRequest]
    def __init__(self, checks: _Optional[_Iterable[_Union[CheckRequest, _Mapping]]] = ...) -> None: ...

class CheckAllResponse(_message.Message):
    __slots__ = ("allowed", "decisions", "retry_after_ms")
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    DECISIONS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    allowed: bool
    decisions: _containers.RepeatedCompositeFieldContainer[Decision]
    retry_after_ms: int
    def __init__(self, allowed: _Optional[bool] = ..., decisions: _Optional[_Iterable[_Union[Decision, _Mapping]]] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...

class AcquireAllRequest(_message.Message):
    __slots__ = ("runs",)
    RUNS_FIELD_NUMBER: _ClassVar[int]
    runs: _containers.RepeatedCompositeFieldContainer[AcquireRequest]
    def __init__(self, runs: _Optional[_Iterable[_Union[AcquireRequest, _Mapping]]] = ...) -> None: ...

class AcquireAllResponse(_message.Message):
    __slots__ = ("granted", "results", "retry_after_ms")
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    granted: bool
    results: _containers.RepeatedCompositeFieldContainer[AcquireResponse]
    retry_after_ms: int
    def __init__(self, granted: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[AcquireResponse, _Mapping]]] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...
