"""One team plants markers in all that it owns, and no work of another team finds any. Pools have a budget."""

import contextlib
import json
import os
import re
import subprocess
import tarfile
from pathlib import Path

import pytest

import proffer
from processes import until

IMAGE = "only-busybox"
SMALL = ["--cpus", "0.1", "--mem", "32"]

# Command lines are visible to everybody, so the markers are put together at run time.
PLANT = "plant() { echo marker-of-$TEAM-$1; }; plant output; plant sandbox >file; plant tmp >/tmp/file; "
KINDS = {"secret", "secretfile", "variable", "sandbox", "output", "volume", "tmp", "shm", "container", "job", "token"}


def import_busybox():
    with (
        subprocess.Popen(["docker", "import", "-", IMAGE], stdin=subprocess.PIPE) as docker,
        tarfile.open(fileobj=docker.stdin, mode="w|", dereference=True) as archive,
    ):
        for directory in ("/bin", "/etc", "/tmp"):
            archive.add(directory, f".{directory}", recursive=False)
        archive.add("/bin/busybox", "./bin/sh")
    assert docker.returncode == 0


def deploy(cluster, token, path, command, **fields):
    app = {"id": path, "cmd": f"{command}; echo ready; exec sleep 1000", "cpus": 0.1, "mem": 32, **fields}
    cluster.run("apply", "-f", "-", token=token, stdin=json.dumps({"portDefinitions": [], **app}))
    return until(f"{path} is ready", lambda: "ready" in (output := cluster.run("logs", path)) and output)


def plant(cluster, token):
    for name in ("secret", "secretfile"):
        cluster.run("secret", "set", f"/shop/{name}", token=token, stdin=f"marker-of-shop-{name}\n")
    secrets = {name: {"source": f"secret:/shop/{name}"} for name in ("secret", "secretfile")}
    data = {"containerPath": "data", "mode": "RW", "persistent": {"size": 1}}
    volumes = [{"containerPath": "key", "secret": "secretfile"}, data]
    variables = {"TEAM": "shop", "PLAIN": "marker-of-shop-variable", "KEY": {"secret": "secret"}}
    command = PLANT + "plant volume >data/file; plant shm >/dev/shm/file"
    container = {"type": "MESOS", "volumes": volumes}
    deploy(cluster, token, "/shop/web", command, env=variables, secrets=secrets, container=container)
    container = {"type": "DOCKER", "docker": {"image": IMAGE}}
    command = "echo marker-of-$TEAM-container >/tmp/file"
    deploy(cluster, token, "/shop/box", command, env={"TEAM": "shop"}, container=container)
    script = ["--env", "TEAM=shop", "--", "sh", "-c", "echo marker-of-$TEAM-job; exec sleep 1000"]
    job = cluster.run("job", "submit", "--parsable", *SMALL, *script, token=token).strip()
    until("the job runs", lambda: "RUNNING" in cluster.run("job", "show", job).upper())
    until("the job has printed", lambda: "marker" in cluster.run("job", "logs", job))
    return job


def read(path):
    with contextlib.suppress(OSError):
        return Path(path).read_bytes().decode(errors="replace")
    return ""


def places(cluster):
    """The files in which root finds the markers, and the tokens of the team's tasks."""
    paths, tokens = ["/tmp/file", "/dev/shm/file"], []
    for process in Path("/proc").glob("[0-9]*"):
        if "TEAM=shop" in (variables := read(process / "environ")):
            tokens += re.findall("PROFFER_TASK_TOKEN=([^\0]+)", variables)
            names = ["environ", "fd/1", "cwd/key", "cwd/file", "cwd/data/file", "root/tmp/file", "root/dev/shm/file"]
            paths += [f"{process}/{name}" for name in names if (process / name).is_file()]
    for agent in cluster.directory.glob("agent?"):
        files = (Path(directory, name) for directory, _, names in os.walk(agent) for name in names)
        paths += [str(file) for file in files if file.is_file() and "marker-of-shop" in read(file)]
    return paths, tokens


def check_that_a_pool_and_a_job_share_a_budget(cluster, ann, job):
    """The job has 0.1 CPUs, so the second worker only fits without it."""
    policy = cluster.directory / "policy.toml"
    policy.write_text("users.ann.limits = { cpus = 1 }")
    cluster.run("job", "policy", "apply", policy)
    until("the master has the budget", lambda: "set budgets" in cluster.run("audit"))
    with proffer.Pool(2, cpus=0.5, mem=128, name="limited", master=cluster.master, token=ann) as pool:
        until("a worker takes calls", lambda: pool.stats().workers)
        why = cluster.run("why", "limited", token=ann)
        assert "ann may hold cpus:1 in all frameworks together, and has cpus:0.4 of that left" in why
        cluster.run("job", "cancel", job, token=ann)
        until("both workers take calls", lambda: pool.stats().workers == 2)


@pytest.mark.slow
@pytest.mark.requires("root", "dockerd", "docker", "/bin/busybox")
def test_another_team_finds_no_marker(engine, start_cluster):
    import_busybox()
    flags = ["--docker-socket", engine]
    cluster = start_cluster(agents=2, secure=True, batch=True, resources="cpus:4;mem:4096;disk:99", agent_flags=flags)
    cluster.start_marathon()
    ann, bob = (
        cluster.run("user", "add", name, "--may", f"view,jobs,deploy:/{team},framework:{team}", "--quiet").strip()
        for name, team in [("ann", "shop"), ("bob", "lab")]
    )
    anns_job = plant(cluster, ann)
    paths, tokens = places(cluster)
    search = f"cat {' '.join(paths)} 2>/dev/null; echo searched"

    def found(output):
        assert "searched" in output
        has_token = any(token in output for token in tokens)
        return set(re.findall("marker-of-shop-([a-z]+)", output)) | ({"token"} if has_token else set())

    def in_job(*options):
        job = cluster.run("job", "submit", "--parsable", *SMALL, *options, "--", "sh", "-c", search, token=bob).strip()
        cluster.run("job", "wait", job, token=bob)
        return cluster.run("job", "logs", job, token=bob)

    def in_pool():
        with proffer.Pool(1, cpus=0.1, mem=128, master=cluster.master, token=bob) as pool:
            assert pool.submit(os.getuid).result() > 65535
            return pool.submit(subprocess.getoutput, search).result()

    assert found(subprocess.getoutput(search)) == KINDS
    assert found(deploy(cluster, ann, "/shop/search", search)) >= KINDS - {"job", "tmp", "shm"}
    searches = {
        "job": in_job,
        "app": lambda: deploy(cluster, bob, "/lab/search", search),
        "pool": in_pool,
        "container": lambda: in_job("--docker", IMAGE),
    }
    assert {kind: found(run()) for kind, run in searches.items()} == {kind: set() for kind in searches}
    check_that_a_pool_and_a_job_share_a_budget(cluster, ann, anns_job)
