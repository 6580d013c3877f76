"""Run Python functions on a Proffer cluster, and write frameworks for it."""

from importlib import import_module
from typing import TYPE_CHECKING

__version__ = "0.3.0"

# Each name is imported when it is first used, because grpcio starts slowly and warns on fork.
_EXPORTS = {
    "AsyncExecutor": "executor",
    "AsyncScheduler": "scheduler",
    "Cluster": "connection",
    "Executor": "executor",
    "Jobs": "jobs",
    "Operator": "operator",
    "Pool": "pool",
    "ProfferError": "errors",
    "Scheduler": "scheduler",
}

if TYPE_CHECKING:
    from proffer.connection import Cluster as Cluster
    from proffer.errors import ProfferError as ProfferError
    from proffer.executor import AsyncExecutor as AsyncExecutor
    from proffer.executor import Executor as Executor
    from proffer.jobs import Jobs as Jobs
    from proffer.operator import Operator as Operator
    from proffer.pool import Pool as Pool
    from proffer.scheduler import AsyncScheduler as AsyncScheduler
    from proffer.scheduler import Scheduler as Scheduler
else:
    __all__ = sorted(_EXPORTS)

    def __getattr__(name: str) -> object:
        if name == "errors":
            return import_module("proffer.errors")
        if name not in _EXPORTS:
            raise AttributeError(f"module 'proffer' has no attribute {name!r}")
        value = globals()[name] = getattr(import_module(f"proffer.{_EXPORTS[name]}"), name)
        return value

    def __dir__() -> list[str]:
        return sorted({*globals(), *_EXPORTS})
