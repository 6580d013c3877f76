//! Where the parts of a cluster are, and with what each is started.

use super::{
    agent_resources::{cores, gpu_devices, shares},
    containers,
    ports::Ports,
    resolver::Resolver,
    role::Role,
    start::this_program,
    zookeeper::Ensemble,
};
use agent::network::STABLE_ADDRESSES;
use anyhow::{Context, Result};
use cli_commands::{security::login::LOGIN, usage};
use nix::unistd::Uid;
use proffer_framework::MasterAddress;
use proffer_os::temporary_directory::TemporaryDirectory;
use setup::Acme;
use std::{net::IpAddr, ops::RangeInclusive, path::PathBuf};

/// The master's port if nobody says otherwise.
const MASTER_PORT: u16 = control::Role::Master.usual_port();
/// Where marathon-lite listens if nobody says otherwise.
pub(super) const MARATHON_PORT: u16 = control::Role::Marathon.usual_port();
/// Where the batch framework listens if nobody says otherwise.
pub(super) const BATCH_PORT: u16 = control::Role::Batch.usual_port();
/// Where HAProxy and the name server listen if nobody says otherwise and nobody else does.
const HTTP_PORT: u16 = 8000;
const DNS_PORT: u16 = 8053;

/// What is started.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// How many agents.
    pub(crate) agents: u16,
    /// Where; none: in a temporary directory.
    pub(crate) directory: Option<PathBuf>,
    /// How many masters; several need a ZooKeeper.
    pub(crate) masters: u16,
    /// The first master's port, with those of the others after it; 0: free ones.
    pub(crate) port: u16,
    /// Where marathon-lite listens; 0: on a free port.
    pub(crate) marathon_port: u16,
    /// Where the batch framework listens; 0: on a free port.
    pub(crate) batch_port: u16,
    /// Where HAProxy listens for services that have names; 0: on a free port; none: on the usual one if that is free.
    pub(crate) http_port: Option<u16>,
    pub(crate) sites: Sites,
    /// Where the name server listens, likewise.
    pub(crate) dns_port: Option<u16>,
    /// The ports that the agents offer to tasks.
    pub(crate) task_ports: RangeInclusive<u16>,
    /// What elects the masters and keeps their registry; none: the directory of the only one.
    pub(crate) zookeeper: Option<ZooKeeper>,
}

/// How HAProxy serves apps by host name, besides its port for HTTP.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sites {
    pub(crate) https_port: Option<u16>,
    /// None: 127.0.0.1.
    pub(crate) bind: Option<IpAddr>,
    pub(crate) acme: Acme,
}

impl Sites {
    fn of_marathon(&self) -> Vec<String> {
        let server = self
            .acme
            .acme_server
            .iter()
            .flat_map(|url| [format!("--acme-server={url}"), "--acme-accept-terms".to_owned()]);
        let email = self.acme.acme_email.iter().map(|address| format!("--acme-email={address}"));
        server
            .chain(email)
            .chain(self.acme.acme_ca.iter().map(|path| format!("--acme-ca={}", path.display())))
            .collect()
    }

    fn of_haproxy_gen(&self) -> Vec<String> {
        let bind = self.bind.map_or_else(|| "127.0.0.1".to_owned(), |address| address.to_string());
        vec![format!("--https-port={}", self.https_port.unwrap_or(0)), format!("--bind={bind}")]
    }
}

/// Which ZooKeeper is used.
#[derive(Debug, Clone)]
pub(crate) enum ZooKeeper {
    /// One of three servers that is started too.
    Started,
    At(String),
}

/// Where the parts of a cluster are.
#[derive(Debug)]
pub(crate) struct Layout {
    /// Where they keep their state, each in a directory of its name.
    pub(crate) directory: PathBuf,
    /// Removed when this is dropped.
    temporary: Option<TemporaryDirectory>,
    /// For agents and clients.
    pub(crate) address: MasterAddress,
    /// Where masters listen.
    pub(crate) masters: Vec<String>,
    /// Where marathon-lite listens.
    pub(crate) marathon: String,
    /// Where the batch framework listens.
    pub(crate) batch: String,
    /// Where the Docker front listens; none if the agents have no engine.
    pub(crate) docker: Option<String>,
    /// Where HAProxy listens for services that have names; none if there is no HAProxy on this machine.
    pub(crate) http: Option<u16>,
    /// Where the name server listens.
    pub(crate) dns: u16,
    /// Where tasks reach the name server. None: they use the machine's.
    pub(super) resolver: Option<Resolver>,
    sites: Sites,
    ensemble: Option<Ensemble>,
    resources: Vec<String>,
    _reserved: Ports,
}

