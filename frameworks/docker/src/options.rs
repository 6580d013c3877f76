//! What an operator may set.

use clap::{Args, ValueEnum};
use docker_front_core::{Amounts, Config, Publish};
use framework_durable::{Defaults, StoredFlags};
use proffer_framework::placement::Strategy;
use proto_types::{ExecutorId, Scalar, release::VERSION, task::Command};
use std::time::Duration;

/// Docker's Python clients give up after 60 s, and copying an image takes time too.
const WAIT_MAX: Duration = Duration::from_secs(40);

/// How the Docker front runs.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The settings that every framework with stored state has.
    #[command(flatten)]
    pub instance: framework_durable::Options<DockerDefaults>,
    #[command(flatten)]
    pub settings: StoredFlags<Settings>,
}

/// What is equal on all instances.
#[derive(Debug, Clone, Args)]
pub struct Settings {
    /// Role of all containers.
    #[arg(long, default_value = "*", value_name = "ROLE")]
    pub role: String,
    /// How to choose among the agents that fit a container: spread, binpack or random.
    #[arg(long, default_value = "spread", value_name = "STRATEGY")]
    pub strategy: Strategy,
    /// CPUs that a container claims unless its owner sets an amount.
    #[arg(long, default_value = "0.1", value_name = "CPUS", value_parser = cpus)]
    pub default_cpus: Scalar,
    /// Memory in MiB that a container claims unless its owner sets an amount. --mem-limit says whether it may use more.
    #[arg(long, default_value_t = 256, value_name = "MIB", value_parser = clap::value_parser!(u32).range(6..))]
    pub default_mem: u32,
    /// What limits the memory of new containers of users without the permission privileged.
    #[arg(long, value_enum, default_value_t = MemLimit::Owner, value_name = "RULE")]
    pub mem_limit: MemLimit,
    /// How long a request waits for room in a full cluster. At most 40s, because clients give up after a minute.
    #[arg(long, default_value = "20s", value_name = "TIME", value_parser = wait)]
    pub wait: Duration,
    /// How long a container that was never started keeps its resources.
    #[arg(long, default_value = "10min", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub created_for: Duration,
    /// How long a container that its engine has started may run without room on its agent. Then the front stops it.
    /// Containers with GPUs get at most a minute.
    #[arg(long, default_value = "5min", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub adopt_within: Duration,
    /// Remove containers without a restart policy at this age, even if they run. Default: never.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub max_age: Option<Duration>,
    /// Where clients reach published ports: front (at this server's address and the agent's) or agents (only at the
    /// agent's, so that each agent can use the same port).
    #[arg(long, default_value = "front", value_name = "PLACE")]
    pub publish: Publish,
    /// How lists name containers.
    #[arg(long, value_enum, default_value_t = Names::Plain, value_name = "FORM")]
    pub names: Names,
    /// Unix user of the node executors. This user must be able to open the socket of each agent's engine.
    #[arg(long, default_value = "root", value_name = "USER")]
    pub executor_user: String,
    /// How long tasks keep running while the framework is down.
    #[arg(long, env = "PROFFER_DOCKER_FAILOVER_TIMEOUT", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub failover_timeout: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Names {
    /// Only the container's name.
    Plain,
    /// AGENT/NAME, as in classic Docker Swarm.
    Agent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum MemLimit {
    /// Only the owner's --memory, as on a single engine.
    Owner,
    /// The memory that the container claims, as for other tasks.
    Claim,
}

#[derive(Debug, Clone)]
pub struct DockerDefaults;

impl Defaults for DockerDefaults {
    const NAME: &str = "docker";
    const LISTEN: &str = "127.0.0.1:8082";
    const DIRECTORY: &str = "proffer-docker";
    const SESSION_TIMEOUT_MIN: Duration = Duration::ZERO;
}

impl Settings {
    /// What the core of a new term is told.
    pub(crate) fn core(&self) -> Config {
        let command = Command {
            value: r#"exec "$PROFFER_PROGRAM" docker-node"#.to_owned(),
            shell: true,
            user: Some(self.executor_user.clone()),
            ..Command::default()
        };
        let seed = hex::encode(proffer_client::secrets::random::<32>());
        Config {
            strategy: self.strategy,
            defaults: Amounts { millicpus: self.default_cpus.milli(), mem: self.default_mem.into(), gpus: 0 },
            wait: self.wait,
            created_for: self.created_for,
            adopt_within: self.adopt_within,
            max_age: self.max_age,
            publish: self.publish,
            ..Config::new(executor_id(&self.executor_user), command, seed)
        }
    }
}

/// Raise this when the node executor's definition or its tunnel changes within one version.
const EXECUTOR_REVISION: u32 = 3;

/// The master refuses another definition under the id of a running executor, so the id depends on the user too.
fn executor_id(user: &str) -> ExecutorId {
    let suffix = if user == "root" { String::new() } else { format!("-{}", &proffer_client::secrets::hash(user)[..8]) };
    ExecutorId::new(format!("docker-node-{VERSION}-r{EXECUTOR_REVISION}{suffix}"))
        .expect("a version and a hash are a valid id")
}

fn cpus(text: &str) -> Result<Scalar, String> {
    let cpus = text.parse().ok().filter(|cpus| *cpus > Scalar::ZERO);
    cpus.ok_or_else(|| "write a number of at least 0.001, such as 0.5".to_owned())
}

fn wait(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text).map_err(|error| error.to_string())? {
        time if time > WAIT_MAX => Err(format!("must be at most {}", humantime::format_duration(WAIT_MAX))),
        time => Ok(time),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn parse(flags: &str) -> Result<Config, String> {
        let line = Line::try_parse_from(["docker"].into_iter().chain(flags.split_whitespace()));
        line.map(|line| line.options.settings.own().core()).map_err(|error| error.to_string())
    }

    #[test]
    fn the_executor_has_another_id_than_the_one_that_held_memory() {
        assert_ne!(executor_id("root").as_str(), "docker-node-0.4.0");
    }

    #[test]
    fn the_flags_reach_the_core() {
        let config = parse("--strategy binpack --default-cpus 0.25 --default-mem 64 --executor-user 1000").unwrap();
        assert_eq!(
            (config.strategy, config.defaults),
            (Strategy::Binpack, Amounts { millicpus: 250, mem: 64, gpus: 0 })
        );
        assert_ne!(config.executor_id, parse("").unwrap().executor_id);
    }

    #[test]
    fn a_wrong_value_names_its_flag() {
        for flags in ["--default-cpus 0", "--default-mem 1", "--wait 2min", "--strategy best", "--publish all"] {
            assert!(parse(flags).unwrap_err().contains(flags.split(' ').next().unwrap()), "{flags}");
        }
    }
}
