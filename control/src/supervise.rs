//! Keeps the roles of a control machine running.
//!
//! The machine has started once all its roles have. Until then, a role that refuses its settings or lacks its port ends
//! the whole machine, so that the operator learns of it. After any other failure, the role is restarted by itself.

use crate::{
    Cluster, Error, Options, State,
    backups::Backups,
    checks::{self, Answers},
    ensemble, reset,
    role_process::RoleProcess,
    roles::{self, Role, backup_command},
    zookeeper,
};
use control_machines::Report;
use futures::{FutureExt, StreamExt, future::LocalBoxFuture, stream::FuturesUnordered};
use nix::sys::signal::Signal;
use proffer_client::exit::{self, chain};
use proffer_os::supervisor::{Ended, Processes};
use proffer_server::{
    readiness::{self, Progress},
    shutdown::CancellationToken,
};
use proto_types::retry::Backoff;
use std::{collections::BTreeMap, convert::Infallible, fs::File, time::Duration};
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

/// Between two looks at the roles' progress, until all have joined.
const PROGRESS_POLL: Duration = Duration::from_millis(100);

/// The token with which a role joins at its next start.
#[derive(Default)]
enum Token {
    #[default]
    None,
    /// The master is being asked whether the role needs one.
    Requested,
    Granted(String),
}

impl Token {
    /// A token works only once. A request stays open.
    fn take(&mut self) -> Option<String> {
        let Self::Granted(token) = self else { return None };
        let token = std::mem::take(token);
        *self = Self::None;
        Some(token)
    }
}

/// When a role starts next, and with what.
struct Start {
    at: Instant,
    backoff: Backoff,
    token: Token,
    /// Whether it has ended or failed before. The machine's start no longer waits for it then.
    has_failed: bool,
    process: Option<RoleProcess>,
}

impl Default for Start {
    fn default() -> Self {
        let backoff = Backoff::new(PAUSES.0, PAUSES.1);
        Self { at: Instant::now(), backoff, token: Token::None, has_failed: false, process: None }
    }
}

