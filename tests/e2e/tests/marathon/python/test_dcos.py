"""The command line of DC/OS: every `dcos marathon` command."""

import contextlib
import io
import json
import os
import re
import tempfile
import unittest.mock

from world import CLIENT, Case, led, settled, until

# The command's settings; it keeps the rest in a directory.
DIRECTORY = tempfile.TemporaryDirectory()
os.environ |= {"DCOS_DIR": DIRECTORY.name, "DCOS_URL": os.environ["MARATHON"], "DCOS_MARATHON_URL": os.environ["MARATHON"]}
os.environ |= {"DCOS_ACS_TOKEN": os.environ["PROFFER_TOKEN"], "DCOS_SSL_VERIFY": os.environ["REQUESTS_CA_BUNDLE"]}

from dcoscli.marathon import main as marathon  # noqa: E402

# Asks the name server of DC/OS and not Marathon.
OTHERS = {"leader show"}

SLEEPER = {"cmd": "sleep 1000", "cpus": 0.1, "mem": 16}
WAITING = {"id": "/big", **SLEEPER, "cpus": 1000, "constraints": [["hostname", "UNIQUE"]]}


class Commands(Case):
    made = set()

    @classmethod
    def tearDownClass(cls):
        DIRECTORY.cleanup()
        with contextlib.redirect_stdout(io.StringIO()) as usage, contextlib.suppress(SystemExit):
            marathon.main(["marathon", "--help"])
        there_are = set(re.findall(r"^    dcos marathon ([a-z]+(?: [a-z]+)*)", usage.getvalue(), re.MULTILINE))
        assert there_are and there_are - OTHERS <= cls.made, there_are - OTHERS - cls.made

    def dcos(self, command, *arguments, given=None):
        """What `dcos marathon` prints for a command; JSON comes back as what it says."""
        self.made.add(command)
        given = unittest.mock.patch("sys.stdin", io.StringIO(json.dumps(given)))
        with given, contextlib.redirect_stdout(io.StringIO()) as said, contextlib.redirect_stderr(io.StringIO()) as wrong:
            code = marathon.main(["marathon", *command.split(), *arguments])
        self.assertFalse(code, f"{command}: {wrong.getvalue()}")
        with contextlib.suppress(ValueError):
            return json.loads(said.getvalue())
        return said.getvalue()

    def test_apps(self):
        self.dcos("app add", given={"id": "/shop/web", "instances": 2, **SLEEPER})
        settled()
        self.assertRegex(self.dcos("app list"), r"/shop/web +16 +0\.1 +2/2 +N/A +--- +False +N/A +sleep 1000")
        self.dcos("app update", "/shop/web", "mem=17")
        settled()
        self.assertEqual(self.dcos("app show", "/shop/web")["mem"], 17)
        self.assertEqual(self.dcos("app show", "--app-version=-1", "/shop/web")["mem"], 16)
        self.assertEqual(len(self.dcos("app version list", "/shop/web")), 2)
        for command, *arguments in [("app restart",), ("app stop",), ("app start", "3"), ("app kill", "--scale")]:
            self.dcos(command, "/shop/web", *arguments)
            settled()
        self.assertEqual(self.dcos("app show", "/shop/web")["instances"], 0)
        self.dcos("app remove", "/shop/web")
        settled()
        self.assertEqual(self.dcos("app list", "--json"), [])

    def test_tasks(self):
        first, second, third = (task.id for task in self.run_app("/shop/web", instances=3).tasks)
        self.assertEqual(self.dcos("task show", first)["appId"], "/shop/web")
        self.assertEqual(self.dcos("task stop", first)["id"], first)
        self.assertIn(second, self.dcos("task kill", second))
        self.assertIn("deploymentId", self.dcos("task kill", "--scale", "--json", third))
        settled()
        running = until("two others run", lambda: {task["id"] for task in self.dcos("task list", "--json")})
        self.assertFalse(running & {first, second, third})

    def test_what_waits(self):
        self.dcos("app add", given=WAITING)
        until("offers were looked at", lambda: "/big" in self.dcos("debug list") and CLIENT.list_queue(True)[0].last_unused_offers)
        self.assertRegex(self.dcos("debug summary", "/big"), r"CPUS +1000 +0 / \d+ +0\.00%")
        self.assertRegex(self.dcos("debug details", "/big"), r"agent0 +ok +ok +- +ok +ok +ok")
        deployment = self.dcos("deployment list", "--json")[0]["id"]
        self.assertIn("/big", self.dcos("deployment list"))
        self.dcos("deployment watch", "--max-count=1", "--interval=0", deployment)
        self.assertIn("deploymentId", self.dcos("deployment rollback", deployment))
        settled()
        self.dcos("app add", given=WAITING)
        self.dcos("deployment stop", self.dcos("deployment list", "--json")[0]["id"])
        settled()
        self.assertEqual(self.dcos("app show", "/big")["cpus"], 1000)

    def test_groups(self):
        self.dcos("group add", given={"id": "/shop", "apps": [{"id": "/shop/web", **SLEEPER}]})
        settled()
        self.assertRegex(self.dcos("group list"), r"/shop +1")
        self.dcos("group scale", "/shop", "2")
        settled()
        self.assertEqual(self.dcos("group show", "/shop")["apps"][0]["instances"], 2)
        self.dcos("group update", "/shop", 'dependencies=["/other"]')
        settled()
        self.assertEqual(self.dcos("group show", "/shop")["dependencies"], ["/other"])
        self.dcos("group remove", "/shop")
        settled()
        self.assertEqual(self.dcos("group list", "--json"), [])

    def test_pods(self):
        container = {"name": "one", "exec": {"command": {"shell": "sleep 1000"}}, "resources": {"cpus": 0.1, "mem": 16}}
        pod = {"id": "/pod", "containers": [container]}
        self.dcos("pod add", given=pod)
        settled()
        self.assertRegex(self.dcos("pod list"), r"/pod +1 +\S+ +STABLE")
        instance = self.dcos("pod show", "/pod")["instances"][0]["id"]
        self.dcos("pod kill", "/pod", instance)
        until("another runs", lambda: instance not in json.dumps(self.dcos("pod show", "/pod")["instances"]))
        self.dcos("pod update", "--force", "/pod", given={**pod, "labels": {"tier": "front"}})
        settled()
        self.assertEqual(self.dcos("pod show", "/pod")["spec"]["labels"], {"tier": "front"})
        self.dcos("pod remove", "/pod")
        settled()
        self.assertEqual(self.dcos("pod list", "--json"), [])

    def test_the_server(self):
        self.assertEqual(self.dcos("about")["name"], "marathon")
        self.assertIn("pong", self.dcos("ping", "--once"))
        self.assertEqual(self.dcos("plugin list", "--json"), {"plugins": []})
        self.assertIn("Leadership abdicated", self.dcos("leader delete"))
        led()
