//! The processes of a control machine, and the commands that start them.

use crate::{Error, Options, State, address::any_address, state::VOTERS, zookeeper};
use control_machines::PORTS;
use coordination::IdFile;
use std::{
    fmt, fs, io,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process::Command,
};

/// How long instances behind a load balancer may finish their requests, in a new cluster.
pub const DRAIN: &str = "30s";

/// The setting with the ports on which the load balancer serves no app.
const EXCLUDED_PORTS: &str = "excluded-ports";

/// The batch framework's store gets the memory divided by this. ZooKeeper holds up to three copies of a store, and as
/// much again in its latest writes.
const MEMORY_PER_STORE: u64 = 32;

/// A larger store would make a failover take minutes.
const STORE_MIB_MAX: u64 = 512;

/// A process on a control machine. `proffer up` and `proffer setup` use the same names, directories and ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    ZooKeeper,
    Master,
    Marathon,
    Batch,
    Docker,
    LoadBalancer,
    /// It runs from time to time.
    Backup,
}

/// The role's subcommand.
impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ZooKeeper => "zookeeper",
            Self::Master => "master",
            Self::Marathon => "marathon",
            Self::Batch => "batch",
            Self::Docker => "docker",
            Self::LoadBalancer => "haproxy-gen",
            Self::Backup => "backup",
        })
    }
}

impl Role {
    pub(crate) const WITH_STATE: [Self; 4] = [Self::Master, Self::Marathon, Self::Batch, Self::Docker];

    /// The roles with a directory of their own.
    pub const WITH_DIRECTORY: [Self; 6] =
        [Self::ZooKeeper, Self::Master, Self::Marathon, Self::Batch, Self::Docker, Self::LoadBalancer];

    /// The roles that should run now.
    pub(crate) fn wanted(options: &Options, state: &State) -> Vec<Self> {
        let with_state = Self::WITH_STATE.into_iter().filter(|_| !state.is_paused());
        let zookeeper = state.runs_zookeeper().then_some(Self::ZooKeeper);
        zookeeper.into_iter().chain(with_state).chain(options.load_balancer.then_some(Self::LoadBalancer)).collect()
    }

    /// Whether it stays stopped during a pause.
    pub(crate) fn has_state(self) -> bool {
        Self::WITH_STATE.contains(&self)
    }

    /// Whether it joins the cluster with a token from this machine's master.
    pub(crate) fn is_service(self) -> bool {
        !matches!(self, Self::ZooKeeper | Self::Master)
    }

    /// The name in the role's directory and variables. These are the same as for a separate role.
    fn short_name(self) -> String {
        if self == Self::LoadBalancer { "haproxy".to_owned() } else { self.to_string() }
    }

    #[must_use]
    pub fn directory(self, below: &Path) -> PathBuf {
        below.join(self.short_name())
    }

    fn variable(self, setting: &str) -> String {
        format!("PROFFER_{}_{setting}", self.short_name()).to_uppercase().replace('-', "_")
    }

    /// `files` is the directory with the roles' settings.
    fn config(self, files: Option<&Path>) -> Option<PathBuf> {
        Some(files?.join(format!("{self}.toml"))).filter(|path| path.exists())
    }

    /// What the operator has set in a variable or in the role's file.
    fn setting(self, files: Option<&Path>, name: &str) -> Option<String> {
        let in_file = || {
            let table: toml::Table = fs::read_to_string(self.config(files)?).ok()?.parse().ok()?;
            let value = table.get(name).or_else(|| table.get(&name.replace('-', "_")))?;
            Some(words_of_setting(value).join(","))
        };
        std::env::var(self.variable(name)).ok().filter(|value| !value.is_empty()).or_else(in_file)
    }

