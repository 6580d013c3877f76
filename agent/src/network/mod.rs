//! The agent's network: it keeps the process with the resolver and the proxy running, and gives the resolver to tasks.

mod process;
pub mod state;

use crate::{AgentError, Options, executors::ExecutorCgroups};
use agent_executor::{
    host::{resolver::ResolverFiles, users},
    layout::Layout,
};
use ipnet::Ipv4Net;
use process::NetworkProcess;
use proffer_proto::v1::AgentProblem;
use state::{Problem, State};
use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// The default of `--stable-addresses`, which is also marathon-lite's.
pub const STABLE_ADDRESSES: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(198, 18, 0, 0), 16);

/// Tasks name their resolver in `resolv.conf`, which has no ports.
pub const RESOLVER_PORT: u16 = 53;

/// How long a start waits for the network, so that the first tasks can use it.
const START_TIMEOUT: Duration = Duration::from_secs(15);
const START_POLL: Duration = Duration::from_millis(100);

const POLL: Duration = Duration::from_millis(500);

/// A process that does not run for this long is a problem.
const DOWN_MAX: Duration = Duration::from_secs(5);

/// Checks `--forward`, which the network process reads.
pub(crate) fn name_servers(text: &str) -> Result<String, &'static str> {
    let is_server = |one: &str| one.trim().parse::<IpAddr>().is_ok() || one.trim().parse::<SocketAddr>().is_ok();
    let is_valid = ["system", "none"].contains(&text) || text.split(',').all(is_server);
    is_valid.then(|| text.replace(' ', "")).ok_or("write IP addresses separated by commas, system or none")
}

#[derive(Debug)]
pub(crate) struct Network {
    layout: Layout,
    files: ResolverFiles,
    /// None: the operator has named the resolver.
    process: Option<NetworkProcess>,
    state: State,
    last_seen: Instant,
    /// Why processes cannot get the resolver.
    mount_fault: Option<String>,
}

impl Network {
    /// Waits until the network works or has failed. None: the agent has none.
    pub(crate) async fn start(
        options: &Options,
        layout: &Layout,
        cgroups: &ExecutorCgroups,
    ) -> Result<Option<Self>, AgentError> {
        let failed = |error| AgentError::Option {
            option: "--network",
            problem: format!("{}: {error}", layout.network().display()),
        };
        let wanted = options.resolver.or(options.network.then(|| options.stable_addresses.network()));
        if let Some(earlier) = fs::read_to_string(layout.resolver()).ok().filter(|text| text.parse().ok() != wanted) {
            tracing::warn!(
                "containers that were created with the name server {earlier} cannot look up names any more; replace them"
            );
        }
        if !options.network {
            stop(layout).await;
        }
        if !options.network && options.resolver.is_none() {
            return Ok(None);
        }
        fs::create_dir_all(layout.network()).map_err(failed)?;
        let process =
            options.network.then(|| NetworkProcess::new(options, layout.root(), layout.network(), cgroups.clone()));
        let process = process.transpose().map_err(failed)?;
        process.as_ref().map_or(Ok(()), NetworkProcess::replace_if_faulty).map_err(failed)?;
        let mut network = Self {
            layout: layout.clone(),
            files: ResolverFiles::new(layout.network()),
            state: State { resolver: options.resolver, is_ready: process.is_none(), ..State::default() },
            process,
            last_seen: Instant::now(),
            mount_fault: None,
        };
        let deadline = Instant::now() + START_TIMEOUT;
        while !network.state.is_ready && Instant::now() < deadline {
            network.look_at_process();
            sleep(START_POLL).await;
        }
        network.write_files().map_err(failed)?;
        network.mount_fault = match users::own() {
            0 => network.files.namespace().err().map(|error| error.to_string()),
            _ => Some("the agent does not run as root".to_owned()),
        };
        Ok(Some(network))
    }

    /// The resolver for containers. Those in bridge networks cannot reach a loopback address.
    pub(crate) fn routed_resolver(&self) -> Option<Ipv4Addr> {
        self.state.resolver.filter(|address| !address.is_loopback())
    }

    /// The files for the mount namespaces of executors. None: it cannot make such namespaces.
    pub(crate) fn files(&self) -> Option<ResolverFiles> {
        self.mount_fault.is_none().then(|| self.files.clone())
    }

