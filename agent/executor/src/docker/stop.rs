//! Asks the processes of a container to end in their [`StopOrder`], and lets them use the grace period.
//!
//! An init process passes a signal to its child only, and exits with it. The kernel then kills the rest. So if there are
//! others, the init process is paused until they have ended.

use super::{
    engine::{Engine, SHORT_TIMEOUT, call},
    error::Error,
    state,
};
use crate::host::{
    processes::{Process, is_one_of},
    users,
};
use bollard::{exec::StartExecOptions, models::ExecConfig};
use executor_core::StopOrder;
use nix::sys::signal::Signal;
use proffer_os::descendants::parent_of;
use tokio::task::spawn_blocking;

/// Init processes of images that only pass signals on.
const INITS: [&str; 5] = ["tini", "tini-static", "docker-init", "dumb-init", "catatonit"];

/// A container with several processes below its init process.
#[derive(Debug)]
struct Shutdown {
    id: String,
    init: Process,
    /// The init process's child.
    first: Process,
    /// The words that start the container's shell, which sends the signals for an agent that may not.
    sender: Option<Vec<String>>,
    signal: Signal,
    order: StopOrder,
}

impl Engine {
    /// Asks a container to end, with the signal that its task or image names for this. One that has ended is not asked.
    pub async fn stop(&self, id: &str, order: StopOrder) -> Result<(), Error> {
        let found = state::inspect(&self.ready().await?, id).await?;
        let own = found.config.as_ref().and_then(|config| config.stop_signal.clone());
        let signal = own.filter(|signal| !signal.is_empty()).unwrap_or_else(|| "SIGTERM".to_owned());
        let has_engines_init = found.host_config.as_ref().is_some_and(|host| host.init == Some(true));
        let init = Process::init_of(&found).filter(|init| has_engines_init || only_passes_signals(*init));
        let shutdown = match init.zip(parse(&signal)) {
            Some((init, signal)) => Shutdown::plan(id, init, signal, order).await,
            None => None,
        };
        let Some(shutdown) = shutdown else { return self.signal(id, &signal).await };
        self.signal(id, "SIGSTOP").await?;
        let engine = self.clone();
        tokio::spawn(async move { shutdown.run(&engine).await });
        Ok(())
    }

    /// Signals a container whose engine does not answer, and waits for its end. False: its processes are out of sight.
    pub(super) async fn stop_without_engine(&self, id: &str, hard: bool, order: StopOrder) -> bool {
        if !self.has_seen_processes() {
            return false;
        }
        let processes = Process::all_in(id).await;
        match processes.first() {
            // The others end with the init process.
            Some(init) if hard => init.send(Signal::SIGKILL),
            Some(init) => self.terminate_directly(id, *init, order).await,
            None => {}
        }
        for process in processes {
            process.wait().await;
        }
        true
    }

    async fn terminate_directly(&self, id: &str, init: Process, order: StopOrder) {
        if users::own() == 0
            && only_passes_signals(init)
            && let Some(shutdown) = Shutdown::plan(id, init, Signal::SIGTERM, order).await
        {
            init.send(Signal::SIGSTOP);
            shutdown.run(self).await;
        } else {
            init.send(Signal::SIGTERM);
        }
    }
}

impl Shutdown {
    /// None: the usual signal is enough, or the container's processes are out of reach.
    async fn plan(id: &str, init: Process, signal: Signal, order: StopOrder) -> Option<Self> {
        let members = descendants(init).await;
        let first = members.iter().copied().filter(|process| parent_of(process.pid) == Some(init.pid)).min()?;
        let shell = first.shell();
        if members.len() == 1 && shell.is_none() {
            return None;
        }
        let sender = if users::own() == 0 { None } else { Some(shell?) };
        Some(Self { id: id.to_owned(), init, first, sender, signal, order })
    }

    /// Ends the processes below the paused init process, and then lets it continue.
    async fn run(&self, engine: &Engine) {
        if let Err(error) = self.end_processes(engine).await {
            tracing::warn!(container = self.id, %error, "only the container's main process is asked to end");
            let _ = engine.signal(&self.id, self.signal.as_str()).await;
        }
        if users::own() == 0 {
            self.init.send(Signal::SIGCONT);
        } else {
            // If this fails, the container is killed after its grace period.
            let _ = engine.signal(&self.id, "SIGCONT").await;
        }
    }

    async fn end_processes(&self, engine: &Engine) -> Result<(), Error> {
        if self.order == StopOrder::MainFirst {
            let members: Vec<i32> = descendants(self.init).await.iter().map(|process| process.pid).collect();
            let programs = self.first.main_programs(&members, self.signal);
            self.send(engine, &programs).await?;
            for program in programs {
                program.wait().await;
            }
        }
        let mut left = descendants(self.init).await;
        self.send(engine, &left).await?;
        while !left.is_empty() {
            for process in left {
                process.wait().await;
            }
            left = descendants(self.init).await;
        }
        Ok(())
    }

    async fn send(&self, engine: &Engine, processes: &[Process]) -> Result<(), Error> {
        if let Some(shell) = &self.sender {
            return self.send_inside(engine, shell, processes).await;
        }
        for process in processes {
            process.send(self.signal);
        }
        Ok(())
    }

    async fn send_inside(&self, engine: &Engine, shell: &[String], processes: &[Process]) -> Result<(), Error> {
        let pids: Vec<String> = processes.iter().filter_map(|process| Some(process.inner_pid()?.to_string())).collect();
        if pids.is_empty() {
            return Ok(());
        }
        let docker = engine.ready().await?;
        let failed = |error: bollard::errors::Error| Error::of("signal the container's processes", &error);
        let line = format!("kill -{} {}", self.signal as i32, pids.join(" "));
        let configuration =
            ExecConfig { cmd: Some([shell, &["-c".to_owned(), line]].concat()), ..ExecConfig::default() };
        let created =
            call(SHORT_TIMEOUT, Box::pin(docker.create_exec(&self.id, configuration))).await?.map_err(failed)?;
        let options = StartExecOptions { detach: true, ..StartExecOptions::default() };
        call(SHORT_TIMEOUT, Box::pin(docker.start_exec(&created.id, Some(options)))).await?.map(drop).map_err(failed)
    }
}

async fn descendants(init: Process) -> Vec<Process> {
    spawn_blocking(move || init.descendants()).await.unwrap_or_default()
}

fn only_passes_signals(init: Process) -> bool {
    let words = init.words();
    is_one_of(&words, &INITS) && !words.iter().any(|word| word == "-r" || word.starts_with("--rewrite"))
}

/// `SIGQUIT`, `quit` or `3`. None: a real-time signal.
fn parse(name: &str) -> Option<Signal> {
    match name.parse::<i32>() {
        Ok(number) => Signal::try_from(number).ok(),
        Err(_) => format!("SIG{}", name.to_ascii_uppercase().trim_start_matches("SIG")).parse().ok(),
    }
}
