"""The scheduler with plain handlers."""

from __future__ import annotations

import contextlib
import queue
import signal
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from typing import TYPE_CHECKING

from proffer.scheduler.base import BaseScheduler, log
from proffer.scheduler.driver import Driver
from proffer.scheduler.settings import Settings
from proffer.scheduler.start import cluster_driver
from proffer.types import AgentNotice, Offer, Rejection, ReleaseRequest, TaskStatus

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from proffer.connection import Cluster


class Scheduler(BaseScheduler):
    """A framework's scheduler. Override `on_offers`, `on_update` and other handlers, and call `run`.

    It finds the leader, reconnects, acknowledges updates and reconciles tasks. Handlers run one at a time. If one
    raises, the calls and acknowledgements of its batch of events are not sent, and `run` raises the exception.
    """

    def run(
        self, name: str | None = None, master: str | Sequence[str] | Cluster | None = None, **settings: Unpack[Settings]
    ) -> None:
        """Runs the handlers on this thread, until the scheduler stops or its framework is torn down.

        Args:
            name: The framework's name. Default: the name of the class.
            master: Addresses of masters, or a `Cluster`. Default: the cluster that the command `proffer` uses.

        Raises:
            Superseded: Another scheduler of the framework has taken over.
            FrameworkRemoved: Somebody else tore the framework down, or its failover timeout expired.
            ProfferError: The master refused the subscription or a write of the `state`, or none answered within
                `connect_timeout`, or none confirmed the teardown or the last changes of the `state`.
        """
        wakeups = _Wakeups()
        driver = cluster_driver(self, name, master, settings, wakeups.wake, wakeups.wait)
        with _interrupting(driver):
            _drive(driver, wakeups)

    def start(
        self, name: str | None = None, master: str | Sequence[str] | Cluster | None = None, **settings: Unpack[Settings]
    ) -> Future[None]:
        """Like `run`, but on a new daemon thread. The future gets the outcome."""
        wakeups = _Wakeups()
        driver = cluster_driver(self, name, master, settings, wakeups.wake, wakeups.wait)
        outcome: Future[None] = Future()
        outcome.set_running_or_notify_cancel()

        def run() -> None:
            try:
                _drive(driver, wakeups)
            except BaseException as error:
                outcome.set_exception(error)
            else:
                outcome.set_result(None)

        threading.Thread(target=run, name="proffer-scheduler", daemon=True).start()
        return outcome

    def on_subscribed(self, framework_id: str, resumed: bool) -> None:
        """The scheduler is subscribed. Unless `resumed`, earlier offers are rescinded and all tasks are reconciled."""

    def on_reconciled(self) -> None:
        """Every task has a known state: those that the master has, and those that `on_subscribed` has asked about.

        A new leader first waits for its agents. This is called once after each subscription that was not resumed.
        Decide here which tasks to replace or to stop. Unless the framework is named, define it before `run`.
        """

    def on_standby(self, framework_id: str) -> None:
        """Another scheduler of the named framework is active. `on_subscribed` follows a takeover. Default: log it."""
        log.warning("another scheduler of framework %s is active; waiting as a standby", framework_id)

    def on_disconnected(self, message: str) -> None:
        """The subscription broke, or no master answers. This repeats while the scheduler retries. Default: log it."""
        log.warning("not connected to a master: %s", message)

    def on_offers(self, offers: list[Offer]) -> None:
        """New offers have arrived. You hold an offer until you use or decline it, or the master rescinds it."""
        raise NotImplementedError(f"{type(self).__name__} must define on_offers(self, offers)")

    def on_rescinded(self, offer_ids: list[str]) -> None:
        """These offers are no longer valid."""

    def on_update(self, status: TaskStatus) -> None:
        """A status update has arrived. A running scheduler sees each once. The next one gets the unacknowledged."""

    def on_rejected(self, task_id: str, rejection: Rejection) -> None:
        """A task was not launched, and gets no updates. Its offer is no longer valid. Default: log it."""
        log.warning("task %s was not launched: %s", task_id, rejection)

    def on_message(self, agent_id: str, executor_id: str, data: bytes) -> None:
        """A message from an executor has arrived."""

    def on_failure(self, agent_id: str, executor_id: str | None, message: str) -> None:
        """An agent or one of its executors is lost. Its tasks get separate updates."""

    def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        """Drains or maintenance have changed. A snapshot replaces all earlier notices. This needs a `drain_policy`."""

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        """End these tasks as soon as that loses no work. The list replaces the one before. See `release_on_request`."""

    def on_demands_unsupported(self) -> None:
        """The master of this subscription is older than 0.4, so `set_demands` has no effect."""

    def on_refused(self, call: str, error: Exception) -> None:
        """The master refused a whole call, which indicates a bug in the scheduler. Default: log it."""
        log.warning("the master refused the call %s: %s", call, error)

    def after_events(self) -> None:
        """All events and timers of a batch are handled. Calls and acknowledgements leave after this."""

    def on_interrupt(self) -> None:
        """The user pressed Ctrl-C. Default: `stop`. When the scheduler has stopped, `run` raises KeyboardInterrupt."""
        self.stop()


class _Wakeups:
    """Unlike a lock, a SimpleQueue can be used in a signal handler."""

    def __init__(self) -> None:
        self._queue: queue.SimpleQueue[None] = queue.SimpleQueue()

    def wake(self) -> None:
        if self._queue.empty():
            self._queue.put(None)

    def wait(self, timeout: float | None) -> None:
        with contextlib.suppress(queue.Empty):
            self._queue.get(timeout=timeout)


def _drive(driver: Driver, wakeups: _Wakeups) -> None:
    try:
        driver.run_until_idle()
        while not driver.is_stopped:
            wakeups.wait(driver.time_to_deadline())
            driver.run_until_idle()
    finally:
        driver.close()
    if driver.error is not None:
        raise driver.error
    if driver.is_interrupted:
        raise KeyboardInterrupt


@contextlib.contextmanager
def _interrupting(driver: Driver) -> Iterator[None]:
    """The first Ctrl-C calls `on_interrupt` between two handlers. The second raises KeyboardInterrupt at once."""

    def on_signal(*_: object) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        driver.interrupt()

    is_main = threading.current_thread() is threading.main_thread()
    if is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, on_signal)
    try:
        yield
    finally:
        if signal.getsignal(signal.SIGINT) is on_signal:
            signal.signal(signal.SIGINT, signal.default_int_handler)
