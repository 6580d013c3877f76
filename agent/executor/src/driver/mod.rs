//! The executor's event loop: passes events to the core, and carries out its effects.

mod agent_messages;
mod controls;
mod link;
mod oom_watch;
mod reported_output;
mod runtimes;
mod termination_report;

use crate::{
    event::Event,
    options::{Error, Options},
    process::Remounter,
};
use executor_core::{Adoption, Effect, Executor, Input};
use futures::future::LocalBoxFuture;
use oom_watch::OomWatch;
use proffer_proto::v1::ExecutorCall;
use proto_types::{
    Now,
    executor_messages::{FromExecutor, ToExecutor},
    time::{Monotonic, Wall},
};
use runtimes::Runtimes;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::{sync::mpsc, time::Instant};

const EVENTS_MAX: usize = 4096;

/// Events taken in at one wakeup; what they cause leaves as one message.
const BATCH_MAX: usize = 512;

/// How long the driver sleeps when nothing is due.
const FOREVER: Duration = Duration::from_secs(24 * 3600);

/// How long the last message to the agent has to leave.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

struct Driver {
    core: Executor,
    runtimes: Runtimes,
    oom_watch: OomWatch,
    remounter: Remounter,
    calls: Option<mpsc::Sender<ExecutorCall>>,
    abandoned: bool,
    start: Instant,
}

/// Runs the built-in executor until its agent shuts it down or the agent's directory is removed.
///
/// The future is boxed, so that this crate compiles it. The binary's crate is optimised for size instead of speed.
pub fn run(options: Options) -> LocalBoxFuture<'static, Result<(), Error>> {
    Box::pin(run_until_shutdown(options))
}

async fn run_until_shutdown(options: Options) -> Result<(), Error> {
    crate::host::umask::set_default();
    let failed = |source| Error::Directory { path: options.directory.clone(), source };
    std::env::set_current_dir(&options.directory).map_err(failed)?;
    let (events, incoming) = mpsc::channel(EVENTS_MAX);
    let start = Instant::now();
    let driver = Driver {
        core: Executor::new(options.identity.clone(), now(start)),
        runtimes: Runtimes::new(&options, events.clone()),
        oom_watch: OomWatch::new(&options),
        remounter: Remounter::default(),
        calls: None,
        abandoned: false,
        start,
    };
    let oom_watch = tokio::spawn(driver.oom_watch.clone().run(events.clone()));
    let link = tokio::spawn(link::run(options, events));
    driver.run(incoming).await;
    link.abort();
    oom_watch.abort();
    Ok(())
}

impl Driver {
    async fn run(mut self, mut incoming: mpsc::Receiver<Event>) {
        let mut batch = Vec::with_capacity(BATCH_MAX);
        let mut effects = Vec::new();
        loop {
            let sleep = self.core.next_deadline().map_or(FOREVER, |due| due.since(Monotonic(self.start.elapsed())));
            let mut inputs = tokio::select! {
                count = incoming.recv_many(&mut batch, BATCH_MAX) => {
                    if count == 0 {
                        return;
                    }
                    if batch.iter().any(|event| matches!(event, Event::Superseded)) {
                        return;
                    }
                    self.inputs(batch.drain(..))
                }
                () = tokio::time::sleep(sleep) => Vec::new(),
            };
            inputs.push(Input::Tick);
            self.core.handle(now(self.start), inputs, &mut effects);
            for effect in effects.drain(..) {
                if effect == Effect::Exit {
                    self.runtimes.end().await;
                    self.drain().await;
                    return;
                }
                self.carry_out(effect);
            }
            if self.abandoned && self.core.runs_nothing() {
                self.runtimes.end().await;
                return;
            }
        }
    }

    fn inputs(&mut self, events: impl Iterator<Item = Event>) -> Vec<Input> {
        let mut inputs = Vec::new();
        for event in events {
            let Some(input) = self.input(event) else { continue };
            inputs.extend(termination_report::before(&self.core, &input));
            inputs.push(input);
        }
        inputs
    }

    fn input(&mut self, event: Event) -> Option<Input> {
        match event {
            Event::Connected(calls) => {
                self.calls = Some(calls);
                Some(Input::Connected)
            }
            Event::Disconnected => {
                self.calls = None;
                self.runtimes.on_disconnected();
                Some(Input::Disconnected)
            }
            Event::Agent(message) => {
                if let ToExecutor::Subscribed { agent, hostname, kill_grace } = &message {
                    self.runtimes.on_subscribed(agent.clone(), hostname.clone(), *kill_grace);
                    self.core.set_scripts(self.runtimes.read_scripts());
                }
                Some(Input::FromAgent(message))
            }
            Event::Abandoned => {
                self.abandoned = true;
                Some(Input::FromAgent(ToExecutor::Shutdown { grace: None }))
            }
            Event::Superseded => None,
            Event::Input(input) => {
                self.oom_watch.note(&input);
                if let Input::Started { task, container }
                | Input::Adopted { task, adoption: Adoption::Running { container, .. } } = &input
                    && let Some(launch) = self.core.launch_of(task)
                {
                    self.remounter.keep_mounted(container.pid, launch);
                }
                Some(input)
            }
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::ToAgent(mut message) => {
                reported_output::add(&self.core, &mut message);
                message.split().into_iter().for_each(|part| self.send_to_agent(part));
            }
            Effect::RunScript(script, launch) => self.runtimes.run_script(script, launch),
            Effect::Prepare(launch) => self.runtimes.prepare(self.core.sharing_with(&launch.task), launch),
            Effect::Start(launch) => self.runtimes.start(self.core.sharing_with(&launch.task), launch),
            Effect::Adopt(launch) => self.runtimes.adopt(launch),
            Effect::Abandon(task) => self.runtimes.abandon(&task),
            Effect::Signal { task, hard } => self.runtimes.signal(&task, hard, self.core.stop_order(&task)),
            Effect::Control(task, action) => {
                self.core.launch_of(&task).into_iter().for_each(|launch| self.runtimes.control(launch, &action));
            }
            Effect::Probe(launch, container) => self.runtimes.probe(launch, container),
            Effect::Release(task) => {
                self.remounter.release(&task);
                self.runtimes.release(&task);
            }
            Effect::Exit => {}
        }
    }

    fn send_to_agent(&mut self, message: FromExecutor) {
        // A link whose queue is full is as good as broken; it is opened again and everything is sent again.
        if self.calls.as_ref().is_some_and(|calls| calls.try_send(message.into()).is_err()) {
            self.calls = None;
        }
    }

    /// Lets the last messages leave.
    async fn drain(&mut self) {
        if let Some(calls) = self.calls.take() {
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, calls.reserve_many(calls.max_capacity())).await;
        }
    }
}

fn now(start: Instant) -> Now {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Now { monotonic: Monotonic(start.elapsed()), wall: Wall(u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)) }
}
