//! Tests the driver against a scripted master, over real connections.

mod example_0_2;
mod master;

use master::{Master, subscribed};
use proffer_framework::{
    Context, Error, Framework, FrameworkId, Offer, Rejection, Scheduler, TaskId, TaskState, TaskStatus, task,
};

/// Launches a task on each offer, and ends when a given number of tasks have ended.
struct Counting {
    wanted: usize,
    launched: usize,
    over: usize,
    subscriptions: Vec<bool>,
    id: Option<FrameworkId>,
}

impl Counting {
    fn new(wanted: usize) -> Self {
        Self { wanted, launched: 0, over: 0, subscriptions: Vec::new(), id: None }
    }
}

impl Scheduler for Counting {
    fn subscribed(&mut self, _context: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {
        self.subscriptions.push(resumed);
        self.id = Some(framework.clone());
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        for offer in &offers {
            self.launched += 1;
            context.launch(offer, [task(format!("t{}", self.launched)).command(["true"]).cpus(0.1).build().unwrap()]);
        }
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        if status.state == TaskState::Finished {
            self.over += 1;
            if self.over == self.wanted {
                context.stop();
            }
        }
    }
}

#[tokio::test]
async fn launches_and_acknowledgements_are_batched() {
    const TASKS: usize = 20_000;
    let master = Master::start().await;
    let mut scheduler = Counting::new(TASKS);
    let framework = Framework::builder("test").master(&master.address).build().unwrap();
    let serving = tokio::spawn(master.clone().offer_in_batches(TASKS, 500));
    framework.run(&mut scheduler).await.unwrap();
    serving.await.unwrap();
    let counts = master.counts();
    assert_eq!(counts.accepted_tasks, TASKS);
    assert_eq!(counts.acknowledged, TASKS, "every update was acknowledged before the end");
    assert!(counts.accepts < TASKS / 10, "{} accepts", counts.accepts);
    assert!(counts.acknowledges < TASKS / 10, "{} acknowledges", counts.acknowledges);
}

#[tokio::test]
async fn a_broken_stream_is_resumed_and_the_id_is_kept() {
    let master = Master::start().await;
    let directory = tempfile::tempdir().unwrap();
    let id_file = directory.path().join("id");
    let mut scheduler = Counting::new(1);
    let framework = Framework::builder("test").master(&master.address).id_file(&id_file).build().unwrap();
    let script = {
        let master = master.clone();
        tokio::spawn(async move {
            let (request, events) = master.subscription().await;
            assert!(request.framework.unwrap().id.is_empty());
            events.send(Ok(subscribed(1, "S1", false))).await.unwrap();
            events.send(Ok(master::offers(2, &["o1"]))).await.unwrap();
            master.accepted().await;
            drop(events);
            let (request, events) = master.subscription().await;
            assert_eq!(request.resume.unwrap().after_event, 2);
            events.send(Ok(subscribed(2, "S1", true))).await.unwrap();
            events.send(Ok(master::finished(3, &["t1"]))).await.unwrap();
            events
        })
    };
    framework.run(&mut scheduler).await.unwrap();
    drop(script.await.unwrap());
    assert_eq!(scheduler.subscriptions, [false, true]);
    let kept = String::from_utf8_lossy(&std::fs::read(&id_file).unwrap()).into_owned();
    assert!(kept.contains("F1") && kept.contains("C1"), "{kept}");
}

#[tokio::test]
async fn a_refused_subscription_names_the_field() {
    let master = Master::start().await;
    let framework = Framework::builder("test").master(&master.address).build().unwrap();
    let refusal = proffer_framework::Refusal::Invalid { field: "framework.name".into(), message: "is bad".into() };
    let script = {
        let master = master.clone();
        tokio::spawn(async move {
            let (_, events) = master.subscription().await;
            events.send(Err(proffer_proto::convert::status::refused(&refusal))).await.unwrap();
        })
    };
    let error = framework.run(&mut Counting::new(1)).await.unwrap_err();
    script.await.unwrap();
    let text = proffer_framework::Trouble(&error).to_string();
    assert!(matches!(error, Error::Refused(_)) && text.contains("framework.name"), "{text}");
}

#[tokio::test]
async fn the_error_says_that_an_old_master_lacks_named_frameworks() {
    let master = Master::start().await;
    let framework = Framework::builder("test").master(&master.address).named().build().unwrap();
    let error = framework.run(&mut Counting::new(1)).await.unwrap_err();
    let text = proffer_framework::Trouble(&error).to_string();
    assert!(text.contains("lacks the capability for named frameworks"), "{text}");
}

#[tokio::test]
async fn the_leader_is_followed() {
    let standby = Master::start().await;
    let leader = Master::start().await;
    let framework = Framework::builder("test").master(&standby.address).build().unwrap();
    let handle = framework.handle();
    let script = {
        let standby = standby.clone();
        let leader = leader.clone();
        tokio::spawn(async move {
            let (_, events) = standby.subscription().await;
            events.send(Err(proffer_proto::convert::status::not_leader(Some(&leader.address)))).await.unwrap();
            let (_, events) = leader.subscription().await;
            events.send(Ok(subscribed(1, "S1", false))).await.unwrap();
            handle.stop().await.unwrap();
            events
        })
    };
    framework.run(&mut Counting::new(1)).await.unwrap();
    drop(script.await.unwrap());
}

#[tokio::test]
async fn the_driver_gives_up_after_the_connect_timeout() {
    let wait = std::time::Duration::from_millis(300);
    let framework = Framework::builder("test").master("127.0.0.1:1").connect_timeout(wait);
    let error = framework.run(&mut Counting::new(1)).await.unwrap_err();
    assert!(error.to_string().starts_with("no master at 127.0.0.1:1: "), "{error}");
}

/// Stops when it hears that there is no subscription.
#[derive(Default)]
struct Impatient {
    told: Vec<String>,
}

impl Scheduler for Impatient {
    fn disconnected(&mut self, context: &mut Context<'_>, message: &str) {
        self.told.push(message.to_owned());
        context.stop();
    }

