use crate::{Adoption, Effect, Executor, Exit, Identity, Input};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, KillPolicy, Now, TaskId, TaskInfo, TaskState, TaskStatus,
    executor_messages::{FromExecutor, TaskLaunch, ToExecutor},
    health::{HealthCheck, Probe},
    status::{ContainerStatus, Reason},
    task::{Command, Directory, DirectorySource, Uri},
    time::{Monotonic, Wall},
};
use std::{sync::Arc, time::Duration};

mod agent_watch;
mod control;
mod scripts;

struct World {
    executor: Executor,
    now: Now,
    updates: Vec<(u64, TaskStatus)>,
    effects: Vec<Effect>,
}

fn id(text: &str) -> TaskId {
    TaskId::new(text).unwrap()
}

fn task(name: &str) -> TaskInfo {
    TaskInfo {
        id: id(name),
        name: name.to_owned(),
        resources: "cpus:1".parse().unwrap(),
        command: Command { value: "true".to_owned(), ..Command::default() },
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Default::default(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    }
}

/// The adoption of a task that has already run for this many seconds.
fn running_for(seconds: u64) -> Adoption {
    Adoption::Running { container: ContainerStatus::default(), ran: Duration::from_secs(seconds) }
}

/// Gives a task a drain time of one minute.
fn served(info: TaskInfo) -> TaskInfo {
    let drain = Some(Duration::from_secs(60));
    TaskInfo { kill_policy: KillPolicy { drain, grace: None }, ..info }
}

fn checked(name: &str) -> TaskInfo {
    let check = HealthCheck {
        probe: Probe::Tcp { port: 80 },
        delay: Duration::from_secs(1),
        interval: Duration::from_secs(10),
        timeout: Duration::from_secs(5),
        grace_period: Duration::from_secs(15),
        consecutive_failures: 2,
    };
    TaskInfo { health_check: Some(check), ..task(name) }
}

impl World {
    fn new() -> Self {
        let identity = Identity {
            framework: FrameworkId::new("f").unwrap(),
            executor: ExecutorId::built_in(),
            token: "token".to_owned(),
            pid: 1,
        };
        let now = Now { monotonic: Monotonic(Duration::from_secs(1)), wall: Wall(1000) };
        let executor = Executor::new(identity, now);
        let mut world = Self { executor, now, updates: Vec::new(), effects: Vec::new() };
        world.give(Input::Connected);
        let agent = AgentId::new("a").unwrap();
        let kill_grace = Duration::from_secs(5);
        world.give(Input::FromAgent(ToExecutor::Subscribed { agent, hostname: "host".to_owned(), kill_grace }));
        world
    }

    fn give(&mut self, input: Input) {
        self.effects.clear();
        self.executor.handle(self.now, [input], &mut self.effects);
        let earliest = self.executor.tasks.values().filter_map(crate::Task::next_deadline).min();
        assert_eq!(self.executor.tasks.next_deadline(), earliest, "the index matches the tasks");
        for effect in &self.effects {
            if let Effect::ToAgent(FromExecutor::Updates(updates)) = effect {
                self.updates.extend(updates.iter().map(|update| (update.number, update.status.clone())));
            }
        }
    }

    fn advance(&mut self, seconds: u64) {
        self.now.monotonic = self.now.monotonic + Duration::from_secs(seconds);
        self.give(Input::Tick);
    }

    fn launch(&mut self, tasks: &[TaskInfo], group: bool, adopt: bool) {
        let launch = |task: &TaskInfo| TaskLaunch {
            task: Arc::new(task.clone()),
            sandbox: format!("/sandbox/{}", task.id).into(),
            user: None,
            adopt,
            gpus: Vec::new(),
        };
        self.give(Input::FromAgent(ToExecutor::Launch { tasks: tasks.iter().map(launch).collect(), group }));
    }

    fn run(&mut self, info: TaskInfo) {
        let name = info.id.clone();
        self.launch(&[info], false, false);
        self.started(&name);
    }

    fn started(&mut self, task: &TaskId) {
        self.give(Input::Started { task: task.clone(), container: ContainerStatus::default() });
    }

    fn exited(&mut self, name: &str, exit: Exit) {
        self.give(Input::Exited { task: id(name), exit });
    }

    fn kill(&mut self, name: &str) {
        self.kill_as(name, KillPolicy::default());
    }

    fn kill_as(&mut self, name: &str, policy: KillPolicy) {
        self.give(Input::FromAgent(ToExecutor::Kill { tasks: vec![id(name)], policy }));
    }

    fn probed(&mut self, name: &str, healthy: bool) {
        let result = if healthy { Ok(()) } else { Err("refused".to_owned()) };
        self.give(Input::Probed { task: id(name), result });
    }

    fn states(&self, name: &str) -> Vec<TaskState> {
        self.updates.iter().filter(|(_, status)| status.task == id(name)).map(|(_, status)| status.state).collect()
    }

    fn last(&self, name: &str) -> &TaskStatus {
        &self.updates.iter().rev().find(|(_, status)| status.task == id(name)).unwrap().1
    }

    fn signals(&self) -> Vec<(String, bool)> {
        let signal = |effect: &Effect| match effect {
            Effect::Signal { task, hard } => Some((task.to_string(), *hard)),
            _ => None,
        };
        self.effects.iter().filter_map(signal).collect()
    }
}

#[test]
fn a_task_runs_and_finishes() {
    let mut world = World::new();
    world.run(task("t"));
    world.exited("t", Exit::Code(0));
    assert_eq!(world.states("t"), [TaskState::Running, TaskState::Finished]);
    assert_eq!(world.updates.iter().map(|(number, _)| *number).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn a_failed_start_names_the_fault_of_the_machine() {
    let mut world = World::new();
    let mut info = task("t");
    info.command.user = Some("ann".to_owned());
    world.launch(&[info], false, false);
    let kind = proto_types::ConditionKind::UnknownUser;
    world.give(Input::MachineFailed { task: id("t"), kind, message: "no such user".to_owned() });
    let fault = world.last("t").machine_fault().unwrap();
    assert_eq!((world.states("t"), fault.kind, &*fault.subject), (vec![TaskState::Failed], kind, "ann"));
}

#[test]
fn a_launch_that_comes_twice_starts_nothing() {
    let mut world = World::new();
    world.run(task("t"));
    world.launch(&[task("t")], false, false);
    assert_eq!(world.effects, []);
    world.exited("t", Exit::Code(0));
    world.give(Input::FromAgent(ToExecutor::Acknowledged(vec![(id("t"), 2)])));
    assert_eq!(world.effects, [Effect::Release(id("t"))]);
    world.launch(&[task("t")], false, false);
    assert_eq!(world.effects, []);
}

#[test]
fn a_kill_for_memory_is_reported_however_the_task_ends() {
    let mut world = World::new();
    for (name, code, signal, state) in [
        ("a", Some(0), None, TaskState::Finished),
        ("b", Some(7), None, TaskState::Failed),
        ("c", None, Some(15), TaskState::Failed),
    ] {
        world.run(task(name));
        world.exited(name, Exit::with_oom_kill(code, signal, crate::oom_cause(900, true)));
        let last = world.last(name);
        assert_eq!((last.state, last.exit_code, last.signal), (state, code, signal));
        assert_eq!(last.reason, Some(Reason::ContainerLimitationMemory));
        assert!(last.message.ends_with("the machine ran out of memory, although it stayed within its 900 MiB"));
    }
}

#[test]
fn a_failed_task_reports_how_it_exited() {
    let mut world = World::new();
    for (name, exit, message) in [
        ("a", Exit::Code(3), "exited with code 3"),
        ("e", Exit::AfterPermissionError(1), "exited with code 1 after it printed a permission error"),
        ("b", Exit::Signal(9), "ended by signal 9 (SIGKILL)"),
        ("c", Exit::OutOfMemory("used 33 of 32 MiB".to_owned()), "used 33 of 32 MiB"),
        (
            "d",
            Exit::Explained { code: 7, why: "a helper was killed".to_owned() },
            "exited with code 7: a helper was killed",
        ),
    ] {
        world.run(task(name));
        world.exited(name, exit);
        assert_eq!((world.last(name).state, world.last(name).message.as_str()), (TaskState::Failed, message));
    }
    assert_eq!(world.last("c").reason, Some(Reason::ContainerLimitationMemory));
    assert_eq!([world.last("c").signal, world.last("d").exit_code], [Some(9), Some(7)]);
    assert!(world.last("e").permission_error() && !world.last("a").permission_error());
}

#[test]
fn a_kill_is_polite_first_and_hard_after_the_grace() {
    let mut world = World::new();
    world.run(task("t"));
    world.kill("t");
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.advance(4);
    assert_eq!(world.signals(), []);
    world.advance(1);
    assert_eq!(world.signals(), [("t".to_owned(), true)]);
    world.exited("t", Exit::Signal(9));
    assert_eq!(world.states("t"), [TaskState::Running, TaskState::Killing, TaskState::Killed]);
}

#[test]
fn a_hard_kill_is_repeated_until_the_task_has_ended() {
    let mut world = World::new();
    world.run(task("t"));
    world.kill_as("t", KillPolicy::HARD);
    assert_eq!(world.signals(), [("t".to_owned(), true)]);
    for _ in 0..3 {
        world.advance(4);
        assert_eq!(world.signals(), []);
        world.advance(1);
        assert_eq!(world.signals(), [("t".to_owned(), true)], "the one before may be lost");
    }
    world.exited("t", Exit::Signal(9));
    assert_eq!(world.executor.next_deadline(), None);
}

#[test]
fn a_task_is_drained_before_it_is_asked_to_end() {
    let mut world = World::new();
    world.run(served(task("t")));
    world.kill("t");
    assert_eq!(world.states("t"), [TaskState::Running, TaskState::Killing]);
    assert_eq!(world.last("t").message, "draining for up to 60 s before the task is asked to stop");
    world.advance(59);
    world.kill("t");
    assert_eq!(world.effects, [], "a kill that is repeated changes nothing");
    world.advance(1);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.advance(5);
    assert_eq!(world.signals(), [("t".to_owned(), true)]);
}

#[test]
fn an_undrained_kill_or_a_shutdown_ends_a_drain() {
    let mut world = World::new();
    for name in ["told", "stopped"] {
        world.run(served(task(name)));
        world.kill(name);
    }
    world.kill_as("told", KillPolicy::UNDRAINED);
    assert_eq!(world.signals(), [("told".to_owned(), false)]);
    world.advance(4);
    assert_eq!(world.signals(), [], "the grace begins with the signal");
    world.give(Input::FromAgent(ToExecutor::Shutdown { grace: None }));
    assert_eq!(world.signals(), [("stopped".to_owned(), false)]);
}

#[test]
fn a_task_that_ends_while_it_is_drained_was_killed() {
    let mut world = World::new();
    world.run(served(task("t")));
    world.kill("t");
    world.exited("t", Exit::Code(0));
    assert_eq!(world.states("t"), [TaskState::Running, TaskState::Killing, TaskState::Killed]);
    assert_eq!(world.executor.next_deadline(), None);
}

#[test]
fn unhealthy_and_starting_tasks_are_not_drained() {
    let mut world = World::new();
    world.run(served(checked("sick")));
    world.advance(16);
    world.probed("sick", false);
    world.kill("sick");
    assert_eq!(world.signals(), [("sick".to_owned(), false)]);
    world.launch(&[served(task("new"))], false, false);
    world.kill("new");
    world.started(&id("new"));
    assert_eq!(world.signals(), [("new".to_owned(), false)]);
}

#[test]
fn an_adopted_task_is_drained_before_it_is_stopped() {
    let mut world = World::new();
    world.launch(&[served(task("t"))], false, true);
    world.kill("t");
    world.give(Input::Adopted { task: id("t"), adoption: running_for(0) });
    assert_eq!(world.states("t"), [TaskState::Running, TaskState::Killing]);
    assert_eq!(world.signals(), []);
    world.advance(60);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
}

#[test]
fn a_kill_during_the_start_stops_it_or_waits_for_it() {
    let mut world = World::new();
    world.launch(&[task("t"), task("u")], false, false);
    for name in ["t", "u"] {
        world.kill(name);
        assert_eq!(world.effects, [Effect::Abandon(id(name))]);
    }
    world.started(&id("t"));
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.give(Input::StartFailed { task: id("u"), message: "nobody wants it".to_owned() });
    assert_eq!(world.states("u"), [TaskState::Killed]);
    assert_eq!(world.last("u").reason, Some(Reason::TaskKilledDuringLaunch));
}

#[test]
fn a_kill_before_the_start_starts_nothing() {
    let mut world = World::new();
    let mut info = task("t");
    info.command.uris.push(Uri {
        value: "http://x/y".to_owned(),
        extract: true,
        executable: false,
        cache: false,
        output_file: None,
        sha256: None,
    });
    world.launch(&[info], false, false);
    assert!(matches!(world.effects[0], Effect::Prepare(_)));
    world.kill("t");
    assert_eq!(world.effects[0], Effect::Abandon(id("t")));
    assert_eq!(world.last("t").reason, Some(Reason::TaskKilledDuringLaunch));
    world.give(Input::Prepared { task: id("t"), result: Ok(()) });
    assert_eq!(world.effects, []);
}

#[test]
fn a_process_finds_its_directories_when_it_begins() {
    let mut world = World::new();
    let mut info = task("t");
    let source = DirectorySource::Host("/data".to_owned());
    info.command.directories.push(Directory { source, path: "data".to_owned(), read_only: false });
    world.launch(&[info], false, false);
    assert!(matches!(world.effects[..], [Effect::Prepare(_)]), "{:?}", world.effects);
    world.give(Input::Prepared { task: id("t"), result: Ok(()) });
    assert!(matches!(world.effects[..], [Effect::Start(_)]));
}

#[test]
fn an_unreadable_task_is_reported_once_and_its_processes_are_killed() {
    let mut world = World::new();
    world.give(Input::Unreadable { task: id("t"), message: "sandbox: is required".to_owned() });
    assert_eq!(world.signals(), [("t".to_owned(), true)]);
    let last = world.last("t").clone();
    assert_eq!((last.state, last.reason), (TaskState::Error, Some(Reason::TaskInvalid)));
    world.give(Input::FromAgent(ToExecutor::Acknowledged(vec![(id("t"), 1)])));
    assert_eq!(world.effects, [Effect::Release(id("t"))]);
    world.give(Input::Unreadable { task: id("t"), message: "sandbox: is required".to_owned() });
    assert_eq!(world.effects, []);
}

#[test]
fn only_the_tasks_of_a_group_share_volumes() {
    let tasks = ["a", "b", "alone"].map(|name| {
        let mut task = task(name);
        let source = DirectorySource::Volume("v".parse().unwrap());
        task.command.directories.push(Directory { source, path: "data".to_owned(), read_only: false });
        task
    });
    let mut world = World::new();
    world.launch(&tasks[..2], true, false);
    world.launch(&tasks[2..], false, false);
    assert_eq!(tasks.map(|task| world.executor.sharing_with(&task).len()), [2, 2, 0]);
}

#[test]
fn a_group_ends_together() {
    let mut world = World::new();
    world.launch(&[task("a"), task("b"), task("c")], true, false);
    for name in ["a", "b", "c"] {
        world.started(&id(name));
    }
    world.exited("a", Exit::Code(0));
    assert_eq!(world.signals(), []);
    world.exited("b", Exit::Code(1));
    assert_eq!(world.signals(), [("c".to_owned(), false)]);
    world.exited("c", Exit::Signal(15));
    assert_eq!(world.last("c").state, TaskState::Killed);
}

#[test]
fn what_runs_too_long_fails() {
    let mut world = World::new();
    world.run(TaskInfo { max_completion_time: Some(Duration::from_secs(60)), ..task("t") });
    world.advance(59);
    assert_eq!(world.signals(), []);
    world.advance(1);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.exited("t", Exit::Signal(15));
    assert_eq!(
        (world.last("t").state, world.last("t").reason),
        (TaskState::Failed, Some(Reason::MaxCompletionTimeReached))
    );
}

#[test]
fn the_time_limit_of_an_adopted_task_counts_from_its_first_start() {
    let mut world = World::new();
    let info = TaskInfo { max_completion_time: Some(Duration::from_secs(60)), ..task("t") };
    world.launch(&[info], false, true);
    world.give(Input::Adopted { task: id("t"), adoption: running_for(50) });
    world.advance(9);
    assert_eq!(world.signals(), []);
    world.advance(1);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
}

#[test]
fn health_changes_are_reported_and_repeated_failures_kill_the_task() {
    let mut world = World::new();
    world.run(checked("t"));
    world.advance(1);
    assert!(matches!(world.effects[..], [Effect::Probe(..)]));
    world.probed("t", false);
    assert_eq!(world.states("t"), [TaskState::Running], "the grace period forgives");
    world.advance(10);
    world.probed("t", true);
    world.advance(10);
    world.probed("t", true);
    world.advance(10);
    world.probed("t", false);
    let health: Vec<_> = world.updates.iter().map(|(_, status)| status.healthy).collect();
    assert_eq!(health, [None, Some(true), Some(false)]);
    world.advance(10);
    world.probed("t", false);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.exited("t", Exit::Signal(15));
    assert_eq!(world.last("t").message, "killed because its health check failed: refused");
}

#[test]
fn a_kill_for_health_names_an_earlier_kill_for_memory() {
    let why = "the machine ran out of memory";
    // Some engines forget the kill of a process other than the first.
    for (was_reported, exit) in [(true, Exit::Signal(15)), (false, Exit::with_oom_kill(None, Some(15), why.into()))] {
        let mut world = World::new();
        world.run(checked("t"));
        if was_reported {
            world.give(Input::OomKilled { task: id("t"), count: 1, is_machine_full: true });
        }
        for _ in 0..2 {
            world.advance(20);
            world.probed("t", false);
        }
        world.exited("t", exit);
        let last = world.last("t");
        let start = format!(
            "killed because its health check failed: refused; one of its processes was killed before, because {why}"
        );
        assert!(last.message.starts_with(&start), "{}", last.message);
        assert_eq!((last.reason, last.healthy), (Some(Reason::ContainerLimitationMemory), Some(false)));
    }
}

#[test]
fn the_grace_period_of_a_health_check_ends_with_the_first_success() {
    let mut world = World::new();
    let mut task = checked("t");
    task.health_check = task.health_check.map(|check| HealthCheck { grace_period: Duration::from_secs(1000), ..check });
    world.run(task);
    for healthy in [false, false, false, true, false] {
        world.advance(10);
        world.probed("t", healthy);
        assert_eq!(world.signals(), []);
    }
    world.advance(10);
    world.probed("t", false);
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
}

#[test]
fn one_probe_at_a_time() {
    let mut world = World::new();
    world.run(checked("t"));
    world.advance(1);
    world.advance(60);
    assert_eq!(world.effects, []);
    assert_eq!(world.executor.next_deadline(), None);
}

#[test]
fn updates_are_sent_again_until_acknowledged() {
    let mut world = World::new();
    world.run(task("t"));
    world.give(Input::Disconnected);
    world.exited("t", Exit::Code(0));
    assert_eq!(world.states("t"), [TaskState::Running]);
    world.give(Input::Connected);
    let Effect::ToAgent(FromExecutor::Subscribe(subscription)) = &world.effects[0] else { panic!() };
    assert_eq!(subscription.unacknowledged.iter().map(|update| update.number).collect::<Vec<_>>(), [1, 2]);
    assert_eq!(subscription.tasks, [] as [TaskId; 0]);
}

#[test]
fn an_adopted_task_is_never_started() {
    let mut world = World::new();
    world.launch(&[task("runs"), task("over"), task("lost"), task("new")], false, true);
    assert!(world.effects.iter().all(|effect| matches!(effect, Effect::Adopt(_))));
    world.give(Input::Adopted { task: id("runs"), adoption: running_for(0) });
    world.give(Input::Adopted { task: id("over"), adoption: Adoption::Exited(Exit::Code(0)) });
    world.give(Input::Adopted { task: id("lost"), adoption: Adoption::Lost("no trace".to_owned()) });
    world.give(Input::Adopted { task: id("new"), adoption: Adoption::Unstarted });
    assert_eq!(world.states("new"), [TaskState::Dropped]);
    assert_eq!(world.states("runs"), [TaskState::Running]);
    assert_eq!(world.states("over"), [TaskState::Finished]);
    assert_eq!((world.last("lost").state, world.last("lost").message.as_str()), (TaskState::Failed, "no trace"));
}

#[test]
fn shutdown_ends_everything_first() {
    let mut world = World::new();
    world.run(task("t"));
    world.give(Input::FromAgent(ToExecutor::Shutdown { grace: None }));
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    world.exited("t", Exit::Signal(15));
    assert!(!world.effects.contains(&Effect::Exit));
    world.give(Input::FromAgent(ToExecutor::Acknowledged(vec![(id("t"), 3)])));
    assert!(world.effects.contains(&Effect::Exit));
}

#[test]
fn an_executor_that_its_agent_does_not_know_waits_for_no_acknowledgement() {
    let mut world = World::new();
    world.run(task("t"));
    world.give(Input::Disconnected);
    world.give(Input::Connected);
    world.give(Input::FromAgent(ToExecutor::Shutdown { grace: None }));
    assert_eq!(world.signals(), [("t".to_owned(), false)]);
    assert!(!world.effects.contains(&Effect::Exit), "its task still runs");
    world.exited("t", Exit::Signal(15));
    assert!(world.effects.contains(&Effect::Exit));
}

#[test]
fn a_large_backlog_follows_the_subscription_in_small_messages() {
    use proto_types::weight::{BATCH_MAX, Weigh};
    let mut world = World::new();
    let tasks: Vec<TaskInfo> = (100..200).map(|number| task(&format!("t{number}"))).collect();
    world.launch(&tasks, false, false);
    world.give(Input::Disconnected);
    for task in &tasks {
        world.give(Input::StartFailed { task: task.id.clone(), message: "x".repeat(600_000) });
    }
    world.give(Input::Connected);
    let Effect::ToAgent(FromExecutor::Subscribe(subscription)) = &world.effects[0] else { panic!() };
    assert!(subscription.unacknowledged.iter().map(Weigh::weight).sum::<usize>() <= BATCH_MAX);
    let later: Vec<TaskId> = world.updates.iter().map(|(_, status)| status.task.clone()).collect();
    assert_eq!((world.effects.len(), subscription.unacknowledged.len() + later.len()), (4, 100));
    assert_eq!(subscription.tasks, later, "the agent must not launch them again");
}

#[test]
fn a_warning_is_in_the_report_that_the_task_runs() {
    let mut world = World::new();
    world.launch(&[task("a")], false, false);
    world.give(Input::Warned { task: id("a"), message: "no memory limit".to_owned() });
    world.started(&id("a"));
    assert_eq!((world.last("a").state, &*world.last("a").message), (TaskState::Running, "no memory limit"));
}
