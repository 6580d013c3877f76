"""A pytest plugin. A test fails as soon as one of its servers exits, and a failed test keeps its evidence."""

import contextlib
import shutil
import signal
import threading

import pytest

from processes import Workspace

# An interrupted test may block again while it cleans up, so the interruption repeats after this many seconds.
REPEAT = 5
FIRST_WORKSPACE = pytest.StashKey[int]()

_kept = set()


def workspaces(item):
    """The workspaces that a test shares, and its own, even those whose fixture has failed."""
    shared = [value for value in item.funcargs.copy().values() if isinstance(value, Workspace)]
    return list(dict.fromkeys(shared + Workspace.created[item.stash[FIRST_WORKSPACE] :]))


def unexpected_exits(item):
    return "".join(workspace.unexpected_exits() for workspace in workspaces(item))


def check_servers(item):
    if exits := unexpected_exits(item):
        pytest.fail(exits)


@contextlib.contextmanager
def watching(item):
    """Uses a signal, because that ends every kind of wait: `until`, a future, a queue or a pipe."""
    done = threading.Event()

    def watch():
        while not done.wait(0.2):
            if unexpected_exits(item):
                signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
                done.wait(REPEAT)

    signal.signal(signal.SIGUSR1, lambda *_: done.is_set() or check_servers(item))
    watcher = threading.Thread(target=watch, daemon=True)
    watcher.start()
    try:
        yield
    finally:
        done.set()
        watcher.join()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    item.stash[FIRST_WORKSPACE] = len(Workspace.created)
    with watching(item):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    with watching(item):
        yield
    check_servers(item)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item):
    with watching(item):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer(settings):
    result = yield
    if signal.getitimer(signal.ITIMER_REAL)[0]:
        signal.setitimer(signal.ITIMER_REAL, settings.timeout, REPEAT)
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed:
        _kept.update(workspaces(item))
        evidence = [f"{one.logs()}kept {one.directory}\n" for one in workspaces(item)]
        if path := item.funcargs.get("tmp_path"):
            evidence.append(f"kept {path}\n")
        if evidence:
            # The JUnit file includes sections whose titles begin like this.
            report.sections.append(("Captured stderr of the servers", "".join(evidence)))
    return report


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish():
    # Directories stay until now, because a test can still fail after its cluster has closed.
    for workspace in Workspace.created:
        if workspace.processes:
            workspace.close()
        if workspace not in _kept:
            shutil.rmtree(workspace.directory)
