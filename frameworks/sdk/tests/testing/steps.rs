//! Time, the ends of tasks, and impossible steps.

use proffer_framework::{
    AgentId, Context, ExecutorId, Framework, KillPolicy, Offer, Reason, Scheduler, TaskBuilder, TaskInfo, TaskState,
    TaskStatus, task,
    testing::{TaskEnd, World},
};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// Launches its tasks on the first offer, declines the other offers without a filter, and records what it sees.
#[derive(Debug, Default)]
struct Recorder {
    tasks: Vec<TaskInfo>,
    offers: Vec<Offer>,
    updates: Vec<TaskStatus>,
    messages: Vec<Vec<u8>>,
    timers: Vec<Duration>,
    /// A wake-up starts a timer that repeats at this interval.
    interval: Duration,
}

impl Scheduler for Recorder {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        if self.tasks.is_empty() {
            context.decline_for(offers.iter().map(|offer| offer.id.clone()), Duration::ZERO);
        } else {
            context.launch(&offers[0], self.tasks.drain(..));
            context.suppress();
        }
        self.offers.extend(offers);
    }

    fn update(&mut self, _: &mut Context<'_>, status: TaskStatus) {
        self.updates.push(status);
    }

    fn message(&mut self, context: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {
        context.send_message(agent, executor, b"pong".to_vec());
        self.messages.push(data);
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        context.after(self.interval, 0);
    }

    fn timer(&mut self, context: &mut Context<'_>, _: u64) {
        self.timers.push(context.now());
        context.after(self.interval, 0);
    }
}

fn small(id: &str) -> TaskBuilder {
    task(id).shell("work").cpus(1).mem(64)
}

fn world_with<const N: usize>(tasks: [TaskBuilder; N]) -> World<Recorder> {
    let mut world = World::new();
    world.add_agent("a", "cpus:8;mem:1024;gpus:1");
    let tasks = tasks.into_iter().map(|task| task.build().unwrap()).collect();
    world.start(Framework::builder("recorder"), Recorder { tasks, ..Recorder::default() });
    world
}

fn last(world: &World<Recorder>) -> &TaskStatus {
    world.scheduler().updates.last().unwrap()
}

#[test]
fn timers_follow_the_simulated_time() {
    let mut world = world_with([small("t")]);
    world.scheduler_mut().interval = Duration::from_millis(400);
    world.wake();
    world.advance(Duration::from_millis(1200));
    assert_eq!(world.scheduler().timers, [400, 800, 1200].map(Duration::from_millis));
}

#[tokio::test]
async fn a_wake_up_arrives_although_the_queue_of_commands_is_full() {
    let mut world = world_with([small("t")]);
    world.scheduler_mut().interval = SECOND;
    for _ in 0..1024 {
        world.handle().kill(Vec::new(), KillPolicy::default()).await.unwrap();
    }
    world.wake();
    world.advance(SECOND);
    assert_eq!(world.scheduler().timers, [SECOND]);
}

#[test]
fn the_test_decides_how_tasks_end() {
    let mut world = world_with([small("ok").report_output(), small("code"), small("signal"), small("memory").gpus(1)]);
    assert_eq!(world.running(), ["code", "memory", "ok", "signal"]);

    world.end_task("ok", TaskEnd::exit_code(0).stdout("42").stderr("slow").data("extra"));
    let output = last(&world).output().unwrap();
    assert_eq!((last(&world).state, last(&world).data.as_slice()), (TaskState::Finished, &b"extra"[..]));
    assert_eq!((output.stdout, output.stderr), (b"42".to_vec(), b"slow".to_vec()));

    world.end_task("code", TaskEnd::exit_code(3).stdout("not requested"));
    assert_eq!((last(&world).state, last(&world).exit_code, last(&world).output()), (TaskState::Failed, Some(3), None));
    world.end_task("signal", TaskEnd::signal(11));
    assert_eq!(last(&world).signal, Some(11));
    world.end_task("memory", TaskEnd::out_of_memory());
    assert_eq!(last(&world).reason, Some(Reason::ContainerLimitationMemory));
}

#[test]
fn a_time_limit_kills_a_task_after_its_grace_period() {
    let mut world = world_with([small("t").max_completion_time(SECOND).kill_grace(2 * SECOND)]);
    world.ignore_sigterm("t");
    world.advance(2 * SECOND);
    assert_eq!(last(&world).state, TaskState::Killing);
    world.advance(SECOND);
    assert_eq!((last(&world).reason, last(&world).signal), (Some(Reason::MaxCompletionTimeReached), Some(9)));
}

#[test]
fn health_checks_have_the_result_that_the_test_sets() {
    let mut world = world_with([small("t").healthy_while("check", SECOND)]);
    world.advance(20 * SECOND);
    assert_eq!(last(&world).healthy, Some(true));
    world.set_healthy("t", false);
    world.advance(SECOND);
    assert_eq!(last(&world).healthy, Some(false));
}

#[test]
fn a_successor_starts_when_its_predecessor_ends() {
    let mut world = world_with([small("first"), small("second").successor_of(&"first".parse().unwrap())]);
    assert_eq!(world.running(), ["first"]);
    world.finish("first");
    assert_eq!(world.running(), ["second"]);
    assert!(world.scheduler().updates.iter().any(|status| status.state == TaskState::Finished));
}

#[test]
fn messages_travel_between_the_scheduler_and_an_executor() {
    let mut world = world_with([small("t")]);
    world.send_from_executor("t", "ping");
    assert_eq!(world.scheduler().messages, [b"ping"]);
    assert_eq!(world.executor_messages(), [(ExecutorId::built_in(), b"pong".to_vec())]);
}

#[test]
fn declining_without_a_filter_does_not_stop_the_time() {
    let mut world = world_with([]);
    world.advance(SECOND);
    world.scheduler_mut().tasks.push(small("t").build().unwrap());
    world.advance(SECOND);
    assert_eq!(world.running(), ["t"]);
}

#[test]
fn an_idle_executor_ends_and_the_world_goes_on() {
    let mut world = world_with([small("t")]);
    world.finish("t");
    world.advance(120 * SECOND);
    world.restart_scheduler(Recorder { tasks: vec![small("u").build().unwrap()], ..Recorder::default() });
    assert_eq!(world.running(), ["u"]);
}

#[test]
fn the_same_steps_give_the_same_events() {
    let events = || {
        let mut world = world_with([small("t"), small("u")]);
        world.new_leader();
        world.lose_agent("a");
        world.reboot_agent("a");
        let Recorder { offers, updates, .. } = world.kill_scheduler();
        (offers, updates)
    };
    assert_eq!(events(), events());
}

#[test]
#[should_panic(expected = "endless loop")]
fn an_endless_loop_fails_the_test() {
    world_with([small("t")]).wake();
}

#[test]
#[should_panic(expected = "task \"u\" is not running; running tasks: t")]
fn a_task_that_does_not_run_cannot_end() {
    world_with([small("t")]).finish("u");
}

#[test]
#[should_panic(expected = "there is no agent \"b\"; agents: a")]
fn an_unknown_agent_cannot_be_lost() {
    world_with([small("t")]).lose_agent("b");
}
