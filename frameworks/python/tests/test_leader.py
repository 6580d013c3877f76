"""Finding the leading master, and following it."""

import asyncio
import json
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

import proffer
from clusters import SHORT_SESSION
from processes import free_port
from proffer import errors
from proffer.v1.operator_pb2 import GetClusterRequest, WatchRequest
from proffer.v1.operator_pb2_grpc import OperatorServiceStub


@pytest.fixture(autouse=True)
def stored(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "proffer").mkdir()
    return tmp_path / "proffer/clusters.json"


def leader_of(cluster):
    return cluster.call(lambda channel: OperatorServiceStub(channel).GetCluster(GetClusterRequest(), timeout=30)).leader


def test_the_error_has_the_reason_for_each_address():
    first, second = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    with pytest.raises(errors.NoLeader, match=f"{first}: connection refused") as raised:
        proffer.Cluster([first, second]).connect()
    assert f"{second}: connection refused" in str(raised.value)


def test_a_silent_address_does_not_hide_the_next_one(secured_cluster):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        masters = [f"127.0.0.1:{silent.getsockname()[1]}", secured_cluster.master]
        with proffer.Cluster(masters, secured_cluster.token) as cluster:
            assert leader_of(cluster) == secured_cluster.master


def test_a_stored_address_of_another_cluster_is_not_used(open_cluster, stored):
    gone = f"127.0.0.1:{free_port()}"
    stored.write_text(json.dumps([{"cluster": "other", "masters": [gone, open_cluster.master]}]))
    with pytest.raises(errors.NoLeader, match=f"{open_cluster.master}: it belongs to another cluster"):
        proffer.Cluster(gone).connect(timeout=0)
    # A user who names the address means the cluster that is there now.
    proffer.Cluster(open_cluster.master).connect().close()
    assert [entry["masters"] for entry in json.loads(stored.read_text())] == [[open_cluster.master], [gone]]


def test_own_connections_are_independent(secured_cluster):
    with secured_cluster.client() as cluster, cluster.connect() as own:
        events = OperatorServiceStub(own.channel).Watch(WatchRequest())
        assert cluster.leader() is cluster.leader()
        cluster.close()
        assert any(event.HasField("synced") for event in events)
        assert OperatorServiceStub(own.channel).GetCluster.future(GetClusterRequest()).result().epoch == own.epoch
    assert cluster.wait_replaced(own) is False


def test_a_call_that_is_not_idempotent_is_not_repeated_if_its_channel_is_closed(open_cluster):
    answers = []

    def call_twice(channel):
        answers.append(OperatorServiceStub(channel).GetCluster(GetClusterRequest()))
        if len(answers) == 1:
            cluster.close()
        OperatorServiceStub(channel).GetCluster(GetClusterRequest())

    with open_cluster.client() as cluster, pytest.raises(errors.Unavailable, match="closed"):
        cluster.call(call_twice, idempotent=False)
    assert len(answers) == 1


def test_one_late_call_does_not_close_the_shared_connection(open_cluster):
    with open_cluster.client() as cluster:
        shared = cluster.leader()
        with pytest.raises(errors.Unavailable):
            cluster.call(lambda channel: list(OperatorServiceStub(channel).Watch(WatchRequest(), 0.01)), False)
        assert cluster.leader() is shared


def test_asyncio_has_the_same_channels_and_errors(secured_cluster):
    async def ask():
        async with await secured_cluster.client().connect_async() as connection:
            answer = await OperatorServiceStub(connection.channel).GetCluster(GetClusterRequest())
        with pytest.raises(errors.NoLeader):
            await proffer.Cluster(f"127.0.0.1:{free_port()}").connect_async()
        return answer.leader

    assert asyncio.run(ask()) == secured_cluster.master


@pytest.mark.slow
def test_clients_follow_a_silent_and_a_killed_leader(start_cluster, stored):
    masters = start_cluster(masters=3, agents=0, secure=True, zk_session=SHORT_SESSION)
    first = masters.leader()
    stored.unlink()
    standby = masters.masters[first - 1]

    async def freeze_the_leader(cluster):
        async with await cluster.connect_async() as connection:
            masters.processes[f"master{first}"].send_signal(signal.SIGSTOP)
            await cluster.replaced(connection)

    with proffer.Cluster(standby, masters.token) as cluster, ThreadPoolExecutor() as threads, cluster.connect() as own:
        assert own.address == masters.masters[first]
        assert set(cluster.masters) == set(masters.masters)
        replaced = threads.submit(cluster.wait_replaced, own)
        asyncio.run(freeze_the_leader(cluster))
        assert replaced.result() is True
        second = masters.masters.index(leader_of(cluster))
        assert second != first

        masters.kill_master(first)
        masters.kill_master(second)
        (third,) = set(masters.masters) - {masters.masters[first], masters.masters[second]}
        assert leader_of(cluster) == third

    # The next program knows the other masters from the file.
    with proffer.Cluster(masters.masters[first], masters.token) as cluster:
        assert leader_of(cluster) == third
