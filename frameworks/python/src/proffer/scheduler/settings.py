"""The settings of a framework, and how they become a subscription."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import TypedDict

from proffer.arguments import milliseconds, one_or_many, text_map, valid_id
from proffer.resources import Resources
from proffer.scheduler.core.messages import MILLISECOND, Config, Identity
from proffer.types import DrainPolicy
from proffer.v1 import scheduler_pb2, types_pb2

_CREDIT_MAX = 100_000
_FAILOVER_TIMEOUT = 3600
# A named framework's state ends with it.
_NAMED_FAILOVER_TIMEOUT = 365 * 24 * 3600
_ROLE_PART = re.compile(r"(?!-|\.\.?$|\*$)[^\s\\\x00-\x1f\x7f-\x9f]+")
_AGENT_FIELDS = {
    "hostname": types_pb2.AGENT_FIELD_HOSTNAME,
    "region": types_pb2.AGENT_FIELD_REGION,
    "zone": types_pb2.AGENT_FIELD_ZONE,
}
_DRAIN_POLICIES = {
    DrainPolicy.STOP_TASKS: types_pb2.DRAIN_POLICY_UNSPECIFIED,
    DrainPolicy.MOVE_TASKS: types_pb2.DRAIN_POLICY_MOVE_TASKS,
    DrainPolicy.FINISH_JOBS: types_pb2.DRAIN_POLICY_FINISH_JOBS,
}


@dataclass(frozen=True)
class Constraint:
    """A condition on an agent's "hostname", "region" or "zone", or on the attribute with any other name."""

    name: str
    _: KW_ONLY
    equals: str | None = None
    not_equals: str | None = None
    exists: bool | None = None
    is_attribute: bool = False
    """Selects an attribute even if its name is "hostname", "region" or "zone"."""

    def __post_init__(self) -> None:
        if sum(condition is not None for condition in (self.equals, self.not_equals, self.exists)) != 1:
            raise ValueError(f"the constraint on {self.name} needs exactly one of equals, not_equals and exists")

    def to_proto(self) -> types_pb2.Constraint:
        constraint = types_pb2.Constraint(attribute=self.name)
        if self.name in _AGENT_FIELDS and not self.is_attribute:
            constraint.agent_field = _AGENT_FIELDS[self.name]
        if self.equals is not None:
            constraint.equals = self.equals
        elif self.not_equals is not None:
            constraint.not_equals = self.not_equals
        else:
            constraint.exists = bool(self.exists)
        return constraint


@dataclass(frozen=True, init=False)
class OfferConstraints:
    """Limits offers to agents that meet all constraints of any one group, and that have the minimum free."""

    groups: tuple[tuple[Constraint, ...], ...]
    minimum: Resources = field(default_factory=Resources)

    def __init__(self, *groups: Constraint | Iterable[Constraint], minimum: Resources | None = None) -> None:
        object.__setattr__(self, "groups", tuple(tuple(one_or_many("groups", Constraint, group)) for group in groups))
        object.__setattr__(self, "minimum", minimum or Resources())

    def to_proto(self) -> types_pb2.OfferConstraints:
        groups = [types_pb2.ConstraintGroup(constraints=[one.to_proto() for one in group]) for group in self.groups]
        return types_pb2.OfferConstraints(groups=groups, minimum=self.minimum.to_proto())


class ChangeableSettings(TypedDict, total=False):
    """The settings that `update_framework` can change. Times are in seconds."""

    roles: str | Sequence[str]
    """The roles to get offers for. Default: "*"."""
    user: str | None
    """The Unix user of the tasks. Default: the agent's setting."""
    failover_timeout: float
    """How long tasks keep running while no scheduler is connected. Default: one hour, or one year if `named`."""
    webui_url: str
    labels: Mapping[str, str]
    suppressed: bool | Sequence[str]
    """Roles that get no offers until `revive`. True means all roles."""
    constraints: Mapping[str, OfferConstraints]
    """Which offers to get, by role."""
    max_offers: int
    """The maximum number of outstanding offers. Default: 100,000."""
    max_updates: int
    """The maximum number of unacknowledged updates. Default: 100,000."""


class Settings(ChangeableSettings, total=False):
    """The keyword arguments of `Scheduler.run`."""

    named: bool
    """Makes the name a lasting one: the master finds or creates your framework of that name, so nobody stores an id.

    While another scheduler of it is active, this one waits as a standby. The framework has a stored `state`, and owns
    its reservations. With `id_file` or `framework_id` too, that framework gets the name. It needs masters of 0.6.
    """
    drain_policy: DrainPolicy
    skip_reservations: bool
    """Asks for no offers of the reservations that your other schedulers have made."""
    id_file: str | os.PathLike[str] | None
    """Stores the framework's id, so that the next scheduler takes over. Default: each run is a new framework."""
    framework_id: str | None
    """Takes over this framework, if you store its id yourself."""
    incarnation: int | None
    """A scheduler takes over from one with a lower incarnation. Default: the start time in milliseconds since 1970."""
    explicit_acknowledgements: bool
    """Turns off automatic acknowledgements. The scheduler must then call `acknowledge` for each update."""
    connect_timeout: float | None
    """Gives up if the first subscription takes longer. Default: it retries forever."""
    tasks_max: int
    """The maximum number of active tasks. Default: one million."""


