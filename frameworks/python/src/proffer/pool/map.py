"""An ordered `map`. One thread reads its input, the pool's thread sends it, and the caller takes the results."""

from __future__ import annotations

import itertools
import queue
import time
from collections.abc import Generator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from proffer.pool.errors import CallTimeout
from proffer.pool.estimate import Estimate
from proffer.pool.job import CallOptions, Outcome, PoolJob, load_values
from proffer.pool.map_input import Input
from proffer.pool.pickling import Pickled, Shared

if TYPE_CHECKING:
    from proffer.pool.dispatcher import Dispatcher

T = TypeVar("T")


class Map(PoolJob):
    def __init__(
        self,
        dispatcher: Dispatcher,
        name: str,
        function: Shared[Any],
        source: Input,
        options: CallOptions,
        chunksize: int | None,
        buffersize: int | None,
    ) -> None:
        super().__init__(name, Estimate(), options, chunksize)
        self.dispatcher = dispatcher
        self.shape = source.shape
        self.outcomes: queue.SimpleQueue[tuple[int, Outcome] | None] = queue.SimpleQueue()
        """Counts of calls with their outcome, in order. None is the end."""
        self._function = function
        self._modules = function.pickled.modules
        self._input = source
        self._buffersize = buffersize
        self._early: dict[int, tuple[int, Outcome]] = {}
        self._early_calls = 0
        self._delivered = 0
        self._taken = 0
        self._total: int | None = None
        self._input_error: BaseException | None = None
        self._has_reader = False
        self._is_dropped = False
        self._must_finish = False
        self._is_done = False

    @property
    def unread(self) -> int | None:
        total = self._input.length if self._total is None else self._total
        return None if total is None else max(total - self.allowed, 0)

    def function(self) -> Shared[Any]:
        return self._function

    def modules(self) -> frozenset[str]:
        return self._modules

    def arguments(self, start: int, stop: int) -> Pickled:
        pickled = self._input.pickle(start - self._delivered, stop - self._delivered)
        self.estimate.record_arguments(stop - start, sum(map(len, pickled.pieces)))
        self._modules |= pickled.modules
        return pickled

    def complete(self, start: int, count: int, outcome: Outcome) -> bool:
        self._early[start] = count, outcome
        self._early_calls += count
        while ready := self._early.pop(self._delivered, None):
            del self._input.items[: ready[0]]
            self._delivered += ready[0]
            self._early_calls -= ready[0]
            if not self._is_dropped:
                self.outcomes.put(ready)
        self.advance()
        return self._is_done

    def abort(self, error: BaseException) -> None:
        self._input_error = error
        self._end()

    def advance(self) -> None:
        """Lets further calls run, and further inputs be read."""
        if self._is_done:
            return
        if self._delivered == self._total:
            self._end()
            self.dispatcher.remove(self)
            return
        self._input.is_announced = False
        window = self._buffersize or self.estimate.read_ahead(self.dispatcher.expected_workers, self.chunksize)
        if not self._buffersize:
            # Results that wait behind a slow call must not stop the other workers.
            window += min(self._early_calls, self.estimate.calls_kept())
        limit = (self._delivered if self._is_dropped or self._must_finish else self._taken) + window
        read = self._delivered + len(self._input.items) if self._total is None else self._total
        self.dispatcher.assignments.allow(self, min(read, limit))
        self._input.grant(limit)

    def end_input(self, error: BaseException | None) -> None:
        if self._total is None and not self._is_done:
            self._total, self._input_error = self._delivered + len(self._input.items), error
            self._input.stop()
            self.advance()

    def take(self, count: int) -> None:
        self._has_reader = True
        self._taken += count
        self.advance()

    def drop(self) -> None:
        """Nobody can read the results. A map that was never read runs for its side effects."""
        self._is_dropped = True
        self.advance()

    def finish(self, *, reads_input: bool) -> None:
        """The pool shuts down. An input that the caller has only read in part may be endless."""
        self._must_finish = True
        may_be_endless = self._has_reader and self.unread is None
        if (may_be_endless or not reads_input) and self._total != self.allowed:
            self._total = self.allowed
            self._input_error = RuntimeError("the pool was shut down before map had read all its input")
            self._input.stop()
        self.advance()

    def _end(self) -> None:
        self._is_done = True
        self._input.stop()
        self._input.items.clear()
        self._early.clear()
        self.outcomes.put(None if self._input_error is None else (0, self._input_error))


class MapResults(Generic[T]):
    """The iterator that `map` returns. Closing it, or dropping it after the first result, cancels the waiting calls."""

    def __init__(self, job: Map, timeout: float | None, pool: object) -> None:
        self._job = job
        self._results: Generator[T, None, None] = _results(job, timeout, time.monotonic())
        # A pool shuts down when nothing refers to it.
        self._pool = pool

    def __iter__(self) -> MapResults[T]:
        return self

    def __next__(self) -> T:
        return next(self._results)

    def close(self) -> None:
        self._results.close()
        self._job.dispatcher.events.post(self._job.dispatcher.cancel, self._job, False)

    def __del__(self) -> None:
        self._results.close()
        self._job.dispatcher.events.post(self._job.drop)


def _results(job: Map, timeout: float | None, begun: float) -> Generator[Any, None, None]:
    events, kills = job.dispatcher.events, False
    try:
        events.post(job.take, 0)
        while True:
            left = None if timeout is None else max(begun + timeout - time.monotonic(), 0)
            try:
                ready = job.outcomes.get(timeout=left)
            except queue.Empty:
                kills = True
                raise CallTimeout(f"map of {job.name} did not finish within {timeout:g} s") from None
            if ready is None:
                return
            count, outcome = ready
            if isinstance(outcome, BaseException):
                raise outcome
            yield from itertools.chain.from_iterable(load_values(job.name, outcome))
            events.post(job.take, count)
    except KeyboardInterrupt:
        kills = True
        raise
    finally:
        events.post(job.dispatcher.cancel, job, kills)