impl Layout {
    /// Makes the directories and finds ports.
    pub(super) async fn prepare(plan: Plan) -> Result<Self> {
        let mut ports = Ports::default();
        let first = |number| if plan.port == 0 { 0 } else { plan.port.saturating_add(number) };
        let masters = (0..plan.masters).map(|number| Ok(local(ports.take("--port", first(number))?)));
        let masters = masters.collect::<Result<Vec<String>>>()?;
        let marathon = local(ports.take("--marathon-port", plan.marathon_port)?);
        let batch = local(ports.take("--batch-port", plan.batch_port)?);
        let asked_http = plan.http_port.map(|port| ports.take("--http-port", port)).transpose()?;
        let asked_dns = plan.dns_port.map(|port| ports.take("--dns-port", port)).transpose()?;
        let http = match haproxy_gen::find_program().await {
            Ok(true) => Some(asked_http.map_or_else(|| ports.usual(HTTP_PORT), Ok)?),
            Ok(false) => None,
            Err(error) => {
                eprintln!("proffer: continuing without HAProxy: {}", proffer_client::exit::chain(&error));
                None
            }
        };
        if let Some(port) = plan.sites.https_port {
            http.ok_or_else(|| usage("HTTPS needs HAProxy; install it (on Debian: apt-get install haproxy)"))?;
            ports.take("--https-port", port)?;
        }
        let resolver = masters[0].rsplit(':').next().and_then(|port| Resolver::claim(port.parse().ok()?));
        let dns = asked_dns.map_or_else(|| ports.usual(DNS_PORT), Ok)?;
        let (directory, temporary) = match plan.directory {
            Some(directory) => {
                std::fs::create_dir_all(&directory)
                    .map_err(|error| usage(format!("--dir: {}: {error}", directory.display())))?;
                let directory = directory.canonicalize().context("--dir")?;
                (directory, None)
            }
            None => {
                let temporary = TemporaryDirectory::new("proffer-").context("cannot create a temporary directory")?;
                (temporary.path().canonicalize().context("cannot resolve the temporary directory")?, Some(temporary))
            }
        };
        // A cluster that once had the front would list it as down.
        let has_docker = containers::has_engine().await || directory.join(Role::Docker.to_string()).exists();
        let docker = has_docker.then(|| ports.free().map(local)).transpose()?;
        let (ensemble, address) = match plan.zookeeper {
            None => (None, masters[0].clone()),
            Some(ZooKeeper::At(address)) => (None, address),
            Some(ZooKeeper::Started) => {
                let ensemble = Ensemble::prepare(&directory, &mut ports)?;
                let address = ensemble.address();
                (Some(ensemble), address)
            }
        };
        let address = address.parse::<MasterAddress>().map_err(|error| usage(format!("--zk: {error}")))?;
        let resources = shares(plan.agents, &plan.task_ports, &directory)?;
        Ok(Self {
            directory,
            temporary,
            address,
            masters,
            marathon,
            batch,
            docker,
            http,
            dns,
            resolver,
            sites: plan.sites,
            ensemble,
            resources,
            _reserved: ports,
        })
    }

    /// Whether nothing of the cluster is kept.
    pub(super) fn is_temporary(&self) -> bool {
        self.temporary.is_some()
    }

    /// Whether clients find the master without being told where it is.
    pub(super) fn has_usual_master(&self) -> bool {
        LOGIN.master.is_empty() && self.address.as_str() == local(MASTER_PORT)
    }

    /// Whether clients find marathon-lite without being told where it is.
    pub(super) fn has_usual_marathon(&self) -> bool {
        LOGIN.marathon.is_empty() && self.marathon == local(MARATHON_PORT)
    }

    /// Whether clients find the batch framework without being told where it is.
    pub(super) fn has_usual_batch(&self) -> bool {
        LOGIN.batch.is_empty() && self.batch == local(BATCH_PORT)
    }

    /// The agents' names, hostnames and resources.
    pub(super) fn agents(&self) -> impl ExactSizeIterator<Item = (Role, String, &str)> {
        let all = self.resources.iter().enumerate();
        all.map(|(index, resources)| (Role::Agent(index), hostname(index), resources.as_str()))
    }

    /// All processes, in the order in which they are started.
    pub(super) fn roles(&self) -> Vec<Role> {
        let servers = self.ensemble.as_ref().map_or(0, Ensemble::len);
        let mut roles: Vec<Role> = (0..servers).map(Role::ZooKeeper).collect();
        roles.extend((0..self.masters.len()).map(Role::Master));
        roles.extend(self.agents().map(|(agent, ..)| agent));
        roles.extend([Role::Marathon, Role::Batch, Role::Dns]);
        roles.extend(self.docker.as_ref().map(|_| Role::Docker));
        roles.extend(self.http.iter().flat_map(|_| [Role::HaproxyGen, Role::VipProxy]));
        roles
    }