    fn port(self, files: Option<&Path>) -> u16 {
        let given = self.setting(files, "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
        given.map_or_else(|| self.usual_port(), |listen| listen.port())
    }

    #[must_use]
    pub const fn usual_port(self) -> u16 {
        match self {
            Self::ZooKeeper => PORTS[0],
            Self::Master => 5050,
            Self::Marathon => 8080,
            Self::Batch => 8081,
            Self::Docker => 8082,
            Self::LoadBalancer => 9092,
            Self::Backup => 0,
        }
    }

    /// The variables that give a master or framework its own place in the masters' ZooKeeper.
    #[must_use]
    pub fn zookeeper_variable(self, masters: &coordination::Address) -> (String, String) {
        match self {
            Self::Master => ("PROFFER_ZK".to_owned(), masters.reveal()),
            _ => (self.variable("zk"), masters.of_framework(&self.to_string()).reveal()),
        }
    }

    /// The budget of a framework's store, or of the master's for named frameworks.
    fn store_mib(self, memory_mib: u64) -> Option<u64> {
        let place = [Self::Batch, Self::Marathon, Self::Docker, Self::Master].iter().position(|role| *role == self)?;
        // Each of these gets half as much as the one before.
        Some(((memory_mib / MEMORY_PER_STORE).min(STORE_MIB_MAX) >> place).max(1))
    }

    /// The settings that the operator may replace.
    fn defaults(self, files: Option<&Path>, state: &State) -> Vec<(&'static str, String)> {
        if self == Self::LoadBalancer {
            return balancer_defaults(state.address).into();
        }
        let own = SocketAddr::new(state.address, self.port(files)).to_string();
        let listen = SocketAddr::new(any_address(state.address), self.usual_port()).to_string();
        let mut defaults = vec![("listen", listen), ("advertise", own)];
        let store = state.machines.least_memory_mib().and_then(|memory_mib| self.store_mib(memory_mib));
        defaults.extend(store.map(|mib| ("store-mib", mib.to_string())));
        // marathon-lite stores this, so it is only given once.
        let has_run = IdFile::of_framework(&self.directory(&state.directory)).path().exists();
        defaults.extend((self == Self::Marathon && state.is_first && !has_run).then(|| ("drain", DRAIN.to_owned())));
        defaults
    }

    /// Passwords and tokens are in its environment, because other users of the machine can read arguments.
    pub(crate) fn command(self, files: Option<&Path>, state: &State, token: Option<String>) -> Result<Command, Error> {
        if self == Self::ZooKeeper {
            return zookeeper::command(state);
        }
        let mut command = Command::new(proffer_os::program::own().map_err(Error::Supervisor)?);
        command.arg(self.to_string()).arg("--dir").arg(self.directory(&state.directory));
        command.args(self.config(files).into_iter().flat_map(|path| ["--config".into(), path]));
        let defaults = self.defaults(files, state).into_iter().filter(|(name, _)| self.setting(files, name).is_none());
        command.envs(defaults.map(|(name, value)| (self.variable(name), value)));
        command.envs(token.map(|token| (self.variable("join"), token)));
        command.env("PROFFER_MASTER", SocketAddr::new(state.address, Self::Master.port(files)).to_string());
        if self == Self::LoadBalancer {
            command.env(self.variable(EXCLUDED_PORTS), excluded_ports(files, state));
        } else {
            command.envs([self.zookeeper_variable(&state.zookeeper())]);
        }
        if self == Self::Master {
            command.arg("--secure").arg("--zk-file").arg(state.directory.join(VOTERS));
            command.args(state.runs_zookeeper().then_some("--zk-of-control-machines"));
        }
        Ok(command)
    }
}

/// The accounting is left out, because it grows without limit, and each control machine has a copy.
pub(crate) fn backup_command(files: Option<&Path>, state: &State, file: &Path) -> io::Result<Command> {
    let mut command = Command::new(proffer_os::program::own()?);
    command
        .args(["backup", "create", "--without-accounting", "--as-master"])
        .arg(Role::Master.directory(&state.directory));
    command.arg(file).env("PROFFER_MASTER", SocketAddr::new(state.address, Role::Master.port(files)).to_string());
    Ok(command)
}

/// The operator's excluded ports, and those of the other roles. An app's service port must not take one of these while
/// its role restarts.
fn excluded_ports(files: Option<&Path>, state: &State) -> String {
    let listener = |(role, port): (Role, u16)| role.setting(files, "listen").unwrap_or_else(|| port.to_string());
    let own = server_ports(files, state.runs_zookeeper()).into_iter().map(listener);
    let given = Role::LoadBalancer.setting(files, EXCLUDED_PORTS).filter(|given| !given.is_empty());
    given.into_iter().chain(own).collect::<Vec<_>>().join(",")
}

/// The items of a setting that is a list, a text with commas, or one value.
#[must_use]
pub fn words_of_setting(value: &toml::Value) -> Vec<String> {
    match value {
        toml::Value::Array(items) => items.iter().flat_map(words_of_setting).collect(),
        toml::Value::String(text) => {
            text.split(',').map(str::trim).filter(|word| !word.is_empty()).map(String::from).collect()
        }
        other => vec![other.to_string()],
    }
}

/// The settings with which the load balancer at this address works beside others.
#[must_use]
pub fn balancer_defaults(address: IpAddr) -> [(&'static str, String); 3] {
    let listen = SocketAddr::new(address, Role::LoadBalancer.usual_port()).to_string();
    [("listen", listen), ("balancers", "auto".to_owned()), ("balancer", address.to_string().replace(':', "-"))]
}

/// The TCP ports that the roles need, each with the role's name.
#[must_use]
pub fn ports(options: &Options, runs_zookeeper: bool) -> Vec<(String, u16)> {
    let files = options.config_dir.as_deref();
    let ports = server_ports(files, runs_zookeeper).into_iter().map(|(role, port)| (role.to_string(), port));
    ports.chain(balancer_ports(files).into_iter().filter(|_| options.load_balancer)).collect()
}

/// Fails if another program has a port of ZooKeeper, the master or a framework. It is better to start none of them than
/// to start and stop the others at each attempt.
pub(crate) fn check_ports(options: &Options, state: &State) -> Result<(), Error> {
    let files = options.config_dir.as_deref();
    for (role, port) in server_ports(files, state.runs_zookeeper()) {
        let given = role.setting(files, "listen").and_then(|listen| listen.parse().ok());
        if proffer_server::listen::is_taken(given.unwrap_or(SocketAddr::new(any_address(state.address), port))) {
            return Err(Error::Usage(format!(
                "port {port} of {role} is in use; stop the program that `ss -ltnp sport = :{port}` shows"
            )));
        }
    }
    Ok(())
}

/// The ports of all roles but the load balancer.
fn server_ports(files: Option<&Path>, runs_zookeeper: bool) -> Vec<(Role, u16)> {
    let mut ports: Vec<(Role, u16)> = Role::WITH_STATE.map(|role| (role, role.port(files))).into();
    ports.extend(PORTS.into_iter().filter(|_| runs_zookeeper).map(|port| (Role::ZooKeeper, port)));
    ports
}

/// The same for a load balancer alone.
#[must_use]
pub fn balancer_ports(files: Option<&Path>) -> Vec<(String, u16)> {
    let own = Some(Role::LoadBalancer.port(files)).filter(|port| *port > 0);
    haproxy_ports(files).into_iter().chain(own).map(|port| (Role::LoadBalancer.to_string(), port)).collect()
}

/// The ports on which the roles listen at all addresses.
#[must_use]
pub fn ports_on_all_addresses(options: &Options, runs_zookeeper: bool) -> Vec<u16> {
    let files = options.config_dir.as_deref();
    let is_on_all = |role: &Role| {
        let given = role.setting(files, "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
        given.is_none_or(|listen| listen.ip().is_unspecified())
    };
    let mut ports: Vec<u16> = Role::WITH_STATE.into_iter().filter(is_on_all).map(|role| role.port(files)).collect();
    ports.extend(PORTS.into_iter().filter(|_| runs_zookeeper));
    ports.extend(balancer_ports_on_all_addresses(files).into_iter().filter(|_| options.load_balancer));
    ports
}

/// The same for a load balancer alone.
#[must_use]
pub fn balancer_ports_on_all_addresses(files: Option<&Path>) -> Vec<u16> {
    let given = Role::LoadBalancer.setting(files, "bind").and_then(|bind| bind.parse::<IpAddr>().ok());
    if given.is_none_or(|bind| bind.is_unspecified()) { haproxy_ports(files) } else { Vec::new() }
}

fn haproxy_ports(files: Option<&Path>) -> Vec<u16> {
    let given = |name| Role::LoadBalancer.setting(files, name).and_then(|port| port.parse().ok());
    let usual = [("http-port", 80), ("https-port", 443), ("appid-port", 9091)];
    usual.into_iter().map(|(name, usual)| given(name).unwrap_or(usual)).filter(|port| *port > 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_balancer_leaves_the_ports_of_the_other_roles_and_of_the_operator() {
        let directory = tempfile::tempdir().unwrap();
        let state =
            State::new(directory.path(), [10, 0, 0, 5].into(), "zk://zk1:2181/proffer".parse().unwrap()).unwrap();
        fs::write(directory.path().join("batch.toml"), "listen = '10.0.0.5:9000'").unwrap();
        for written in ["[22, 53]", "'22,53'", "['22', '53']"] {
            fs::write(directory.path().join("haproxy-gen.toml"), format!("excluded_ports = {written}")).unwrap();
            assert_eq!(excluded_ports(Some(directory.path()), &state), "22,53,5050,8080,10.0.0.5:9000,8082");
        }
    }
}
