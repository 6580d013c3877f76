//! Accepts connections, checks the job's key, and carries out the operations.

use super::{Supervisor, task, usage};
use crate::{
    mpi::{hydra_relay, intel, interfaces},
    protocol::{
        connection::{self, Link, Plain},
        messages::{Operation, StepRequest, Stream, Task},
        tls,
        wire::{self, Kind, Request},
    },
};
use batch_api::slurm::{Release, StepResult, Variables};
use std::{
    future::pending,
    io,
    net::{IpAddr, Ipv4Addr},
    os::{linux::net::SocketAddrExt, unix::net},
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::{TcpListener, UnixListener},
    time::{sleep, timeout},
};
use tokio_util::either::Either;

/// Time that a client has to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause after a failure that may pass, such as a taken port or too many open files.
const PAUSE: Duration = Duration::from_secs(1);

/// Creates the socket for the processes of the job's user on this machine.
pub(super) fn bind_locally(key: &str, node: usize) -> io::Result<net::UnixListener> {
    let name = connection::socket_name(key, node);
    net::UnixListener::bind_addr(&net::SocketAddr::from_abstract_name(name.trim_start_matches('\0'))?)
}

/// Serves the socket of [`bind_locally`].
pub(super) fn listen_locally(supervisor: &Arc<Supervisor>, listener: net::UnixListener) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = UnixListener::from_std(listener)?;
    let supervisor = Arc::clone(supervisor);
    tokio::spawn(async move {
        loop {
            admit(&supervisor, listener.accept().await.map(|(stream, _)| Plain::Left(stream))).await;
        }
    });
    Ok(())
}

/// Serves other machines. A job runs on while its port is taken, because most jobs never need it.
pub(super) async fn listen_on_port(supervisor: Arc<Supervisor>, is_alone: bool) {
    let Ok(port) = supervisor.node_env.variable("PORT0").parse() else { return };
    let mut bound = bind(supervisor.node_env.host(), port, is_alone).await;
    if let Err(error) = &bound {
        eprintln!("cannot listen on the job's port {port}, and will keep trying: {error}");
    }
    loop {
        if let Ok(listener) = &bound {
            admit(&supervisor, listener.accept().await.and_then(|(stream, _)| connection::over_tcp(stream))).await;
        } else {
            sleep(PAUSE).await;
            bound = bind(supervisor.node_env.host(), port, is_alone).await;
        }
    }
}

/// Listens on the address by which others know this agent. If they could not connect to that, it listens on all addresses,
/// unless no other machine takes part.
async fn bind(host: &str, port: u16, is_alone: bool) -> io::Result<TcpListener> {
    // Debian maps a machine's own name to 127.0.1.1.
    let is_meant_as_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok();
    match TcpListener::bind((host, port)).await {
        Ok(listener) if is_alone || is_meant_as_loopback || !listener.local_addr()?.ip().is_loopback() => Ok(listener),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        useless => {
            drop(useless);
            TcpListener::bind((if is_alone { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED }, port)).await
        }
    }
}

async fn admit(supervisor: &Arc<Supervisor>, accepted: io::Result<Plain>) {
    let own = Arc::clone(supervisor);
    match accepted {
        // Clients of other users see that too, and go through the port.
        Ok(Plain::Left(stream)) if !connection::is_own_user(&stream) => {}
        // Until the handshake is done, a client can neither delay the job's end nor write to its log.
        Ok(Plain::Right(stream)) if connection::is_secured(&supervisor.key) => drop(tokio::spawn(async move {
            if let Ok(Ok(encrypted)) = timeout(REQUEST_TIMEOUT, tls::accept(stream, &own.key)).await {
                spawn_handler(&own, Either::Right(encrypted));
            }
        })),
        Ok(plain) => spawn_handler(supervisor, Either::Left(plain)),
        Err(error) => {
            eprintln!("cannot accept a connection: {error}");
            sleep(PAUSE).await;
        }
    }
}

fn spawn_handler(supervisor: &Arc<Supervisor>, link: Link) {
    let own = Arc::clone(supervisor);
    supervisor.connections.spawn(async move {
        if let Err(error) = answer(&own, link).await {
            eprintln!("a step was interrupted: {error}");
        }
    });
}

