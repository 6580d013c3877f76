import pickle
import random

import pytest

from proffer import errors
from proffer.v1.operator_pb2 import UpdateRoleRequest
from proffer.v1.operator_pb2_grpc import OperatorServiceStub


def field(number, value):
    value = value.encode() if isinstance(value, str) else value
    size = bytes([len(value)]) if len(value) < 128 else bytes([len(value) & 127 | 128, len(value) >> 7])
    return bytes([number << 3 | 2]) + size + value


def status(reason, domain="proffer", **metadata):
    entries = b"".join(field(3, field(1, key) + field(2, value)) for key, value in metadata.items())
    info = field(1, reason) + field(2, domain) + entries
    return (
        b"\x08\x0e" + field(2, "text") + field(3, field(1, "type.googleapis.com/google.rpc.ErrorInfo") + field(2, info))
    )


def test_the_masters_refusal_names_the_field(open_cluster):
    request = UpdateRoleRequest(role="not a role")
    with open_cluster.client() as cluster, pytest.raises(errors.InvalidArgument) as raised:
        cluster.call(lambda channel: OperatorServiceStub(channel).UpdateRole(request, timeout=30))
    assert (raised.value.code, raised.value.field) == ("INVALID_ARGUMENT", "role")


@pytest.mark.parametrize(
    ("code", "details", "kind"),
    [
        ("ABORTED", status("SUPERSEDED"), errors.Superseded),
        ("NOT_FOUND", status("FRAMEWORK_REMOVED"), errors.FrameworkRemoved),
        ("NOT_FOUND", status("FRAMEWORK_REMOVED", domain="other"), errors.NotFound),
        ("NOT_FOUND", status("OF_A_LATER_RELEASE"), errors.NotFound),
        ("NOT_FOUND", status("FRAMEWORK_REMOVED")[:-1], errors.NotFound),
        ("DATA_LOSS", b"", errors.CallError),
    ],
)
def test_the_reason_decides_before_the_code(code, details, kind):
    assert type(errors.from_status(code, "text", details)) is kind


def test_an_error_keeps_its_details_when_it_is_pickled():
    leader = "m" * 200 + ":5050"
    error = pickle.loads(pickle.dumps(errors.from_status("UNAVAILABLE", "text", status("NOT_LEADER", leader=leader))))
    assert (type(error), str(error), error.code, error.leader) == (errors.NotLeader, "text", "UNAVAILABLE", leader)


def test_damaged_details_never_hide_the_error():
    chance = random.Random(1)
    for _ in range(3000):
        details = bytearray(status("NOT_LEADER", leader="host:1"))
        for _ in range(chance.randint(1, 4)):
            details[chance.randrange(len(details))] = chance.randrange(256)
        assert isinstance(errors.from_status("UNAVAILABLE", "text", bytes(details)), errors.Unavailable)
