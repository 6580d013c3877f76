"""What is asked of the server itself."""

import os

from world import CLIENT, Case, led


class System(Case):
    def test_the_server_tells_of_itself(self):
        # The client asks for JSON.
        self.assertEqual(CLIENT.ping(), b'"pong"')
        address = os.environ["MARATHON"].removeprefix("https://")
        self.assertEqual(CLIENT.get_leader(), {"leader": address})
        info = CLIENT.get_info()
        self.assertEqual((info.name, info.leader, info.elected), ("marathon", address, True))
        self.assertTrue(info.framework_id and info.marathon_config.master)
        self.assertEqual(info.http_config.http_port, int(address.split(":")[1]))
        self.run_app("/web")
        gauges = CLIENT.get_metrics()["gauges"]
        self.assertEqual([gauges[name]["value"] for name in ("marathon_apps", "marathon.apps.active.gauge")], [1, 1])

    def test_apps_run_on_while_the_leader_changes(self):
        before = [task.id for task in self.run_app("/web", instances=2).tasks]
        self.assertEqual(CLIENT.delete_leader(), {"message": "Leadership abdicated", "details": []})
        led()
        self.assertEqual([task.id for task in CLIENT.get_app("/web").tasks], before)
