"""Events, streamed and posted."""

import http.server
import json
import queue
import threading

from marathon.models import MarathonHealthCheck
from marathon.models import events

from world import CLIENT, Case, service


class Stream(Case):
    def test_the_life_of_an_app_is_told(self):
        stream = CLIENT.event_stream()
        self.assertIsInstance(next(stream), events.MarathonEventStreamAttached)
        check = MarathonHealthCheck(protocol="COMMAND", command="true", interval_seconds=1, delay_seconds=0)
        CLIENT.create_app("/web", service(health_checks=[check]))
        seen = self.until_last(stream, events.MarathonDeploymentSuccess)
        CLIENT.delete_app("/web")
        seen |= self.until_last(stream, events.MarathonDeploymentSuccess)
        expected = {
            events.MarathonApiPostEvent, events.MarathonStatusUpdateEvent, events.MarathonInstanceChangedEvent,
            events.MarathonAddHealthCheckEvent, events.MarathonHealthStatusChangedEvent,
            events.MarathonInstanceHealthChangedEvent, events.MarathonDeploymentInfo,
            events.MarathonDeploymentStepSuccess, events.MarathonAppTerminatedEvent,
        }
        self.assertEqual(expected - seen, set())

    def test_only_those_are_told_that_are_asked_for(self):
        kinds = ["event_stream_attached", events.MarathonApiPostEvent, "app_terminated_event"]
        stream = CLIENT.event_stream(event_types=kinds)
        # The client only connects when it is asked for an event.
        self.assertIsInstance(next(stream), events.MarathonEventStreamAttached)
        self.run_app("/web")
        CLIENT.delete_app("/web")
        first, second = next(stream), next(stream)
        self.assertEqual((first.app_definition["id"], second.app_id), ("/web", "/web"))

    def test_events_are_told_as_they_are(self):
        stream = CLIENT.event_stream(raw=True)
        self.assertEqual(json.loads(next(stream))["eventType"], "event_stream_attached")

    def until_last(self, stream, last):
        """The kinds of events up to the next of this kind."""
        seen = set()
        for event in stream:
            seen.add(type(event))
            if isinstance(event, last):
                return seen
        self.fail(f"the stream ended without {last}")


class Callbacks(Case):
    def test_events_are_posted_to_those_who_subscribe(self):
        posted = queue.Queue()

        class Subscriber(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                posted.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response(200)
                self.end_headers()

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Subscriber)
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/events?of=marathon"
        self.assertEqual(CLIENT.create_event_subscription(url)["callbackUrl"], url)
        self.assertEqual(CLIENT.list_event_subscriptions(), [url])
        CLIENT.create_app("/web", service())
        while posted.get(timeout=90)["eventType"] != "deployment_success":
            pass
        self.assertEqual(CLIENT.delete_event_subscription(url)["eventType"], "unsubscribe_event")
        self.assertEqual(CLIENT.list_event_subscriptions(), [])
