//! The SDK's queue runs each task once, and lets short ones follow each other without offers.

use proffer_framework::{
    Context, Framework, Offer, Query, Rejection, Scheduler, TaskId, TaskQueue, TaskStatus, task, testing::World,
};
use std::{fs, io::Write, time::Duration};

#[derive(Default)]
struct Runner {
    queue: TaskQueue,
    cancelled: Vec<TaskId>,
    queries: Vec<Query>,
    offers: usize,
    ended: Vec<String>,
}

impl Scheduler for Runner {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        self.offers += offers.len();
        self.queue.offers(context, &offers);
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        let ended = self.queue.update(context, status).filter(|status| status.state.is_terminal());
        self.ended.extend(ended.map(|status| format!("{} {}", status.task, status.state)));
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        self.ended.extend(self.queue.rejected(context, task, &rejection).map(|task| format!("{task} rejected")));
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        for task in self.cancelled.drain(..) {
            self.queue.cancel(context, &task);
        }
        for query in self.queries.drain(..) {
            context.reconcile([query]);
        }
        self.queue.after_events(context);
    }

    fn woken(&mut self, _: &mut Context<'_>) {
        self.queue.push(task("late").shell("work").cpus(1).build().unwrap());
    }
}

const TASKS: usize = 200;

fn filled(mut queue: TaskQueue) -> Runner {
    for number in 0..TASKS {
        queue.push(
            task(format!("t{number:03}"))
                .shell("work")
                .cpus(1)
                .mem(if number == 50 { 64 } else { 32 })
                .build()
                .unwrap(),
        );
    }
    Runner { queue, ..Runner::default() }
}

fn started() -> World<Runner> {
    let mut world = World::new();
    world.add_agent("a", "cpus:1;mem:1024");
    world.start(Framework::builder("queue"), filled(TaskQueue::default()));
    world
}

fn finish(world: &mut World<Runner>, most: usize) {
    for _ in 0..most {
        let Some(running) = world.running().pop() else { return };
        world.finish(&running);
    }
}

#[track_caller]
fn assert_each_has_finished_once(world: &mut World<Runner>) {
    world.scheduler_mut().ended.sort();
    assert_eq!(world.scheduler().ended, Vec::from_iter((0..TASKS).map(|number| format!("t{number:03} FINISHED"))));
    assert!(world.scheduler().queue.is_empty() && world.started().len() == TASKS);
}

#[test]
fn short_tasks_need_few_offers() {
    let mut world = started();
    finish(&mut world, TASKS);
    assert_each_has_finished_once(&mut world);
    assert!(world.scheduler().offers < TASKS / 5, "{}", world.scheduler().offers);
}

#[test]
fn tasks_that_waited_behind_a_long_one_or_in_a_failover_run_later() {
    let mut world = started();
    finish(&mut world, 20);
    world.advance(Duration::from_secs(5));
    finish(&mut world, 40);
    world.add_agent("b", "cpus:1;mem:1024");
    world.new_leader();
    world.advance(Duration::from_secs(5));
    finish(&mut world, TASKS);
    assert_each_has_finished_once(&mut world);
    assert!(world.started().iter().any(|id| id.ends_with(".launch-2")));
}

#[test]
fn successors_leave_an_unreachable_agent_and_a_cancelled_task_is_forgotten() {
    let mut world = started();
    finish(&mut world, 20);
    let cancelled = [world.running().remove(0), "t199".to_owned()];
    world.lose_agent("a");
    world.scheduler_mut().cancelled = cancelled.iter().map(|id| TaskId::new(id).unwrap()).collect();
    world.add_agent("b", "cpus:1;mem:1024");
    world.reconnect_agent("a");
    world.advance(Duration::from_secs(5));
    finish(&mut world, TASKS);
    world.scheduler_mut().ended.sort();
    let others = (0..TASKS).map(|number| format!("t{number:03}")).filter(|id| !cancelled.contains(id));
    assert_eq!(world.scheduler().ended, Vec::from_iter(others.map(|id| format!("{id} FINISHED"))));
    assert!(world.scheduler().queue.is_empty());
}

#[test]
fn a_task_keeps_its_id_if_its_offer_is_gone() {
    let directory = tempfile::tempdir().unwrap();
    let mut world = World::new();
    let file = directory.path().join("queue");
    let runner = || filled(TaskQueue::open(&file).unwrap());
    world.start(Framework::builder("queue").id_file(directory.path().join("id")), runner());
    world.delay_calls();
    world.add_agent("a", "cpus:1;mem:1024");
    world.expire_offers();
    world.deliver_calls();
    world.advance(Duration::from_secs(10));
    assert_eq!(world.running(), ["t000"]);
    world.kill_scheduler();
    world.restart_scheduler(runner());
    world.advance(Duration::from_secs(10));
    finish(&mut world, TASKS);
    assert_each_has_finished_once(&mut world);
}

#[test]
fn a_rejected_task_takes_a_new_id_if_a_reconciliation_has_ended_its_own() {
    let mut world = World::new();
    world.start(Framework::builder("queue"), filled(TaskQueue::default()));
    world.delay_calls();
    let agent = Some(world.add_agent("a", "cpus:1;mem:1024"));
    world.drain_agent("a", None);
    world.deliver_calls();
    world.scheduler_mut().queries.push(Query { task: TaskId::new("t000").unwrap(), agent });
    world.wake();
    world.advance(Duration::from_secs(10));
    world.reactivate_agent("a");
    world.advance(Duration::from_secs(10));
    assert_eq!(world.running(), ["t000.launch-2"]);
}

