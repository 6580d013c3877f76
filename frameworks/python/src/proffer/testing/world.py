"""The steps and observations of a test."""

from __future__ import annotations

import contextlib
import os
from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

from proffer.arguments import seconds
from proffer.resources import Resources
from proffer.scheduler.base import BaseScheduler
from proffer.scheduler.core.messages import Config
from proffer.scheduler.settings import Settings, make_config
from proffer.task import Task
from proffer.testing.runner import MemoryIdStore, Runner
from proffer.testing.server import WorldError, shared_server
from proffer.testing.transport import NANOSECONDS, WorldLink, WorldTransport, encode
from proffer.v1 import types_pb2

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

_S = TypeVar("_S", bound=BaseScheduler)


@dataclass(frozen=True)
class StartedTask:
    """A task that an agent has started."""

    info: Task
    hostname: str


class World:
    """A simulated cluster with one scheduler, and perhaps its standby.

    Only the network, the clock and the tasks' processes are not real.

    When a method returns, the scheduler has handled everything that follows from it. If the scheduler ends with an
    error, the method raises what `run` would raise. An impossible step raises `WorldError`.

    Time is in seconds, and stands still unless a method says that it moves. Agents are named by their hostnames, and
    tasks by their ids. A task runs until the test ends it, or until it is killed.
    """

    def __init__(self, binary: str | os.PathLike[str] | None = None) -> None:
        """`binary` is the command proffer. Default: PROFFER_TEST_BINARY, or else the one on PATH."""
        self._link = WorldLink(shared_server(binary))
        self._transport = WorldTransport(self._link)
        self._runner: Runner | None = None
        self._standby: Runner | None = None
        self._arguments: tuple[str | None, Settings] | None = None
        self._store = MemoryIdStore()
        self._starts = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        with contextlib.ExitStack() as stack:
            stack.callback(self._link.remove_world)
            for runner in self._runners():
                stack.callback(runner.close)
            self._runner = self._standby = None

    # The scheduler and the time

    def start(self, scheduler: _S, name: str | None = None, **settings: Unpack[Settings]) -> _S:
        """Starts and returns a scheduler, with the settings of its `run`. It kills an earlier one.

        The world keeps the framework's id in memory instead of in the `id_file`.
        """
        config = self._configure(scheduler, name, settings)
        self.kill_scheduler()
        self._arguments = (name, settings)
        self._add_runner(scheduler, config, settings)
        return scheduler

    def start_standby(self, scheduler: _S) -> _S:
        """Starts and returns a second scheduler with the same settings.

        If they have `named`, it waits until the first one ends or is disconnected. Steps on the scheduler and its
        network still mean the first one.
        """
        self.settle()
        if self._runner is None or self._arguments is None:
            raise WorldError("the world has no scheduler; call start first")
        if self._standby is not None:
            raise WorldError("the world already has a standby")
        name, settings = self._arguments
        self._add_runner(scheduler, self._configure(scheduler, name, settings), settings)
        return scheduler

    def kill_scheduler(self) -> None:
        """Ends the scheduler as ``kill -9`` would. Its tasks run until the failover timeout expires.

        A standby takes over, and is the world's scheduler from now on.
        """
        if self._runner:
            self._remove(self._runner)
        if self._runner:
            self.settle()

    def restart_scheduler(self, scheduler: _S) -> _S:
        """Like `start`, with the same settings. With `id_file` or `named`, the new scheduler takes over the framework.

        If a standby has taken over, the new scheduler becomes the standby.
        """
        if self._arguments is None:
            raise WorldError("the world has had no scheduler; call start first")
        name, settings = self._arguments
        return self.start(scheduler, name, **settings)

    def add_competitor(self, resources: str | Resources, duration: float) -> None:
        """Adds another framework, which fills all free room with tasks of these resources, and always demands more.

        Each task runs for between half of `duration` and all of it, and has no time limit.
        Observations leave these tasks out.
        """
        self._step("add_competitor", resources=str(resources), duration=_nanoseconds("duration", duration))

    def advance(self, duration: float) -> None:
        """Moves the time. All timers expire in order, in the scheduler and in the cluster."""
        self._step("advance", duration=_nanoseconds("duration", duration))

    def settle(self) -> None:
        """Sends the calls that the test has made on the scheduler. All other steps and observations do this first."""
        error = self._settle_instant()
        while self._link.is_waiting:
            deadlines = [runner.next_deadline() for runner in self._runners()]
            self._transport.send("move_time", timer=min((due for due in deadlines if due is not None), default=None))
            error = self._settle_instant() or error
        if error is not None:
            raise error

    # Agents

    def add_agent(
        self,
        hostname: str,
        resources: str | Resources = "cpus:4;mem:8192;disk:102400;ports:[31000-32000]",
        *,
        attributes: Mapping[str, object] | None = None,
        region: str | None = None,
        zone: str | None = None,
    ) -> str:
        """Adds an agent, and returns its id."""
        text = ";".join(f"{name}:{value}" for name, value in (attributes or {}).items())
        agent = {"hostname": hostname, "resources": str(resources), "attributes": text, "region": region, "zone": zone}
        return str(self._step("add_agent", **agent))

    def disconnect_agent(self, hostname: str) -> None:
        """Cuts an agent off from the master. Its tasks keep running."""
        self._step("disconnect_agent", hostname=hostname)

    def lose_agent(self, hostname: str) -> None:
        """Cuts an agent off, and moves the time until the master reports its tasks as UNREACHABLE. They run on."""
        self._step("lose_agent", hostname=hostname)

    def reconnect_agent(self, hostname: str) -> None:
        """Lets a disconnected or lost agent return. It reports its tasks as they are now."""
        self._step("reconnect_agent", hostname=hostname)

    def reboot_agent(self, hostname: str) -> None:
        """Restarts an agent's machine, which ends its tasks. The agent then returns."""
        self._step("reboot_agent", hostname=hostname)

    def remove_agent(self, hostname: str) -> None:
        """Removes an agent's machine for good. Its tasks are GONE_BY_OPERATOR."""
        self._step("remove_agent", hostname=hostname)

    def drain_agent(self, hostname: str, deadline: float | None = None) -> None:
        """Drains an agent, and lets jobs finish. The `drain_policy` decides whether tasks run until the deadline."""
        limit = None if deadline is None else _nanoseconds("deadline", deadline)
        self._step("drain_agent", hostname=hostname, deadline=limit)

    def reactivate_agent(self, hostname: str) -> None:
        """Ends an agent's drain."""
        self._step("reactivate_agent", hostname=hostname)

    # Tasks

    def finish(self, task_id: str) -> None:
        """Lets a task exit with code 0."""
        self.end_task(task_id)

    def fail(self, task_id: str) -> None:
        """Lets a task exit with code 1."""
        self.end_task(task_id, exit_code=1)

    def end_task(
        self,
        task_id: str,
        *,
        exit_code: int = 0,
        signal: int | None = None,
        out_of_memory: bool = False,
        stdout: bytes | str = b"",
        stderr: bytes | str = b"",
        data: bytes | str = b"",
    ) -> None:
        """Ends a task's process. This also works while its agent is disconnected.

        The scheduler gets the outputs if the task has `report_output`. `data` is that of a custom executor's update.
        """
        if (exit_code != 0) + (signal is not None) + out_of_memory > 1:
            raise ValueError("set only one of exit_code, signal and out_of_memory")
        end = "out_of_memory" if out_of_memory else {"code": exit_code} if signal is None else {"signal": signal}
        self._step("end_task", task=task_id, exit=end, stdout=encode(stdout), stderr=encode(stderr), data=encode(data))

    def set_healthy(self, task_id: str, is_healthy: bool) -> None:
        """Sets the result of a task's future health checks. By default, they succeed."""
        self._step("set_healthy", task=task_id, is_healthy=is_healthy)

    def ignore_sigterm(self, task_id: str) -> None:
        """Makes a task ignore SIGTERM, so that a kill takes the whole grace period. By default, it ends at once."""
        self._step("ignore_sigterm", task=task_id)

    def send_from_executor(self, task_id: str, data: bytes | str) -> None:
        """Sends a message to the scheduler from the executor of a running task."""
        self._step("send_from_executor", task=task_id, data=encode(data))

    # The master and the network

    def new_leader(self) -> None:
        """Replaces the leader with a master that only knows the registry. Offers and delayed calls are lost.

        The connected agents return, and the time moves until the scheduler has subscribed again.
        """
        self._step("new_leader")

    def expire_offers(self) -> None:
        """Moves the time until the master has rescinded all offers that are outstanding now."""
        self._step("expire_offers")

    def break_stream(self) -> None:
        """Breaks the scheduler's connection, and moves the time until the scheduler has subscribed again."""
        self.disconnect_scheduler()
        self.reconnect_scheduler()

    def disconnect_scheduler(self) -> None:
        """Cuts the scheduler off from the master. Delayed calls are lost."""
        self._step("disconnect_scheduler")

    def reconnect_scheduler(self) -> None:
        """Restores the scheduler's network, and moves the time until the scheduler has subscribed again."""
        self._step("reconnect_scheduler")

    def delay_calls(self) -> None:
        """Keeps the scheduler's calls from reaching the master, until `deliver_calls` or a broken connection.

        Events still arrive. Use this to let a fault overtake a launch.
        """
        self._step("delay_calls")

    def deliver_calls(self) -> None:
        """Lets the delayed calls reach the master, in order."""
        self._step("deliver_calls")

    # Observations

    def now(self) -> float:
        """The simulated time since the world was created."""
        return self._link.clock()

    def has_scheduler(self) -> bool:
        """Whether a scheduler was started, and has neither stopped nor been killed."""
        self.settle()
        return self._runner is not None

    def standby(self) -> BaseScheduler | None:
        """The second scheduler, also after it has taken over from a disconnected one. None: there is only one."""
        self.settle()
        return self._standby.scheduler if self._standby else None

    def running(self) -> list[str]:
        """The ids of the tasks whose processes run, in the order of their starts. This includes disconnected agents."""
        return list(self._step("get", what="running"))

    def started(self) -> list[str]:
        """The ids of all tasks that agents have started, in order. An id appears twice if it was started twice."""
        return list(self._step("get", what="started"))

    def task(self, task_id: str) -> StartedTask:
        """The latest start of this task."""
        task = self._step("get", what={"task": task_id})
        return StartedTask(Task.from_proto(types_pb2.TaskInfo.FromString(b64decode(task["info"]))), task["hostname"])

    def outstanding_offers(self) -> int:
        """The number of offers that the master has made and that are neither answered nor rescinded."""
        return int(self._step("get", what="outstanding_offers"))

    def executor_messages(self) -> list[tuple[str, bytes]]:
        """All messages of the scheduler that have reached executors, in order, with the executors' ids."""
        return [(executor, b64decode(data)) for executor, data in self._step("get", what="executor_messages")]

    def _step(self, command: str, **arguments: object) -> Any:
        self.settle()
        value = self._transport.send(command, **arguments)
        self.settle()
        return value

    def _configure(self, scheduler: BaseScheduler, name: str | None, settings: Settings) -> Config:
        if not isinstance(scheduler, BaseScheduler):
            raise TypeError(f"scheduler: expected an instance of Scheduler or AsyncScheduler, not {scheduler!r}")
        self._starts += 1
        return make_config(
            type(scheduler).__name__ if name is None else name,
            settings,
            identity=None if settings.get("id_file") is None else self._store.identity,
            incarnation=self._starts,
            scheduler_id=f"start-{self._starts}",
        )

    def _add_runner(self, scheduler: BaseScheduler, config: Config, settings: Settings) -> None:
        store = None if settings.get("id_file") is None else self._store
        if self._runner is None:
            self._runner = Runner(scheduler, config, self._transport, store)
        else:
            self._transport.send("add_standby")
            self._standby = Runner(scheduler, config, WorldTransport(self._link, is_standby=True), store)
        self.settle()

    def _runners(self) -> list[Runner]:
        return [runner for runner in (self._runner, self._standby) if runner is not None]

    def _settle_instant(self) -> BaseException | None:
        """Returns a scheduler's error if it has ended now."""
        error = None
        while True:
            has_ended = False
            for runner in self._runners():
                runner.settle()
                if runner.driver.is_stopped or runner.driver.error is not None:
                    self._remove(runner)
                    has_ended = True
                    error = error or runner.driver.error
            if not self._runner or not (has_ended or self._link.has_messages):
                return error
            for runner in self._runners():
                runner.transport.exchange()

    def _remove(self, runner: Runner) -> None:
        """Ends a scheduler. A standby takes the place of the first one."""
        if runner is self._runner:
            self._runner = self._standby
        self._standby = None
        runner.close()
        runner.transport.send("forget_scheduler")
        if self._runner and self._runner.transport.is_standby:
            self._transport = self._runner.transport
            self._transport.is_standby = False
            self._transport.send("replace_by_standby")


def _nanoseconds(name: str, duration: float) -> int:
    return round(seconds(name, duration) * NANOSECONDS)
