"""Dask's own scheduler and workers as tasks."""

import os
import signal
import socket
import ssl
import urllib.request

import dask.dataframe
import pandas
import pytest
from distributed import wait
from distributed.comm import get_address_host_port

import proffer
import proffer.dask
from pools import start_pool
from processes import until
from proffer.dask.worker import own_address
from wheels import write_files

pytestmark = pytest.mark.slow

SMALL = {"mem": 1024, "scheduler_mem": 512, "threads": 1}


def agents_of(client):
    return sorted(client.run(lambda: __import__("os").environ["PROFFER_HOSTNAME"]).values())


def test_a_developer_joins_tables_over_tls_on_two_agents(secured_cluster, tmp_path, caplog):
    token = secured_cluster.run("user", "add", "analyst", "--may", "developer", "--quiet").strip()
    settings = {"master": secured_cluster.master, "token": token, "project": write_files(tmp_path, {"rate": "19"})}
    with proffer.dask.Cluster(2, cpus=4.5, **SMALL, **settings) as cluster, cluster.get_client() as client:
        cluster.wait_for_workers(2)
        assert agents_of(client) == ["agent0", "agent1"]
        table = dask.dataframe.from_pandas(pandas.DataFrame({"key": range(4000), "value": 1}), npartitions=8)
        assert len(table.merge(table.rename(columns={"value": "other"}), on="key").compute()) == 4000
        assert client.submit(lambda: __import__("pathlib").Path("rate").read_text()).result() == "19"
        assert f"workers get copies of {settings['project']}" in caplog.text
        write_files(tmp_path, {"rate": "20"})
        until("the edit is named", lambda: "but this has changed: rate" in caplog.text)

        stranger = ssl.create_default_context()
        stranger.check_hostname, stranger.verify_mode = False, ssl.CERT_NONE
        for address in [cluster.scheduler_address, *client.nthreads()]:
            plain = socket.create_connection(get_address_host_port(address))
            with pytest.raises(OSError), stranger.wrap_socket(plain) as connection:
                connection.recv(1)
        with pytest.raises(urllib.error.HTTPError, match="404"):
            urllib.request.urlopen(f"http://127.0.0.1:{cluster.scheduler_info['services']['dashboard']}/health")
    assert cluster.framework_id not in secured_cluster.run("frameworks")


def test_an_edit_is_named_as_soon_as_workers_restart(open_cluster, tmp_path, monkeypatch, caplog):
    # The periodic check must not be the one that finds the edit.
    monkeypatch.setattr(proffer.dask.cluster, "EXPLAIN_SECONDS", 3600)
    settings = {"master": open_cluster.master, "project": write_files(tmp_path, {"rate": "19"})}
    with proffer.dask.Cluster(1, **SMALL, **settings) as cluster, cluster.get_client() as client:
        cluster.wait_for_workers(1)
        write_files(tmp_path, {"rate": "20"})
        client.restart()
        until("the edit is named", lambda: "but this has changed: rate" in caplog.text)


def test_workers_shuffle_on_an_agent_with_a_host_name(open_cluster, monkeypatch):
    # A cluster on loopback would use the agent's address.
    monkeypatch.setattr("proffer.dask.tasks.Tasks._hosts", lambda *_: ("127.0.0.1", "localhost"))
    with proffer.dask.Cluster(1, **SMALL, **open_cluster.arguments) as cluster, cluster.get_client():
        table = dask.dataframe.from_pandas(pandas.DataFrame({"key": range(400)}), npartitions=4)
        assert sorted(table.shuffle("key", shuffle_method="p2p").compute()["key"]) == list(range(400))


def test_a_worker_does_not_announce_the_loopback_address_of_its_own_name(monkeypatch):
    monkeypatch.setattr("socket.gethostbyname", {"debian": "127.0.1.1", "other": "10.0.0.7"}.get)
    monkeypatch.setattr("proffer.dask.worker.get_ip", {"debian": "127.0.0.1", "master": "10.0.0.5"}.get)
    found = [own_address(host, ["debian", "master"]) for host in ["debian", "other", "127.0.0.2", "::1"]]
    assert found == ["10.0.0.5", "10.0.0.7", "127.0.0.2", "::1"]


