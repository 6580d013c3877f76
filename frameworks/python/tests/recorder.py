"""Records a conversation between a session and a real master. A scenario decides the order and the faults."""

import os
import re
import textwrap

import grpc

from conversations import DIRECTORY, Player, effect_lines, replay, write_line
from proffer.connection.channels import Target
from proffer.scheduler import Acceptance, Launch
from proffer.scheduler.core import messages
from proffer.scheduler.settings import make_config
from proffer.v1 import scheduler_pb2
from proffer.v1.scheduler_pb2_grpc import SchedulerServiceStub

TIMEOUT = 60
# Time is simulated. Timers up to this far ahead expire by themselves, but not the one that watches the heartbeats.
SHORT_TIMER = 1_000_000


class Recorder:
    def __init__(self, master, identity=None, number=1, **settings):
        self.master = master
        self.lines = []
        self.offers = {}
        self.updates = []
        self.calls = []
        self._player = Player()
        self._channel = self._stream = self._events = None
        self._is_handling = False
        self._checked = 0
        number = identity.incarnation + 1 if identity else number
        config = make_config("recorded", settings, identity=identity, incarnation=number, scheduler_id=f"s{number}")
        self._feed(write_line("start explicit" if config.explicit_acknowledgements else "start", config.subscribe))

    @property
    def identity(self):
        return self._player.session.identity

    def note(self, text):
        self.handled()
        self.lines += ["", f"# {text}"]

    def user(self, method, **fields):
        kind = getattr(scheduler_pb2, f"{method}Request", None)
        self.user_message(method, kind and kind(**fields))

    def user_message(self, method, message):
        self._feed(write_line(f"user {method}", message))
        self._is_handling = True

    def launch(self, offer, *tasks, refuse=0):
        self.user("Accept", accepts=[Acceptance([offer], [Launch(tasks)], refuse).to_proto()])

    def take_offer(self, hostname="agent0"):
        while hostname not in self.offers:
            self.step()
        return self.offers.pop(hostname)

    def handled(self):
        if self._is_handling:
            self._is_handling = False
            self._feed("handled")

    def end_batch(self):
        """A driver also ends the batches that call no handler."""
        self._is_handling = True
        self.handled()

    def until(self, *patterns):
        """Goes on until each pattern has matched a line since the last `until`."""
        while not all(any(re.search(pattern, line) for line in self.lines[self._checked :]) for pattern in patterns):
            self.step()
        self._checked = len(self.lines)

    def step(self):
        assert len(self.lines) < 1000, "\n".join(self.lines)
        if self._is_handling:
            self.handled()
        elif self.calls:
            self.answer()
        elif self._events is None or self._player.time_to_timer() <= SHORT_TIMER:
            self.wait()
        else:
            self.receive()

    def finish_calls(self):
        while self._is_handling or self.calls or self._player.time_to_timer() <= SHORT_TIMER:
            self.step()

    def wait(self):
        self.handled()
        time = self._player.time_to_timer()
        assert time is not None, "the session has stopped:\n" + "\n".join(self.lines)
        self._feed(f"wait {time}")

    def receive(self):
        self.handled()
        try:
            line = write_line(f"event {self._stream}", next(self._events))
        except grpc.RpcError as error:
            assert error.code() != grpc.StatusCode.DEADLINE_EXCEEDED, "\n".join(self.lines)
            line = f"end {self._stream}: {status_text(error)}"
        self._feed(line)

    def answer(self):
        self._feed(self.perform())

    def perform(self, index=0):
        """Makes a call, and returns the line of its answer. The session does not get the answer."""
        self.handled()
        call = self.calls.pop(index)
        with Target(self.master).open() as channel:
            try:
                response = getattr(SchedulerServiceStub(channel), call.method)(call.request, timeout=TIMEOUT)
            except grpc.RpcError as error:
                return f"error {call.call}: {status_text(error)}"
        return write_line(f"reply {call.call} {call.method}", response)

    def lose_call(self, arrives):
        """The oldest call fails. If it `arrives`, only its answer is lost."""
        self.handled()
        call = self.calls[0]
        if arrives:
            self.perform()
        else:
            del self.calls[0]
        self._feed(f"error {call.call}: UNAVAILABLE the connection was reset")

    def break_stream(self):
        self.handled()
        self.disconnect()
        self._feed(f"end {self._stream}: UNAVAILABLE the connection was reset")

    def disconnect(self):
        if self._channel:
            self._channel.close()
        self._channel = self._events = None

    def tear_down(self):
        self.user("Teardown")
        self.until("stop normally")

    def save(self, name, description):
        self.disconnect()
        text = "\n".join([*(f"# {line}" for line in textwrap.wrap(description, 110)), "", *self.lines, ""])
        replay(text)
        if os.environ.get("PROFFER_TEST_RECORD"):
            (DIRECTORY / f"{name}.txt").write_text(text)

    def count(self, pattern):
        return sum(bool(re.search(pattern, line)) for line in self.lines)

    def _feed(self, line):
        self.lines.append(line)
        for effect in self._player.feed(line):
            self.lines += [f"  {text}" for text in effect_lines(effect)]
            match effect:
                case messages.OpenStream(stream, leader, request):
                    self.master = leader or self.master
                    self._stream, self._channel = stream, Target(self.master).open()
                    stub = SchedulerServiceStub(self._channel)
                    subscribe = stub.SubscribeByName if request.by_name else stub.Subscribe
                    self._events = subscribe(request, timeout=TIMEOUT)
                case messages.CloseStream():
                    self.disconnect()
                case messages.SendCall():
                    self.calls.append(effect)
                case messages.Deliver(handler, arguments):
                    self._on_handler(handler, *arguments[:1])

    def _on_handler(self, handler, argument=None):
        self._is_handling = True
        if handler == "on_offers":
            self.offers.update((offer.hostname, offer) for offer in argument)
        elif handler == "on_rescinded":
            self.offers = {host: offer for host, offer in self.offers.items() if offer.id not in argument}
        elif handler == "on_update":
            self.updates.append(argument)


def status_text(error):
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin")
    return f"{error.code().name} {' '.join(error.details().split())}" + (f" details={details.hex()}" if details else "")
