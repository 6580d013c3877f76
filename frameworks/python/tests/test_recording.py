"""The scenarios of the recorded conversations, against a real cluster. PROFFER_TEST_RECORD=1 writes their files."""

import signal

import pytest

from clusters import LocalCluster
from processes import until
from proffer import (
    Acceptance,
    Constraint,
    Demand,
    DrainPolicy,
    HealthCheck,
    Launch,
    OfferConstraints,
    Operator,
    Resources,
    Task,
)
from proffer.v1 import operator_pb2, scheduler_pb2, types_pb2
from recorder import Recorder

pytestmark = pytest.mark.slow

RESOURCES = "cpus:2;mem:1024;disk:1024;ports:[31000-31009]"
ONE_AGENT = {"*": OfferConstraints(Constraint("hostname", equals="agent0"))}


@pytest.fixture(scope="module")
def cluster(binary):
    with LocalCluster(binary, agents=2, resources=RESOURCES) as cluster:
        yield cluster


@pytest.fixture
def operator(cluster):
    """Each scenario starts with idle agents."""
    with cluster.client() as client:
        operator = Operator(client)
        yield operator
        for framework in operator.frameworks():
            if not framework.removed:
                operator.teardown(framework.id)
        until("the agents are idle", lambda: all(is_connected(one) and not one.tasks for one in operator.agents()))


def is_connected(agent):
    return agent.state == operator_pb2.AGENT_STATE_CONNECTED


def sleeper(task_id, cpus=0.5):
    return Task(task_id, ["sleep", "600"], cpus=cpus, mem=32)


def wait_for_state(operator, scheduler, task_id, state):
    def is_reached():
        tasks = operator.tasks(framework_id=scheduler.identity.framework_id)
        return any(task.id == task_id and task.latest.state == state for task in tasks)

    until(f"{task_id} is in the state {types_pb2.TaskState.Name(state)}", is_reached)


def test_launch(cluster, operator):
    scheduler = Recorder(cluster.master, constraints=ONE_AGENT, labels={"team": "a"}, failover_timeout=60)
    task = Task(
        "a",
        'echo "$GREETING"',
        cpus=0.5,
        mem="64MiB",
        ports=[31000, 31001],
        name="greeter",
        env={"GREETING": "hello"},
        rlimits={"NOFILE": (256, 512)},
        pids_max=50,
        health_check=HealthCheck(tcp=31000, delay=60),
        kill_grace=1.5,
        kill_drain=2,
        max_completion_time=60,
        labels={"kind": "test"},
        report_usage=True,
        report_output=True,
        keep_output=8,
        owner="ann",
        app_id="/greeter",
        job_id=7,
    )
    scheduler.launch(scheduler.take_offer(), task, refuse=5)
    scheduler.user("Suppress")
    scheduler.until("update a FINISHED")
    assert scheduler.updates[-1].output.stdout == b"hello\n"
    scheduler.tear_down()
    scheduler.save("launch", "A task with many settings runs. Each update is acknowledged after its handler.")


def test_broken_stream(cluster, operator):
    scheduler = Recorder(cluster.master, constraints=ONE_AGENT)
    scheduler.launch(scheduler.take_offer(), sleeper("a"))
    scheduler.user("Suppress")
    scheduler.finish_calls()
    scheduler.note("The stream breaks before the task's first update is read.")
    wait_for_state(operator, scheduler, "a", types_pb2.TASK_RUNNING)
    scheduler.break_stream()
    scheduler.until("resumed=true", "update a RUNNING")
    scheduler.finish_calls()
    scheduler.note("No heartbeat arrives. A kill waits for the next stream.")
    scheduler.wait()
    scheduler.user("Kill", task_ids=["a"], grace_ms=0)
    scheduler.until("resumed=true", "update a KILLED")
    assert scheduler.count("handler update a RUNNING") == 1
    scheduler.tear_down()
    scheduler.save("broken-stream", "The stream breaks twice, and resumes. No event is lost or repeated.")


def test_lost_calls(cluster, operator):
    scheduler = Recorder(cluster.master, constraints=ONE_AGENT)
    scheduler.launch(scheduler.take_offer(), sleeper("a", cpus=2))
    scheduler.note("The Accept is lost, and then its answer. The kill waits for the verdict.")
    scheduler.lose_call(arrives=False)
    scheduler.wait()
    scheduler.lose_call(arrives=True)
    scheduler.user("Kill", task_ids=["a"])
    scheduler.until("call . Kill")
    scheduler.lose_call(arrives=False)
    scheduler.until("call .* Acknowledge")
    scheduler.note("An acknowledgement is lost.")
    scheduler.lose_call(arrives=False)
    while not scheduler.count("update a KILLED"):
        scheduler.step()
    scheduler.finish_calls()
    assert scheduler.count('call . Accept: .*request_id: "s1-1"') == 3
    scheduler.tear_down()
    scheduler.save("lost-calls", "Lost calls are repeated after growing pauses. A repeated Accept has the same id.")


