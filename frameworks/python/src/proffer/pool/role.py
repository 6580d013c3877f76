"""Chooses the role of a pool that names none."""

from proffer.connection import Cluster
from proffer.errors import ProfferError
from proffer.v1.access_pb2 import WhoAmIRequest
from proffer.v1.access_pb2_grpc import AccessServiceStub

_TIMEOUT = 30.0


def own_roles(cluster: Cluster) -> list[str]:
    """The first role that the user may use, as for `proffer run`. Empty: the default role."""
    try:
        answer = cluster.call(lambda channel: AccessServiceStub(channel).WhoAmI(WhoAmIRequest(), _TIMEOUT))
    except ProfferError:
        # The subscription reports the cause.
        return []
    permissions = (permission.partition(":") for permission in answer.identity.permissions.split(","))
    return [role for kind, _, role in permissions if kind == "framework" and role != "*"][:1]
