"""`Pool` runs Python functions on a cluster. Importing this package does not import grpcio."""

from proffer.pool.errors import (
    CallTimeout,
    PackageMismatch,
    PoolError,
    RemoteTraceback,
    RequirementsError,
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
    "PackageMismatch",
    "Pool",
    "PoolError",
    "PoolOptions",
    "PoolStats",
    "RemoteTraceback",
    "RequirementsError",
    "SerializationError",
    "Shared",
    "Unschedulable",
    "VersionMismatch",
    "WorkerLost",
    "WorkerStartError",
]