def test_rejections(cluster, operator):
    scheduler = Recorder(cluster.master)
    first, second = scheduler.take_offer("agent0"), scheduler.take_offer("agent1")
    scheduler.note("One task of a gang does not fit, so none starts.")
    gang = [Acceptance([first], [Launch([sleeper("a")])]), Acceptance([second], [Launch([sleeper("b", cpus=3)])])]
    scheduler.user("Accept", accepts=[one.to_proto() for one in gang], all_or_nothing=True)
    scheduler.until("rejected a GANG_ABORTED", "rejected b CONFLICT")
    scheduler.note("The session itself rejects a used offer, and a repeated id.")
    scheduler.launch(first, sleeper("c"))
    scheduler.until("rejected c OFFER_GONE")
    first, second = scheduler.take_offer("agent0"), scheduler.take_offer("agent1")
    scheduler.launch(first, sleeper("d", cpus=2), refuse=60)
    scheduler.launch(second, sleeper("d"), refuse=60)
    scheduler.until("rejected d INVALID", "update d RUNNING")
    second = scheduler.take_offer("agent1")
    scheduler.user("Decline", offer_ids=[second.id], filters=types_pb2.Filters(refuse_ms=60_000))
    scheduler.note("The master refuses a whole call, and does not know a task.")
    scheduler.user("Revive", roles=["other"])
    scheduler.user("Kill", task_ids=["never"])
    scheduler.until("refused Revive", "update never UNKNOWN")
    scheduler.tear_down()
    scheduler.save("rejections", "The master and the session reject launches and calls.")


def test_demands(cluster, operator):
    def demand(count, **settings):
        return [Demand("work", "cpus:2;mem:32", count, agents=cluster.agent_ids[0], **settings).to_proto()]

    scheduler = Recorder(cluster.master, constraints=ONE_AGENT)
    scheduler.launch(scheduler.take_offer(), sleeper("a", cpus=2), refuse=600)
    scheduler.until("update a RUNNING")
    scheduler.finish_calls()
    scheduler.note("Only the latest change is sent. A lost call and a new subscription repeat it.")
    scheduler.user("ReleaseOnRequest")
    scheduler.user("SetDemands", demands=demand(2))
    scheduler.user("SetDemands", demands=demand(0))
    scheduler.wait()
    scheduler.lose_call(arrives=False)
    scheduler.finish_calls()
    scheduler.break_stream()
    scheduler.until("resumed=true")
    scheduler.user("SetDemands")
    scheduler.finish_calls()
    assert scheduler.count(r"call \d+ SetDemands") == 3
    scheduler.note("The kill waits for the demand that replaces its task.")
    scheduler.user("SetDemands", demands=demand(1, replaces="a"))
    scheduler.user("Kill", task_ids=["a"])
    scheduler.handled()
    assert [call.method for call in scheduler.calls] == ["SetDemands"]
    scheduler.until("update a KILLED", "offer_details 1")
    scheduler.launch(scheduler.take_offer(), sleeper("b", cpus=2), refuse=600)
    scheduler.user("SetDemands")
    scheduler.until("update b RUNNING")
    scheduler.finish_calls()
    scheduler.note("Another framework waits for the room of its guarantee.")
    operator.set_role("other", guarantee=Resources(cpus=2))
    try:
        other = Recorder(cluster.master, roles="other", constraints={"other": ONE_AGENT["*"]})
        other.user("SetDemands", demands=demand(1))
        other.until(r"reply \d+ SetDemands")
        scheduler.until("handler release b")
        other.tear_down()
    finally:
        operator.set_role("other", guarantee=Resources())
    scheduler.until("handler release$")
    scheduler.tear_down()
    scheduler.save("demands", "A scheduler sets demands, gets kept room, and is asked to release a task.")


