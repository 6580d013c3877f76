use super::harness::{AgentHandle, Scheduler, World, framework};
use crate::{Body, Change};
use proto_types::{
    FrameworkInfo, TaskKey, TaskState,
    link::{FromAgent, ToAgent},
    registry::Fact,
    reported_output::TaskOutput,
    scheduling::{Credit, Event, Resume, Wants},
};
use std::time::Duration;

fn acknowledgements(world: &World, link: crate::LinkId) -> Vec<u64> {
    let messages = world.to_agents[&link].iter();
    messages
        .filter_map(|message| if let ToAgent::Acknowledge(all) = message { Some(all) } else { None })
        .flatten()
        .map(|(_, sequence)| *sequence)
        .collect()
}

#[test]
fn an_update_comes_once_and_is_acknowledged_to_the_agent() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    world.update(&agent, &key, TaskState::Running, 1);
    assert_eq!(world.updates(&scheduler), [(TaskState::Running, 1)]);
    assert_eq!(acknowledgements(&world, agent.link), [0; 0]);
    world.acknowledge(&scheduler, "t", 1);
    assert_eq!(acknowledgements(&world, agent.link), [1]);
    world.update(&agent, &key, TaskState::Running, 1);
    assert_eq!(acknowledgements(&world, agent.link), [1, 1], "the acknowledgement may have been lost");
}

#[test]
fn acknowledgement_is_cumulative() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    for (sequence, state) in [(1, TaskState::Starting), (2, TaskState::Running), (3, TaskState::Finished)] {
        world.update(&agent, &key, state, sequence);
    }
    world.acknowledge(&scheduler, "t", 3);
    assert_eq!(world.master.frameworks.get(&scheduler.id).unwrap().tasks.len(), 0);
}

#[test]
fn a_new_scheduler_gets_every_unacknowledged_update() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Starting, 1);
    world.update(&agent, &key, TaskState::Running, 2);
    world.acknowledge(&scheduler, "t", 1);
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let successor = world.subscribe(info, 2, Wants::default(), None);
    assert_eq!(world.updates(&successor), [(TaskState::Running, 2)]);
    let last = world.events[&scheduler.connection].last().unwrap();
    assert!(matches!(last.1, Event::Closed { .. }));
}

#[test]
fn a_broken_stream_resumes_after_its_last_event() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    let seen = world.events[&scheduler.connection].last().unwrap().0;
    world.give(crate::Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
    world.update(&agent, &key, TaskState::Running, 1);
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let resume = Some(Resume { session: scheduler.session.clone(), after_event: seen });
    let again = world.subscribe(info, 1, Wants::default(), resume);
    assert_eq!(again.session, scheduler.session);
    let numbers: Vec<u64> = world.events[&again.connection].iter().map(|(number, _)| *number).collect();
    assert_eq!(numbers, (seen..seen + numbers.len() as u64).collect::<Vec<_>>());
    assert_eq!(world.updates(&again), [(TaskState::Running, 1)]);
}

/// An update that waits for its log entry must keep waiting when the master resends it on a resumed stream.
#[test]
fn events_of_a_resumed_stream_wait_for_their_log_entries() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    let seen = world.events[&scheduler.connection].last().unwrap().0;
    world.advance(Duration::from_secs(40));
    let marked = world.effects.iter().find_map(|effect| match &effect.body {
        Body::Append(index, change) if matches!(change.fact, Fact::AgentMarkedUnreachable { .. }) => Some(*index),
        _ => None,
    });
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let resume = Some(Resume { session: scheduler.session.clone(), after_event: seen });
    let again = world.subscribe(info, 1, Wants::default(), resume);
    assert_eq!(world.updates(&again).last().unwrap().0, TaskState::Unreachable);
    let told = world.effects.iter().find(|effect| match &effect.body {
        Body::ToScheduler(connection, event) => {
            *connection == again.connection && matches!(event.event, Event::Updates(_))
        }
        _ => false,
    });
    assert!(marked.is_some() && told.unwrap().after >= marked, "{told:?}");
}

#[test]
fn credit_bounds_the_updates_in_flight() {
    let mut world = World::new();
    let wants = Wants { credit: Credit { offers: 10, updates: 2 }, ..Wants::default() };
    let scheduler = world.subscribe(framework("f", &["*"]), 1, wants, None);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    for sequence in 1..=4 {
        world.update(&agent, &key, TaskState::Running, sequence);
    }
    assert_eq!(world.updates(&scheduler).len(), 2);
    world.acknowledge(&scheduler, "t", 2);
    assert_eq!(world.updates(&scheduler).len(), 4);
}

#[test]
fn terminal_states_are_final() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Failed, 1);
    world.update(&agent, &key, TaskState::Finished, 2);
    assert_eq!(world.master.frameworks.task(&key).unwrap().state(), TaskState::Failed);
}

fn output() -> TaskOutput {
    TaskOutput::new(b"out".to_vec(), b"err".to_vec())
}

/// Reports this many updates of a task. The last one is terminal, and has an output.
fn end_with_output(world: &mut World, agent: &AgentHandle, key: &TaskKey, updates: u64) {
    let mut end = world.status(key.task.as_str(), TaskState::Finished, updates);
    end.set_output(&output());
    let before = (1..updates).map(|sequence| world.status(key.task.as_str(), TaskState::Running, sequence));
    let statuses = before.chain([end]).map(|status| (key.framework.clone(), status)).collect();
    world.say(agent, FromAgent::Updates(statuses));
}

/// The outputs of the terminal updates that the scheduler got.
fn outputs(world: &World, scheduler: &Scheduler) -> Vec<Option<TaskOutput>> {
    let events = world.events[&scheduler.connection].iter();
    let updates = events.filter_map(|(_, event)| if let Event::Updates(all) = event { Some(all) } else { None });
    updates.flatten().filter(|status| status.state.is_terminal()).map(|status| status.output()).collect()
}

#[test]
fn an_output_goes_to_the_scheduler_once_and_nowhere_else() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    end_with_output(&mut world, &agent, &key, 1);
    assert_eq!(outputs(&world, &scheduler), [Some(output())]);
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let next = world.subscribe(info, 2, Wants::default(), None);
    assert_eq!(outputs(&world, &next), [None]);
    world.acknowledge(&next, "t", 1);
    let shown = world.effects.iter().filter_map(|effect| match &effect.body {
        Body::Changed(Change::Task(_, view)) if view.latest.state.is_terminal() => Some(view.latest.output()),
        _ => None,
    });
    let shown: Vec<_> = shown.collect();
    assert!(!shown.is_empty() && shown.iter().all(Option::is_none), "{shown:?}");
}

#[test]
fn a_scheduler_that_is_behind_gets_no_outputs() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let keys = ["a", "b"].map(|id| world.run(&scheduler, id, "cpus:1"));
    end_with_output(&mut world, &agent, &keys[0], 4096);
    end_with_output(&mut world, &agent, &keys[1], 1);
    assert_eq!(outputs(&world, &scheduler), [Some(output()), None]);
}
