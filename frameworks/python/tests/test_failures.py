"""Failed tests show their servers' logs and keep their directories."""

import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

TESTS = """
import signal, threading, pytest
from processes import Workspace, until

def serve():
    with Workspace() as workspace:
        workspace.start("server", ["sh", "-c", "echo my last words; exec sleep 1000"])
        until("it has started", lambda: "words" in workspace.logs())
        yield workspace

own = pytest.fixture(serve, name="own")
shared = pytest.fixture(serve, name="shared", scope="session")

@pytest.fixture
def bad_setup():
    for _ in serve():
        raise OSError("in setup")

@pytest.fixture
def bad_teardown():
    yield from serve()
    raise OSError("in teardown")

def test_assertion(own): assert 1 == 2
def test_setup(bad_setup): pass
def test_teardown(bad_teardown): pass

@pytest.mark.timeout(0.1, func_only=True)
def test_timeout(own): threading.Event().wait()

def test_exit(shared):
    shared.processes["server"].kill()
    until("never", lambda: False)

def test_earlier_exit(shared): threading.Event().wait()
def test_wanted_exit(own): own.stop("server")
"""
EXIT = "server exited unexpectedly with status -9. Its last words:\nmy last words"
REASONS = {
    "test_assertion": "assert 1 == 2",
    "test_setup": "in setup",
    "test_teardown": "in teardown",
    "test_timeout": "Timeout",
    "test_exit": EXIT,
    "test_earlier_exit": EXIT,
}


@pytest.mark.slow
def test_only_failed_tests_show_logs_and_keep_directories(tmp_path):
    (tmp_path / "test_inner.py").write_text(TESTS)
    plugins = ["--disable-plugin-autoload", "-p", "pytest_timeout", "-p", "failures"]
    command = [sys.executable, "-m", "pytest", *plugins, "--timeout=120", "--junitxml=junit.xml"]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parent), "TMPDIR": str(tmp_path)}
    output = subprocess.run(command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True).stdout
    print(output)

    cases = ElementTree.parse(tmp_path / "junit.xml").iter("testcase")
    messages = {case.get("name"): case[0].get("message") for case in cases if len(case)}
    assert messages.keys() == REASONS.keys()
    for name, reason in REASONS.items():
        assert reason in messages[name]
    kept = re.findall(r"^--- server.log\nmy last words\nkept (.*)", output, re.M)
    assert len(kept) >= len(REASONS)
    assert set(map(Path, kept)) == set(tmp_path.glob("proffer-python-*"))


def test_an_agent_that_exits_ends_the_wait_with_its_reason(start_cluster):
    with pytest.raises(pytest.fail.Exception, match=r"(?s)agent0 exited unexpectedly.*--no-such-flag"):
        start_cluster(agent_flags=["--no-such-flag"])
