//! A scheduler that gives all its tasks to the SDK's queue.

use anyhow::{Context as _, Result, bail};
use proffer_framework::{
    Context, Framework, Offer, Rejection, Scheduler, TaskId, TaskQueue, TaskState, TaskStatus, task,
};
use std::time::{Duration, Instant};

struct Runner {
    queue: TaskQueue,
    start: Option<Instant>,
    time: Option<Duration>,
    error: Option<String>,
}

/// Tasks with one CPU per second, from the first offer to the last end. With `state`, the queue has its file there.
pub(super) async fn rate(master: &str, tasks: usize, state: Option<&std::path::Path>) -> Result<f64> {
    let mut queue = TaskQueue::default();
    let mut framework = Framework::builder("bench").master(master);
    if let Some(directory) = state {
        queue = TaskQueue::open(directory.join("queue"))?;
        framework = framework.id_file(directory.join("id"));
    }
    let mut runner = Runner { queue, start: None, time: None, error: None };
    for index in 0..tasks {
        runner.queue.push(task(format!("t{index}")).command(["true"]).cpus(1).build()?);
    }
    framework.run(&mut runner).await.context("run the framework")?;
    if let Some(error) = runner.error {
        bail!("{error}");
    }
    Ok(tasks as f64 / runner.time.context("no task was run")?.as_secs_f64())
}

impl Scheduler for Runner {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        self.start.get_or_insert_with(Instant::now);
        self.queue.offers(context, &offers);
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        let has_failed = |status: &TaskStatus| status.state.is_terminal() && status.state != TaskState::Finished;
        if let Some(status) = self.queue.update(context, status).filter(has_failed) {
            self.error = Some(format!("task {} ended {}: {}", status.task, status.state, status.message));
        }
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        if let Some(task) = self.queue.rejected(context, task, &rejection) {
            self.error = Some(format!("task {task} was refused: {}", rejection.message));
        }
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        self.queue.after_events(context);
        if self.time.is_none() && (self.queue.is_empty() || self.error.is_some()) {
            self.time = self.start.map(|start| start.elapsed());
            context.teardown();
        }
    }
}
