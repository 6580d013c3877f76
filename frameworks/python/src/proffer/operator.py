"""A client for the calls of operators."""

from collections.abc import Callable, Iterator
from typing import Literal, TypeVar

import grpc

from proffer.arguments import optional_milliseconds
from proffer.connection import Cluster
from proffer.errors import InvalidArgument, from_rpc
from proffer.resources import Resources
from proffer.v1 import access_pb2, agent_pb2, scheduler_pb2, status_pb2
from proffer.v1 import operator_pb2 as pb
from proffer.v1.access_pb2_grpc import AccessServiceStub
from proffer.v1.operator_pb2_grpc import OperatorServiceStub
from proffer.v1.status_pb2_grpc import StatusServiceStub

_Request = TypeVar("_Request")
_Response = TypeVar("_Response")
_List = TypeVar("_List", pb.ListAgentsResponse, pb.ListFrameworksResponse, pb.ListTasksResponse, pb.ListRolesResponse)

_TIMEOUT = 30.0
_PAGE_SIZE = 1000


class Operator:
    """Lists and changes a cluster. Results are the messages of `proffer.v1`, and times are in seconds."""

    def __init__(self, cluster: Cluster | str | None = None) -> None:
        self.cluster = cluster if isinstance(cluster, Cluster) else Cluster(cluster)

    def status(self) -> status_pb2.ClusterStatus:
        """The leader, counts, resources and problems, as `proffer status` shows them."""
        request = status_pb2.GetStatusRequest()
        return self.cluster.call(lambda channel: StatusServiceStub(channel).GetStatus(request, timeout=_TIMEOUT))

    def who_am_i(self) -> access_pb2.Identity:
        """The caller's principal and permissions."""
        request = access_pb2.WhoAmIRequest()
        return self.cluster.call(lambda channel: AccessServiceStub(channel).WhoAmI(request, _TIMEOUT)).identity

    def agents(self) -> list[pb.AgentRecord]:
        pages = self._pages(lambda stub, page: stub.ListAgents(pb.ListAgentsRequest(page=page), _TIMEOUT))
        return [agent for page in pages for agent in page.agents]

    def frameworks(self) -> list[pb.FrameworkRecord]:
        pages = self._pages(lambda stub, page: stub.ListFrameworks(pb.ListFrameworksRequest(page=page), _TIMEOUT))
        return [framework for page in pages for framework in page.frameworks]

    def roles(self) -> list[pb.RoleRecord]:
        pages = self._pages(lambda stub, page: stub.ListRoles(pb.ListRolesRequest(page=page), _TIMEOUT))
        return [role for page in pages for role in page.roles]

    def tasks(
        self, *, framework_id: str = "", agent_id: str = "", task_id: str = "", active_only: bool = False
    ) -> list[pb.TaskRecord]:
        """The tasks that match all given arguments."""

        def ask(stub: OperatorServiceStub, page: pb.Page) -> pb.ListTasksResponse:
            request = pb.ListTasksRequest(
                page=page, framework_id=framework_id, agent_id=agent_id, task_id=task_id, active_only=active_only
            )
            return stub.ListTasks(request, _TIMEOUT)

        return [task for page in self._pages(ask) for task in page.tasks]

    def explain(
        self,
        *,
        framework_id: str | None = None,
        task: str | None = None,
        role: str | None = None,
        agent_id: str | None = None,
    ) -> scheduler_pb2.ExplainResponse:
        """Explains the state of one framework, task, role or agent."""
        if [framework_id, task, role, agent_id].count(None) != 3:
            raise InvalidArgument("name exactly one framework, task, role or agent", "INVALID_ARGUMENT")
        request = pb.ExplainSubjectRequest(framework_id=framework_id, task=task, role=role, agent_id=agent_id)
        return self._call(lambda stub: stub.ExplainSubject, request)

    def read_file(
        self, framework_id: str, task_id: str, path: str = "stdout", follow: bool = False, *, agent_id: str = ""
    ) -> Iterator[bytes]:
        """Reads a file in a task's sandbox, in chunks. With `follow`, it keeps reading until the task has ended.

        The master forgets old tasks long before their agents do, so give `agent_id` if you know it.
        """
        action = agent_pb2.FILE_ACTION_FOLLOW if follow else agent_pb2.FILE_ACTION_READ
        request = agent_pb2.FileRequest(framework_id=framework_id, task_id=task_id, path=path, action=action)
        request.agent_id = agent_id
        request.whole_output = path in ("stdout", "stderr")
        with self.cluster.connect() as connection:
            try:
                yield from (chunk.bytes for chunk in OperatorServiceStub(connection.channel).ReadFiles(request))
            except grpc.RpcError as error:
                raise from_rpc(error) from None

    def kill_task(self, task_id: str, framework_id: str = "", *, grace: float | None = None) -> None:
        """Kills a task. The framework is only needed if several have a task with this id."""
        request = pb.KillTaskRequest(framework_id=framework_id, task_id=task_id, grace_ms=_milliseconds(grace))
        self._call(lambda stub: stub.KillTask, request)

    def teardown(self, framework_id: str) -> None:
        """Removes a framework permanently, and kills its tasks."""
        request = pb.TeardownFrameworkRequest(framework_id=framework_id)
        self._call(lambda stub: stub.TeardownFramework, request, idempotent=False)

    def drain(self, agent_id: str, *, deadline: float | None = None, max_grace: float | None = None) -> None:
        """Stops offering an agent's resources, and moves its tasks elsewhere. It does not wait for them."""
        request = pb.DrainAgentRequest(
            agent_id=agent_id, deadline_ms=_milliseconds(deadline), max_grace_ms=_milliseconds(max_grace)
        )
        self._call(lambda stub: stub.DrainAgent, request)

    def deactivate(self, agent_id: str) -> None:
        """Stops offering an agent's resources. Its tasks keep running."""
        self._call(lambda stub: stub.DeactivateAgent, pb.DeactivateAgentRequest(agent_id=agent_id))

    def reactivate(self, agent_id: str) -> None:
        """Puts an agent back into service."""
        self._call(lambda stub: stub.ReactivateAgent, pb.ReactivateAgentRequest(agent_id=agent_id))

    def mark_gone(self, agent_id: str) -> None:
        """Removes an agent permanently, and reports its tasks as gone."""
        self._call(lambda stub: stub.MarkAgentGone, pb.MarkAgentGoneRequest(agent_id=agent_id), idempotent=False)

    def set_role(
        self,
        role: str,
        *,
        weight: float | None = None,
        limit: Resources | None = None,
        guarantee: Resources | None = None,
        reclaimable: float | Literal[False] | None = None,
    ) -> None:
        """Changes the given settings of a role. An empty `Resources()` removes a limit or guarantee.

        With `reclaimable`, the role borrows unused guarantees, and its tasks get so many seconds to give them back.
        False turns that off.
        """
        if reclaimable is True:
            raise TypeError("reclaimable: expected seconds or False, not True")
        request = pb.UpdateRoleRequest(
            role=role,
            weight_milli=None if weight is None else round(weight * 1000),
            set_limit=limit is not None,
            limit=None if limit is None else limit.to_proto(),
            set_guarantee=guarantee is not None,
            guarantee=None if guarantee is None else guarantee.to_proto(),
            set_reclaimable=reclaimable is not None,
            reclaimable_ms=None if reclaimable is False else optional_milliseconds("reclaimable", reclaimable),
        )
        self._call(lambda stub: stub.UpdateRole, request)

    def _call(
        self,
        method: "Callable[[OperatorServiceStub], grpc.UnaryUnaryMultiCallable[_Request, _Response]]",
        request: _Request,
        idempotent: bool = True,
    ) -> _Response:
        return self.cluster.call(lambda channel: method(OperatorServiceStub(channel))(request, _TIMEOUT), idempotent)

    def _pages(self, ask: Callable[[OperatorServiceStub, pb.Page], _List]) -> list[_List]:
        """A page's token is only valid at one leader, so a failover restarts the list."""

        def read(channel: grpc.Channel) -> list[_List]:
            stub = OperatorServiceStub(channel)
            pages = [ask(stub, pb.Page(size=_PAGE_SIZE))]
            while token := pages[-1].next_page_token:
                pages.append(ask(stub, pb.Page(size=_PAGE_SIZE, token=token)))
            return pages

        return self.cluster.call(read)


def _milliseconds(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds * 1000)