async fn answer(supervisor: &Supervisor, mut link: Link) -> io::Result<()> {
    let Request { key, mut line, environment, operation } =
        timeout(REQUEST_TIMEOUT, wire::read_json(&mut link)).await??;
    if !is_equal(key.as_bytes(), supervisor.key.as_bytes()) {
        return Err(io::Error::other("the client does not have the job's key"));
    }
    let Some(operation) = operation else {
        let mut variables = supervisor.node_env.own.clone().into_iter().chain(environment).collect();
        interfaces::localise(&mut variables);
        intel::add_requested_wrapper(&mut variables, supervisor.node_env.sandbox())?;
        let _relay = hydra_relay::start(&mut line, &mut variables).await?;
        let task =
            Task { command: vec!["/bin/sh".to_owned(), "-c".to_owned(), line], input: Stream::Null, ..Task::default() };
        return task::run(supervisor, link, &task, variables).await;
    };
    wire::write(&mut link, Kind::Answer, &[]).await?;
    match operation {
        Operation::Run(mut task) => {
            let _relay = hydra_relay::start_for_task(&mut task).await?;
            task::run(supervisor, link, &task, variables_of(supervisor, &task, environment)?).await?;
        }
        Operation::Reserve(request) => reserve(supervisor, link, &request).await?,
        Operation::Hold => {
            supervisor.state().is_held = true;
            let released = supervisor.ending.run_until_cancelled(wire::read_json(&mut link)).await;
            let is_revoked = released.is_none();
            supervisor
                .change(|state| state.released = released.filter(|_| !state.is_kept).map(|code| code.unwrap_or(1)));
            if is_revoked {
                wire::write(&mut link, Kind::Answer, wire::REVOKED).await?;
            }
        }
        Operation::Keep => supervisor.state().is_kept = true,
        Operation::Release => {
            let is_stopping = supervisor.is_stopping();
            let answer = if is_stopping { Release::Refused } else { Release::Confirmed };
            wire::write_json(&mut link, Kind::Answer, &answer).await?;
            if !is_stopping {
                supervisor.change(|state| state.released = Some(0));
            }
        }
        Operation::Signal(signal, scope) => supervisor.signal(signal, scope),
        Operation::Measure => {
            let usage = usage::measure(&supervisor.state());
            wire::write_json(&mut link, Kind::Answer, &usage).await?;
        }
        Operation::SharePmix(step, rank) => {
            supervisor.change(|state| drop(state.pmix_variables.insert((step, rank), (environment, link))))
        }
    }
    Ok(())
}

/// The environment of a task on this agent. `sent` is that of its client.
fn variables_of(supervisor: &Supervisor, task: &Task, sent: Variables) -> io::Result<Variables> {
    let node_env = &supervisor.node_env;
    if !task.command.last().is_some_and(|line| intel::starts_proxy(line)) {
        return node_env.localised(sent);
    }
    let mut variables = node_env.localised(sent.clone())?;
    intel::add_wrapper(&mut variables, &sent, node_env.sandbox())?;
    Ok(variables)
}

/// Waits for free slots, and keeps them until the client sends the result or closes the connection.
async fn reserve(supervisor: &Supervisor, mut link: Link, request: &StepRequest) -> io::Result<()> {
    let answer = tokio::select! {
        biased;
        () = supervisor.ending.cancelled() => Err("Job/step already completing or completed".to_owned()),
        () = connection::closed(&mut link) => return Ok(()),
        answer = supervisor.until(|state| state.slots.take(request).transpose()) => answer.map_err(|why| why.to_string()),
    };
    let written = wire::write_json(&mut link, Kind::Answer, &answer).await;
    let Ok(grant) = answer else { return written };
    supervisor.change(|state| state.records.begin(supervisor.node_env.sandbox(), request, &grant));
    let result = read_result(supervisor, link).await;
    supervisor.change(|state| {
        state.records.end(supervisor.node_env.sandbox(), grant.step, result);
        if !request.overlap {
            state.slots.release(&grant);
        }
    });
    written
}

/// Waits for the result of a step, and tells its client if the job ends first.
async fn read_result(supervisor: &Supervisor, link: Link) -> Option<StepResult> {
    let (mut from, mut to) = tokio::io::split(link);
    let revoke = async {
        supervisor.ending.cancelled().await;
        // The srun of a script is a process of the job, and gets SIGTERM from the agent.
        if supervisor.state().is_held {
            let _ = wire::write(&mut to, Kind::Answer, wire::REVOKED).await;
        }
        pending().await
    };
    tokio::select! {
        result = wire::read_json(&mut from) => result.ok(),
        never = revoke => never,
    }
}

/// Takes the same time wherever the first difference is.
fn is_equal(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other)) == 0
}
