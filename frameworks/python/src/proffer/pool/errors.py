"""The errors of a pool's calls."""

import concurrent.futures
import pickle
import sys

from proffer.errors import ProfferError


class PoolError(ProfferError):
    """The pool could not get a call's result."""


class WorkerLost(PoolError):
    """The call's worker ended in every attempt. The message has the task's reason."""


class WorkerStartError(PoolError):
    """Workers could not start in three tries. The message has the last one's standard error."""


class VersionMismatch(WorkerStartError):
    """The workers' Python has another minor version than the client's."""


class PackageMismatch(WorkerStartError):
    """The workers lack a package that the call uses, or have another version of it than the client."""


class RequirementsError(WorkerStartError):
    """An agent could not install the requirements. The message has the installer's."""


class Unschedulable(PoolError):
    """No agent is large enough for a worker."""


class SerializationError(PoolError, pickle.PicklingError):
    """A function, an argument or a result could not be pickled or unpickled."""


if sys.version_info >= (3, 11):
    _Timeout = TimeoutError
else:

    class _Timeout(concurrent.futures.TimeoutError, TimeoutError):
        """These are two classes before Python 3.11."""


class CallTimeout(PoolError, _Timeout):
    """A call or a `map` exceeded its time limit, and was stopped."""


class RemoteTraceback(Exception):
    """The `__cause__` of an exception from a worker. Its message is the traceback there."""
