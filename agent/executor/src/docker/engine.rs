//! The connection to a Docker engine. It waits for containers and signals them.

use super::{
    error::{Error, has_ended, status},
    logs::follow::Follow,
    outside_stops,
    state::{self, Exit},
    version::{self, EngineKind},
};
use crate::host::processes::Process;
use crate::output::retention::Rotation;
use bollard::{API_DEFAULT_VERSION, Docker, query_parameters::KillContainerOptionsBuilder};
use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{OnceCell, Semaphore},
    time::{sleep, timeout},
};

/// Where the engine listens if nobody says otherwise.
const SOCKET: &str = "/var/run/docker.sock";
/// Containers created and started at once: more only queue within the engine.
const STARTS: usize = 8;
const PULLS: usize = 4;
/// Creating and starting may take long on a busy machine.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_secs(120);
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(8);

/// A Docker engine. Clones are the same one.
#[derive(Debug, Clone)]
pub struct Engine {
    pub(crate) shared: Arc<Shared>,
}

#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Its socket; none: the usual one.
    pub socket: Option<PathBuf>,
    /// The file in which `docker login` keeps credentials of registries.
    pub credentials: Option<PathBuf>,
    /// The directory with seccomp profiles. None: tasks cannot name a profile.
    pub seccomp_profiles: Option<PathBuf>,
    /// The parent cgroup for containers, as an absolute path in its tree. None: the engine chooses.
    pub cgroup_parent: Option<String>,
    pub rotation: Rotation,
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) settings: Settings,
    docker: OnceCell<(Docker, EngineKind, Arc<version::Agreed>)>,
    /// The parent cgroup as this engine names it.
    pub(crate) cgroup_parent: OnceCell<Option<String>>,
    pub(crate) starts: Arc<Semaphore>,
    pub(crate) pulls: Arc<Semaphore>,
    /// Searches for credentials.
    pub(crate) searches: Arc<Semaphore>,
    follows: Mutex<HashMap<String, Follow>>,
    /// The containers that this process has asked to end.
    ending: Mutex<HashSet<String>>,
    /// Whether a container's processes were found on this machine. Only then does their absence prove its end.
    has_seen_processes: AtomicBool,
}

