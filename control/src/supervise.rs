//! Keeps the roles of a control machine running. Each is restarted by itself.

use crate::{Cluster, Error, Options, State, ensemble, roles::Role};
use futures::{FutureExt, StreamExt, future::LocalBoxFuture, stream::FuturesUnordered};
use nix::sys::signal::Signal;
use proffer_client::exit::chain;
use proffer_os::supervisor::{Ended, Processes};
use proffer_server::shutdown::CancellationToken;
use proto_types::retry::Backoff;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead, BufReader, Write},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};
use tracing::{info, warn};

/// The first and the longest pause before a role is started again.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(15));

/// A role that has run this long gets the first pause again.
const STABLE_TIME: Duration = Duration::from_secs(30);

/// A pause may have begun while this machine was down. So its roles wait this long for ZooKeeper's list.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(20);

const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// Between two attempts to get a role's token.
const TOKEN_PAUSE: Duration = Duration::from_millis(250);

/// When a role starts next, and with what.
struct Start {
    at: Instant,
    backoff: Backoff,
    token: Option<String>,
    /// Whether the master is being asked if the role needs a token.
    is_asking: bool,
}

impl Default for Start {
    fn default() -> Self {
        Self { at: Instant::now(), backoff: Backoff::new(PAUSES.0, PAUSES.1), token: None, is_asking: false }
    }
}

struct Supervisor<'a> {
    options: &'a Options,
    states: watch::Receiver<State>,
    begun: Instant,
    processes: Processes<Role>,
    starts: BTreeMap<Role, Start>,
    tokens: FuturesUnordered<LocalBoxFuture<'static, (Role, Option<String>)>>,
}

/// Runs the roles until `stop`, or until the machine is removed. HAProxy keeps serving afterwards.
pub async fn supervise(options: &Options, state: State, stop: &CancellationToken) -> Result<(), Error> {
    let _lock = lock(&state)?;
    let (sender, states) = watch::channel(state);
    let processes = Processes::new().map_err(Error::Supervisor)?;
    let mut supervisor = Supervisor {
        options,
        states,
        begun: Instant::now(),
        processes,
        starts: BTreeMap::new(),
        tokens: FuturesUnordered::new(),
    };
    let ended = tokio::select! {
        () = ensemble::follow(&sender) => Ok(()),
        removed = supervisor.run() => Err(removed),
        () = stop.cancelled() => Ok(()),
    };
    supervisor.stop_all_but(&[]).await;
    ended
}

fn lock(state: &State) -> Result<File, Error> {
    let path = state.directory.join("control");
    let directory = File::open(&path).map_err(Error::of_file(&path))?;
    let why = || format!("another `proffer control` runs in {}", state.directory.display());
    directory.try_lock().map_err(|_| Error::Usage(why()))?;
    Ok(directory)
}

