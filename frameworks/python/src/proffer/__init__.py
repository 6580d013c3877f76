"""Run Python functions on a Proffer cluster, and write frameworks for it."""

from importlib import import_module
from typing import TYPE_CHECKING

__version__ = "0.6.0"

# Each name is imported when it is first used, because grpcio starts slowly and warns on fork.
_EXPORTS = {
    "Cluster": "connection",
    "ProfferError": "errors",
    "AsyncExecutor": "executor",
    "Executor": "executor",
    "TaskLaunch": "executor",
    "Jobs": "jobs",
    "Operator": "operator",
    "CallTimeout": "pool",
    "PackageMismatch": "pool",
    "Pool": "pool",
    "PoolError": "pool",
    "PoolStats": "pool",
    "RemoteTraceback": "pool",
    "RequirementsError": "pool",
    "SerializationError": "pool",
    "Shared": "pool",
    "Unschedulable": "pool",
    "VersionMismatch": "pool",
    "WorkerLost": "pool",
    "WorkerStartError": "pool",
    "Resources": "resources",
    "Acceptance": "scheduler",
    "Answer": "scheduler",
    "AsyncScheduler": "scheduler",
    "Candidate": "scheduler",
    "Constraint": "scheduler",
    "Demand": "scheduler",
    "Launch": "scheduler",
    "OfferConstraints": "scheduler",
    "Packing": "scheduler",
    "Scheduler": "scheduler",
    "SchedulerStopped": "scheduler",
    "State": "scheduler",
    "Strategy": "scheduler",
    "TaskQueue": "scheduler",
    "Timer": "scheduler",
    "pack": "scheduler",
    "ExecutorInfo": "task",
    "Task": "task",
    "Directory": "task_settings",
    "Discovery": "task_settings",
    "DiscoveryPort": "task_settings",
    "Docker": "task_settings",
    "HealthCheck": "task_settings",
    "Mount": "task_settings",
    "PrivateIpc": "task_settings",
    "Uri": "task_settings",
    "AgentCondition": "types",
    "AgentInfo": "types",
    "AgentNotice": "types",
    "DrainPolicy": "types",
    "Explanation": "types",
    "KeptRoom": "types",
    "Offer": "types",
    "Reason": "types",
    "ReasonLine": "types",
    "Rejection": "types",
    "RejectionKind": "types",
    "ReleaseRequest": "types",
    "Source": "types",
    "TaskOutput": "types",
    "TaskState": "types",
    "TaskStatus": "types",
}

if TYPE_CHECKING:
    from proffer import dask as dask
    from proffer import errors as errors
    from proffer import testing as testing
    from proffer.connection import Cluster as Cluster
    from proffer.errors import ProfferError as ProfferError
    from proffer.executor import AsyncExecutor as AsyncExecutor
    from proffer.executor import Executor as Executor
    from proffer.executor import TaskLaunch as TaskLaunch
    from proffer.jobs import Jobs as Jobs
    from proffer.operator import Operator as Operator
    from proffer.pool import CallTimeout as CallTimeout
    from proffer.pool import PackageMismatch as PackageMismatch
    from proffer.pool import Pool as Pool
    from proffer.pool import PoolError as PoolError
    from proffer.pool import PoolStats as PoolStats
    from proffer.pool import RemoteTraceback as RemoteTraceback
    from proffer.pool import RequirementsError as RequirementsError
    from proffer.pool import SerializationError as SerializationError
    from proffer.pool import Shared as Shared
    from proffer.pool import Unschedulable as Unschedulable
    from proffer.pool import VersionMismatch as VersionMismatch
    from proffer.pool import WorkerLost as WorkerLost
    from proffer.pool import WorkerStartError as WorkerStartError
    from proffer.resources import Resources as Resources
    from proffer.scheduler import Acceptance as Acceptance
    from proffer.scheduler import Answer as Answer
    from proffer.scheduler import AsyncScheduler as AsyncScheduler
    from proffer.scheduler import Candidate as Candidate
    from proffer.scheduler import Constraint as Constraint
    from proffer.scheduler import Demand as Demand
    from proffer.scheduler import Launch as Launch
    from proffer.scheduler import OfferConstraints as OfferConstraints
    from proffer.scheduler import Packing as Packing
    from proffer.scheduler import Scheduler as Scheduler
    from proffer.scheduler import SchedulerStopped as SchedulerStopped
    from proffer.scheduler import State as State
    from proffer.scheduler import Strategy as Strategy
    from proffer.scheduler import TaskQueue as TaskQueue
    from proffer.scheduler import Timer as Timer
    from proffer.scheduler import pack as pack
    from proffer.task import ExecutorInfo as ExecutorInfo
    from proffer.task import Task as Task
    from proffer.task_settings import Directory as Directory
    from proffer.task_settings import Discovery as Discovery
    from proffer.task_settings import DiscoveryPort as DiscoveryPort
    from proffer.task_settings import Docker as Docker
    from proffer.task_settings import HealthCheck as HealthCheck
    from proffer.task_settings import Mount as Mount
    from proffer.task_settings import PrivateIpc as PrivateIpc
    from proffer.task_settings import Uri as Uri
    from proffer.types import AgentCondition as AgentCondition
    from proffer.types import AgentInfo as AgentInfo
    from proffer.types import AgentNotice as AgentNotice
    from proffer.types import DrainPolicy as DrainPolicy
    from proffer.types import Explanation as Explanation
    from proffer.types import KeptRoom as KeptRoom
    from proffer.types import Offer as Offer
    from proffer.types import Reason as Reason
    from proffer.types import ReasonLine as ReasonLine
    from proffer.types import Rejection as Rejection
    from proffer.types import RejectionKind as RejectionKind
    from proffer.types import ReleaseRequest as ReleaseRequest
    from proffer.types import Source as Source
    from proffer.types import TaskOutput as TaskOutput
    from proffer.types import TaskState as TaskState
    from proffer.types import TaskStatus as TaskStatus
else:
    __all__ = sorted(_EXPORTS)

    def __getattr__(name: str) -> object:
        if name in ("dask", "errors", "testing"):
            return import_module(f"proffer.{name}")
        if name not in _EXPORTS:
            raise AttributeError(f"module 'proffer' has no attribute {name!r}")
        value = globals()[name] = getattr(import_module(f"proffer.{_EXPORTS[name]}"), name)
        return value

    def __dir__() -> list[str]:
        return sorted({*globals(), *_EXPORTS})
