//! A cluster of processes of this machine, from its start to its end.

use super::{
    containers,
    layout::{Layout, Plan},
    probe::Probe,
    role::Role,
    start::{log_tail, logged},
    tokens::{Tokens, credential},
};
use anyhow::{Context, Result, bail};
use cli_commands::{inspect::status::has_server, interrupts::Interrupts, usage};
use docker_connect::Socket;
use nix::sys::signal::Signal;
use proffer_client::discovery::Instances;
use proffer_framework::operator::{Operator, OperatorError};
use proffer_os::supervisor::{Ended, Processes};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the cluster may take until every agent is registered.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the master may refuse the first request. After a restore or an expiry, it answers before it has written the
/// new certificate with which this process logs in.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long agents may take to end their tasks, and the master to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(25);
/// How long killed processes may take to be gone.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to check whether the agents are registered.
const POLL: Duration = Duration::from_millis(50);
/// How long it takes until a role that died is started again.
const RESTART_WAIT: Duration = Duration::from_secs(1);

/// A cluster of processes of this machine. It must be ended with [`Cluster::end`].
#[derive(Debug)]
pub(crate) struct Cluster {
    layout: Layout,
    processes: Processes<Role>,
    tokens: Tokens,
    /// Known once the master has answered.
    id: Option<String>,
    /// Leads to the Docker front.
    socket: Option<Socket>,
}

impl Cluster {
    /// Makes the directories; nothing runs yet.
    pub(crate) async fn prepare(plan: Plan) -> Result<Self> {
        Ok(Self {
            layout: Layout::prepare(plan).await?,
            processes: Processes::new().context("cannot adopt orphaned processes")?,
            tokens: Tokens::default(),
            id: None,
            socket: None,
        })
    }

    /// Where its parts are.
    pub(crate) fn layout(&self) -> &Layout {
        &self.layout
    }

    /// The value for `DOCKER_HOST`. None: the cluster has no Docker front.
    pub(crate) fn docker_host(&self) -> Option<String> {
        self.socket.as_ref().map(Socket::host)
    }

    /// Starts all processes and waits until all agents are registered, services can run and clients find both frameworks.
    pub(crate) async fn start(&mut self) -> Result<()> {
        let is_first = |role: &Role| matches!(role, Role::ZooKeeper(_) | Role::Master(0));
        let (first, others): (Vec<Role>, Vec<Role>) = self.layout.roles().into_iter().partition(is_first);
        let deadline = Instant::now() + START_TIMEOUT;
        first.into_iter().try_for_each(|role| self.start_role(role))?;
        self.tokens = self.create_tokens(deadline).await?;
        others.into_iter().try_for_each(|role| self.start_role(role))?;
        self.wait_until_complete(deadline).await?;
        if let Some(address) = self.layout.docker.as_ref().filter(|_| self.processes.has(Role::Docker)) {
            let front = Instances::at(vec![address.parse().map_err(usage)?]);
            let opened = Socket::within(Some(&self.layout.directory), front, false).await;
            self.socket =
                opened.inspect_err(|error| eprintln!("proffer: continuing without DOCKER_HOST: {error:#}")).ok();
        }
        Ok(())
    }

    async fn create_tokens(&mut self, deadline: Instant) -> Result<Tokens> {
        let mut first_refusal = None;
        let mut is_worth_retrying = |error: &OperatorError| match error.is_passing() {
            true => Instant::now() < deadline,
            false => first_refusal.get_or_insert_with(Instant::now).elapsed() < CERTIFICATE_TIMEOUT,
        };
        loop {
            let create = async {
                sleep(POLL).await;
                Tokens::create(&self.layout).await
            };
            let ended = tokio::select! {
                ended = self.processes.ended() => ended,
                created = Box::pin(create) => match created {
                    Err(error) if is_worth_retrying(&error) => continue,
                    created => {
                        let words = || format!("the master's last output: {}", self.log_tail(Role::Master(0)));
                        return created.with_context(words);
                    }
                },
            };
            self.on_early_exit(&ended)?;
        }
    }

