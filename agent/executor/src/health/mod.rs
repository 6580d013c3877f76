//! Runs one health check of a task: HTTP, TCP, gRPC or a command.

use crate::{
    fetch::{io_message, root_cause},
    host::{
        gpus,
        private_tmp::Confinement,
        recent_users,
        users::{self, Account},
    },
    layout::Layout,
};
use bollard::{
    Docker,
    exec::{CreateExecOptions, StartExecResults},
};
use futures::StreamExt;
use nix::{
    sys::signal::{Signal, kill, killpg},
    unistd::{Pid, getpgid},
};
use proto_types::health::Probe;
use std::{
    fs::File,
    net::{IpAddr, SocketAddr},
    os::unix::process::ExitStatusExt,
    path::PathBuf,
    process::Stdio,
    sync::Arc,
    sync::OnceLock,
};
use subreaper::run_under_subreaper;
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

/// Why a check has failed. The text includes the cause, because it becomes the message of the task.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{}", root_cause(.cause.as_ref()))]
    Connection { cause: Box<dyn std::error::Error + Send + Sync> },
    #[error("{}", io_message(.0))]
    Io(std::io::Error),
    #[error("{0}")]
    HttpStatus(reqwest::StatusCode),
    #[error("{}", grpc_message(.0))]
    Grpc(Box<tonic::Status>),
    #[error("{}", .0.as_str_name())]
    NotServing(ServingStatus),
    #[error("there is no command")]
    NoCommand,
    #[error(transparent)]
    User(#[from] users::Error),
    #[error("cannot execute {program:?}: {}", io_message(.cause))]
    Spawn { program: String, cause: std::io::Error },
    #[error("{}", refused(.0))]
    Engine(Box<bollard::errors::Error>),
    #[error("the command is still running")]
    StillRunning,
    #[error("exited with code {0}")]
    Exited(i64),
    #[error("was killed by {0}")]
    Killed(&'static str),
}

impl Error {
    fn connection(cause: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Connection { cause: Box::new(cause) }
    }
}

pub(crate) struct Target {
    pub(crate) address: IpAddr,
    /// The header `Host` of an HTTP probe. None: the address.
    pub(crate) host: Option<String>,
    pub(crate) commands: Commands,
}

/// Where commands that ask about a task run.
pub(crate) enum Commands {
    /// As a process beside it.
    Process {
        sandbox: PathBuf,
        environment: Vec<(String, String)>,
        /// The mount namespace of its user.
        namespace: Option<Arc<File>>,
        has_gpus: bool,
        user: Option<String>,
    },
    Container {
        docker: Docker,
        id: String,
    },
}

/// Asks once. The caller ends it by dropping it; nothing of it is left running then.
pub(crate) async fn probe(probe: &Probe, target: &Target) -> Result<(), Error> {
    match probe {
        Probe::Http { scheme, port, path } => {
            http(scheme, SocketAddr::new(target.address, *port), target.host.as_deref(), path).await
        }
        Probe::Tcp { port } => {
            let opened = tokio::net::TcpStream::connect(SocketAddr::new(target.address, *port)).await;
            opened.map(drop).map_err(Error::Io)
        }
        Probe::Grpc { port, service } => grpc(SocketAddr::new(target.address, *port), service).await,
        Probe::Command { command, shell, environment } => {
            let command = if *shell {
                ["/bin/sh", "-c"].map(str::to_owned).into_iter().chain(command.iter().cloned()).collect()
            } else {
                command.clone()
            };
            let added = environment.iter().map(|(name, value)| (name.clone(), value.clone()));
            match &target.commands {
                Commands::Process { sandbox, environment, user, namespace, has_gpus } => {
                    let environment = environment.iter().cloned().chain(added).collect();
                    process(command, sandbox.clone(), environment, user.clone(), namespace.clone(), *has_gpus).await
                }
                Commands::Container { docker, id } => in_container(docker, id, command, added.collect()).await,
            }
        }
    }
}

async fn http(scheme: &str, address: SocketAddr, host: Option<&str>, path: &str) -> Result<(), Error> {
    static CLIENT: OnceLock<reqwest::Result<reqwest::Client>> = OnceLock::new();
    let made = CLIENT.get_or_init(|| {
        proffer_client::tls::install_provider();
        let builder = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none());
        // Who answers is asked nothing but whether it answers; the certificate is for its users to check.
        let builder = builder.tls_danger_accept_invalid_certs(true).no_proxy();
        // A connection kept from before says nothing about whether another opens.
        builder.pool_max_idle_per_host(0).build()
    });
    let client = made.as_ref().map_err(Error::connection)?;
    let slash = if path.starts_with('/') { "" } else { "/" };
    let mut request = client.get(format!("{scheme}://{address}{slash}{path}"));
    if let Some(host) = host {
        request = request.header(reqwest::header::HOST, host);
    }
    let response = request.send().await.map_err(Error::connection)?;
    let status = response.status();
    if (200..400).contains(&status.as_u16()) { Ok(()) } else { Err(Error::HttpStatus(status)) }
}

async fn grpc(address: SocketAddr, service: &str) -> Result<(), Error> {
    let channel = proffer_client::channel::tcp(&address.to_string()).await.map_err(Error::connection)?;
    let request = HealthCheckRequest { service: service.to_owned() };
    let answer = HealthClient::new(channel).check(request).await.map_err(|status| Error::Grpc(status.into()))?;
    match answer.into_inner().status() {
        ServingStatus::Serving => Ok(()),
        other => Err(Error::NotServing(other)),
    }
}