    fn offers(&mut self, _context: &mut Context<'_>, _offers: Vec<Offer>) {}

    fn update(&mut self, _context: &mut Context<'_>, _status: TaskStatus) {}
}

#[tokio::test]
async fn a_scheduler_is_told_why_no_master_answers() {
    let mut scheduler = Impatient::default();
    Framework::builder("test").master("127.0.0.1:1").run(&mut scheduler).await.unwrap();
    assert_eq!(scheduler.told.len(), 1);
    assert!(scheduler.told[0].starts_with("no master at 127.0.0.1:1: "), "{:?}", scheduler.told);
}

#[tokio::test]
async fn an_invalid_task_is_rejected_before_it_is_sent() {
    struct Careless(Vec<String>);

    impl Scheduler for Careless {
        fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
            let described = |id: &str| task(id).command(["true"]).cpus(0.1);
            let wrong = described("wrong").working_directory("/outside").build().unwrap();
            context.launch(&offers[0], [wrong, described("right").build().unwrap()]);
        }

        fn update(&mut self, _context: &mut Context<'_>, _status: TaskStatus) {}

        fn rejected(&mut self, _context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
            self.0.push(format!("{task}: {}", rejection.field));
        }
    }

    let master = Master::start().await;
    let framework = Framework::builder("test").master(&master.address).build().unwrap();
    let handle = framework.handle();
    let script = {
        let master = master.clone();
        tokio::spawn(async move {
            let (_, events) = master.subscription().await;
            events.send(Ok(subscribed(1, "S1", false))).await.unwrap();
            events.send(Ok(master::offers(2, &["o1"]))).await.unwrap();
            let accepted = master.accepted().await;
            handle.stop().await.unwrap();
            (accepted, events)
        })
    };
    let mut scheduler = Careless(Vec::new());
    framework.run(&mut scheduler).await.unwrap();
    assert_eq!(script.await.unwrap().0, ["right"]);
    assert_eq!(scheduler.0, ["wrong: tasks[0].command.working_directory"]);
}

#[tokio::test]
async fn a_scheduler_is_told_when_it_has_seen_the_events_that_arrived_together() {
    #[derive(Default)]
    struct Gathering {
        updates: usize,
        batches: Vec<usize>,
    }

    impl Scheduler for Gathering {
        fn offers(&mut self, _context: &mut Context<'_>, _offers: Vec<Offer>) {}

        fn update(&mut self, _context: &mut Context<'_>, _status: TaskStatus) {
            self.updates += 1;
        }

        fn after_events(&mut self, context: &mut Context<'_>) {
            if self.updates > 0 {
                self.batches.push(std::mem::take(&mut self.updates));
                context.stop();
            }
        }
    }

    let master = Master::start().await;
    let framework = Framework::builder("test").master(&master.address).build().unwrap();
    let script = {
        let master = master.clone();
        tokio::spawn(async move {
            let (_, events) = master.subscription().await;
            events.send(Ok(subscribed(1, "S1", false))).await.unwrap();
            events.send(Ok(master::finished(2, &["t1", "t2", "t3"]))).await.unwrap();
            events
        })
    };
    let mut scheduler = Gathering::default();
    framework.run(&mut scheduler).await.unwrap();
    drop(script.await.unwrap());
    assert_eq!(scheduler.batches, [3]);
}
