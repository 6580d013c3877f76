"""The errors of calls to a cluster. This module does not import grpcio."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from proffer._error_details import decode_details

if TYPE_CHECKING:
    import grpc


class ProfferError(Exception):
    """The base class of this package's errors."""


class ConfigurationError(ProfferError, ValueError):
    """An address, a token or a CA file cannot be used."""


class UntrustedServer(ProfferError):
    """The server's certificate was not accepted, so the token was not sent. Waiting does not help."""


class CallError(ProfferError):
    """A call failed. `code` is the name of its gRPC status, such as NOT_FOUND, or its HTTP status."""

    def __init__(self, message: str, code: str = "UNKNOWN", metadata: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.metadata = dict(metadata or {})


class InvalidArgument(CallError, ValueError):
    """The request is invalid or too large. A retry fails again."""

    @property
    def field(self) -> str:
        """The path of the invalid field. Empty if the server names none."""
        return self.metadata.get("field", "")


class Unauthenticated(CallError):
    """The token is missing, expired or withdrawn."""


class PermissionDenied(CallError):
    """The caller lacks a permission, which the message names."""


class NotFound(CallError):
    """The object does not exist."""


class FrameworkRemoved(NotFound):
    """The framework's id is no longer valid. Register a new framework."""


class StaleSession(CallError):
    """Another subscription replaced this one, or the master changed. Subscribe again."""


class Superseded(CallError):
    """Another scheduler of the framework has taken over. Do not retry."""


class WrongCluster(CallError):
    """The framework's id belongs to another cluster."""


class Ambiguous(CallError):
    """Several objects match. The message names them."""


class Conflict(CallError):
    """The resources are not free, or the object's state does not allow the call. A retry may succeed."""


class ResourceExhausted(CallError):
    """A limit was reached, or a stream was read too slowly."""


class Unavailable(CallError):
    """The connection failed, or the answer did not arrive in time. The call may have taken effect."""


class NotLeader(Unavailable):
    """The master does not lead."""

    @property
    def leader(self) -> str | None:
        """The leader's address, if the master knows it."""
        return self.metadata.get("leader")


class NoLeader(Unavailable):
    """No leading master was found, so nothing was sent. The message has the reason for each address."""


_BY_REASON: dict[str, type[CallError]] = {
    "AMBIGUOUS": Ambiguous,
    "CONFLICT": Conflict,
    "FRAMEWORK_REMOVED": FrameworkRemoved,
    "NOT_LEADER": NotLeader,
    "STALE_SESSION": StaleSession,
    "SUPERSEDED": Superseded,
    "WRONG_CLUSTER": WrongCluster,
}

_BY_CODE: dict[str, type[CallError]] = {
    "CANCELLED": Unavailable,
    "DEADLINE_EXCEEDED": Unavailable,
    "INVALID_ARGUMENT": InvalidArgument,
    "NOT_FOUND": NotFound,
    "OUT_OF_RANGE": InvalidArgument,
    "PERMISSION_DENIED": PermissionDenied,
    "RESOURCE_EXHAUSTED": ResourceExhausted,
    "UNAUTHENTICATED": Unauthenticated,
    "UNAVAILABLE": Unavailable,
}


def from_rpc(error: grpc.RpcError) -> CallError:
    """Converts the error of a plain or an asyncio gRPC call."""
    trailers: Any = error.trailing_metadata() or ()
    details = next((value for key, value in trailers if key == "grpc-status-details-bin"), b"")
    return from_status(error.code().name, error.details() or "", details)


def from_status(code: str, message: str, details: bytes = b"") -> CallError:
    """Converts a gRPC status: the name of its code, its message, and its encoded google.rpc.Status."""
    decoded = decode_details(details)
    kind = _BY_REASON.get(decoded.reason) or _BY_CODE.get(code, CallError)
    return kind(message or code, code, decoded.metadata)