impl Supervisor<'_> {
    async fn run(&mut self) -> Error {
        loop {
            let state = self.states.borrow_and_update().clone();
            if state.is_removed {
                return Error::Removed(state.address);
            }
            let wanted = Role::wanted(self.options, &state);
            self.stop_all_but(&wanted).await;
            let next = wanted.into_iter().filter_map(|role| self.start_if_due(role, &state)).min();
            tokio::select! {
                ended = self.processes.ended() => self.on_ended(&ended),
                Some((role, token)) = self.tokens.next() => self.on_token(role, token),
                Ok(()) = self.states.changed() => {}
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
        }
    }

    /// Returns when to try again, if the role waits for a time.
    fn start_if_due(&mut self, role: Role, state: &State) -> Option<Instant> {
        let start = self.starts.entry(role).or_default();
        if self.processes.has(role) {
            return None;
        }
        let settled = self.begun + FIRST_READ_TIMEOUT;
        if role.has_state() && !state.is_current && settled > Instant::now() {
            return Some(settled);
        }
        if start.at > Instant::now() {
            return Some(start.at);
        }
        if role.is_service() && start.token.is_none() {
            if !std::mem::replace(&mut start.is_asking, true) {
                self.tokens
                    .push(token_if_needed(role, self.states.clone()).map(move |token| (role, token)).boxed_local());
            }
            // With a certificate, it does not wait for a leader.
            membership::credential_in(&role.directory(&state.directory)).ok()??;
        }
        start.at = Instant::now();
        let started =
            role.command(self.options.config_dir.as_deref(), state, start.token.take()).and_then(|mut command| {
                let output = labelled_output(role).map_err(Error::Supervisor)?;
                command.stdout(output.try_clone().map_err(Error::Supervisor)?).stderr(output);
                self.processes.start(role, command).map_err(Error::Supervisor)
            });
        let Err(error) = started else { return None };
        warn!("cannot start {role}: {}", chain(&error));
        start.at += start.backoff.next_pause();
        Some(start.at)
    }

    fn on_ended(&mut self, Ended { role, how, .. }: &Ended<Role>) {
        let start = self.starts.entry(*role).or_default();
        if start.at.elapsed() > STABLE_TIME {
            start.backoff = Start::default().backoff;
        }
        start.at = Instant::now() + start.backoff.next_pause();
        warn!("{role} ended with {how}; restarting it");
    }

    fn on_token(&mut self, role: Role, token: Option<String>) {
        if token.is_some() && self.processes.has(role) {
            info!("the cluster does not accept the certificate of {role}, so it joins again");
            self.processes.signal(Signal::SIGTERM, |running| running == role);
        }
        let start = self.starts.entry(role).or_default();
        (start.token, start.is_asking) = (token, false);
    }

    /// The frameworks need the master to hand over, and both need ZooKeeper.
    async fn stop_all_but(&mut self, kept: &[Role]) {
        let steps: [fn(Role) -> bool; 3] =
            [Role::is_service, |role| role == Role::Master, |role| role == Role::ZooKeeper];
        for step in steps {
            let chosen = |role: Role| step(role) && !kept.contains(&role);
            if !self.processes.stop(Signal::SIGTERM, STOP_TIMEOUT, chosen).await {
                self.processes.stop(Signal::SIGKILL, STOP_TIMEOUT, chosen).await;
            }
        }
    }
}

/// Waits until a leader says whether it accepts the role's certificate. If it does not, this returns a token.
async fn token_if_needed(role: Role, states: watch::Receiver<State>) -> Option<String> {
    let (begun, mut logged) = (Instant::now(), String::new());
    loop {
        let state = states.borrow().clone();
        let asked = async {
            let mut cluster = Cluster::of(&state)?;
            if let Ok(Some(own)) = membership::credential_in(&role.directory(&state.directory))
                && cluster.accepts(own).await?
            {
                return Ok(None);
            }
            Ok::<_, Error>(Some(cluster.token_for_role(role).await?.token))
        };
        match Box::pin(asked).await.map_err(|error| chain(&error)) {
            Ok(token) => return token,
            Err(why) if begun.elapsed() > STABLE_TIME && why != logged && !state.is_paused() => {
                warn!("cannot ask a master for the certificate of {role}: {why}");
                logged = why;
            }
            Err(_) => {}
        }
        sleep(TOKEN_PAUSE.max(begun.elapsed() / 20).min(PAUSES.1)).await;
    }
}

/// A pipe whose lines go to this process's standard error, behind the role's name. JSON stays as it is, and
/// Java's stack traces are left out.
fn labelled_output(role: Role) -> io::Result<io::PipeWriter> {
    let (reader, writer) = io::pipe()?;
    let copy = move || {
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok).filter(|line| !line.starts_with(b"\tat "))
        {
            let label = if line.starts_with(b"{") { String::new() } else { format!("{role}: ") };
            // A role must not fail because nobody reads its log.
            let _ = io::stderr().write_all(&[label.as_bytes(), &line, b"\n"].concat());
        }
    };
    std::thread::Builder::new().name(role.to_string()).spawn(copy).map(|_| writer)
}
