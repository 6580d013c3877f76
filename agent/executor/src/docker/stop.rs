//! Asks all processes of a container to end, and lets them use the grace period.
//!
//! An init process passes a signal to the main process only, and exits with it. The kernel then kills the rest. So if
//! there are others, the init process is paused until they have ended.

use super::{
    engine::{Engine, SHORT_TIMEOUT, call},
    error::Error,
    processes::Process,
    state,
};
use crate::host::{descendants::parent_of, users};
use bollard::{
    exec::StartExecOptions,
    models::{ContainerInspectResponse, ExecConfig},
};
use nix::sys::signal::Signal;

/// Init processes of images that only pass signals on.
const INITS: [&str; 5] = ["tini", "tini-static", "docker-init", "dumb-init", "catatonit"];

/// Shells pass no signal on to the command for which they wait.
const SHELLS: [&str; 8] = ["sh", "ash", "dash", "bash", "ksh", "mksh", "zsh", "busybox"];

/// A container with several processes below its init process.
#[derive(Debug)]
struct Shutdown {
    id: String,
    init: Process,
    main: Process,
    /// The main program, if it is a shell.
    shell: Option<String>,
    signal: Signal,
}

impl Engine {
    /// Asks a container to end, with the signal that its task or image names for this. One that has ended is not asked.
    pub async fn stop(&self, id: &str) -> Result<(), Error> {
        let found = state::inspect(&self.ready().await?, id).await?;
        let own = found.config.as_ref().and_then(|config| config.stop_signal.clone());
        let signal = own.filter(|signal| !signal.is_empty()).unwrap_or_else(|| "SIGTERM".to_owned());
        let planned = parse(&signal).map(|signal| tokio::task::spawn_blocking(move || Shutdown::plan(&found, signal)));
        let shutdown = match planned {
            Some(planned) => planned.await.ok().flatten(),
            None => None,
        };
        let Some(shutdown) = shutdown else { return self.signal(id, &signal).await };
        self.signal(id, "SIGSTOP").await?;
        let engine = self.clone();
        tokio::spawn(async move {
            if let Err(error) = shutdown.run(&engine).await {
                tracing::warn!(container = shutdown.id, %error, "only the container's main process is asked to end");
                let _ = engine.signal(&shutdown.id, &signal).await;
            }
            if users::own() == 0 {
                shutdown.init.send(Signal::SIGCONT);
            } else {
                // If this fails, the container is killed after its grace period.
                let _ = engine.signal(&shutdown.id, "SIGCONT").await;
            }
        });
        Ok(())
    }

    /// Signals a container whose engine does not answer, and waits for its end. False: its processes are out of sight.
    pub(super) async fn stop_without_engine(&self, id: &str, hard: bool) -> bool {
        if !self.has_seen_processes() {
            return false;
        }
        let all = Process::all_in(id).await;
        // The others end with the init process.
        all.first().into_iter().for_each(|init| init.send(if hard { Signal::SIGKILL } else { Signal::SIGTERM }));
        for process in all {
            process.wait().await;
        }
        true
    }
}

impl Shutdown {
    /// None: the usual signal is enough, or the container's processes are out of reach.
    fn plan(found: &ContainerInspectResponse, signal: Signal) -> Option<Self> {
        let (id, init) = (found.id.clone()?, Process::init_of(found)?);
        let words = init.words();
        let is_engines = found.host_config.as_ref().is_some_and(|host| host.init == Some(true));
        let is_plain =
            is_one_of(&words, &INITS) && !words.iter().any(|word| word == "-r" || word.starts_with("--rewrite"));
        if !(is_engines || is_plain) {
            return None;
        }
        let all = init.descendants();
        let main = all.iter().copied().filter(|process| parent_of(process.pid) == Some(init.pid)).min()?;
        let words = main.words();
        let shell = words.first().filter(|_| is_one_of(&words, &SHELLS)).cloned();
        // A script with a trap ends its children itself, in its own order.
        if shell.is_some() && main.handles_signal(signal) {
            return None;
        }
        (shell.is_some() || all.len() > 1 && users::own() == 0).then_some(Self { id, init, main, shell, signal })
    }

    /// Signals the processes and waits for their end.
    async fn run(&self, engine: &Engine) -> Result<(), Error> {
        if self.shell.is_none() {
            // A server ends its own workers, in its own order.
            self.main.send(self.signal);
            self.main.wait().await;
        }
        let mut left = self.left().await;
        match &self.shell {
            Some(shell) if users::own() != 0 => self.signal_inside(engine, shell).await?,
            _ => left.iter().for_each(|process| process.send(self.signal)),
        }
        while !left.is_empty() {
            for process in left {
                process.wait().await;
            }
            left = self.left().await;
        }
        Ok(())
    }

    async fn left(&self) -> Vec<Process> {
        let init = self.init;
        tokio::task::spawn_blocking(move || init.descendants()).await.unwrap_or_default()
    }

    /// Has the container's shell send the signal, for an agent that may not.
    async fn signal_inside(&self, engine: &Engine, shell: &str) -> Result<(), Error> {
        let docker = engine.ready().await?;
        let failed = |error: bollard::errors::Error| Error::of("signal the container's processes", &error);
        let shell = if shell.ends_with("busybox") { "sh" } else { shell };
        let command = vec![shell.to_owned(), "-c".to_owned(), format!("kill -{} -1", self.signal as i32)];
        let configuration = ExecConfig { cmd: Some(command), ..ExecConfig::default() };
        let created =
            call(SHORT_TIMEOUT, Box::pin(docker.create_exec(&self.id, configuration))).await?.map_err(failed)?;
        let options = StartExecOptions { detach: true, ..StartExecOptions::default() };
        call(SHORT_TIMEOUT, Box::pin(docker.start_exec(&created.id, Some(options)))).await?.map(drop).map_err(failed)
    }
}

/// Whether a command line runs one of these programs.
fn is_one_of(words: &[String], programs: &[&str]) -> bool {
    words.first().and_then(|path| path.rsplit('/').next()).is_some_and(|name| programs.contains(&name))
}

/// `SIGQUIT`, `quit` or `3`. None: a real-time signal.
fn parse(name: &str) -> Option<Signal> {
    match name.parse::<i32>() {
        Ok(number) => Signal::try_from(number).ok(),
        Err(_) => format!("SIG{}", name.to_ascii_uppercase().trim_start_matches("SIG")).parse().ok(),
    }
}
