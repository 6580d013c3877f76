//! From options to a running agent, and to its end.

mod configuration;
mod error;

pub use configuration::check;
pub use error::AgentError;

use crate::{
    clock::Clock,
    completed_tasks::CompletedTasks,
    conditions::{self, address::PublishedName},
    driver::terms::Terms,
    event::Event,
    executors::{
        ClusterVariables, ExecutorCgroups, ExecutorLimits, Scope, executor_environment,
        server::ExecutorServer,
        socket::Socket,
        supervisor::{Launcher, Supervisor},
    },
    gc::{
        containers::{self, Owners},
        images::Images,
        sandboxes::{self, Policy},
    },
    http::{self, console},
    link::{Connector, data::DataStreams, gone::Gone, join::Joining},
    machine_files,
    network::{self, Network},
    options::Options,
    read_model::Model,
    resources::{cores::Claim, cpu_shares, detect, gpus::Gpus, missing_limits},
    usage::{Sources, Usages},
    volume_transfers::{Locks, VolumeTransfers},
    work_directory::WorkDirectory,
};
use agent_core::Config;
use agent_executor::{
    docker::{Engine, Settings},
    host::procfs,
    isolation::Isolation,
    scripts::Scripts,
};
use configuration::{claim_cores, config};
use futures::future::BoxFuture;
use membership::Member;
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use std::{net::SocketAddr, time::Duration};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
};
use tracing::{info, warn};

/// Events that may wait for the driver. Whoever brings more waits: links and executors are read no faster than that.
const EVENTS_MAX: usize = 4096;

/// The limit of open files, as in the packaged unit. Executors need a few for each task. Tasks inherit it, and some programs
/// are slow with a much higher one.
const OPEN_FILES: u64 = 131_072;

/// How long tasks and executors get to end when the agent is to stop them too, beyond their grace.
const END_ALL_TIMEOUT: Duration = Duration::from_secs(15);

/// How long it may take to write down which tasks ended last.
const COLLECTOR_STOP_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Running {
    pub address: SocketAddr,
    pub model: Model,
    events: mpsc::Sender<Event>,
    driver: JoinHandle<()>,
    /// Removes sandboxes and remembers tasks that are over.
    collector: JoinHandle<()>,
    stop: CancellationToken,
    stop_tasks: bool,
    grace: Duration,
    member: Member,
    _cores: Claim,
    gone: Gone,
    _socket: Socket,
    _scope: Option<Scope>,
    directory: WorkDirectory,
}

/// Runs an agent until it is asked to stop.
///
/// The future is boxed, so that this crate compiles it. The binary's crate is optimised for size instead of speed.
pub fn run(options: Options, shutdown: CancellationToken) -> BoxFuture<'static, Result<(), AgentError>> {
    Box::pin(run_until_shutdown(options, shutdown))
}

async fn run_until_shutdown(options: Options, shutdown: CancellationToken) -> Result<(), AgentError> {
    agent_executor::host::umask::set_default();
    proffer_os::rlimits::raise_open_files_to(OPEN_FILES);
    let Some(prepared) = shutdown.run_until_cancelled(prepare(&options)).await else { return Ok(()) };
    let (directory, joining) = prepared?;
    let running = Box::pin(begin(options, directory, joining)).await?;
    proffer_server::readiness::set_started();
    let ended = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        error = running.marked_gone() => Err(error),
    };
    running.stop().await;
    ended
}

pub async fn start(options: Options) -> Result<Running, AgentError> {
    let (directory, joining) = prepare(&options).await?;
    Box::pin(begin(options, directory, joining)).await
}

/// The part of a start that may wait for a master, and can be given up at any point.
async fn prepare(options: &Options) -> Result<(WorkDirectory, Joining), AgentError> {
    check(options)?;
    let directory = WorkDirectory::take(&options.dir)?;
    let scripts =
        Scripts { prolog: options.prolog.clone(), epilog: options.epilog.clone(), timeout: options.prolog_timeout };
    let unwritten =
        |error| AgentError::Option { option: "--dir", problem: format!("cannot store the prolog's settings: {error}") };
    scripts.write(directory.layout()).map_err(unwritten)?;
    let joining = Joining::begin(options, directory.layout()).await?;
    Ok((directory, joining))
}

