//! What an operator may set.

use crate::keys;
use batch_core::Config;
use clap::Args;
use coordination::Address;
use kit::guard::GuardOptions;
use membership::Member;
use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

/// How the batch framework runs.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Listening address. Port 0 takes a free one.
    #[arg(long, env = "PROFFER_BATCH_LISTEN", default_value = "127.0.0.1:8081", value_name = "ADDRESS")]
    pub listen: SocketAddr,
    /// Allow unauthenticated access from other machines.
    #[arg(long)]
    pub insecure: bool,
    /// How it joins a secured cluster.
    #[command(flatten)]
    pub membership: membership::Options,
    /// The host names that browsers may use.
    #[command(flatten)]
    pub guard: GuardOptions,
    /// Address to advertise to other machines. Default: the listening address, or this machine's address on the way to
    /// ZooKeeper if it listens on all addresses.
    #[arg(long, env = "PROFFER_BATCH_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Master address. Any master works, also several separated by commas: the leader is found through it. Or the
    /// ZooKeeper address: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    #[arg(
        long,
        env = "PROFFER_MASTER",
        hide_env_values = true,
        default_value = "127.0.0.1:5050",
        value_name = "HOST:PORT"
    )]
    pub master: String,
    /// ZooKeeper address with the batch framework's own path: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    /// ZooKeeper elects one of several instances and stores the jobs.
    #[arg(long, env = "PROFFER_BATCH_ZK", hide_env_values = true, value_name = "ADDRESS")]
    pub zk: Option<Address>,
    /// ZooKeeper session timeout. The servers may enforce a minimum and maximum.
    #[arg(long, env = "PROFFER_BATCH_ZK_SESSION_TIMEOUT", default_value = "10s", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub zk_session_timeout: Duration,
    /// Directory for the credentials, the audit log and, without --zk, the jobs' state.
    #[arg(long, env = "PROFFER_BATCH_DIR", default_value = "proffer-batch", value_name = "DIRECTORY")]
    pub dir: PathBuf,
    /// The framework's name.
    #[arg(long, env = "PROFFER_BATCH_FRAMEWORK_NAME", default_value = "batch", value_name = "NAME")]
    pub framework_name: String,
    /// Role of all jobs.
    #[arg(long, env = "PROFFER_BATCH_ROLE", default_value = "*", value_name = "ROLE")]
    pub role: String,
    /// Time that jobs keep running while the batch framework is down.
    #[arg(long, env = "PROFFER_BATCH_FAILOVER_TIMEOUT", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub failover_timeout: Duration,
    /// Time after which jobs on an unreachable agent run again elsewhere.
    #[arg(long, env = "PROFFER_BATCH_LOST_AFTER", default_value = "5min", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub lost_after: Duration,
    /// Time to remember ended jobs.
    #[arg(long, env = "PROFFER_BATCH_KEEP", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub keep: Duration,
    /// TOML file with these settings, by their names here. Flags and variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}

impl Options {
    /// What the core is told.
    pub(crate) fn core(&self, address: &str, member: &Member) -> Config {
        let drawer = member.clone();
        Config {
            lost_after: self.lost_after,
            keep: self.keep,
            key: Arc::new(move || keys::draw(&drawer)),
            derive_key: keys::deriver(member.clone()),
            address: address.to_owned(),
            ..Config::default()
        }
    }
}
