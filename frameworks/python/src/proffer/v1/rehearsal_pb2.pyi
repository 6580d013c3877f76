from proffer.v1 import dry_run_pb2 as _dry_run_pb2
from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

from proffer.v1.dry_run_pb2 import DryRunWithoutRequest
from proffer.v1.dry_run_pb2 import Proposal
from proffer.v1.dry_run_pb2 import Move
from proffer.v1.dry_run_pb2 import DryRun
from proffer.v1.dry_run_pb2 import ListFreeResourcesRequest
from proffer.v1.dry_run_pb2 import ListFreeResourcesResponse
from proffer.v1.dry_run_pb2 import UnfitAgent
from proffer.v1.dry_run_pb2 import DemandProgress
from proffer.v1.dry_run_pb2 import FreeResources
from proffer.v1.dry_run_pb2 import Headroom
from proffer.v1.dry_run_pb2 import ExplainDemandRequest
from proffer.v1.dry_run_pb2 import DemandExplanation
DESCRIPTOR: _descriptor.FileDescriptor

class ListVacanciesRequest(_message.Message):
    __slots__ = ["roles", "without_agent_ids"]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedScalarFieldContainer[str]
    without_agent_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, without_agent_ids: _Optional[_Iterable[str]] = ..., roles: _Optional[_Iterable[str]] = ...) -> None: ...

class ListVacanciesResponse(_message.Message):
    __slots__ = ["demands", "headrooms", "unfit_agents", "vacancies"]
    DEMANDS_FIELD_NUMBER: _ClassVar[int]
    HEADROOMS_FIELD_NUMBER: _ClassVar[int]
    UNFIT_AGENTS_FIELD_NUMBER: _ClassVar[int]
    VACANCIES_FIELD_NUMBER: _ClassVar[int]
    demands: _containers.RepeatedCompositeFieldContainer[_dry_run_pb2.DemandProgress]
    headrooms: _containers.RepeatedCompositeFieldContainer[_dry_run_pb2.Headroom]
    unfit_agents: _containers.RepeatedCompositeFieldContainer[_dry_run_pb2.UnfitAgent]
    vacancies: _containers.RepeatedCompositeFieldContainer[Vacancy]
    def __init__(self, vacancies: _Optional[_Iterable[_Union[Vacancy, _Mapping]]] = ..., headrooms: _Optional[_Iterable[_Union[_dry_run_pb2.Headroom, _Mapping]]] = ..., demands: _Optional[_Iterable[_Union[_dry_run_pb2.DemandProgress, _Mapping]]] = ..., unfit_agents: _Optional[_Iterable[_Union[_dry_run_pb2.UnfitAgent, _Mapping]]] = ...) -> None: ...

class Rehearsal(_message.Message):
    __slots__ = ["moves"]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    moves: _containers.RepeatedCompositeFieldContainer[_dry_run_pb2.Move]
    def __init__(self, moves: _Optional[_Iterable[_Union[_dry_run_pb2.Move, _Mapping]]] = ...) -> None: ...

class RehearseWithoutRequest(_message.Message):
    __slots__ = ["agent_ids", "proposals"]
    AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    PROPOSALS_FIELD_NUMBER: _ClassVar[int]
    agent_ids: _containers.RepeatedScalarFieldContainer[str]
    proposals: _containers.RepeatedCompositeFieldContainer[_dry_run_pb2.Proposal]
    def __init__(self, agent_ids: _Optional[_Iterable[str]] = ..., proposals: _Optional[_Iterable[_Union[_dry_run_pb2.Proposal, _Mapping]]] = ...) -> None: ...

class Vacancy(_message.Message):
    __slots__ = ["agent", "agent_id", "free", "unavailability"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FREE_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    agent: _types_pb2.AgentInfo
    agent_id: str
    free: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    unavailability: _types_pb2.Unavailability
    def __init__(self, agent_id: _Optional[str] = ..., agent: _Optional[_Union[_types_pb2.AgentInfo, _Mapping]] = ..., free: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., unavailability: _Optional[_Union[_types_pb2.Unavailability, _Mapping]] = ...) -> None: ...
