//! Keeps the roles of a control machine running. Each is restarted by itself.

use crate::{
    Cluster, Error, Options, State,
    backups::Backups,
    checks, ensemble, reset,
    roles::{Role, backup_command},
};
use control_core::Report;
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
    backups: Backups,
    reports: &'a watch::Sender<Report>,
    tokens: FuturesUnordered<LocalBoxFuture<'static, (Role, Option<String>)>>,
}

/// Runs the roles until `stop`, or until the machine is removed. HAProxy keeps serving afterwards.
pub async fn supervise(
    options: &Options,
    mut state: State,
    memory_mib: u64,
    stop: &CancellationToken,
) -> Result<(), Error> {
    let _lock = lock(&state)?;
    loop {
        reset::apply(&mut state).await?;
        let (directory, own) =
            (state.directory.clone(), state.machines.members.iter().find(|member| member.key == state.key));
        let report = Report { memory_mib, ..own.and_then(|own| own.report.clone()).unwrap_or_default() };
        let (states, reports) = (watch::Sender::new(State { is_current: false, ..state }), watch::Sender::new(report));
        let mut supervisor = Supervisor {
            options,
            states: states.subscribe(),
            begun: Instant::now(),
            processes: Processes::new().map_err(Error::Supervisor)?,
            starts: BTreeMap::new(),
            backups: Backups::new(&directory, options.backup_every),
            reports: &reports,
            tokens: FuturesUnordered::new(),
        };
        reports.send_modify(|report| supervisor.backups.describe(report));
        let ended = tokio::select! {
            _ = Box::pin(async { tokio::join!(ensemble::follow(&states, &reports), checks::run(&states, &reports)) }) => Some(Ok(())),
            removed = supervisor.run() => Some(Err(removed)),
            () = stop.cancelled() => Some(Ok(())),
            () = reset::requested(&directory) => None,
        };
        supervisor.stop_all_but(&[]).await;
        match ended {
            Some(ended) => return ended,
            None => state = states.borrow().clone(),
        }
    }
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
            self.stop_all_but(&[&wanted[..], &[Role::Backup]].concat()).await;
            let backup = self.back_up_if_due(&state);
            let next = wanted.into_iter().filter_map(|role| self.start_if_due(role, &state)).chain(backup).min();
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
        let command = role.command(self.options.config_dir.as_deref(), state, start.token.take());
        let started =
            command.and_then(|command| start_labelled(&mut self.processes, role, command).map_err(Error::Supervisor));
        let Err(error) = started else { return None };
        warn!("cannot start {role}: {}", chain(&error));
        start.at += start.backoff.next_pause();
        Some(start.at)
    }

    /// Returns when the next backup is due, unless one is being made.
    fn back_up_if_due(&mut self, state: &State) -> Option<Instant> {
        let due = self.backups.due_at().filter(|_| !state.is_paused() && !self.processes.has(Role::Backup))?;
        if due > Instant::now() {
            return Some(due);
        }
        let started = self.backups.prepare().and_then(|file| {
            let command = backup_command(self.options.config_dir.as_deref(), state, &file);
            let started = command.and_then(|command| start_labelled(&mut self.processes, Role::Backup, command));
            started.map_err(|error| format!("The backup cannot start: {error}"))
        });
        let why = started.err()?;
        warn!("{why}");
        self.on_backup_ended(Some(why));
        self.backups.due_at()
    }

    fn on_backup_ended(&mut self, failure: Option<String>) {
        self.backups.on_ended(failure);
        self.reports.send_modify(|report| self.backups.describe(report));
    }

    fn on_ended(&mut self, Ended { role, how, code }: &Ended<Role>) {
        if *role == Role::Backup {
            return self.on_backup_ended((*code != Some(0)).then(|| format!("The last attempt has ended with {how}")));
        }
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

fn start_labelled(processes: &mut Processes<Role>, role: Role, mut command: std::process::Command) -> io::Result<()> {
    let output = labelled_output(role)?;
    command.stdout(output.try_clone()?).stderr(output);
    processes.start(role, command)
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
