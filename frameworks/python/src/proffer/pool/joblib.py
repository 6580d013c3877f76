"""Runs joblib's calls, and so scikit-learn's, on a pool."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from joblib.parallel import AutoBatchingMixin, BatchedCalls, FallbackToBackend, ParallelBackendBase

from proffer.pool.large_arguments import LargeArguments

if TYPE_CHECKING:
    from proffer.pool import Pool

Callback = Callable[["Future[Any]"], object]


class PoolBackend(ParallelBackendBase):  # type: ignore[misc]
    """The backend for `joblib.parallel_config` and `joblib.Parallel`. By default, it uses all workers."""

    default_n_jobs = -1
    supports_retrieve_callback = True

    def __init__(self, pool: Pool, **settings: Any) -> None:
        super().__init__(**settings)
        self._pool = pool

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs must not be 0. Use -1 for all workers of the pool")
        if n_jobs is not None and n_jobs > 0:
            return n_jobs
        # With 1, joblib would run the calls in the client.
        return max(2, self._pool._max_workers + 1 + (n_jobs or -1))

    def configure(self, n_jobs: int | None = -1, parallel: Any = None, **settings: Any) -> int:
        # Each `Parallel` gets its own backend, so that an error in one does not cancel the calls of another.
        raise FallbackToBackend(_ParallelCalls(self._pool, nesting_level=self.nesting_level))


class _ParallelCalls(AutoBatchingMixin, PoolBackend):  # type: ignore[misc]
    """The calls of one `Parallel` object."""

    def __init__(self, pool: Pool, **settings: Any) -> None:
        super().__init__(pool=pool, **settings)
        self._large = LargeArguments()
        self._unfinished: set[Future[Any]] = set()
        # Callbacks read the user's input, which may be slow or use the pool. So they cannot run in the pool's thread.
        self._callbacks = ThreadPoolExecutor(1, thread_name_prefix="proffer-joblib")

    def configure(self, n_jobs: int | None = -1, parallel: Any = None, **settings: Any) -> int:
        self.parallel = parallel
        return self.effective_n_jobs(n_jobs)

    def submit(self, func: Callable[[], Any], callback: Callback) -> Future[Any]:
        try:
            future = self._pool.submit(self._with_handles(func))
        except Exception as error:
            # joblib also submits from callbacks. An exception there would make it wait forever.
            future = Future()
            future.set_exception(error)
        self._unfinished.add(future)
        future.add_done_callback(self._unfinished.discard)
        future.add_done_callback(lambda done: self._callbacks.submit(callback, done))
        return future

    # The name before joblib 1.5.
    apply_async = submit

    def _with_handles(self, batch: Any) -> Any:
        """Replaces large arguments. Otherwise, each waiting batch would have its own copy of the data."""
        if type(batch) is BatchedCalls:
            batch.items = self._large.replace(batch.items)
        return batch

    def retrieve_result_callback(self, future: Future[Any]) -> Any:
        return future.result()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        self._pool.cancel(list(self._unfinished))