impl Engine {
    /// Nothing is asked of the engine yet.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let shared = Shared {
            settings,
            docker: OnceCell::new(),
            cgroup_parent: OnceCell::new(),
            starts: Arc::new(Semaphore::new(STARTS)),
            pulls: Arc::new(Semaphore::new(PULLS)),
            searches: Arc::new(Semaphore::new(PULLS)),
            follows: Mutex::default(),
            ending: Mutex::default(),
            has_seen_processes: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared) }
    }

    /// The client for calls that are not here. Before the first call through this type it names no version of the interface,
    /// afterwards the newest one that both know.
    pub fn docker(&self) -> Result<Docker, Error> {
        if let Some((docker, ..)) = self.shared.docker.get() {
            return Ok(docker.clone());
        }
        let socket = self.shared.settings.socket.as_deref().unwrap_or(Path::new(SOCKET)).to_string_lossy();
        Docker::connect_with_unix(&socket, LONG_TIMEOUT.as_secs(), API_DEFAULT_VERSION)
            .map(version::without_version)
            .map_err(|error| Error::of("be reached", &error))
    }

    /// The engine's version, such as `20.10.24`. None: it has not answered within the limit.
    pub async fn version(&self, limit: Duration) -> Option<String> {
        call(limit, self.docker().ok()?.version()).await.ok()?.ok()?.version
    }

    /// # Errors
    /// The engine does not answer.
    pub async fn ping(&self) -> Result<(), Error> {
        call(PING_TIMEOUT, self.docker()?.ping()).await?.map(drop).map_err(|error| Error::of("be reached", &error))
    }

    /// Waits until a container has ended and its output is in the files.
    ///
    /// # Errors
    /// If there is no such container. An engine that does not answer is waited for.
    pub async fn wait(&self, id: &str) -> Result<Exit, Error> {
        let docker = self.wait_until_ready().await;
        if !self.has_seen_processes()
            && state::inspect(&docker, id).await.is_ok_and(|found| Process::init_of(&found).is_some())
        {
            self.shared.has_seen_processes.store(true, Ordering::Relaxed);
        }
        let exit = self.exit(&docker, id).await;
        let rest = self.follows().get(id).map(Follow::rest);
        let was_killed = exit.as_ref().is_ok_and(Exit::is_by_signal);
        if let Some(rest) = rest
            && !rest.wait(was_killed).await
        {
            let follow = self.follows().remove(id);
            follow.into_iter().for_each(Follow::give_up);
        }
        exit
    }

    async fn exit(&self, docker: &Docker, id: &str) -> Result<Exit, Error> {
        let exit = state::exit(docker, id, self.has_seen_processes());
        // Podman's service stops no container when it ends, and may keep no events.
        if self.shared.docker.get().is_some_and(|(_, kind, _)| *kind == EngineKind::Podman) {
            return exit.await;
        }
        let (mut exit, was_stopped) =
            Box::pin(outside_stops::during(docker, id, exit, || self.ending().contains(id))).await;
        if let Ok(exit) = &mut exit
            && was_stopped
            && exit.error.is_empty()
        {
            exit.oom_killed = false;
            exit.error = "the Docker engine stopped its container, for a shutdown or on `docker stop`".to_owned();
        }
        exit
    }

    pub(super) fn has_seen_processes(&self) -> bool {
        self.shared.has_seen_processes.load(Ordering::Relaxed)
    }

    /// Sends a signal such as `SIGKILL` to a container. One that has ended gets none.
    pub async fn signal(&self, id: &str, signal: &str) -> Result<(), Error> {
        let docker = self.ready().await?;
        let options = KillContainerOptionsBuilder::default().signal(signal).build();
        let answer = call(SHORT_TIMEOUT, docker.kill_container(id, Some(options))).await?;
        answer.or_else(|error| match status(&error) {
            Some(404) => Err(Error::Gone(id.to_owned())),
            Some(409) => Ok(()),
            _ if has_ended(&error) => Ok(()),
            _ => Err(Error::of("signal the container", &error)),
        })
    }

    /// Pauses all processes of a container, or lets them continue. It may be in that state already.
    pub(crate) async fn set_paused(&self, id: &str, is_paused: bool) -> Result<(), Error> {
        let docker = self.ready().await?;
        let answer = if is_paused {
            call(SHORT_TIMEOUT, docker.pause_container(id)).await?
        } else {
            call(SHORT_TIMEOUT, docker.unpause_container(id)).await?
        };
        answer.or_else(|error| match status(&error) {
            Some(409) => Ok(()),
            _ => Err(Error::of("pause or continue the container", &error)),
        })
    }

    pub(crate) async fn ready(&self) -> Result<Docker, Error> {
        Ok(self.connect().await?.0)
    }

    pub(crate) async fn connect(&self) -> Result<(Docker, EngineKind), Error> {
        let negotiate = || async {
            let docker = self.docker()?;
            let agreed = call(SHORT_TIMEOUT, async {
                let (docker, agreed) = version::agree(docker).await?;
                let version = docker.version().await?;
                Ok::<_, bollard::errors::Error>((docker, EngineKind::of(&version), agreed))
            });
            agreed.await?.map_err(|error| Error::of("be reached", &error))
        };
        let (docker, kind, agreed) = self.shared.docker.get_or_try_init(negotiate).await?;
        if agreed.is_old() {
            call(SHORT_TIMEOUT, agreed.renew()).await?;
        }
        Ok((docker.clone(), *kind))
    }

    pub(crate) async fn wait_until_ready(&self) -> Docker {
        loop {
            match self.ready().await {
                Ok(docker) => return docker,
                Err(error) => tracing::warn!(%error, "waiting for the Docker engine"),
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    pub(crate) fn follow(&self, docker: &Docker, id: &str, sandbox: PathBuf, rotation: Rotation) {
        let new = || Follow::new(docker.clone(), id.to_owned(), sandbox, rotation);
        self.follows().entry(id.to_owned()).or_insert_with(new);
    }

    pub(crate) fn ending(&self) -> std::sync::MutexGuard<'_, HashSet<String>> {
        self.shared.ending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn follows(&self) -> std::sync::MutexGuard<'_, HashMap<String, Follow>> {
        self.shared.follows.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn call<T>(limit: Duration, answer: impl Future<Output = T>) -> Result<T, Error> {
    timeout(limit, answer).await.map_err(|_| Error::timed_out(limit))
}
