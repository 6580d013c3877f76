"""The clients for operators and for jobs, on a cluster with the batch framework."""

import getpass
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

import proffer
from clusters import LocalCluster
from processes import free_port, until
from proffer import errors
from proffer.connection.search import RESTART_TIME
from proffer.v1 import operator_pb2, types_pb2


@pytest.fixture(scope="module")
def cluster(binary):
    with LocalCluster(binary, agents=2, secure=True, batch=True) as cluster:
        yield cluster


@pytest.fixture
def client(cluster):
    with cluster.client() as client:
        yield client


@pytest.fixture
def jobs(client):
    return proffer.Jobs(client)


@pytest.fixture
def operator(client):
    return proffer.Operator(client)


def test_a_job_is_submitted_awaited_and_read(jobs):
    job = jobs.submit("echo out $PROFFER_ARRAY_TASK_ID; echo err >&2", name="echo", array="1-2", mem="0.25GiB")
    ended = jobs.wait(job)
    assert (ended["state"], ended["spec"]["mem"], ended["elements"]["completed"]) == ("COMPLETED", 256, 2)
    assert (jobs.output(job, 2), jobs.output(job, stream="stderr")) == ("out 2\n", "err\n")
    assert jobs.list(name="echo") == []
    assert [one["id"] for one in jobs.list(name="echo", ended=True)] == [job]


def test_output_that_went_to_a_file_is_not_called_empty(jobs):
    jobs.wait(job := jobs.submit("echo out", output="log"))
    with pytest.raises(errors.NotFound, match="writes its stdout to the file log"):
        jobs.output(job)


def test_the_frameworks_warnings_about_a_job_are_logged(jobs, caplog):
    jobs.cancel(jobs.submit(script="#!/bin/sh\ntrue\n", nodes=2, held=True, run_as="root"))
    assert "HOME is its sandbox" in caplog.text


def test_a_warning_about_options_does_not_pose_as_the_reason_for_a_wait(jobs):
    first = jobs.submit(["sleep", "1000"], nodes=2, cpus=8)
    until("the first job runs", lambda: jobs.get(first)["state"] == "RUNNING")
    second = jobs.submit(["true"], kill_grace_seconds=9999)
    why = str(jobs.get(second)["why"])
    jobs.cancel(first)
    assert "kill-grace" not in why
    assert jobs.wait(second)["state"] == "COMPLETED"


def test_a_framework_without_logins_gets_the_job_without_the_group(jobs, caplog, monkeypatch):
    def as_in_0_4(method, path, query, body):
        if "login" in body:
            raise errors.InvalidArgument("job: unknown field `login`", "400")
        return request(method, path, query, body)

    request = jobs._api.request
    with monkeypatch.context() as patch:
        patch.setattr("proffer.jobs.own_login", lambda: types_pb2.Login(uid=1000, gid=2000, umask=0o22))
        patch.setattr(jobs._api, "request", as_in_0_4)
        job = jobs.submit(["true"])
    assert jobs.wait(job)["state"] == "COMPLETED"
    assert "does not get your group" in caplog.text


@pytest.mark.slow
def test_the_output_of_a_job_outlasts_the_masters_memory_of_its_task(jobs):
    job = jobs.submit("echo old")
    jobs.wait(job)
    jobs.wait(jobs.submit(["true"], array="1-1100", cpus=0.1, mem=16))
    assert jobs.output(job) == "old\n"


def test_a_job_is_held_released_requeued_and_cancelled(jobs):
    job = jobs.submit(["sleep", "1000"], held=True)
    with pytest.raises(TimeoutError):
        jobs.wait(job, timeout=0)
    with pytest.raises(errors.NotFound, match="has not started"):
        jobs.output(job)
    jobs.release(job)
    until("the job runs", lambda: jobs.get(job)["state"] == "RUNNING")
    jobs.requeue(job)
    until("the job runs again", lambda: any(run["attempt"] == 2 for run in jobs.get(job)["runs"]))
    jobs.cancel(job)
    assert jobs.wait(job)["state"] == "CANCELLED"
    later = jobs.submit(["true"], begin_ms=2**42)
    jobs.hold(later)
    assert "held" in jobs.get(later)["why"]


def test_refusals_of_the_batch_framework_are_typed(jobs, cluster):
    with pytest.raises(errors.InvalidArgument, match="cpu"):
        jobs.submit(["true"], cpu=1)
    with pytest.raises(errors.InvalidArgument) as raised:
        jobs.submit(["true"], cpus=-1)
    assert raised.value.field == "cpus"
    with pytest.raises(errors.NotFound):
        jobs.get(999_999)
    viewer = proffer.Cluster(cluster.master, cluster.run("user", "add", "viewer", "--may", "view", "--quiet"))
    with pytest.raises(errors.PermissionDenied, match="jobs"):
        proffer.Jobs(viewer, batch=f"127.0.0.1:{free_port()},{cluster.batch}").submit(["true"])
    with pytest.raises(errors.UntrustedServer, match="proffer-agent"):
        proffer.Jobs(viewer, batch=cluster.agents[0]).list()