def test_new_leader(cluster, operator):
    scheduler = Recorder(cluster.master)
    scheduler.launch(scheduler.take_offer("agent0"), sleeper("a"))
    scheduler.until("update a RUNNING")
    first, second = scheduler.take_offer("agent0"), scheduler.take_offer("agent1")
    scheduler.finish_calls()
    scheduler.note("The leader launches b, but dies before it answers. It never gets the launch of c.")
    scheduler.launch(first, sleeper("b"))
    scheduler.perform()
    scheduler.launch(second, sleeper("c"))
    scheduler.user("Suppress")
    scheduler.handled()
    wait_for_state(operator, scheduler, "b", types_pb2.TASK_RUNNING)
    agent = cluster.processes["agent0"]
    agent.send_signal(signal.SIGSTOP)
    try:
        cluster.kill_master(0)
        cluster.start_master(0)
        until("agent1 is back", lambda: any(map(is_connected, operator.agents())))
        scheduler.note("The new leader gets the launch of c. The agent of a and b is not back yet.")
        scheduler.answer()
        scheduler.break_stream()
        scheduler.until("resumed=false", "recovering", "rejected c OFFER_GONE")
    finally:
        agent.send_signal(signal.SIGCONT)
    until("agent0 is back", lambda: all(map(is_connected, operator.agents())))
    scheduler.finish_calls()
    scheduler.note("The agent is back. The session asks again when the master's retry time has passed.")
    scheduler.wait()
    scheduler.until("update b RUNNING")
    assert scheduler.count("OUTCOME_UNKNOWN") == 1
    assert scheduler.count("open 2: .*suppressed_roles") == 1
    scheduler.tear_down()
    scheduler.save("new-leader", "The leader dies during two launches. Reconciliation finds out what became of them.")


def test_standby(start_cluster):
    cluster = start_cluster(masters=2, resources=RESOURCES)
    leader = cluster.leader()
    scheduler = Recorder(cluster.masters[1 - leader])
    scheduler.launch(scheduler.take_offer(), sleeper("a"))
    scheduler.until("end 1: UNAVAILABLE", "update a RUNNING")
    scheduler.take_offer()
    scheduler.finish_calls()
    scheduler.note("The leader stops. It never gets the kill.")
    cluster.stop(f"master{leader}")
    scheduler.user("Kill", task_ids=["a"])
    scheduler.handled()
    while not scheduler.count("close 2"):
        scheduler.receive()
    scheduler.answer()
    scheduler.master = cluster.masters[cluster.leader()]
    with cluster.client() as client:
        until("the agent is back", lambda: any(map(is_connected, Operator(client).agents())))
    scheduler.until("resumed=false", "handler rescinded", "update a KILLED")
    scheduler.tear_down()
    scheduler.save("standby", "A standby names the leader, and later takes over.")


def test_takeover(cluster, operator):
    old = Recorder(cluster.master, constraints=ONE_AGENT, explicit_acknowledgements=True)
    old.launch(old.take_offer(), sleeper("a"), Task("b", ["true"], cpus=0.5, mem=32))
    old.user("Suppress")
    old.until("update a RUNNING", "update b FINISHED")
    running = [status for status in old.updates if status.task_id == "a"][-1]
    old.user("Acknowledge", acknowledgements=[scheduler_pb2.Acknowledgement(task_id="a", sequence=running.sequence)])
    old.finish_calls()
    new = Recorder(cluster.master, identity=old.identity, suppressed=True)
    new.until("update a RUNNING sequence=0", "update b FINISHED")
    old.until("stop superseded")
    old.save("superseded", "A scheduler acknowledges only one of its two tasks. Then another one takes over.")
    new.note("The scheduler asks itself, so it also gets answers that are no news.")
    new.user("Reconcile", tasks=[scheduler_pb2.ReconcileQuery(task_id=task_id) for task_id in ("never", "a")])
    new.until("update a RUNNING", "update never UNKNOWN")
    new.user("Stop")
    new.until("stop normally")
    new.save("takeover", "A scheduler takes over a framework, and learns about its tasks. It stops, and they run on.")
    late = Recorder(cluster.master, identity=old.identity, incarnation=1)
    late.until("stop superseded")
    late.save("lower-incarnation", "The master refuses a scheduler with a lower incarnation.")


