//! The master's flags.

use clap::Args;
use coordination::Address;
use proffer_server::origin_check::HostOptions;
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// How a master runs.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Listening address for gRPC and HTTP. Port 0 picks a free port.
    #[arg(long, env = "PROFFER_MASTER_LISTEN", default_value = "127.0.0.1:5050", value_name = "ADDRESS")]
    pub listen: SocketAddr,
    /// Allow unauthenticated access from other machines.
    #[arg(long)]
    pub insecure: bool,
    /// Require credentials even on a loopback address. Other addresses require them by default.
    #[arg(long, conflicts_with = "insecure")]
    pub secure: bool,
    /// Joining a secured cluster, certificates and the audit log.
    #[command(flatten)]
    pub membership: membership::Options,
    /// Lifetime of machine certificates. Machines renew them after half of this time.
    #[arg(long, default_value = "30days", value_name = "TIME", value_parser = lifetime)]
    pub certificate_lifetime: Duration,
    /// The host names that browsers may use.
    #[command(flatten)]
    pub guard: HostOptions,
    /// Address to advertise to other machines. Default: the listening address. If the master listens on all
    /// addresses, the default is the local address from which it reaches ZooKeeper.
    #[arg(long, env = "PROFFER_MASTER_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// ZooKeeper address: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH. ZooKeeper elects the leader and stores
    /// the registry.
    /// For TLS, append ?ca=FILE&cert=FILE&key=FILE. For SASL, add the parameter auth=sasl.
    #[arg(long, env = "PROFFER_ZK", hide_env_values = true, value_name = "ADDRESS")]
    pub zk: Option<Address>,
    /// File in which `proffer control` keeps the address of the present ZooKeeper servers.
    #[arg(long, hide = true, value_name = "FILE")]
    pub zk_file: Option<PathBuf>,
    /// Whether the control machines run those servers.
    #[arg(long, hide = true)]
    pub zk_of_control_machines: bool,
    /// ZooKeeper session timeout. The servers may enforce a minimum and maximum.
    #[arg(long, env = "PROFFER_ZK_SESSION_TIMEOUT", default_value = "10s", value_name = "TIME", value_parser = positive)]
    pub zk_session_timeout: Duration,
    /// Directory for the master's credentials and the audit log. Without --zk, it also holds the registry.
    #[arg(long, env = "PROFFER_MASTER_DIR", default_value = "proffer-master", value_name = "DIRECTORY")]
    pub dir: PathBuf,
    /// Time after which an unanswered offer expires.
    #[arg(long, env = "PROFFER_MASTER_OFFER_TIMEOUT", default_value = "30s", value_name = "TIME", value_parser = positive)]
    pub offer_timeout: Duration,
    /// Interval between pings of an agent.
    #[arg(long, env = "PROFFER_MASTER_PING_INTERVAL", default_value = "5s", value_name = "TIME", value_parser = positive)]
    pub ping_interval: Duration,
    /// Number of unanswered pings after which an agent is unreachable.
    #[arg(long, env = "PROFFER_MASTER_PING_MISSES", default_value_t = 6, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub ping_misses: u32,
    /// Time limit for agents to return to a new leader, while more than half of them are missing.
    #[arg(long, env = "PROFFER_MASTER_REREGISTRATION_TIMEOUT", default_value = "10m", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub reregistration_timeout: Duration,
    /// Time after which an unreachable agent is removed permanently, with its tasks.
    #[arg(long, env = "PROFFER_MASTER_GONE_AFTER", default_value = "14days", value_name = "TIME", value_parser = positive)]
    pub gone_after: Duration,
    /// Longest time for which room stays idle for a large task or a gang, behind tasks without a time limit.
    #[arg(long, env = "PROFFER_MASTER_KEEP_ROOM_FOR", default_value = "6h", value_name = "TIME", value_parser = positive)]
    pub keep_room_for: Duration,
    /// Minimum time between allocation rounds. With 0, rounds take at most a tenth of the time.
    #[arg(long, env = "PROFFER_MASTER_ALLOCATION_INTERVAL", default_value = "0s", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub allocation_interval: Duration,
    /// Interval between heartbeats to schedulers.
    #[arg(long, env = "PROFFER_MASTER_HEARTBEAT_INTERVAL", default_value = "15s", value_name = "TIME", value_parser = positive)]
    pub heartbeat_interval: Duration,
    /// Most MiB that the stored state of all named frameworks together may have. One owner gets at most three quarters.
    #[arg(long, env = "PROFFER_MASTER_STORE_MIB", default_value_t = 64, value_name = "MIB", value_parser = clap::value_parser!(u32).range(1..))]
    pub store_mib: u32,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}

impl Options {
    pub(crate) fn core(&self) -> master_core::Config {
        master_core::Config {
            offer_timeout: self.offer_timeout,
            ping_interval: self.ping_interval,
            ping_misses: self.ping_misses,
            reregistration_timeout: self.reregistration_timeout,
            gone_after: self.gone_after,
            keep_room_for: self.keep_room_for,
            heartbeat_interval: self.heartbeat_interval,
            store_budget: u64::from(self.store_mib) << 20,
            ..master_core::Config::default()
        }
    }
}

/// The shortest time between things that are done again and again: the core looks at its timers no more often.
const TIME_MIN: Duration = master_core::config::TICK;

/// Certificates count in seconds, and must not outlast their authority.
fn lifetime(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let is_allowed = (4..=366 * 24 * 3600).contains(&time.as_secs());
    is_allowed.then_some(time).ok_or_else(|| "must be between 4s and 1year".to_owned())
}

fn positive(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| format!("{error}; write a time such as 30s or 6h"))?;
    if time < TIME_MIN {
        return Err(format!("must be at least {}", humantime::format_duration(TIME_MIN)));
    }
    Ok(time)
}
