"""Reads and writes conversations. frameworks/conversations/README.md describes their format."""

from pathlib import Path

from google.protobuf import text_format

from proffer import errors
from proffer.scheduler.core import messages
from proffer.scheduler.core.session import Session
from proffer.scheduler.settings import apply
from proffer.v1 import scheduler_pb2, types_pb2

DIRECTORY = Path(__file__).parents[2] / "conversations"
OUTCOMES = {
    type(None): "normally",
    errors.Superseded: "superseded",
    errors.FrameworkRemoved: "removed",
    errors.Unavailable: "unanswered",
    errors.NoLeader: "unanswered",
}


def write_line(head, message=None):
    body = "" if message is None else text_format.MessageToString(message, as_one_line=True)
    return f"{head}: {body}" if body else head


def read_line(line):
    """Returns the words, and the message or text after the colon."""
    head, _, body = line.strip().partition(": ")
    words = head.split()
    match words:
        case ["start" | "open", *_]:
            kind = scheduler_pb2.SubscribeRequest
        case ["event", _]:
            kind = scheduler_pb2.Event
        case ["reply", _, method]:
            kind = getattr(scheduler_pb2, f"{method}Response")
        case ["user", "SetRoles"]:
            kind = types_pb2.FrameworkInfo
        case ["call", _, method] | ["user", method] if method not in ("Stop", "ReleaseOnRequest"):
            kind = getattr(scheduler_pb2, f"{method}Request")
        case _:
            return words, body
    return words, text_format.Parse(body, kind())


class Player:
    """Feeds lines to a session."""

    def __init__(self):
        self.now = 0
        self.session = None

    def time_to_timer(self):
        deadline = self.session.next_deadline()
        return None if deadline is None else max(deadline - self.now, 0)

    def feed(self, line):
        """Returns the effects."""
        message = self._input(*read_line(line))
        return self.session.handle(self.now, 500, message)

    def _input(self, words, body):
        match words:
            case ["start", *options]:
                config = messages.Config(body, "explicit" in options, 1_000_000, None, reports_reconciled=body.by_name)
                self.session = Session(config)
                return messages.Tick()
            case ["wait", time]:
                assert self.time_to_timer() == int(time)
                self.now += int(time)
                return messages.Tick()
            case ["handled"]:
                return messages.Handled()
            case ["event", stream]:
                return messages.Received(int(stream), body)
            case ["end", stream]:
                return messages.StreamEnded(int(stream), read_status(body))
            case ["reply", call, _]:
                return messages.Replied(int(call), body)
            case ["error", call]:
                return messages.CallFailed(int(call), read_status(body))
            case ["user", method]:
                return user_call(method, body)
        raise AssertionError(f"unknown input {words}")


def replay(text):
    """Fails at the first difference between a conversation and the session's behaviour."""
    steps = []
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("  "):
            steps[-1][2].append(read_line(line))
        elif line.strip() and not line.startswith("#"):
            steps.append((number, line, []))
    assert steps, "the conversation is empty"
    player = Player()
    for number, line, expected in steps:
        actual = [read_line(text) for effect in player.feed(line) for text in effect_lines(effect)]
        assert actual == expected, f"line {number}: expected {expected}, but got {actual}"


def read_status(body):
    text, _, details = body.partition(" details=")
    code, _, message = text.partition(" ")
    return errors.from_status(code, message, bytes.fromhex(details))


def user_call(method, request):
    match method:
        case "WriteState":
            changes = {entry.key: entry.value if entry.HasField("value") else None for entry in request.changes}
            return messages.WriteState(changes)
        case "Accept":
            return messages.Accept(list(request.accepts), request.all_or_nothing)
        case "Decline":
            return messages.Decline(list(request.offer_ids), request.filters.refuse_ms)
        case "Revive" | "Suppress":
            return getattr(messages, method)(list(request.roles))
        case "SetRoles":
            return messages.UpdateFramework(lambda subscription: apply(subscription, {"roles": list(request.roles)}))
        case "SetDemands":
            return messages.SetDemands(list(request.demands))
        case "Kill":
            times = [getattr(request, name) if request.HasField(name) else None for name in ("drain_ms", "grace_ms")]
            return messages.Kill(list(request.task_ids), messages.KillPolicy(*times))
        case "Acknowledge":
            return messages.Acknowledge(request.acknowledgements[0].task_id, request.acknowledgements[0].sequence)
        case "Reconcile":
            return messages.Reconcile({query.task_id: query.agent_id or None for query in request.tasks})
        case "Teardown" | "Stop" | "ReleaseOnRequest":
            return getattr(messages, method)()
    return messages.Ask(None, method, request)


def effect_lines(effect):
    """The Rust SDK has a separate handler for the details of offers."""
    offers = effect.arguments[0] if isinstance(effect, messages.Deliver) and effect.handler == "on_offers" else []
    if detailed := [offer for offer in offers if offer.executors or offer.kept or offer.time_limit is not None]:
        yield f"handler offer_details {len(detailed)}"
    yield effect_line(effect)


def effect_line(effect):
    match effect:
        case messages.OpenStream(stream, _, request):
            return write_line(f"open {stream}", request)
        case messages.CloseStream(stream):
            return f"close {stream}"
        case messages.SendCall(call, method, request):
            return write_line(f"call {call} {method}", request)
        case messages.Deliver(handler, arguments):
            name = handler.removeprefix("on_")
            return " ".join(["handler", name, *handler_words(name, arguments)])
        case messages.StateReceived(entries):
            return " ".join(["handler stored_state", *entries])
        case messages.Answered(_, result):
            return "no answer" if isinstance(result, Exception) else "answer"
        case messages.StoreIdentity(identity):
            return f"store {identity.framework_id} {identity.cluster_id}" if identity else "forget"
        case messages.Stopped(error):
            return f"stop {OUTCOMES.get(type(error), 'refused')}"


def handler_words(name, arguments):
    match (name, *arguments):
        case "subscribed", framework_id, resumed:
            return [framework_id, f"resumed={str(resumed).lower()}"]
        case "offers", offers:
            return [f"{offer.id}@{offer.agent_id} {offer.resources}" for offer in offers]
        case "release", requests:
            return [request.task_id for request in requests]
        case "rescinded", offer_ids:
            return offer_ids
        case "update", status:
            details = f"sequence={status.sequence} agent={status.agent_id or '-'} reason={status.reason or '-'}"
            return [status.task_id, str(status.state), details]
        case "rejected", task_id, rejection:
            return [task_id, str(rejection.kind)]
        case "message", agent_id, executor_id, data:
            return [agent_id, executor_id, str(len(data))]
        case "agent_notices", notices, snapshot:
            each = [f"{notice.agent_id} drains={str(notice.drain is not None).lower()}" for notice in notices]
            return [f"snapshot={str(snapshot).lower()}", *each]
        case "failure" | "refused" | "standby", subject, *_:
            return [subject]
    return []