#[test]
fn tasks_that_exceed_one_launch_together_all_run_even_with_the_same_id() {
    let mut world = World::new();
    let mut queue = TaskQueue::default();
    for _ in 0..64 {
        queue.push(task("t").shell("work").cpus(1).data(vec![0; 64 << 10]).build().unwrap());
    }
    world.add_agent("a", "cpus:64;mem:65536");
    world.start(Framework::builder("queue"), Runner { queue, ..Runner::default() });
    world.advance(Duration::from_secs(60));
    assert_eq!((world.running().len(), world.scheduler().queue.len()), (64, 64));
}

#[test]
fn each_task_runs_once_although_the_scheduler_crashes() {
    let directory = tempfile::tempdir().unwrap();
    let mut world = World::new();
    let file = directory.path().join("queue");
    world.add_agent("a", "cpus:2;mem:1024");
    world.start(
        Framework::builder("queue").id_file(directory.path().join("id")),
        filled(TaskQueue::open(&file).unwrap()),
    );
    for round in 0..8 {
        finish(&mut world, 3 * round);
        if round % 2 == 1 {
            // The queue stores the launches on this new agent, but the master never gets them.
            world.delay_calls();
            world.add_agent(&format!("agent{round}"), "cpus:1;mem:1024");
        }
        let ended = world.kill_scheduler().ended;
        finish(&mut world, round % 3);
        world.advance(Duration::from_secs(if round < 4 { 0 } else { 5 }));
        fs::OpenOptions::new().append(true).open(&file).unwrap().write_all(b"end\tt199\nlaunch\tt1").unwrap();
        world.restart_scheduler(Runner { ended, ..filled(TaskQueue::open(&file).unwrap()) });
    }
    world.advance(Duration::from_secs(10));
    finish(&mut world, TASKS);
    assert_each_has_finished_once(&mut world);
    assert!(filled(TaskQueue::open(&file).unwrap()).queue.is_empty());
}

#[test]
fn a_task_that_a_wake_up_pushes_is_stored_without_an_offer() {
    let directory = tempfile::tempdir().unwrap();
    let mut world = World::new();
    let file = directory.path().join("queue");
    world.start(Framework::builder("queue"), Runner { queue: TaskQueue::open(&file).unwrap(), ..Runner::default() });
    // This task has no resources, so the master would reject it.
    world.scheduler_mut().queue.push(task("invalid").shell("work").build().unwrap());
    world.scheduler_mut().cancelled.push(TaskId::new("invalid").unwrap());
    world.wake();
    assert_eq!(TaskQueue::open(&file).unwrap().len(), 1);
    fs::write(&file, "notes").unwrap();
    assert!(TaskQueue::open(&file).unwrap_err().to_string().contains("is not the file of a queue"));
}

#[test]
fn a_task_that_fits_no_agent_and_a_missing_id_file_are_each_reported_once() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    // With only one subscriber in the process, another test that reaches a warning first would turn it off for all.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let _logging = tracing::subscriber::set_default(
        tracing_subscriber::fmt().with_writer(fs::File::create(&log).unwrap()).finish(),
    );
    let mut queue = TaskQueue::open(directory.path().join("queue")).unwrap();
    queue.push(task("huge").shell("work").cpus(64).build().unwrap());
    let mut world = World::new();
    world.add_agent("a", "cpus:1;mem:1024");
    world.start(Framework::builder("queue"), filled(queue));
    world.advance(Duration::from_secs(30));
    let log = fs::read_to_string(log).unwrap();
    for warning in ["task huge holds up the queue, because it needs cpus:64", "the framework has no `id_file`"] {
        assert_eq!(log.matches(warning).count(), 1, "{log}");
    }
}

#[test]
fn an_empty_queue_does_not_stop_the_offers_of_another() {
    struct Two(Runner, TaskQueue);
    impl Scheduler for Two {
        fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
            self.0.offers(context, offers);
        }
        fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
            self.0.update(context, status);
        }
        fn after_events(&mut self, context: &mut Context<'_>) {
            self.0.after_events(context);
            self.1.after_events(context);
        }
    }
    let mut world = World::new();
    world.start(Framework::builder("queues"), Two(filled(TaskQueue::default()), TaskQueue::default()));
    world.add_agent("a", "cpus:1;mem:1024");
    world.advance(Duration::from_secs(1));
    assert!(world.scheduler().0.queue.running() > 0);
}

#[test]
fn a_stored_task_takes_the_description_that_is_pushed_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    for (mem, running) in [(8192, 0), (32, 1)] {
        let mut queue = TaskQueue::open(directory.path().join("queue")).unwrap();
        queue.push(task("t").shell("work").cpus(1).mem(mem).build().unwrap());
        let mut world = World::new();
        world.add_agent("a", "cpus:1;mem:1024");
        world.start(Framework::builder("queue"), Runner { queue, ..Runner::default() });
        assert_eq!((world.scheduler().queue.len(), world.scheduler().queue.running()), (1, running));
    }
}
