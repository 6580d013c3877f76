"""`Pool`, as its users see it. These methods run in the caller's thread."""

from __future__ import annotations

import atexit
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from types import ModuleType, TracebackType
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from proffer.arguments import seconds, text_map
from proffer.fork import start_grpc_without_fork_handlers
from proffer.pool import settings as check
from proffer.pool.cloudpickle_hooks import require_hooks
from proffer.pool.dask import DaskBatch, is_dask_batch
from proffer.pool.errors import PoolError, SerializationError
from proffer.pool.job import Call, CallOptions
from proffer.pool.map import Map, MapResults
from proffer.pool.map_input import Input
from proffer.pool.pickling import Functions, Shared, name_of, pickle_arguments, pickle_function, pickle_value
from proffer.pool.sent_globals import sent_globals
from proffer.pool.stats import PoolStats

if TYPE_CHECKING:
    from proffer.pool.dispatcher import Dispatcher
    from proffer.pool.joblib import PoolBackend

P = ParamSpec("P")
T = TypeVar("T")

_DEFAULT_WORKERS = (0, 64)
_UNCHANGED: Any = object()
_READ_LATER = (
    "this input is too large or too slow to copy, so map reads the rest later. "
    "Don't change its data until the map has ended. Pass buffersize to turn this warning off"
)


