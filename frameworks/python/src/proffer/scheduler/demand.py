"""What a scheduler waits for."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

from proffer.arguments import milliseconds, one_or_many, optional_milliseconds, valid_id
from proffer.resources import Kind, Resources
from proffer.scheduler.settings import Constraint, OfferConstraints, valid_count, valid_roles
from proffer.types import Unavailability
from proffer.v1 import scheduler_pb2, types_pb2

DEMANDS_MAX = 256
# The rest of the master's 256 KiB is for the request's other fields.
_DEMANDS_BYTES_MAX = 255 * 1024
_ID_BYTES_MAX = 256
_GANG_TASKS_MAX = 100_000
_COUNT_MAX = 2**32 - 1
_ONE_LINE = re.compile(r"[^\x00-\x1f\x7f-\x9f]+")


class Demand:
    """Equal tasks that a scheduler would launch now if it had room, such as ``Demand("train", task.resources, 3)``.

    Args:
        id: Unique within the framework. Explanations show it.
        resources: What each task needs. The master keeps only amounts, and no ports.
        count: How many tasks wait. A demand with 0 is ignored.
        role: One of the framework's roles. Default: its first.
        constraints: Groups of constraints. An agent must meet all constraints of any one group.
        agents: The ids of the only agents that will do. Default: all.
        excluded_agents: The ids of agents that will not do.
        per_agent: The most of these tasks on one agent. Default: unlimited.
        all_at_once: The tasks are a gang, so the master offers their room together.
        whole_agents: Each task needs all CPUs, memory and GPUs of its agent.
        replaces: The ids of own tasks whose room goes to this demand. Set the demand before you kill them.
        time_limit: The tasks' `max_completion_time`. With it, they may use room that another demand cannot use yet.
        period: Reserves all matching agents during this time. This needs the permission `operate`.
        offer_parts: The master offers the kept room before it is enough, for the scheduler's own backfill.
        delayed: The scheduler waits before it launches the tasks, so the master only keeps the places of ended tasks.
        service: A service lacks these tasks. `proffer status` reports it if other frameworks hold their room.
        owner: The user in whose share the tasks count. The master only trusts the cluster's services with this.
    """

    __slots__ = ("_demand",)

    def __init__(
        self,
        id: str,
        resources: Resources | str,
        count: int = 1,
        *,
        role: str | None = None,
        constraints: Iterable[Constraint | Iterable[Constraint]] = (),
        agents: str | Iterable[str] = (),
        excluded_agents: str | Iterable[str] = (),
        per_agent: int | None = None,
        all_at_once: bool = False,
        whole_agents: bool = False,
        replaces: str | Iterable[str] = (),
        time_limit: float | None = None,
        period: Unavailability | None = None,
        offer_parts: bool = False,
        delayed: bool = False,
        service: bool = False,
        owner: str | None = None,
    ) -> None:
        self._demand = types_pb2.Demand(
            id=_demand_id(id),
            role="" if role is None else valid_roles("role", [role])[0],
            resources=_amounts(resources).to_proto(),
            count=min(valid_count("count", count, least=0), _COUNT_MAX),
            constraints=OfferConstraints(*constraints).to_proto().groups,
            agent_ids=_ids("agents", agents),
            excluded_agent_ids=_ids("excluded_agents", excluded_agents),
            per_agent=None if per_agent is None else min(valid_count("per_agent", per_agent), _COUNT_MAX),
            all_at_once=all_at_once,
            whole_agents=whole_agents,
            replaces_task_ids=_ids("replaces", replaces),
            time_limit_ms=optional_milliseconds("time_limit", time_limit),
            period=None if period is None else _period(period),
            offer_parts=offer_parts,
            delayed=delayed,
            service=service,
            owner=owner,
        )
        if count and not (self._demand.resources or whole_agents or period):
            raise ValueError("resources: missing; a demand needs some cpus, mem, disk or gpus")
        if all_at_once and count > _GANG_TASKS_MAX:
            raise ValueError(f"count: must be at most {_GANG_TASKS_MAX} with all_at_once, not {count}")

    def to_proto(self) -> types_pb2.Demand:
        demand = types_pb2.Demand()
        demand.CopyFrom(self._demand)
        return demand

    def __repr__(self) -> str:
        return f"<Demand {self._demand.id}: {self._demand.count} of {Resources.from_proto(self._demand.resources)}>"


def valid_demands(demands: Demand | Iterable[Demand]) -> list[types_pb2.Demand]:
    """Checks the limits for which the master would refuse the whole list."""
    waiting = [one for one in map(Demand.to_proto, one_or_many("demands", Demand, demands)) if one.count]
    if len(waiting) > DEMANDS_MAX:
        raise ValueError(f"demands: has {len(waiting)} entries; set only the {DEMANDS_MAX} most important ones")
    if repeated := [name for name, times in Counter(one.id for one in waiting).items() if times > 1]:
        raise ValueError(f"demands: the id {repeated[0]!r} appears twice")
    if (size := scheduler_pb2.SetDemandsRequest(demands=waiting).ByteSize()) > _DEMANDS_BYTES_MAX:
        raise ValueError(f"demands: have {size} bytes, but at most {_DEMANDS_BYTES_MAX} are allowed")
    return waiting


def _demand_id(text: str) -> str:
    if not isinstance(text, str):
        raise TypeError(f"demand id: expected a string, not {text!r}")
    if not _ONE_LINE.fullmatch(text) or len(text.encode()) > _ID_BYTES_MAX:
        raise ValueError(f"demand id: must be one line of 1 to {_ID_BYTES_MAX} bytes, not {text!r}")
    return text


def _amounts(resources: Resources | str) -> Resources:
    if not isinstance(resources, Resources | str):
        raise TypeError(f"resources: expected Resources or a text such as 'cpus:1;mem:64', not {resources!r}")
    parsed = Resources.parse(resources) if isinstance(resources, str) else resources
    return Resources.of((Kind(kind.name), value) for kind, value in parsed.items() if isinstance(value, int))


def _ids(name: str, ids: str | Iterable[str]) -> list[str]:
    """They are sorted, so that another order is no change."""
    return sorted({valid_id(name, one) for one in one_or_many(name, str, ids)})


def _period(period: Unavailability) -> types_pb2.Unavailability:
    start, end = milliseconds("period", period.start), optional_milliseconds("period", period.end)
    return types_pb2.Unavailability(start_ms=start, end_ms=end)