/// What a failed call means: what broke the connection, what the server says, or at least its code.
fn grpc_message(status: &tonic::Status) -> String {
    match (std::error::Error::source(status), status.message()) {
        (Some(cause), _) => root_cause(cause),
        (None, "") => status.code().description().to_owned(),
        (None, message) => message.replace(['\n', '\r'], " "),
    }
}

/// The subreaper of a command. It is told when nobody waits for the command any more, and then kills what is left of it.
struct Subreaper(Pid);

impl Drop for Subreaper {
    fn drop(&mut self) {
        let _ = kill(self.0, Signal::SIGTERM);
    }
}

async fn process(
    command: Vec<String>,
    sandbox: PathBuf,
    environment: Vec<(String, String)>,
    user: Option<String>,
    namespace: Option<Arc<File>>,
    has_gpus: bool,
) -> Result<(), Error> {
    let (program, arguments) = command.split_first().ok_or(Error::NoCommand)?;
    let confinement = Confinement::new(user.as_deref(), namespace, &sandbox).map_err(Error::Io)?;
    let user = match user {
        Some(name) => recent_users::look_up_other(name).await?,
        None => None,
    };
    let user = user.map(|user| if has_gpus { gpus::with_groups(user, &Layout::around(&sandbox)) } else { user });
    let mut starting = tokio::process::Command::new(program);
    starting
        .args(arguments)
        .env_clear()
        .envs(users::variables(user.as_ref()))
        .envs(environment)
        .current_dir(sandbox)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    run_under_subreaper(&mut starting);
    if let Some(user) = user {
        run_as(&mut starting, user, confinement);
    }
    let mut child = starting.spawn().map_err(|cause| Error::Spawn { program: program.clone(), cause })?;
    let subreaper = child.id().and_then(|pid| i32::try_from(pid).ok()).map(|pid| Subreaper(Pid::from_raw(pid)));
    let status = child.wait().await.map_err(Error::Io)?;
    // The subreaper has ended. Its number may be another's by now.
    std::mem::forget(subreaper);
    match (status.code(), status.signal()) {
        (Some(0), _) => Ok(()),
        (Some(code), _) => Err(Error::Exited(code.into())),
        (None, signal) => {
            let name = signal.and_then(|signal| Signal::try_from(signal).ok()).map(Signal::as_str);
            Err(Error::Killed(name.unwrap_or("a signal")))
        }
    }
}

/// Has the command run as the task's user with all groups, as the task does.
fn run_as(command: &mut tokio::process::Command, user: Account, confinement: Confinement) {
    // SAFETY: between fork and exec only system calls that are async-signal-safe are made, and no memory is allocated.
    #[expect(unsafe_code, reason = "no safe form sets more than one group")]
    unsafe {
        command.pre_exec(move || confinement.assume(&user));
    }
}

async fn in_container(
    docker: &Docker,
    id: &str,
    command: Vec<String>,
    environment: Vec<(String, String)>,
) -> Result<(), Error> {
    if command.is_empty() {
        return Err(Error::NoCommand);
    }
    let environment = environment.into_iter().map(|(name, value)| format!("{name}={value}")).collect();
    let options = CreateExecOptions {
        cmd: Some(command),
        env: Some(environment),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        ..CreateExecOptions::default()
    };
    let exec = docker.create_exec(id, options).await.map_err(|error| Error::Engine(error.into()))?.id;
    let mut running = Execution { docker, container: id, exec: Some(exec.clone()) };
    let started = docker.start_exec(&exec, None).await.map_err(|error| Error::Engine(error.into()))?;
    if let StartExecResults::Attached { mut output, .. } = started {
        while output.next().await.is_some() {}
    }
    let ended = docker.inspect_exec(&exec).await.map_err(|error| Error::Engine(error.into()))?;
    let code = ended.exit_code.ok_or(Error::StillRunning)?;
    running.exec = None;
    if code == 0 { Ok(()) } else { Err(Error::Exited(code)) }
}

fn refused(error: &bollard::errors::Error) -> String {
    match error {
        bollard::errors::Error::DockerResponseServerError { message, .. } => message.replace(['\n', '\r'], " "),
        other => root_cause(other),
    }
}

/// A command in a container. The engine does not end it when nobody listens any more, and has no call for it.
struct Execution<'a> {
    docker: &'a Docker,
    container: &'a str,
    exec: Option<String>,
}

impl Drop for Execution<'_> {
    fn drop(&mut self) {
        let (Some(exec), Ok(runtime)) = (self.exec.take(), tokio::runtime::Handle::try_current()) else { return };
        let docker = self.docker.clone();
        let container = self.container.to_owned();
        runtime.spawn(async move {
            let Ok(state) = docker.inspect_exec(&exec).await else { return };
            let pid = state.pid.and_then(|pid| i32::try_from(pid).ok()).filter(|pid| *pid > 1);
            if let (Some(true), Some(pid)) = (state.running, pid) {
                kill_in(&container, Pid::from_raw(pid));
            }
        });
    }
}

/// Ends a process and its group if it is one of the container's. An engine may count the processes of another machine.
fn kill_in(container: &str, pid: Pid) {
    let cgroup = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    if container.is_empty() || !cgroup.contains(container) {
        return;
    }
    let leads = getpgid(Some(pid)) == Ok(pid);
    let _ = if leads { killpg(pid, Signal::SIGKILL) } else { kill(pid, Signal::SIGKILL) };
}

mod subreaper;
#[cfg(test)]
mod tests;
