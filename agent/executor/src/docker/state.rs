//! Inspects a container's state, and waits for its exit.

use super::{
    error::{Error, status},
    logs::timestamp,
};
use crate::host::processes::Process;
use bollard::{
    Docker, errors::Error as Api, models::ContainerInspectResponse, query_parameters::WaitContainerOptionsBuilder,
};
use futures::StreamExt;
use proto_types::retry::Backoff;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::{sleep, timeout};

/// An engine that forgot to tell of an end is asked after so long.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
const ENGINE_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exit {
    /// Its exit code; 128 and the number of the signal, if one ended it.
    pub code: i64,
    /// Whether the kernel killed in it for want of memory.
    pub oom_killed: bool,
    /// Why the code is not the program's own result. Usually it is empty.
    pub error: String,
}

impl Exit {
    pub(super) const fn is_by_signal(&self) -> bool {
        self.code > 128
    }
}

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) running: bool,
    /// Whether it was never started.
    pub(crate) created: bool,
    pub(crate) ran: Duration,
    /// Its end, meaningful if neither.
    pub(crate) exit: Exit,
    /// Its main process, 0 if none.
    pub(crate) pid: u32,
    pub(crate) ip_address: Option<String>,
}

pub(crate) async fn state(docker: &Docker, id: &str) -> Result<State, Error> {
    let found = inspect(docker, id).await?;
    let ip_address = match shares_network_of(&found) {
        // Its address is that of the container that has the network.
        Some(other) => inspect(docker, other).await.ok().as_ref().and_then(ip_address),
        None => ip_address(&found),
    };
    let state = found.state.unwrap_or_default();
    Ok(State {
        running: state.running.unwrap_or_default(),
        ran: state.started_at.as_deref().map(since).unwrap_or_default(),
        created: state.status == Some(bollard::models::ContainerStateStatusEnum::CREATED),
        exit: Exit {
            code: state.exit_code.unwrap_or_default(),
            oom_killed: state.oom_killed.unwrap_or_default(),
            error: state.error.unwrap_or_default(),
        },
        pid: state.pid.and_then(|pid| u32::try_from(pid).ok()).unwrap_or_default(),
        ip_address,
    })
}

fn shares_network_of(found: &ContainerInspectResponse) -> Option<&str> {
    found.host_config.as_ref()?.network_mode.as_ref()?.strip_prefix("container:")
}

fn ip_address(found: &ContainerInspectResponse) -> Option<String> {
    let networks = found.network_settings.as_ref()?.networks.as_ref()?;
    networks.values().find_map(|network| network.ip_address.clone().filter(|ip| !ip.is_empty()))
}

/// How long ago the engine's time was.
fn since(stamp: &str) -> Duration {
    let then = timestamp::nanoseconds(stamp).and_then(|then| u64::try_from(then).ok()).map(Duration::from_nanos);
    then.and_then(|then| (UNIX_EPOCH + then).elapsed().ok()).unwrap_or_default()
}

pub(crate) async fn inspect(docker: &Docker, id: &str) -> Result<ContainerInspectResponse, Error> {
    let answer = timeout(ENGINE_TIMEOUT, docker.inspect_container(id, None))
        .await
        .map_err(|_| Error::timed_out(ENGINE_TIMEOUT))?;
    answer.map_err(|error| match status(&error) {
        Some(404) => Error::Gone(id.to_owned()),
        _ => Error::of("inspect the container", &error),
    })
}

/// Waits for the end, for as long as it takes and through restarts of the engine.
pub(crate) async fn exit(docker: &Docker, id: &str, sees_processes: bool) -> Result<Exit, Error> {
    let mut backoff = BACKOFF;
    loop {
        let reported_exit = reported_exit(docker, id).await;
        // Whether memory ran out is known only to those who ask, as is everything if nobody told.
        match state(docker, id).await {
            Ok(state) if !state.running => return Ok(state.exit),
            Ok(_) => backoff.reset(),
            Err(error @ Error::Gone(_)) => return reported_exit.ok_or(error),
            // Podman describes containers that it has not cleaned up yet in its own words, so the earlier answer
            // counts.
            Err(error) if reported_exit.is_some() && !error.is_transient() => return reported_exit.ok_or(error),
            // An engine that shuts down kills its containers, and may report that as its last answer.
            Err(error)
                if reported_exit.as_ref().is_some_and(Exit::is_by_signal)
                    && sees_processes
                    && Process::all_in(id).await.is_empty() =>
            {
                return reported_exit.ok_or(error);
            }
            Err(error) => tracing::warn!(container = id, %error, "waiting for the Docker engine"),
        }
        sleep(backoff.next_pause()).await;
    }
}

/// What the engine tells by itself, if it does within a time.
async fn reported_exit(docker: &Docker, id: &str) -> Option<Exit> {
    let options = WaitContainerOptionsBuilder::default().condition("not-running").build();
    let mut waiting = Box::pin(docker.wait_container(id, Some(options)));
    let (code, error) = match timeout(POLL_INTERVAL, waiting.next()).await.ok()?? {
        Ok(answer) => (answer.status_code, answer.error.and_then(|error| error.message).unwrap_or_default()),
        Err(Api::DockerContainerWaitError { error, code }) => (code, error),
        Err(_) => return None,
    };
    Some(Exit { code, oom_killed: false, error })
}