def make_config(
    name: str,
    settings: Settings,
    *,
    identity: Identity | None,
    incarnation: int,
    scheduler_id: str,
    hostname: str = "",
) -> Config:
    """Validates the settings. `identity` is the previous scheduler's, and `incarnation` is the default."""
    check_names(settings, Settings.__optional_keys__)
    if not isinstance(name, str) or not name:
        raise ValueError(f"name: expected the framework's name, not {name!r}")
    policy = settings.get("drain_policy", DrainPolicy.STOP_TASKS)
    if not isinstance(policy, DrainPolicy):
        raise TypeError(f"drain_policy: expected a DrainPolicy, not {policy!r}")
    is_named = settings.get("named", False)
    if not isinstance(is_named, bool):
        raise TypeError(f"named: expected True or False, not {is_named!r}; the name is the first argument")
    if (framework_id := settings.get("framework_id")) is not None:
        identity = Identity(valid_id("framework_id", framework_id), "", 0)
    framework_id, cluster_id, previous = identity or ("", "", 0)
    chosen = settings.get("incarnation")
    request = scheduler_pb2.SubscribeRequest(
        framework=types_pb2.FrameworkInfo(id=framework_id, name=name, hostname=hostname),
        # A clock that was set back must not make this scheduler the older one.
        incarnation=max(incarnation, previous + 1) if chosen is None else valid_count("incarnation", chosen, least=0),
        cluster_id=cluster_id,
        scheduler_id=scheduler_id,
        drain_policy=_DRAIN_POLICIES[policy],
        skips_reservations=settings.get("skip_reservations", False),
        by_name=is_named,
    )
    failover = _NAMED_FAILOVER_TIMEOUT if is_named else _FAILOVER_TIMEOUT
    apply(request, {"roles": (), "failover_timeout": failover, "max_offers": _CREDIT_MAX, "max_updates": _CREDIT_MAX})
    apply(request, settings)
    _check_own_roles(request, settings)
    timeout = settings.get("connect_timeout")
    return Config(
        subscribe=request,
        explicit_acknowledgements=settings.get("explicit_acknowledgements", False),
        tasks_max=valid_count("tasks_max", settings.get("tasks_max", 1_000_000)),
        connect_timeout=None if timeout is None else milliseconds("connect_timeout", timeout) * MILLISECOND,
        reports_reconciled=is_named,
    )


def apply(request: scheduler_pb2.SubscribeRequest, settings: ChangeableSettings) -> None:
    """Changes a subscription. It drops the suppressions and constraints of roles that the framework does not have."""
    framework = request.framework
    if "roles" in settings:
        framework.roles[:] = valid_roles("roles", settings["roles"]) or ["*"]
    if "user" in settings:
        framework.ClearField("user")
        framework.MergeFrom(types_pb2.FrameworkInfo(user=settings["user"]))
    if "failover_timeout" in settings:
        framework.failover_timeout_ms = milliseconds("failover_timeout", settings["failover_timeout"])
    framework.webui_url = settings.get("webui_url", framework.webui_url)
    if "labels" in settings:
        framework.labels.clear()
        framework.labels.update(text_map("labels", settings["labels"]))
    request.credit.offers = min(
        valid_count("max_offers", settings.get("max_offers", request.credit.offers)), _CREDIT_MAX
    )
    request.credit.updates = min(
        valid_count("max_updates", settings.get("max_updates", request.credit.updates)), _CREDIT_MAX
    )
    suppressed = settings.get("suppressed", list(request.suppressed_roles))
    roles = list(framework.roles) if suppressed is True else valid_roles("suppressed", suppressed or ())
    request.suppressed_roles[:] = [role for role in roles if role in framework.roles]
    if "constraints" in settings:
        request.offer_constraints.clear()
        for role, constraints in settings["constraints"].items():
            if not isinstance(constraints, OfferConstraints):
                raise TypeError(f"constraints: expected OfferConstraints for the role {role}, not {constraints!r}")
            request.offer_constraints[role].CopyFrom(constraints.to_proto())
    for role in set(request.offer_constraints) - set(framework.roles):
        del request.offer_constraints[role]


def check_names(settings: Mapping[str, object], known: frozenset[str]) -> None:
    if unknown := sorted(set(settings) - known):
        raise TypeError(f"unknown setting {unknown[0]}; the settings are {', '.join(sorted(known))}")


def valid_roles(name: str, roles: str | Iterable[str]) -> list[str]:
    checked = one_or_many(name, str, roles)
    for role in checked:
        if len(role.encode()) > 1024 or (role != "*" and not all(map(_ROLE_PART.fullmatch, role.split("/")))):
            raise ValueError(f"{name}: {role!r} is not a role such as 'web' or 'science/physics'")
    return list(dict.fromkeys(checked))


def _check_own_roles(request: scheduler_pb2.SubscribeRequest, settings: Settings) -> None:
    suppressed = settings.get("suppressed", ())
    named = {
        "suppressed": () if isinstance(suppressed, bool) else suppressed,
        "constraints": settings.get("constraints"),
    }
    for name, roles in named.items():
        for role in valid_roles(name, roles or ()):
            if role not in request.framework.roles:
                raise ValueError(f"{name}: the framework does not have the role {role}")


def valid_count(name: str, number: int, least: int = 1) -> int:
    if not isinstance(number, int) or not least <= number < 2**64:
        raise ValueError(f"{name}: expected a whole number of at least {least}, not {number!r}")
    return number