async fn begin(options: Options, directory: WorkDirectory, joining: Joining) -> Result<Running, AgentError> {
    let layout = directory.layout().clone();
    let member = joining.member.clone();
    // Until a certificate is there, the gate admits nobody from other machines.
    let (listener, address) =
        proffer_server::listen::tcp(options.listen, options.insecure || joining.is_member()).await?;
    let scope = Scope::hold().await;
    let isolation = Isolation::detect(options.isolation.into()).map_err(AgentError::Isolation)?;
    Scope::warn_about_restarts(isolation.hierarchy());
    let gpus = Gpus::find(&options, &isolation, &layout)?;
    let mut config = config(&options, &isolation, &gpus, address, layout.root())?;
    let engine = Engine::new(Settings { socket: Some(options.docker_socket.clone()), ..Settings::default() });
    detect::add_engine(&mut config.info.attributes, &engine).await;
    let cgroups = ExecutorCgroups::find();
    let network = Box::pin(Network::start(&options, &layout, &cgroups)).await?;
    detect::add_resolver(&mut config.info.attributes, network.as_ref().and_then(Network::routed_resolver));
    let claim = claim_cores(&options, &config.info)?;
    let capabilities = crate::task_users::prepare(&options, &layout)?;
    let config = Config { cores: claim.cores.clone(), capabilities, ..config };
    info!(
        hostname = %config.info.hostname, resources = %config.info.resources, attributes = %config.info.attributes,
        isolation = %config.info.isolation, directory = %layout.root().display(), %address, "the agent starts"
    );
    let socket = Socket::of(&layout).map_err(AgentError::Socket)?;
    // In this order, so that no built-in executor finds only the slower one.
    let executors = (socket.listen_framed()?, socket.listen()?);
    let (events, incoming) = mpsc::channel(EVENTS_MAX);
    let stop = CancellationToken::new();
    let model = Model::default();
    let policy =
        Policy { delay: options.gc_delay, headroom: options.gc_disk_headroom, interval: options.disk_watch_interval };
    let boot_id = procfs::boot_id();
    let gone = Gone::new(options.join_anew);
    let (retired, marks) = sandboxes::marks();
    let completed_tasks = CompletedTasks::open(layout.past()).reporting_to(member.clone(), layout.clone());
    let owners = Owners { layout: layout.clone(), model: model.clone(), boot_id: boot_id.clone() };
    let cluster = ClusterVariables::new(member.clone());
    let launcher = Launcher {
        layout: layout.clone(),
        socket: socket.path().to_owned(),
        program: options.executor_program.clone(),
        environment: executor_environment(&options, &isolation),
        cluster: cluster.clone(),
        boot_id: boot_id.clone(),
        resolver: network.as_ref().and_then(Network::files),
        limits: ExecutorLimits::new(
            isolation.hierarchy().cloned(),
            options.task_pids_max,
            agent_executor::host::gpus::denied_without_gpus(&layout),
        ),
        cgroups,
    };
    tokio::spawn(stop.clone().run_until_cancelled_owned(machine_files::run(layout.clone(), launcher.resolver.clone())));
    let locks = Locks::new(events.clone());
    let name = PublishedName::new(&config.info.hostname, &layout, options.config.as_deref());
    let terms = Terms {
        config,
        layout: layout.clone(),
        model: model.clone(),
        supervisor: Supervisor::start(launcher, events.clone()),
        retired,
        clock: Clock::start(),
        boot_id,
        gone: gone.clone(),
        locked_volumes: locks.subscribe(),
    };
    let volumes = VolumeTransfers::start(layout.clone(), locks);
    let first = match terms.begin(false) {
        Err(error) if !error.is_full() => return Err(error.into()),
        begun => begun,
    };
    // It looks at once, which makes room where there was none to begin.
    let collector = tokio::spawn(sandboxes::run(marks, layout.clone(), model.clone(), completed_tasks.clone(), policy));
    let (disk_sender, disk) = watch::channel(None);
    let usages = Usages::new(model.clone(), disk, options.usage_interval);
    let images = Images { engine: engine.clone(), layout: layout.clone(), model: model.clone(), policy };
    Box::pin(conditions::start(images, name, (usages.clone(), disk_sender), events.clone(), &stop)).await;
    tokio::spawn(stop.clone().run_until_cancelled_owned(terms.supervisor.limits.clone().watch(layout.clone())));
    tokio::spawn(
        stop.clone().run_until_cancelled_owned(cpu_shares::run(isolation.hierarchy().cloned(), model.clone())),
    );
    let problems = [missing_limits::problems(isolation.hierarchy()), gpus.problems()].concat();
    let (of_network, network_problems) = watch::channel(Vec::new());
    if let Some(network) = network {
        tokio::spawn(stop.clone().run_until_cancelled_owned(network.run(of_network)));
    }
    usages.start(
        Sources {
            isolation,
            engine: engine.clone(),
            layout: layout.clone(),
            disk_interval: policy.interval,
            problems,
            network_problems,
        },
        member.clone(),
        &stop,
    );
    tokio::spawn(stop.clone().run_until_cancelled_owned(containers::run(engine.clone(), owners, policy.interval)));
    let driver = tokio::spawn(terms.run(first, incoming));
    let files = DataStreams::new(layout, model.clone(), completed_tasks.clone(), member.credential(), engine, volumes);
    let connector = Connector::new(
        options.masters,
        member.clone(),
        cluster.clone(),
        options.join_anew,
        events.clone(),
        files,
        completed_tasks,
    );
    tokio::spawn(link(joining, connector, stop.clone(), gone.clone()));
    let origin_check = OriginCheck::new(&options.host_options);
    ExecutorServer::new(events.clone(), cluster).spawn(executors, origin_check.clone(), &stop);
    let origin_check = origin_check.with_gate(member.gate(http::routes(), format!("agent {address}")));
    let router =
        http::router(model.clone(), usages.clone()).merge(console::router(model.clone(), usages, member.clone()));
    tokio::spawn(proffer_server::serve::serve(
        listener,
        origin_check.with_error_pages(web_console::error_pages),
        router,
        stop.clone(),
    ));
    Ok(Running {
        address,
        model,
        events,
        driver,
        collector,
        stop,
        stop_tasks: options.stop_tasks,
        grace: options.kill_grace,
        member,
        _cores: claim,
        gone,
        _socket: socket,
        _scope: scope,
        directory,
    })
}