    /// Keeps the process running, the files current and the problems known, for ever.
    pub(crate) async fn run(mut self, problems: watch::Sender<Vec<AgentProblem>>) {
        loop {
            self.look_at_process();
            if let Err(error) = self.write_files() {
                tracing::debug!(%error, "cannot update the tasks' resolv.conf");
            }
            let current = self.problems();
            for new in current.iter().filter(|problem| !problems.borrow().contains(problem)) {
                tracing::warn!("the agent {}. {}", new.state, new.reason);
            }
            problems.send_if_modified(|known| std::mem::replace(known, current) != *known);
            sleep(POLL).await;
        }
    }

    fn look_at_process(&mut self) {
        match self.process.as_mut().map(NetworkProcess::ensure) {
            Some(Ok(Some(state))) => {
                self.state = state;
                self.last_seen = Instant::now();
            }
            Some(Err(error)) => tracing::debug!(%error, "cannot start the network process"),
            Some(Ok(None)) | None => {}
        }
    }

    fn write_files(&self) -> io::Result<()> {
        self.files.write(self.state.resolver)?;
        let path = self.layout.resolver();
        let wanted = self.routed_resolver().map(|address| address.to_string());
        match wanted {
            _ if fs::read_to_string(&path).ok() == wanted => Ok(()),
            Some(address) => proffer_client::secrets::write(&path, address.as_bytes()),
            None => fs::remove_file(path),
        }
    }

    fn problems(&self) -> Vec<AgentProblem> {
        let mut problems = self.state.problems.clone();
        if let Some(process) = self.process.as_ref().filter(|_| self.last_seen.elapsed() > DOWN_MAX) {
            problems = vec![Problem {
                state: "has no network".to_owned(),
                reason: "Its resolver and proxy do not start, so its tasks cannot look up names.".to_owned(),
                command: format!("tail {}", proto_types::wording::shell_word(&process.log().display().to_string())),
            }];
        }
        problems.extend(self.mount_fault.as_ref().filter(|_| self.state.resolver.is_some()).map(|why| Problem {
            state: "cannot give its resolver to processes".to_owned(),
            reason: format!(
                "They cannot look up the cluster's names, because the agent cannot mount their /etc/resolv.conf: {why}. It \
                 needs root with CAP_SYS_ADMIN, and that file."
            ),
            command: String::new(),
        }));
        let wire = |Problem { state, reason, command }| AgentProblem { state, reason, command, affects_apps: true };
        problems.into_iter().map(wire).collect()
    }
}

/// Ends the network of this work directory, if it has one. Running processes get the machine's name servers back.
pub(crate) async fn stop(layout: &Layout) {
    if layout.network().is_dir() {
        let _ = ResolverFiles::new(layout.network()).write(None);
        let _ = fs::remove_file(layout.resolver());
        process::stop(&layout.network()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    /// A network whose process runs in this state. Nothing is started or written.
    fn network(state: State) -> Network {
        let options = Line::parse_from(["agent"]).options;
        let layout = Layout::new("/agent");
        let process = NetworkProcess::new(&options, layout.root(), layout.network(), ExecutorCgroups::default());
        let files = ResolverFiles::new(layout.network());
        let process = Some(process.unwrap());
        // In the future, so that a slow test does not make the process seem down.
        let last_seen = Instant::now() + harness::wait::WAIT_TIMEOUT;
        Network { layout, files, process, state, last_seen, mount_fault: None }
    }

    fn only_problem(network: &Network) -> AgentProblem {
        let [problem] = <[AgentProblem; 1]>::try_from(network.problems()).unwrap();
        assert!(problem.affects_apps, "{problem:?}");
        problem
    }

    #[test]
    fn the_problems_of_the_process_count_until_it_stays_down() {
        let problems = vec![Problem { state: "has no proxy".to_owned(), ..Problem::default() }];
        let mut network = network(State { problems, ..State::default() });
        assert_eq!(only_problem(&network).state, "has no proxy");
        network.last_seen = Instant::now() - (DOWN_MAX + POLL);
        let problem = only_problem(&network);
        assert_eq!([problem.state, problem.command], ["has no network", "tail /agent/network/log"]);
    }

    #[test]
    fn a_failed_mount_is_a_problem_if_there_is_a_resolver_to_give() {
        let mut network = network(State { resolver: Some(Ipv4Addr::LOCALHOST), ..State::default() });
        assert!(network.problems().is_empty() && network.files().is_some());
        network.mount_fault = Some("the agent does not run as root".to_owned());
        let problem = only_problem(&network);
        assert_eq!(problem.state, "cannot give its resolver to processes");
        assert!(problem.reason.contains("does not run as root"), "{problem:?}");
        assert!(network.files().is_none(), "executors must start without the mounts");
        network.state.resolver = None;
        assert!(network.problems().is_empty());
    }
}
