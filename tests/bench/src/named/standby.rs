//! The time from a signal to the active scheduler's process until its standby is active, with ZooKeeper.
//!
//! SIGKILL closes the connection. SIGSTOP leaves it open and silent, as a loss of power does.

use crate::harness::{
    clusters::{self, RegistryBackend},
    figures::{Figures, median},
};
use anyhow::{Context as _, Result, ensure};
use e2e::cluster::Security;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_framework::{Context, Framework, FrameworkId, Offer, Scheduler};
use std::{process::Stdio, time::Instant};
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
};

/// The argument with which this program runs a scheduler.
pub(crate) const WORD: &str = "named-scheduler";

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut backend = RegistryBackend::prepare(true).await?;
    let cluster = backend.start(Security::Open, 1, "cpus:1").await?;
    let mut active = SchedulerProcess::start(&cluster.address)?;
    active.expect("active").await?;
    for (name, signal) in [("takeover_after_kill", Signal::SIGKILL), ("takeover_after_silence", Signal::SIGSTOP)] {
        let mut seconds = Vec::new();
        for _ in 0..runs {
            let mut standby = SchedulerProcess::start(&cluster.address)?;
            standby.expect("standby").await?;
            let start = Instant::now();
            active.signal(signal)?;
            standby.expect("active").await?;
            seconds.push(start.elapsed().as_secs_f64());
            active = standby;
        }
        figures.print(name, median(&mut seconds), "s");
    }
    clusters::end(cluster);
    Ok(())
}

/// Runs a scheduler that prints a line when it waits, and when it is active.
pub(crate) async fn run_scheduler(master: &str) -> Result<()> {
    Ok(Framework::builder("bench").master(master).named().run(&mut Printing).await?)
}

struct Printing;

impl Scheduler for Printing {
    fn standby(&mut self, _: &mut Context<'_>, _: &FrameworkId) {
        println!("standby");
    }

    fn subscribed(&mut self, context: &mut Context<'_>, _: &FrameworkId, _: bool) {
        println!("active");
        context.suppress();
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        for offer in &offers {
            context.decline(offer);
        }
    }

    fn update(&mut self, _: &mut Context<'_>, _: proffer_framework::TaskStatus) {}
}

struct SchedulerProcess {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl SchedulerProcess {
    fn start(master: &str) -> Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        let mut child = command.args([WORD, master]).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let output = child.stdout.take().context("the scheduler has no output")?;
        Ok(Self { child, lines: BufReader::new(output).lines() })
    }

    async fn expect(&mut self, expected: &str) -> Result<()> {
        let line = self.lines.next_line().await?.context("the scheduler has ended")?;
        ensure!(line == expected, "the scheduler printed {line} instead of {expected}");
        Ok(())
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.child.id().context("the scheduler has ended")?;
        Ok(kill(Pid::from_raw(pid.cast_signed()), signal)?)
    }
}