impl Running {
    /// Stops the agent. Tasks and executors run on, unless the options say otherwise.
    pub async fn stop(self) {
        if self.stop_tasks {
            let limit = END_ALL_TIMEOUT + self.grace;
            if tokio::time::timeout(limit, self.end_all()).await.is_err() {
                warn!("tasks or executors did not end within {limit:?}");
            }
        }
        let (done, written) = oneshot::channel();
        if self.events.send(Event::Stop(done)).await.is_ok() {
            let _ = written.await;
        }
        self.stop.cancel();
        let _ = self.driver.await;
        if self.stop_tasks || self.gone.is_set() {
            network::stop(self.directory.layout()).await;
        }
        // It ends once it has written down all that ended.
        let _ = tokio::time::timeout(COLLECTOR_STOP_TIMEOUT, self.collector).await;
        self.member.flush().await;
    }

    /// Waits until an operator has given the agent up and nothing of it runs any more, however long its tasks take.
    pub async fn marked_gone(&self) -> AgentError {
        let why = self.gone.wait().await;
        info!("{why}; the agent stops its tasks and then exits");
        self.end_all().await;
        AgentError::Gone { why, directory: self.directory.layout().root().to_owned() }
    }

    /// Returns when all tasks and executors have ended, or there is no driver any more.
    async fn end_all(&self) {
        loop {
            let (done, ended) = oneshot::channel();
            // A term that ends because its journal cannot be written forgets who waits; the next one is asked again.
            if self.events.send(Event::EndAll(done)).await.is_err() || ended.await.is_ok() {
                return;
            }
        }
    }
}

/// Keeps the link to the masters until the agent stops or an operator gives it up.
async fn link(joining: Joining, connector: Connector, stop: CancellationToken, gone: Gone) {
    let linking = async {
        joining.finish(&stop).await;
        connector.run().await;
    };
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        _ = gone.wait() => {}
        () = linking => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::LinkHandle;
    use agent_core::{Input, LinkId};
    use clap::Parser;
    use proto_types::{
        Epoch,
        link::{RefusedReason, ToAgent},
    };

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    #[harness::test]
    async fn a_gone_agent_does_not_register_on_a_link_that_opens_right_after_the_refusal() {
        let directory = harness::directory("files").unwrap();
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let mut options = Line::parse_from(["agent", "--listen", "127.0.0.1:0"]).options;
        options.dir = directory.path().to_owned();
        options.masters = coordination::Masters::Listed(vec![closed.local_addr().unwrap().to_string()]);
        let running = start(options).await.unwrap();
        let open = |link| {
            let (messages, sent) = mpsc::channel(8);
            let handle = LinkHandle { messages, close: oneshot::channel().0 };
            running.events.try_send(Event::LinkOpened(LinkId(link), handle)).unwrap();
            sent
        };
        let say = |message| {
            let input = Input::FromMaster { link: LinkId(1), epoch: Epoch(1), message };
            running.events.try_send(Event::Input(input)).unwrap();
        };

        // Nothing is awaited in between, so the driver takes all these events at once.
        let _first = open(1);
        say(ToAgent::Registered {
            id: "agent-1".parse().unwrap(),
            cluster: "cluster-1".parse().unwrap(),
            ping_interval: Duration::from_secs(5),
            ping_misses: 6,
            reconnect_within: Duration::ZERO,
            past_tasks_max: 0,
        });
        say(ToAgent::Refused { reason: RefusedReason::Gone, message: "it is gone".to_owned() });
        let mut second = open(2);

        assert_eq!(second.recv().await, None);
        assert_eq!(running.gone.wait().await, "it is gone");
        running.stop().await;
    }
}
