"""Resources, descriptions of tasks, packing and the id file."""

import contextlib
import os
import random

import pytest

from proffer import (
    Acceptance,
    AgentInfo,
    Docker,
    ExecutorInfo,
    HealthCheck,
    Mount,
    Offer,
    Packing,
    PrivateIpc,
    Resources,
    Task,
    TaskStatus,
    pack,
)
from proffer.errors import ConfigurationError
from proffer.scheduler.core.messages import Identity
from proffer.scheduler.id_file import IdFile
from proffer.v1 import types_pb2

# What the Rust SDK writes for the framework F-1 of the cluster C-1, with the incarnation 300.
RUST_ID_FILE = b"\n\t\n\x03C-1\x10\x01\x18\x01\x12\x03F-1\x18\xac\x02"


def offer(resources, agent="s1", role="a"):
    return Offer(f"{agent}-{resources}", "f", role, agent, AgentInfo(agent), Resources.parse(resources))


def test_amounts_are_exact():
    total = Resources(cpus=0.1) + Resources(cpus=0.2, mem="1.5GiB", ports=[3, 1, 2, 9], licences=2)
    assert str(total) == "cpus:0.3;mem:1536;ports:[1-3,9-9];licences:2"
    assert (total.cpus, total.mem, total.ports, total.amount("licences")) == (0.3, 1536, [1, 2, 3, 9], 2)
    assert str(total - Resources(cpus=0.3, mem=536, ports=[2])) == "mem:1000;ports:[1-1,3-3,9-9];licences:2"
    assert Resources(cpus=0.301) not in total
    with pytest.raises(ValueError, match="cannot subtract gpus:1"):
        total - Resources(gpus=1)


def test_ports_behave_like_sets():
    chance = random.Random(1)
    for _ in range(300):
        one, other = (set(chance.sample(range(1, 20), chance.randrange(12))) for _ in range(2))
        assert (Resources(ports=one) + Resources(ports=other)).ports == sorted(one | other)
        assert (Resources(ports=one | other) - Resources(ports=other)).ports == sorted(one - other)
        assert (Resources(ports=one) in Resources(ports=other)) == (one <= other)


def test_any_text_is_read_or_refused():
    text = "cpus:4;mem:8192.5;gpus(ml/a):2;ports:[80-80,31000-32000];tags:{a,b}"
    assert str(Resources.parse(text.replace(";", " ;\r\n;"))) == text
    chance = random.Random(1)
    for _ in range(3000):
        changed = list(text)
        for _ in range(chance.randint(1, 3)):
            changed[chance.randrange(len(changed))] = chance.choice(["", "9" * 400, "²", *" \n:;,-.()[]{}*a0"])
        try:
            resources = Resources.parse("".join(changed))
        except ValueError:
            continue
        assert Resources.parse(str(resources)) == Resources.from_proto(resources.to_proto()) == resources


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"id": "a/b"}, "task id: 'a/b' contains '/'"),
        ({"id": 7}, "task id: expected a string"),
        ({"cpus": -1}, "cpus: -1 is not an amount"),
        ({"cpus": "1"}, "cpus: expected a number"),
        ({"cpus": 0}, "resources: missing"),
        ({"mem": float("nan")}, "mem: nan is not an amount"),
        ({"mem": 0.032}, "mem: 0.032 is less than 1 MiB"),
        ({"mem": "2 apples"}, "mem: '2 apples' is not a size"),
        ({"gpus": 0.5}, "gpus: 0.5 is not a whole number"),
        ({"ports": [0]}, "ports: 0 is not a number from 1 to 65535"),
        ({"ports": 80}, "ports: expected port numbers"),
        ({"command": " \n"}, "command: missing"),
        ({"command": ["sleep", 1]}, "command: expected a shell line or a list of strings"),
        ({"env": {"A": 1}}, "env: names and values must be strings"),
        ({"kill_grace": -1}, "kill_grace: -1 is not a duration"),
        ({"keep_output": 0}, "keep_output: must be at least 1 MiB"),
        ({"data": "text"}, "data: expected bytes"),
    ],
)
def test_an_invalid_argument_is_named(arguments, message):
    with pytest.raises((TypeError, ValueError), match=message):
        Task(**{"id": "a", "command": "true", "cpus": 1, **arguments})


def test_settings_travel_in_both_forms():
    settings = {"exclusive_cores": True, "private_ipc": PrivateIpc(64, "pod"), "successor_of": "a", "job_id": 0}
    task = Task("b", "true", cpus=1, env={"PROFFER_KEEP_OUTPUT": "8"}, keep_output=16, **settings)
    assert task.env == {"PROFFER_EXCLUSIVE_CORES": "1", "PROFFER_KEEP_OUTPUT": "16", "PROFFER_PRIVATE_IPC": "64:pod"}
    assert task.labels == {"proffer.successor_of": "a", "proffer.job": "0"}
    assert Task.from_proto(task.to_proto()) == task
    labels = {"usage.cpu_user_ms": "1500", "usage.cpu_system_ms": "0", "usage.memory_peak_bytes": "9"}
    assert TaskStatus.from_proto(types_pb2.TaskStatus(state="TASK_FINISHED", labels=labels)).usage.cpu_user == 1.5