struct Supervisor<'a> {
    options: &'a Options,
    states: watch::Receiver<State>,
    /// How the machines' ZooKeeper servers are.
    answers: watch::Receiver<Answers>,
    /// Whether all roles have started once.
    has_started: &'a mut bool,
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
    roles::check_ports(options, &state)?;
    let mut has_started = false;
    loop {
        reset::apply(&mut state).await?;
        let directory = state.directory.clone();
        let own = state.machines.members.iter().find(|member| member.key == state.key);
        let report = Report { memory_mib, ..own.and_then(|own| own.report.clone()).unwrap_or_default() };
        let states = watch::Sender::new(State { is_current: false, ..state });
        let reports = watch::Sender::new(report);
        let answers = watch::Sender::default();
        let mut supervisor = Supervisor {
            options,
            states: states.subscribe(),
            answers: answers.subscribe(),
            has_started: &mut has_started,
            begun: Instant::now(),
            processes: Processes::new().map_err(Error::Supervisor)?,
            starts: BTreeMap::new(),
            backups: Backups::new(&directory, options.backup_every),
            reports: &reports,
            tokens: FuturesUnordered::new(),
        };
        reports.send_modify(|report| supervisor.backups.describe(report));
        let ended = tokio::select! {
            _ = Box::pin(async { tokio::join!(ensemble::follow(&states, &reports), checks::run(&states, &answers, &reports)) }) => Some(Ok(())),
            Err(error) = supervisor.run() => Some(Err(error)),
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
    async fn run(&mut self) -> Result<Infallible, Error> {
        loop {
            let state = self.states.borrow_and_update().clone();
            if state.is_removed {
                return Err(Error::Removed(state.address));
            }
            let wanted = Role::wanted(self.options, &state);
            self.stop_all_but(&[&wanted[..], &[Role::Backup]].concat()).await;
            let mut times: Vec<Instant> = self.back_up_if_due(&state).into_iter().collect();
            for role in &wanted {
                times.extend(self.start_if_due(*role, &state)?);
            }
            if self.report_progress(&wanted, &state) < Progress::Joined {
                times.push(Instant::now() + PROGRESS_POLL);
            }
            let next = times.into_iter().min();
            tokio::select! {
                ended = self.processes.ended() => self.on_ended(ended).await?,
                Ok(()) = self.answers.changed() => {}
                Some((role, token)) = self.tokens.next() => self.on_token(role, token),
                Ok(()) = self.states.changed() => {}
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
        }
    }

    /// Reports the progress of the role that has come least far, and returns it.
    fn report_progress(&mut self, wanted: &[Role], state: &State) -> Progress {
        let least = wanted.iter().map(|role| self.progress_of(*role, state)).min().unwrap_or(Progress::Joined);
        readiness::set_joined(least == Progress::Joined);
        if least >= Progress::Started {
            *self.has_started = true;
            readiness::set_started();
        }
        least
    }

    fn progress_of(&mut self, role: Role, state: &State) -> Progress {
        let start = self.starts.entry(role).or_default();
        let reported = match &mut start.process {
            // A role without a certificate needs a leader before it can run.
            None if matches!(start.token, Token::Requested) => Progress::Started,
            None => Progress::Starting,
            Some(process) if role != Role::ZooKeeper => process.progress(),
            Some(_) if self.answers.borrow().get(&state.address).is_some_and(Result::is_ok) => Progress::Joined,
            Some(_) if *self.has_started || zookeeper::listens() => Progress::Started,
            Some(_) => Progress::Starting,
        };
        if start.has_failed { reported.max(Progress::Started) } else { reported }
    }

    /// Returns when to try again, if the role waits for a time.
    fn start_if_due(&mut self, role: Role, state: &State) -> Result<Option<Instant>, Error> {
        let start = self.starts.entry(role).or_default();
        if self.processes.has(role) {
            return Ok(None);
        }
        start.process = None;
        let settled = self.begun + FIRST_READ_TIMEOUT;
        if role.has_state() && !state.is_current && settled > Instant::now() {
            return Ok(Some(settled));
        }
        if start.at > Instant::now() {
            return Ok(Some(start.at));
        }
        if role.is_service() && !matches!(start.token, Token::Granted(_)) {
            if matches!(start.token, Token::None) {
                start.token = Token::Requested;
                self.tokens
                    .push(token_if_needed(role, self.states.clone()).map(move |token| (role, token)).boxed_local());
            }
            // With a certificate, it does not wait for a leader.
            if !matches!(membership::credential_in(&role.directory(&state.directory)), Ok(Some(_))) {
                return Ok(None);
            }
        }
        start.at = Instant::now();
        let command = role.command(self.options.config_dir.as_deref(), state, start.token.take());
        let spawn = |command| RoleProcess::start(&mut self.processes, role, command).map_err(Error::Supervisor);
        match command.and_then(spawn) {
            Ok(process) => {
                start.process = Some(process);
                Ok(None)
            }
            Err(error @ Error::Usage(_)) if !*self.has_started => Err(error),
            Err(error) => {
                start.has_failed = true;
                warn!("cannot start {role}: {}", chain(&error));
                start.at += start.backoff.next_pause();
                Ok(Some(start.at))
            }
        }
    }

    /// Returns when the next backup is due, unless one is being made.
    fn back_up_if_due(&mut self, state: &State) -> Option<Instant> {
        let due = self.backups.due_at().filter(|_| !state.is_paused() && !self.processes.has(Role::Backup))?;
        if due > Instant::now() {
            return Some(due);
        }
        let started = self.backups.prepare().and_then(|file| {
            let command = backup_command(self.options.config_dir.as_deref(), state, &file);
            let started = command.and_then(|command| RoleProcess::start(&mut self.processes, Role::Backup, command));
            started.map(drop).map_err(|error| format!("The backup cannot start: {error}"))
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

    async fn on_ended(&mut self, Ended { role, how, code }: Ended<Role>) -> Result<(), Error> {
        if role == Role::Backup {
            self.on_backup_ended((code != Some(0)).then(|| format!("The last attempt has ended with {how}")));
            return Ok(());
        }
        let start = self.starts.entry(role).or_default();
        start.has_failed = true;
        if let Some(mut process) = start.process.take()
            && !*self.has_started
            && code == Some(exit::USAGE.into())
            && process.progress() == Progress::Starting
        {
            return Err(Error::RoleFailed { role, how, last_line: process.last_line().await });
        }
        if start.at.elapsed() > STABLE_TIME {
            start.backoff = Start::default().backoff;
        }
        start.at = Instant::now() + start.backoff.next_pause();
        warn!("{role} ended with {how}; restarting it");
        Ok(())
    }

    fn on_token(&mut self, role: Role, token: Option<String>) {
        if token.is_some() && self.processes.has(role) {
            info!("the cluster does not accept the certificate of {role}, so it joins again");
            self.processes.signal(Signal::SIGTERM, |running| running == role);
        }
        self.starts.entry(role).or_default().token = token.map_or(Token::None, Token::Granted);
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
    let begun = Instant::now();
    let mut logged = String::new();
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
