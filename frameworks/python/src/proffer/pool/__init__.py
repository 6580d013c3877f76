"""`Pool` runs Python functions on a cluster. Importing this package does not import grpcio."""

from proffer.pool.errors import (
    CallTimeout,
    PoolError,
    RemoteTraceback,
    SerializationError,
    Unschedulable,
    VersionMismatch,
    WorkerLost,
    WorkerStartError,
)
from proffer.pool.executor import Pool, PoolOptions
from proffer.pool.pickling import Shared
from proffer.pool.stats import PoolStats

__all__ = [
    "CallTimeout",
    "Pool",
    "PoolError",
    "PoolOptions",
    "PoolStats",
    "RemoteTraceback",
    "SerializationError",
    "Shared",
    "Unschedulable",
    "VersionMismatch",
    "WorkerLost",
    "WorkerStartError",
]