def test_limits_are_at_least_the_request():
    task = Task("a", "true", cpus=1, mem=64, cpus_limit=10, mem_limit=float("inf"))
    assert task.to_proto().limits == types_pb2.ResourceLimits(cpus_milli=10_000, mem_milli=0)
    assert task.labels == {"proffer.limits": "cpus:10;mem:unlimited"}
    assert Task("a", "true", mem=64, mem_limit="1GiB").labels == {"proffer.limits": "mem:1024"}
    with pytest.raises(ValueError, match="mem_limit: must be at least 64, not 32"):
        Task("a", "true", mem=64, mem_limit=32)


def test_a_container_needs_no_command():
    docker = Docker("nginx", network="shop", publish={81: 80}, volumes=[Mount("/a", "/b")], options={"init": "true"})
    info = Task("a", cpus=1, ports=[81], container=docker, health_check=HealthCheck(https=80, path="/up")).to_proto()
    assert info.container.docker == types_pb2.Docker(
        image="nginx",
        network="DOCKER_NETWORK_NAMED",
        network_name="shop",
        port_mappings=[{"host_port": 81, "container_port": 80}],
        volumes=[{"source": "/a", "container_path": "/b"}],
        options=[{"name": "init", "value": "true"}],
    )
    assert info.health_check.http == types_pb2.HttpProbe(scheme="https", port=80, path="/up")


def test_packing_uses_only_the_reservations_of_the_role():
    packing = Packing(offer("cpus:1;cpus(a):1;cpus(ab):8;ports(a):[7-8]", role="a/x"))
    assert str(packing.fit(Task("t", "true", cpus=1.5)).resources) == "cpus:1;cpus(a):0.5"
    assert packing.take(Resources(cpus=1)) is None
    assert packing.take_port() == (7, Resources.parse("ports(a):[7]"))
    assert str(packing.left) == "cpus(a):0.5;ports(a):[8-8]"


def test_pack_fills_agents_in_order():
    offers = [offer("cpus:1"), offer("cpus:3", "s2"), offer("cpus:1;mem:9"), offer("mem:9", "s3")]
    tasks = [Task(name, "true", cpus=cpus) for name, cpus in zip("abcde", [1, 2, 9, 1, 1], strict=True)]
    tasks += [Task(f"after-{first}", "true", cpus=2, successor_of=first) for first in "bc"]

    def ids(executor):
        acceptances, rest = pack(offers, tasks, executor)
        assert [len(acceptance.offers) for acceptance in acceptances] == [2, 1, 1]
        return [" ".join(task.id for task in part) for part in [*(one.tasks for one in acceptances), rest]]

    assert ids(None) == ["a d", "b e after-b", "", "c after-c"]
    assert ids(ExecutorInfo("e", "true", cpus=1)) == ["a", "b after-b", "", "c d e after-c"]
    with pytest.raises(ValueError, match="expected offers of one agent, not of 3"):
        Acceptance(offers).to_proto()


def test_the_id_file_has_the_format_of_the_rust_sdk(tmp_path):
    file = IdFile(tmp_path / "id")
    assert file.read() is None
    file.write(Identity("F-1", "C-1", 300))
    assert (tmp_path / "id").read_bytes() == RUST_ID_FILE
    assert file.read() == ("F-1", "C-1", 300)
    file.remove()
    assert list(tmp_path.iterdir()) == []


def test_another_file_is_refused_with_its_name(tmp_path):
    path = tmp_path / "id"
    for content in [b"", b"hello\n", RUST_ID_FILE[:12], RUST_ID_FILE.replace(b"\x18\x01", b"\x18\x02")]:
        path.write_bytes(content)
        with pytest.raises(ConfigurationError, match="id is not a Proffer id file"):
            IdFile(path).read()
    with pytest.raises(ConfigurationError, match=r"cannot use the id file .*missing/id"):
        IdFile(tmp_path / "missing/id").read()
    chance = random.Random(1)
    for _ in range(500):
        content = bytearray(RUST_ID_FILE)
        content[chance.randrange(len(content))] = chance.randrange(256)
        path.write_bytes(content)
        with contextlib.suppress(ConfigurationError):
            assert IdFile(path).read().framework_id


def test_a_task_with_a_login_has_the_id_and_umask_of_this_program():
    umask = os.umask(0o022)
    os.umask(umask)
    login = Task("a", "true", cpus=1, login=True).to_proto().login
    assert (login.uid, login.umask) == (os.geteuid(), umask)
    assert not Task("a", "true", cpus=1).to_proto().HasField("login")