class PoolOptions(Executor):
    """Submits calls to a pool with its own `timeout` and `retries`. Shutting it down leaves the pool running."""

    def __init__(self, pool: Pool, options: CallOptions) -> None:
        self._pool = pool
        self._options = options
        self._max_workers = pool._max_workers

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        return self._pool._submit(self._options, fn, args, kwargs)

    def map(
        self,
        fn: Callable[..., T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
    ) -> Iterator[T]:
        return self._pool._map(self._options, fn, iterables, timeout, chunksize, buffersize)


class Pool(Executor):
    """Runs Python functions on a cluster. Each worker is a task, and runs one call at a time.

    The constructor connects to the cluster. Times are in seconds.

    Args:
        workers: A number, or (minimum, maximum) to follow the number of unfinished calls.
        max_workers: The same as ``workers=(0, max_workers)``.
        cpus, mem, gpus: The resources of one worker. `mem` is in MiB, or like ``"2GiB"``.
        master, token, ca: The cluster, as for `Cluster`. Default: the same as for the `proffer` command.
        role: The role whose resources the pool uses. Default: `*`, or else the first role that you may use.
        user: The Unix user of the workers. Default: that of your login.
        name: The framework's name. Default: the script's name.
        python: The workers' interpreter. Default: this one if the worker can run it, else python3.X or python3.
        image: A Docker image for the workers. It needs the same minor version of Python.
        env: Further environment variables of the workers.
        project: A folder, such as ".". Each worker runs in its own copy, and can import its modules.
        requirements: A list of packages, a requirements file or a pyproject.toml. Each agent installs them once, in
            the versions that this program has.
        compare_packages: Without `requirements`, a worker takes no calls that need a package that it lacks, or has
            in another version.
        modules: Workers get and import your imported modules that are not installed. Name further modules or
            packages to send here, or pass False to send and import none.
        initializer, initargs: Each worker makes this call first.
        max_calls_per_worker: Replaces a worker after so many calls.
        retries: How often a call runs again if its worker is lost. With 0, calls are not batched, and none
            runs twice.
        timeout: The time limit of each call, from its start on a worker.
        wait_for_resources: Waits even if no agent is large enough for a worker, instead of raising `Unschedulable`.
        idle_timeout: Workers above the minimum stop when they have been idle for so long.
        unreachable_timeout: The calls of an unreachable agent run elsewhere after this time.
        failover_timeout: If this program is killed or cut off, the workers and their calls stop after this time.
        progress: Whether to show progress. Default: only in terminals and notebooks.
    """

    def __init__(
        self,
        workers: int | tuple[int, int] = _DEFAULT_WORKERS,
        *,
        max_workers: int | None = None,
        cpus: float = 1,
        mem: float | str = "1GiB",
        gpus: int = 0,
        master: str | Sequence[str] | None = None,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
        role: str | None = None,
        user: str | None = None,
        name: str | None = None,
        python: str | os.PathLike[str] | None = None,
        image: str | None = None,
        env: Mapping[str, str] | None = None,
        project: str | os.PathLike[str] | None = None,
        requirements: str | os.PathLike[str] | Iterable[str] | None = None,
        compare_packages: bool = True,
        modules: Iterable[str | ModuleType] | bool | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        max_calls_per_worker: int | None = None,
        retries: int = 2,
        timeout: float | None = None,
        wait_for_resources: bool = False,
        idle_timeout: float = 10.0,
        unreachable_timeout: float = 10.0,
        failover_timeout: float = 60.0,
        progress: bool | None = None,
    ) -> None:
        require_hooks()
        start_grpc_without_fork_handlers()
        # Workers import this module with their users' modules, and must not import grpcio.
        from proffer.connection import Cluster
        from proffer.pool.dispatcher import Dispatcher
        from proffer.project import Project

        if max_workers is not None:
            if workers is not _DEFAULT_WORKERS:
                raise TypeError("max_workers: cannot be combined with workers")
            workers = 0, check.whole_number("max_workers", max_workers, 1)
        if initializer is not None:
            _check_callable("initializer", initializer)
        self._options = CallOptions(check.call_timeout(timeout), check.whole_number("retries", retries, 0))
        min_workers, self._max_workers = check.worker_range(workers)
        env = text_map("env", env)
        settings = check.Settings(
            min_workers=min_workers,
            max_workers=self._max_workers,
            cpus=cpus,
            mem=mem,
            gpus=gpus,
            role=check.optional_text("role", role),
            user=check.optional_text("user", user),
            name=check.optional_text("name", name) or _default_name(),
            python=check.optional_text("python", python),
            image=check.optional_text("image", image),
            env=env,
            named_modules=check.named_modules(modules),
            ships_imported_modules=modules is not False,
            project=None if project is None and requirements is None else Project(project, requirements, env=env),
            compares_packages=compare_packages and requirements is None,
            initializer=pickle_value((initializer, tuple(initargs)), lambda: "the initializer or its arguments"),
            max_calls_per_worker=check.optional_count("max_calls_per_worker", max_calls_per_worker),
            wait_for_resources=wait_for_resources,
            idle_timeout=seconds("idle_timeout", idle_timeout),
            unreachable_timeout=seconds("unreachable_timeout", unreachable_timeout),
            failover_timeout=seconds("failover_timeout", failover_timeout),
            progress=progress,
        )
        self._dispatcher = Dispatcher(settings, Cluster(master, token, ca))
        self._functions = Functions()
        self._process = os.getpid()
        self.framework_id = self._dispatcher.start()
        _running[self._dispatcher] = self._process
        weakref.finalize(self, self._dispatcher.events.post, self._dispatcher.close, False, True)

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Pickles a call at once, and runs it on a worker. If pickling fails, the future has the error."""
        return self._submit(self._options, fn, args, kwargs)

    def map(
        self,
        fn: Callable[..., T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
    ) -> Iterator[T]:
        """Yields the results in order. You may change the inputs when this has returned, unless it warns.

        The first error ends the map. Ctrl-C or the timeout also kill its running calls.

        Args:
            timeout: The time limit of the whole map.
            chunksize: The number of calls per batch. Default: 20 to 90 ms of work.
            buffersize: Reads only so many inputs ahead of the results that you take. Use it for endless inputs.
        """
        return self._map(self._options, fn, iterables, timeout, chunksize, buffersize)

    def options(self, *, timeout: float | None = _UNCHANGED, retries: int = _UNCHANGED) -> PoolOptions:
        """An executor for calls with another time limit, or another number of retries."""
        timeout = self._options.timeout if timeout is _UNCHANGED else check.call_timeout(timeout)
        retries = self._options.retries if retries is _UNCHANGED else check.whole_number("retries", retries, 0)
        return PoolOptions(self, CallOptions(timeout, retries))

    def share(self, value: T) -> Shared[T]:
        """Pickles a value now, and returns a handle to pass to calls. Workers keep the value while the handle lives."""
        return Shared(pickle_value(value, lambda: f"the shared {type(value).__name__}"))

    def cancel(self, futures: Iterable[Future[Any]]) -> None:
        """Cancels calls even if they run, by killing their workers. Their futures raise `CancelledError`."""
        running = [future for future in futures if not future.cancel()]
        for future in running:
            self._dispatcher.events.post(self._dispatcher.cancel_future, future, True)

    def stats(self) -> PoolStats:
        return self._dispatcher.stats()

    def joblib(self) -> PoolBackend:
        """A backend for `joblib.parallel_config`."""
        from proffer.pool.joblib import PoolBackend

        return PoolBackend(self)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Finishes the calls, stops the workers and removes the framework. Ctrl-C meanwhile kills the calls."""
        self._shut_down(wait, self._dispatcher.close, cancel_futures, True)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            self._shut_down(True, self._dispatcher.abort)
        else:
            self._shut_down(True, self._dispatcher.close, False, error is None)

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError("a Pool cannot be sent to a worker")

    def _shut_down(self, wait: bool, close: Callable[..., None], *args: bool) -> None:
        if os.getpid() != self._process:
            return
        self._dispatcher.refuse_jobs()
        self._dispatcher.events.post(close, *args)
        if wait and threading.current_thread() is not self._dispatcher.thread:
            _wait_until_ended(self._dispatcher)

    def _submit(
        self, options: CallOptions, fn: Callable[..., T], args: Sequence[object], kwargs: dict[str, object]
    ) -> Future[T]:
        _check_callable("fn", fn)
        if is_dask_batch(fn):
            return DaskBatch(PoolOptions(self, options).submit, self._dispatcher.shuffles, fn, *args).future
        name, dispatcher = name_of(fn), self._dispatcher
        try:
            function = self._functions.get(fn)
            call = Call(name, function, pickle_arguments(name, args, kwargs), options)
        except SerializationError as error:
            self._check_usable()
            failed: Future[T] = Future()
            failed.set_exception(error)
            return failed
        self._warn_of_generator(function, f"each call of {name}")
        call.future.add_done_callback(dispatcher.on_future_done)
        self._add(call)
        return call.future

    def _map(
        self,
        options: CallOptions,
        fn: Callable[..., T],
        iterables: Sequence[Iterable[Any]],
        timeout: float | None,
        chunksize: int | None,
        buffersize: int | None,
    ) -> Iterator[T]:
        _check_callable("fn", fn)
        timeout = None if timeout is None else seconds("timeout", timeout)
        sizes = check.optional_count("chunksize", chunksize), check.optional_count("buffersize", buffersize)
        source = Input(name_of(fn), iterables, buffersize)
        function: Shared[Any] = Shared(pickle_function(fn))
        self._warn_of_generator(function, f"each worker that runs {name_of(fn)}")
        job = Map(self._dispatcher, name_of(fn), function, source, options, *sizes)
        try:
            self._add(job)
            results: Iterator[T] = MapResults(job, timeout, self)
            if not source.start(job, timeout) and buffersize is None:
                warnings.warn(_READ_LATER, RuntimeWarning, stacklevel=3)
        except BaseException:
            self._dispatcher.events.post(self._dispatcher.cancel, job, True)
            raise
        return results

    def _warn_of_generator(self, function: Shared[Any], receiver: str) -> None:
        if function.pickled.has_generator:
            self._dispatcher.warn_once(
                f"{receiver} gets the same copy of a random generator, and so the same numbers. "
                "Create the generator inside the function, with a seed as its argument",
                topic="generator",
            )

    def _add(self, job: Call | Map) -> None:
        sent_globals.check()
        if copies := self._dispatcher.copies:
            copies.check_edits()
        with self._dispatcher.submit_lock:
            self._check_usable()
            self._dispatcher.events.post(self._dispatcher.add, job)

    def _check_usable(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError("a Pool cannot be used after a fork")
        if self._dispatcher.refuses_jobs:
            raise RuntimeError("cannot schedule new futures after shutdown")
        if error := self._dispatcher.error:
            raise PoolError(*error.args) from error.__cause__


def _check_callable(name: str, function: object) -> None:
    if not callable(function):
        raise TypeError(f"{name}: expected a function, not {function!r}")


def _default_name() -> str:
    script = os.path.basename(getattr(sys.modules.get("__main__"), "__file__", None) or "")
    return f"pool of {script}" if script and script.isprintable() else "pool"


def _wait_until_ended(dispatcher: Dispatcher) -> None:
    try:
        dispatcher.ended.wait()
    except KeyboardInterrupt:
        dispatcher.events.post(dispatcher.abort)
        dispatcher.ended.wait()
        raise


_running: weakref.WeakKeyDictionary[Dispatcher, int] = weakref.WeakKeyDictionary()
"""The pools' threads, with the process that has each."""


def _shut_down_all() -> None:
    """As with the standard executors, a program ends only when its calls have ended."""
    error = getattr(sys, "last_value", None) if not hasattr(sys, "ps1") else None
    for dispatcher, process in list(_running.items()):
        if process != os.getpid() or dispatcher.ended.is_set():
            continue
        # Other threads are still running.
        dispatcher.refuse_jobs()
        if isinstance(error, KeyboardInterrupt):
            dispatcher.events.post(dispatcher.abort)
        dispatcher.events.post(dispatcher.close, False, error is None)
        _wait_until_ended(dispatcher)
        # Nobody reads the futures any more. Python 3.12.0 to 3.12.2 cannot start a stream's threads at this point.
        if dispatcher.error is not None:
            print(f"proffer: {dispatcher.error}", file=sys.stderr)


# The standard executors use this hook too. In `atexit`, Python 3.12 no longer starts threads.
getattr(threading, "_register_atexit", atexit.register)(_shut_down_all)
