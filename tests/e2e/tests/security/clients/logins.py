"""The package `marathon` and the command line of DC/OS log in as a user who may deploy in /shop."""

import collections
import collections.abc
import contextlib
import io
import json
import logging
import os
import unittest
import unittest.mock

# The packages look for these where Python had them until 3.9.
for name in ("Iterable", "Mapping", "MutableMapping", "Sequence"):
    setattr(collections, name, getattr(collections.abc, name))

URL, TOKEN, AUTHORITY = (os.environ[name] for name in ("MARATHON", "TOKEN", "AUTHORITY"))
os.environ |= {"DCOS_URL": URL, "DCOS_MARATHON_URL": URL, "DCOS_SSL_VERIFY": AUTHORITY}

from dcoscli.marathon import main as dcos_marathon  # noqa: E402
from marathon import MarathonApp, MarathonClient, MarathonError, MarathonHttpError  # noqa: E402

# Tests look at refusals themselves.
logging.disable()

IDLE = {"cmd": "true", "instances": 0}


class Package(unittest.TestCase):
    def deploys(self, app_id, **login):
        client = MarathonClient(URL, verify=AUTHORITY, timeout=60, **login)
        client.create_app(app_id, MarathonApp(**IDLE))
        self.assertIn(app_id, [app.id for app in client.list_apps()])
        with self.assertRaisesRegex(MarathonHttpError, "403.*lacks the permission deploy:/bank"):
            client.create_app("/bank/web", MarathonApp(**IDLE))

    def test_the_token_is_the_password(self):
        self.deploys("/shop/basic", username="joe", password=TOKEN)

    def test_the_token_is_sent_as_marathon_expects_it(self):
        self.deploys("/shop/token", auth_token=TOKEN)

    def test_a_stranger_is_refused(self):
        with self.assertRaisesRegex(MarathonHttpError, "401.*needs a credential"):
            MarathonClient(URL, verify=AUTHORITY, timeout=60).list_apps()

    def test_the_server_is_not_trusted_without_the_authority(self):
        with self.assertRaisesRegex(MarathonError, "No remaining Marathon servers"):
            MarathonClient(URL, auth_token=TOKEN, timeout=60).list_apps()


class CommandLine(unittest.TestCase):
    def dcos(self, command, given=None, **variables):
        """The exit code of `dcos marathon`, and what it prints."""
        with (
            unittest.mock.patch.dict(os.environ, variables),
            unittest.mock.patch("sys.stdin", io.StringIO(json.dumps(given))),
            contextlib.redirect_stdout(io.StringIO()) as printed,
            contextlib.redirect_stderr(printed),
        ):
            return dcos_marathon.main(["marathon", *command.split()]), printed.getvalue()

    def test_it_deploys_with_a_token(self):
        code, printed = self.dcos("app add", {"id": "/shop/dcos", **IDLE}, DCOS_ACS_TOKEN=TOKEN)
        self.assertEqual(code, 0, printed)
        self.assertIn("/shop/dcos", self.dcos("app list --json", DCOS_ACS_TOKEN=TOKEN)[1])

    def test_a_stranger_is_refused(self):
        code, printed = self.dcos("app list --json")
        self.assertEqual(code, 1)
        self.assertIn("needs a credential", printed)


unittest.main()