def test_data_survives_a_drain_and_a_request_for_room(start_cluster):
    local = start_cluster(agents=2, resources="cpus:4;mem:4096")
    with proffer.dask.Cluster(2, cpus=1.75, **SMALL, **local.arguments) as cluster, cluster.get_client() as client:
        cluster.scale(4)
        cluster.wait_for_workers(4)
        # Scattered data cannot be computed again.
        data = client.scatter(list(range(40)))
        assert len(set(client.who_has(data).values())) == 4

        with start_pool(local, cpus=1.75) as pool:
            assert pool.submit(abs, -1).result(60) == 1
            assert client.gather(data) == list(range(40))
        cluster.wait_for_workers(4)

        with_scheduler = client.run_on_scheduler(lambda: __import__("os").environ["PROFFER_HOSTNAME"])
        other = ({"agent0", "agent1"} - {with_scheduler}).pop()
        local.run("agent", "drain", other, "--wait")
        assert agents_of(client) == [with_scheduler] * 2
        assert client.gather(data) == list(range(40))

        cluster.scale(1)
        assert len(client.nthreads()) == 1
        assert client.gather(data) == list(range(40))


def test_it_ends_when_the_agent_of_its_scheduler_stays_unreachable(start_cluster, monkeypatch):
    monkeypatch.setattr("proffer.dask.framework.UNREACHABLE_SECONDS", 0.1)
    local = start_cluster(agents=1, master_flags=["--ping-interval", "1s", "--ping-misses", "5"])
    with proffer.dask.Cluster(0, **SMALL, **local.arguments) as cluster:
        local.processes["agent0"].send_signal(signal.SIGSTOP)
        try:
            with pytest.raises(proffer.WorkerLost, match="scheduler is on agent0, which does not answer"):
                cluster.wait_for_workers(1, timeout=60)
        finally:
            local.processes["agent0"].send_signal(signal.SIGCONT)


def test_it_adapts_and_replaces_a_killed_worker(open_cluster):
    with proffer.dask.Cluster(**SMALL, **open_cluster.arguments) as cluster, cluster.get_client() as client:
        cluster.adapt(minimum=0, maximum=1, interval="100ms")
        future = client.submit(os.getenv, "PROFFER_TASK_ID")
        first = future.result()
        with open_cluster.client() as connection:
            proffer.Operator(connection).kill_task(first, framework_id=cluster.framework_id)
        until("another worker has joined", lambda: cluster.observed - {first})
        wait(future)
        del future
        until("no worker is left", lambda: not cluster.plan and not cluster.observed)


def test_what_cannot_start_raises_and_leaves_no_framework(open_cluster):
    with pytest.raises(proffer.WorkerStartError, match="cannot run /no/python"):
        proffer.dask.Cluster(name="broken", python="/no/python", **open_cluster.arguments)
    assert "dask broken" not in open_cluster.run("frameworks")
    with proffer.dask.Cluster(1, cpus=99, **open_cluster.arguments) as cluster, pytest.raises(proffer.Unschedulable):
        cluster.wait_for_workers(1)


def test_the_late_removal_of_an_unlisted_worker_does_not_end_the_watch(open_cluster):
    with proffer.dask.Cluster(1, **SMALL, **open_cluster.arguments) as cluster:
        cluster.wait_for_workers(1)
        watch = cluster._watch_worker_status_task
        cluster.scheduler_info["workers"].clear()
        cluster.sync(cluster.scheduler_comm.retire_workers, names=list(cluster.plan), close_workers=True)
        cluster.scale(2)
        until("Dask reports two new workers", lambda: watch.done() or len(cluster.observed) == 2)
        assert not watch.done()
