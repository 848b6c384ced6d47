"""What a call of the limiter can raise, and how gRPC's errors become that."""

import copyreg
import re
from typing import Any

import grpc
from google.rpc import error_details_pb2, status_pb2

from .outcome import Decision


def _reduce(error: Exception) -> tuple[Any, ...]:
    """Lets pickle and copy skip the constructor, whose arguments are not the exception's `args`."""
    return copyreg.__newobj__, (type(error), *error.args), vars(error)  # type: ignore[attr-defined]


class LimitReached(Exception):
    """A request, a run or a reservation was denied. `decision` says why, and when to try again."""

    def __init__(self, decision: Decision, what: str = "run") -> None:
        # Without a wait no run ever gets a slot.
        never = decision.reason == "concurrency_limited" and decision.retry_after is None
        reason = "the tier of the key has no concurrent runs" if never else decision.reason
        by = f" ({decision.denied_by})" if decision.denied_by else ""
        super().__init__(f"the limiter denied the {what}: {reason}{by}")
        self.decision = decision

    __reduce__ = _reduce


class PromptTooLarge(LimitReached):
    """The prompt of a request to a model is larger than the key's limit. `message` tells the API's client so."""

    def __init__(self, decision: Decision, prompt: int, limit: int) -> None:
        super().__init__(decision)
        self.message = (
            f"The prompt is estimated at {prompt} tokens and the limit is {limit}, so this request can never pass. "
            "Please shorten the prompt."
        )


class SluiceError(Exception):
    """A call has no decision. Unless the error is Undecided, the same call would fail again.

    The call is wrong then, or a node refuses the client's token or name. A failed TLS handshake is Undecided.

    `code` is that of the API contract, such as validation_error, and `status` that of gRPC, such as INVALID_ARGUMENT.
    The text may name a field by its JSON pointer, and never has a key.
    """

    def __init__(self, message: str, code: str = "invalid_request", status: str = "INVALID_ARGUMENT") -> None:
        super().__init__(message)
        self.code = code
        self.status = status


class Undecided(SluiceError):
    """No node decided in time. The same call may succeed later. With fail="open" the request passes instead.

    A failed TLS handshake, as with a missing, expired or untrusted certificate, is such an outage too.

    A call that is rejected because too many calls of its key are waiting raises this even with fail="open".
    """


class Overloaded(Undecided):
    """A node rejected the call because it is overloaded. It counted nothing, and the client doesn't retry the call.

    With fail="open" the request passes instead, unless its key was recently denied.
    """


class KeyBusy(Undecided):
    """The key has more calls waiting than this client can send in time. This is no outage, so it never fails open."""

    def __init__(self, message: str, code: str = "service_unavailable", status: str = "UNAVAILABLE") -> None:
        super().__init__(message, code, status)


class AlreadyRunning(SluiceError):
    """The run with this run_id is going on already."""


class DeferredRequest(SluiceError):
    """A request to a model can't be counted. This is the fault of the API's client, who gets the text with a 400."""

    def __init__(
        self,
        message: str = "Background and batch requests are not supported, because their token usage is reported only "
        "after the response and can't be counted. Please send the request directly, or as a stream.",
    ) -> None:
        super().__init__(message)