    /// The program and the arguments that start a process.
    pub(super) fn command(&self, role: Role) -> Result<(PathBuf, Vec<String>)> {
        let home_of = |role: Role| self.directory.join(role.to_string()).display().to_string();
        let home = home_of(role);
        let marathon = &self.marathon;
        let mut arguments = match role {
            Role::ZooKeeper(index) => {
                return self
                    .ensemble
                    .as_ref()
                    .map(|ensemble| ensemble.command(index))
                    .context("there is no ZooKeeper ensemble");
            }
            Role::Master(index) => {
                // All parts are on this machine, wherever ZooKeeper is.
                let own = &self.masters[index];
                words(&["master", "--listen", own, "--advertise", own, "--dir", &home])
            }
            Role::Agent(index) => {
                let hostname = hostname(index);
                let resources = &self.resources[index];
                let place = ["agent", "--listen", "127.0.0.1:0", "--dir", &home, "--hostname", &hostname];
                let gpus = gpu_devices(&self.resources, index, &agent::resources::gpus::detected());
                let gpus = gpus.map(|list| vec!["--gpu-devices".to_owned(), list]).unwrap_or_default();
                let cores = cores(self.resources.len(), index, &agent::resources::cores::detected());
                // Without root, one person tries out several users. `proffer status` warns that they are not kept apart.
                let flags = ["--resources", resources, "--cores", &cores, "--stop-tasks", "--shared-user"];
                let resolver = self.resolver.iter().map(|resolver| format!("--resolver={}", resolver.0)).collect();
                [words(&[&place[..], &flags].concat()), gpus, resolver].concat()
            }
            Role::Marathon => {
                let drain: &[&str] =
                    if self.http.is_some() { &["--drain", control::DRAIN] } else { &["--reset-setting=drain"] };
                let own = ["marathon", "--listen", marathon, "--dir", &home, "--earlier-role", "marathon"];
                [words(&[&own, drain, &["--stable-addresses", &stable_addresses()]].concat()), self.sites.of_marathon()]
                    .concat()
            }
            Role::Batch => words(&["batch", "--listen", &self.batch, "--dir", &home]),
            Role::Docker => {
                let listen = self.docker.as_deref().unwrap_or_default();
                let user = Uid::effective().to_string();
                // The engine publishes ports on this machine itself.
                words(&["docker", "--listen", listen, "--dir", &home, "--publish", "agents", "--executor-user", &user])
            }
            Role::HaproxyGen => {
                let http = self.http.unwrap_or(HTTP_PORT).to_string();
                let own = ["haproxy-gen", "--marathon", marathon, "--dir", &home, "--listen", "127.0.0.1:0"];
                let ports = ["--stats", "127.0.0.1:0", "--appid-port", "0", "--http-port", &http, "--stop-haproxy"];
                let others = words(&["--beside-agent", "--excluded-ports", &self.ports_of_servers()]);
                let proxy = words(&["--other-haproxy-dir", &home_of(Role::VipProxy)]);
                [words(&own), words(&ports), others, proxy, self.sites.of_haproxy_gen()].concat()
            }
            Role::VipProxy => {
                let own = ["haproxy-gen", "--marathon", marathon, "--dir", &home, "--listen", "127.0.0.1:0"];
                let mut flags = words(&["--stable-addresses", &stable_addresses(), "--stop-haproxy"]);
                // A proxy that cannot block an address shares the port instead, so that it still gets its connections.
                if haproxy_gen::may_add_routes() {
                    flags.extend(words(&["--other-haproxy-dir", &home_of(Role::HaproxyGen)]));
                }
                [words(&own), flags].concat()
            }
            Role::Dns => {
                let listen = local(self.dns);
                let resolver =
                    self.resolver.iter().map(|resolver| format!("--also-listen={}", resolver.socket())).collect();
                [
                    words(&["dns", "--marathon", marathon, "--listen", &listen, "--http-port", "0", "--dir", &home]),
                    resolver,
                ]
                .concat()
            }
        };
        let asks_masters = !matches!(role, Role::Master(_));
        if asks_masters && self.election().is_none() {
            arguments.extend(words(&["--master", self.address.as_str()]));
        }
        Ok((this_program()?, arguments))
    }

    /// An app's service port must not take one of these while its server restarts.
    fn ports_of_servers(&self) -> String {
        let dns = local(self.dns);
        let servers = self.masters.iter().chain([&self.marathon, &self.batch, &dns]).chain(&self.docker);
        servers.map(String::as_str).collect::<Vec<_>>().join(",")
    }

    /// The address of the election, if there is one, is in the environment: other users of the machine may read arguments,
    /// and it may hold a password.
    pub(super) fn environment(&self, role: Role) -> Vec<(String, String)> {
        let Some(election) = self.election() else { return Vec::new() };
        let own = role.with_state().zip(election.parse().ok()).map(|(role, masters)| role.zookeeper_variable(&masters));
        own.into_iter().chain([("PROFFER_MASTER".to_owned(), election.to_owned())]).collect()
    }

    fn election(&self) -> Option<&str> {
        self.address.is_elected().then(|| self.address.as_str())
    }
}

/// The range of stable addresses. One on the loopback interface needs no route, but bridge networks cannot reach it.
pub(super) fn stable_addresses() -> String {
    let usual = if haproxy_gen::may_add_routes() { STABLE_ADDRESSES.to_string() } else { "127.18.0.0/16".to_owned() };
    std::env::var("PROFFER_MARATHON_STABLE_ADDRESSES").unwrap_or(usual)
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// All of 127/8 is this machine: agents have addresses of their own, under which what runs on them is reached, as it is by
/// load balancers and health checks in a cluster of machines.
fn hostname(index: usize) -> String {
    format!("127.0.0.{}", index + 1)
}