    async fn wait_until_complete(&mut self, deadline: Instant) -> Result<()> {
        let agents = self.layout.agents().len();
        let mut operator = Operator::new(self.layout.address.clone()).with_credential(credential(&self.layout));
        let marathon = Probe::new(&self.layout, &self.layout.marathon, "/v2/info")?;
        let batch = Probe::new(&self.layout, &self.layout.batch, "/health")?;
        loop {
            tokio::select! {
                ended = self.processes.ended() => self.on_early_exit(&ended)?,
                () = sleep(POLL) => {}
            }
            let cluster = operator.cluster().await.ok();
            let registered = cluster.as_ref().map_or(0, |cluster| cluster.agents_connected) as usize;
            self.id = cluster.map(|cluster| cluster.cluster_id).or(self.id.take());
            // marathon-lite has an id once it is subscribed.
            let (problem, role) = if registered < agents {
                (format!("only {registered} of {agents} agents registered in time"), Role::Master(0))
            } else if !marathon.ask().await.is_some_and(|info| info.json()["frameworkId"].is_string())
                || !is_listed(&mut operator, "marathon").await
            {
                ("marathon-lite did not start in time".to_owned(), Role::Marathon)
            } else if batch.ask().await.is_none() || !is_listed(&mut operator, "batch").await {
                ("the batch framework did not start in time".to_owned(), Role::Batch)
            } else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                bail!("{problem}; the last output of {role}: {}", self.log_tail(role));
            }
        }
    }

    /// A process has ended that was just started.
    fn on_early_exit(&self, ended: &Ended<Role>) -> Result<()> {
        let Ended { role, code, how } = ended;
        let words = self.log_tail(*role);
        let words = words.trim_start_matches("proffer: ");
        if role.is_extra() {
            eprintln!("proffer: continuing without {role}: {words}");
            return Ok(());
        }
        if *code == Some(i32::from(proffer_client::exit::USAGE)) {
            return Err(usage(format!("{role}: {words}")));
        }
        bail!("{role} ended with {how}: {words}")
    }

    /// Keeps the cluster up until it is to end: whatever dies is started again, unless it has ended for good.
    pub(crate) async fn run(&mut self, interrupts: &mut Interrupts) {
        loop {
            let Ended { role, code, how } = tokio::select! {
                ended = self.processes.ended() => ended,
                () = interrupts.next() => return,
            };
            let words = self.log_tail(role);
            if code == Some(i32::from(proffer_client::exit::FINAL)) {
                let words = words.trim_start_matches("proffer: ");
                eprintln!("proffer: {role} has ended and will not be restarted: {words}");
                continue;
            }
            // A killed process has had no time to give a reason.
            let words = if how == Signal::SIGKILL.as_str() { String::new() } else { format!(" ({words})") };
            eprintln!("proffer: {role} ended with {how}{words}; restarting it");
            tokio::select! {
                () = sleep(RESTART_WAIT) => {}
                () = interrupts.next() => return,
            }
            if let Err(error) = self.start_role(role) {
                eprintln!("proffer: {error:#}");
                return;
            }
        }
    }

    /// Ends everything: tasks and executors with their agents, then the master, then whatever is left, and containers
    /// when nobody is left who could start another. A further request to end makes short work of it.
    pub(crate) async fn end(&mut self, interrupts: &mut Interrupts) {
        self.socket = None;
        tokio::select! {
            () = self.stop_gracefully() => {}
            () = interrupts.next() => {}
        }
        self.processes.kill_all(KILL_TIMEOUT).await;
        // A killed proxy has left its route behind.
        haproxy_gen::remove_route(&self.layout.directory.join(Role::VipProxy.to_string()));
        containers::remove(&self.layout.directory).await;
        if let Some(id) = self.id.as_ref().filter(|_| self.layout.docker.is_some()) {
            containers::remove_pool(id, self.layout.is_temporary()).await;
        }
        if self.layout.is_temporary() {
            // A login that stays would only be tried in vain.
            let _ = proffer_client::credentials::logins::remove(&credential(&self.layout).keyring().trusted().borrow());
        }
    }

    async fn stop_gracefully(&mut self) {
        // First of all, so that they do not start anew what ends with the agents.
        self.stop_roles(KILL_TIMEOUT, |role| matches!(role, Role::Marathon | Role::Batch | Role::Docker)).await;
        if !self.stop_roles(STOP_TIMEOUT, |role| matches!(role, Role::Agent(_))).await {
            eprintln!("proffer: the agents did not stop; killing them");
        }
        self.stop_roles(KILL_TIMEOUT, |role| !matches!(role, Role::ZooKeeper(_))).await;
        self.stop_roles(KILL_TIMEOUT, |_| true).await;
    }

    /// Ends the processes that this chooses; false if some do not end in time.
    async fn stop_roles(&mut self, limit: Duration, chosen: impl Fn(Role) -> bool) -> bool {
        self.processes.stop(Signal::SIGTERM, limit, chosen).await
    }

    fn start_role(&mut self, role: Role) -> Result<()> {
        let (program, arguments) = self.layout.command(role)?;
        let mut environment = self.layout.environment(role);
        environment.extend(self.tokens.variable(role).map(|(name, token)| (name.to_owned(), token)));
        let command = logged(&role.to_string(), &self.layout.directory, &program, &arguments, &environment)?;
        self.processes.start(role, command).with_context(|| format!("cannot start {role}"))
    }

    fn log_tail(&self, role: Role) -> String {
        log_tail(&role.to_string(), &self.layout.directory)
    }
}

/// Whether clients that only know the master find this framework. It answers a moment before that.
async fn is_listed(operator: &mut Operator, role: &str) -> bool {
    has_server(operator, role).await.unwrap_or_default()
}
