"""A client that notes which of its calls are made, and what tests of it share."""

import collections
import collections.abc
import inspect
import logging
import os
import time
import unittest

# The packages look for these where Python had them until 3.9.
for name in ("Iterable", "Mapping", "MutableMapping", "Sequence"):
    setattr(collections, name, getattr(collections.abc, name))

from marathon import MarathonApp, MarathonClient, MarathonError  # noqa: E402

# Tests look at refusals themselves.
logging.getLogger("marathon").setLevel(logging.CRITICAL)

# How long anything may take before a test gives up. Generous: a loaded machine is no failure.
PATIENCE = 90


class Noting:
    """Passes calls on to a client and notes their names. Those that the client makes itself do not count."""

    def __init__(self, client):
        self._client = client
        self.made = set()

    def __getattr__(self, name):
        self.made.add(name)
        return getattr(self._client, name)


CLIENT = Noting(MarathonClient(os.environ["MARATHON"], username="admin", password=os.environ["PROFFER_TOKEN"], timeout=60))


def never_made():
    """The public calls that no test made."""
    calls = {name for name, _ in inspect.getmembers(MarathonClient, inspect.isfunction) if not name.startswith("_")}
    return sorted(calls - CLIENT.made)


def until(what, ask):
    """Asks again and again until there is an answer."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        if answer := ask():
            return answer
        time.sleep(0.05)
    raise AssertionError(f"still not so after {PATIENCE} s: {what}")


def settled():
    """Waits until no deployment is under way."""
    until("all deployments are done", lambda: not CLIENT.list_deployments())


def led():
    """Waits until somebody leads, and has the apps."""

    def apps():
        try:
            return [CLIENT.list_apps()]
        except MarathonError:
            return None

    until("somebody leads", apps)


def service(**settings):
    """A small app that runs until it is stopped."""
    return MarathonApp(**{"cmd": "sleep 1000", "cpus": 0.1, "mem": 16, **settings})


# More than any agent has: a deployment of this is under way until it is cancelled.
ENDLESS = {"cpus": 1000}


class Case(unittest.TestCase):
    """A test that begins with nothing on the server."""

    def setUp(self):
        CLIENT.delete_group("/", force=True)
        settled()
        until("nothing runs", lambda: not CLIENT.list_tasks())

    def run_app(self, app_id, **settings):
        """Creates an app and waits until it runs."""
        CLIENT.create_app(app_id, service(**settings))
        settled()
        return CLIENT.get_app(app_id)