# The statuses that mean that nothing was decided. After all others the same call would fail again.
UNDECIDED = frozenset({"UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "ABORTED", "INTERNAL", "UNKNOWN", "DATA_LOSS"})

_STATUS_NAMES = {code.value[0]: code.name for code in grpc.StatusCode}

# The contract's codes for statuses without details, as proxies send them.
_CODES = {
    "INVALID_ARGUMENT": "invalid_request",
    "OUT_OF_RANGE": "invalid_request",
    "ALREADY_EXISTS": "conflict",
    "NOT_FOUND": "not_found",
    "FAILED_PRECONDITION": "gone",
    "UNAUTHENTICATED": "invalid_api_key",
    "PERMISSION_DENIED": "forbidden",
    "RESOURCE_EXHAUSTED": "payload_too_large",
    "UNIMPLEMENTED": "not_implemented",
    "UNAVAILABLE": "service_unavailable",
    "DEADLINE_EXCEEDED": "service_unavailable",
    "CANCELLED": "service_unavailable",
    "ABORTED": "service_unavailable",
}


_NOT_GRPC = "the port speaks HTTP and not gRPC: use the node's gRPC port, which is 7070 by default"

# What to do about gRPC's usual errors. The first whose text is in the message applies.
_CERTIFICATE_REJECTED = (
    "the node probably rejected this client's certificate: check that TLS(cert=...) is set, has not expired, "
    "and comes from a CA that the node trusts. The node's log has the cause"
)
_HINTS = {
    "Connection refused": "nothing is listening at this address: start the node, or fix the address",
    "Trying to connect an http1.x server": _NOT_GRPC,
    "Expected SETTINGS frame as the first frame": _NOT_GRPC,
    "Received http2 header with status: 404": _NOT_GRPC,
    "unknown service sluice.v1.": "this address is not a node's gRPC port, which is 7070 by default",
    "WRONG_VERSION_NUMBER": "the port speaks plain text: leave out tls=, or use the port that has TLS",
    "CERTIFICATE_VERIFY_FAILED": "pass the CA that signed the node's certificate as TLS(ca=...)",
    "Hostname Verification Check failed": "connect with a host name that is in the certificate, or set TLS(name=...)",
    "Handshake read failed": "the server ended the TLS handshake: the port may not use TLS, or may be the wrong port",
    # With TLS 1.3, a node rejects a client certificate after the handshake, and gRPC drops the reason.
    "TSI_DATA_CORRUPTED": _CERTIFICATE_REJECTED,
}
# A guess, for a connection that ended before its first call.
_CLOSED = (
    "the server closed the connection immediately: it may require TLS or a different client certificate, "
    "or this may be the wrong port or a container's published port without a node behind it"
)


def _explain(message: str) -> str:
    """Returns gRPC's message, with the likely cause in brackets if one is known."""
    hint = next((hint for text, hint in _HINTS.items() if text in message), "")
    if not hint and re.search(
        "failed to connect.*(Socket closed|Connection reset|Broken pipe|End of TCP stream)", message
    ):
        hint = _CLOSED
    return f"{message} ({hint})" if hint else message


def undecided(message: str, status: str = "UNAVAILABLE") -> Undecided:
    return Undecided(message, "service_unavailable", status)


def incomplete(method: str) -> Undecided:
    """Returns the error for an answer that lacks what the API promises."""
    return Undecided(f"{method}: the answer is incomplete", "internal_error", "INTERNAL")


def from_status(status: status_pb2.Status) -> SluiceError:
    """Returns the error for a status that is not OK."""
    name = _STATUS_NAMES.get(status.code, "UNKNOWN")
    code = _CODES.get(name, "internal_error")
    for detail in status.details:
        info = error_details_pb2.ErrorInfo()
        if detail.Unpack(info) and info.domain == "sluice":
            code = info.reason.lower()
            if name in UNDECIDED and info.metadata.get("cause") == "overloaded":
                return Overloaded(status.message, code, name)
    if name in UNDECIDED:
        return Undecided(status.message, code, name)
    if code == "conflict":
        return AlreadyRunning(status.message, code, name)
    return SluiceError(status.message, code, name)


def from_call(call: Any) -> tuple[SluiceError, bool]:
    """Returns the error of a grpc call that has failed, and whether a node sent it: nodes always send details."""
    for key, value in call.trailing_metadata() or ():
        if key == "grpc-status-details-bin":
            return from_status(status_pb2.Status.FromString(value)), True
    code = call.code() or grpc.StatusCode.UNKNOWN
    return from_status(status_pb2.Status(code=code.value[0], message=_explain(call.details() or "no details"))), False
