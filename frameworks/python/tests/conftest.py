"""Fixtures with real clusters, and the requirements of tests."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from clusters import ZOOKEEPER, LocalCluster
from machines import add_host_names
from processes import Workspace, until

pytest_plugins = ["failures"]

# These files start first, so that none of them runs alone at the end.
LONGEST = [
    "dask_cluster",
    "samples",
    "pool_project",
    "pool_like_local",
    "package",
    "pool_failures",
    "pool_sharing",
    "scheduler",
    "leader",
    "pool_dask",
    "pool_libraries",
    "pool",
    "pool_image",
    "teams",
]


def pytest_configure():
    add_host_names()


def pytest_collection_modifyitems(items):
    ranks = {f"test_{name}.py": rank for rank, name in enumerate(LONGEST)}
    items.sort(key=lambda item: ranks.get(item.path.name, len(ranks)))


def require(test, *names):
    """Skips a test unless it runs as "root" and the other programs or paths exist. In CI, it fails instead."""
    for name in names:
        is_met = os.geteuid() == 0 if name == "root" else os.path.exists(name) or shutil.which(name)
        if is_met:
            continue
        message = f"{test.nodeid} needs {name}"
        if "PROFFER_TEST_REQUIRE_ALL" in os.environ:
            pytest.fail(f"{message}, and PROFFER_TEST_REQUIRE_ALL forbids skipping it")
        pytest.skip(message)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    for marker in item.iter_markers("requires"):
        require(item, *marker.args)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call):
    report = yield
    if report.skipped and (path := os.environ.get("PROFFER_TEST_SKIP_LIST")):
        with open(path, "a") as skipped:
            print(call.excinfo.value, file=skipped)
    return report


@pytest.fixture(scope="session", autouse=True)
def without_the_users_settings(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if name.startswith("PROFFER_") and not name.startswith("PROFFER_TEST_"):
                patch.delenv(name)
        patch.setenv("XDG_CONFIG_HOME", str(tmp_path_factory.mktemp("config")))
        yield


@pytest.fixture(scope="session")
def binary():
    path = os.environ.get("PROFFER_TEST_BINARY")
    assert path, "set PROFFER_TEST_BINARY to the path of the proffer binary, or use tests/run.sh"
    return os.path.abspath(path)


@pytest.fixture(scope="session")
def open_cluster(binary):
    """One master and two agents, without credentials. Tests share it, so they must not kill its processes."""
    with LocalCluster(binary, agents=2) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def secured_cluster(binary):
    """The same with TLS and tokens."""
    with LocalCluster(binary, agents=2, secure=True) as cluster:
        yield cluster


@pytest.fixture
def start_cluster(binary, request):
    """Starts clusters for this test alone. It takes the arguments of `LocalCluster`."""
    with contextlib.ExitStack() as stack:

        def start(**settings):
            if settings.get("masters", 1) > 1:
                require(request.node, ZOOKEEPER, "java")
            return stack.enter_context(LocalCluster(binary, **settings))

        yield start


@pytest.fixture
def evidence():
    """A directory in which the tasks of any user can write."""
    return Workspace().directory


@pytest.fixture
def engine(monkeypatch):
    """A Docker engine in its own namespaces, so that it cannot disturb the machine's engine."""
    with Workspace() as workspace:
        directory = workspace.directory
        Path(directory, "config.json").write_text("{}")
        monkeypatch.setenv("DOCKER_HOST", f"unix://{directory}/docker.sock")
        paths = {"config-file": "config.json", "data-root": "data", "exec-root": "exec", "pidfile": "pid"}
        flags = [f"--{flag}={directory}/{name}" for flag, name in paths.items()]
        flags += [f"--host={os.environ['DOCKER_HOST']}", "--storage-driver=vfs", "--log-level=error"]
        flags += ["--bridge=none", "--iptables=false", "--ip6tables=false"]
        workspace.start("dockerd", ["unshare", "--net", "--mount", "dockerd", *flags])
        try:
            until("the engine listens", (directory / "docker.sock").exists)
            until("the engine answers", lambda: subprocess.run(["docker", "version"]).returncode == 0)
            yield f"{directory}/docker.sock"
        finally:
            workspace.stop("dockerd")