def test_an_untrusted_instance_does_not_hide_the_next_one(client, cluster):
    assert proffer.Jobs(client, batch=f"{cluster.agents[0]},{cluster.batch}").list(name="none") == []


def test_a_job_finds_its_cluster_with_the_tasks_token(jobs):
    program = """
import os, proffer
assert os.environ["PROFFER_TASK_MASTERS"]
print(proffer.Jobs().get(int(os.environ["PROFFER_JOB_ID"]))["state"])
"""
    job = jobs.submit([sys.executable, "-c", program])
    assert jobs.wait(job)["state"] == "COMPLETED", jobs.output(job, stream="stderr")
    assert jobs.output(job) == "RUNNING\n"


def test_jobs_work_without_security_and_across_a_restart(start_cluster):
    cluster = start_cluster(batch=True)
    with cluster.client() as client:
        jobs = proffer.Jobs(client)
        job = jobs.submit(["true"], held=True)
        cluster.kill("batch")
        cluster.start_batch()
        assert jobs.get(job)["user"] == getpass.getuser()

        operator = proffer.Operator(client)
        (framework,) = operator.frameworks()
        cluster.kill("batch")
        operator.teardown(framework.id)
        cluster.allow_exit("agent0")
        operator.mark_gone(cluster.agent_ids[0])
        until("the framework is removed", lambda: all(one.removed for one in operator.frameworks()))
        until("the agent is gone", lambda: operator.agents()[0].state == operator_pb2.AGENT_STATE_GONE)


def test_a_wait_continues_while_no_master_leads(start_cluster):
    cluster = start_cluster(batch=True)
    with cluster.client() as client, ThreadPoolExecutor() as threads:
        jobs = proffer.Jobs(client)
        job = jobs.submit(["true"], held=True)
        waiting = threads.submit(jobs.wait, job, 120)
        assert not wait([waiting], timeout=1).done
        cluster.kill_master(0)
        cluster.kill("batch")
        assert not wait([waiting], timeout=2 * RESTART_TIME).done
        cluster.start_master(0)
        cluster.start_batch()
        proffer.Jobs(client).release(job)
        assert waiting.result()["state"] == "COMPLETED"


def test_a_task_is_listed_followed_and_killed(jobs, operator):
    job = jobs.submit("echo begun; exec sleep 1000")
    until("the job runs", lambda: jobs.get(job)["state"] == "RUNNING")
    (task,) = operator.tasks(task_id=jobs.get(job)["runs"][0]["tasks"][0]["id"], active_only=True)
    assert operator.explain(task=task.id).summary
    chunks = filter(None, operator.read_file(task.framework_id, task.id, follow=True))
    assert next(chunks) == b"begun\n"
    operator.kill_task(task.id, grace=0)
    assert list(chunks) == []
    until("it is killed", lambda: operator.tasks(task_id=task.id)[0].latest.state == types_pb2.TASK_KILLED)
    with pytest.raises(errors.NotFound):
        list(operator.read_file(task.framework_id, task.id, "missing"))


def test_lists_have_all_pages(operator, cluster, monkeypatch):
    monkeypatch.setattr("proffer.operator._PAGE_SIZE", 1)
    assert {agent.id for agent in operator.agents()} == set(cluster.agent_ids)
    assert operator.status().cluster.agents_connected == 2


def test_agents_and_roles_are_changed(operator, cluster):
    agent = cluster.agent_ids[1]
    for change, duty in [
        (operator.deactivate, "DEACTIVATED"),
        (operator.drain, "DRAINED"),
        (operator.reactivate, "ACTIVE"),
    ]:
        change(agent)
        wanted = (agent, operator_pb2.AgentDuty.Value(f"AGENT_DUTY_{duty}"))
        until(f"the agent is {duty}", lambda wanted=wanted: wanted in [(a.id, a.duty) for a in operator.agents()])

    def role():
        found = [one for one in operator.roles() if one.role == "ml"]
        return [(one.weight_milli, proffer.Resources.from_proto(one.limit).cpus) for one in found]

    operator.set_role("ml", weight=2.5, limit=proffer.Resources(cpus=3))
    until("the role is changed", lambda: role() == [(2500, 3)])
    operator.set_role("ml", limit=proffer.Resources())
    until("only its limit is removed", lambda: role() == [(2500, 0)])

    def grace():
        return [one.reclaimable_ms for one in operator.roles() if one.HasField("reclaimable_ms")]

    operator.set_role("ml", reclaimable=0)
    until("the role is reclaimable", lambda: grace() == [0])
    operator.set_role("ml", reclaimable=False)
    until("it is no longer reclaimable", lambda: grace() == [])


def test_the_manuals_examples_run(cluster):
    page = (Path(__file__).parents[3] / "docs/reference/run/python.md").read_text().split("\n## Jobs\n")[1]
    program = "\n".join(re.findall(r"^```python\n(import .*?)^```", page, re.M | re.S))
    output = subprocess.check_output([sys.executable, "-c", program], env=cluster.environment, text=True)
    assert output.startswith("COMPLETED\nelement 2\n")
    assert "agent1" in output
    assert "admin" in output
