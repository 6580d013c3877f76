"""Fixtures with real clusters, and the requirements of tests."""

import contextlib
import os
import shutil

import pytest

from clusters import ZOOKEEPER, LocalCluster
from processes import Workspace

pytest_plugins = ["failures"]

# These files start first, so that none of them runs alone at the end.
LONGEST = [
    "samples",
    "package",
    "pool_failures",
    "pool_sharing",
    "scheduler",
    "leader",
    "pool_dask",
    "pool_libraries",
    "pool",
    "pool_image",
]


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