def test_drain(cluster, operator):
    scheduler = Recorder(cluster.master, constraints=ONE_AGENT, drain_policy=DrainPolicy.MOVE_TASKS)
    scheduler.launch(scheduler.take_offer(), sleeper("a"))
    scheduler.until("update a RUNNING")
    agent_id = scheduler.take_offer().agent_id
    scheduler.note("An operator drains the agent.")
    operator.drain(agent_id)
    scheduler.until("drains=true", "handler rescinded")
    scheduler.user("Kill", task_ids=["a"], drain_ms=0)
    scheduler.until("update a KILLED")
    scheduler.finish_calls()
    operator.reactivate(agent_id)
    scheduler.until("drains=false")
    scheduler.note("An operator removes the framework.")
    operator.teardown(scheduler.identity.framework_id)
    scheduler.until("forget", "stop removed")
    scheduler.save("drain", "A scheduler gets notices about a drain, and kills its task itself.")


def test_questions(cluster, operator):
    scheduler = Recorder(cluster.master, suppressed=True)
    scheduler.until("subscribed")
    agent_id = cluster.agent_ids[0]
    scheduler.user_message("SetRoles", types_pb2.FrameworkInfo(roles=["db"]))
    reservation = types_pb2.ReservationInfo(id="r", role="db", resources=Resources(cpus=1).to_proto())
    scheduler.user("Reserve", agent_id=agent_id, reservation=reservation)
    scheduler.until("call . Reserve")
    scheduler.note("A lost Reserve is repeated, but a lost message is not.")
    scheduler.lose_call(arrives=True)
    scheduler.until("^  answer")
    scheduler.user("SendMessage", agent_id=agent_id, executor_id="e", data=b"\x00hello")
    scheduler.lose_call(arrives=False)
    scheduler.until("no answer")
    scheduler.user("Explain", shape=scheduler_pb2.TaskShape(resources=Resources(cpus=64).to_proto()))
    scheduler.until('code: "impossible"', "^  answer")
    scheduler.user("Unreserve", agent_id=agent_id, reservation_id="r")
    scheduler.until("^  answer")
    scheduler.tear_down()
    scheduler.save("questions", "A scheduler changes its roles, reserves resources, sends a message and asks why.")


def write(scheduler, **changes):
    scheduler.user("WriteState", changes=[{"key": key, "value": value} for key, value in changes.items()])


def test_named(start_cluster):
    cluster = start_cluster(resources=RESOURCES)
    first = Recorder(cluster.master, named=True)
    first.until("handler stored_state$", "handler reconciled")
    offer = first.take_offer()
    first.note("The launch waits for the write of its batch. The write's answer is lost, so it is repeated unchanged.")
    write(first, a=b"launched", old=b"")
    first.launch(offer, sleeper("a"))
    first.user("Suppress")
    first.lose_call(arrives=True)
    write(first, b=b"gathered")
    first.user("KeepAlive")
    first.until("^  answer")
    first.until("update a RUNNING")
    # The acknowledgement waits for the write of its batch.
    write(first, a=b"running", old=None)
    first.handled()
    assert [call.method for call in first.calls] == ["WriteState"]
    first.finish_calls()
    first.note("An idle scheduler shows that it is alive.")
    first.wait()
    first.until(r"reply \d+ KeepAlive")

    second = Recorder(cluster.master, number=2, named=True, suppressed=True)
    second.until("handler standby")
    first.note("The stream breaks, and the standby takes over.")
    first.break_stream()
    second.until("handler stored_state a b$", "update a RUNNING", "handler reconciled")
    first.until("stop superseded")
    first.save("named", "The scheduler of a named framework writes its state, and is fenced after a takeover.")
    survive_a_new_leader(cluster, second)
    second.user("DestroyVolume", agent_id=cluster.agent_ids[0], volume_id="none")
    second.until("^  answer")
    second.tear_down()
    second.save("named-standby", "A standby takes over a named framework with its state, and reconciles its tasks.")


def survive_a_new_leader(cluster, scheduler):
    scheduler.finish_calls()
    scheduler.note("The leader dies during a write. The new one lacks the agent, so the tasks are not reconciled yet.")
    write(scheduler, b=None)
    scheduler.perform()
    agent = cluster.processes["agent0"]
    agent.send_signal(signal.SIGSTOP)
    try:
        cluster.kill_master(0)
        cluster.start_master(0)
        cluster.leader()
        scheduler.break_stream()
        scheduler.until("resumed=false")
        scheduler.user("Reconcile")
        scheduler.until("incomplete: true", "recovering")
        scheduler.wait()
    finally:
        agent.send_signal(signal.SIGCONT)
    with cluster.client() as client:
        until("the agent is back", lambda: any(map(is_connected, Operator(client).agents())))
    while scheduler.count("handler reconciled") < 2:
        if not scheduler.calls:
            scheduler.wait()
        scheduler.finish_calls()
        scheduler.end_batch()
    scheduler.finish_calls()
