//! The flags of `proffer control`.

use access::token::Token;
use clap::Args;
use coordination::{Address, Masters};
use std::{net::IpAddr, path::PathBuf, time::Duration};

/// Where a control machine keeps its files, unless the operator names another place.
pub const DIRECTORY: &str = "/var/lib/proffer";

/// The default of `--backup-every`.
pub const BACKUP_EVERY: Duration = Duration::from_secs(6 * 3600);

/// How a control machine runs.
#[derive(Debug, Clone, Args)]
#[group(id = "machine")]
pub struct Options {
    /// Token from `proffer token create control`. It is only needed at the first start. Default: start a new cluster.
    #[arg(long, value_name = "TOKEN", hide_env_values = true, requires = "master")]
    pub join: Option<Token>,
    /// Address of any master of the cluster to join, or several separated by commas.
    #[arg(long, value_name = "HOST:PORT", hide_env_values = true, requires = "join")]
    pub master: Option<Masters>,
    /// Your own ZooKeeper for a new cluster: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH. Machines that join
    /// learn it. Default: each control machine runs a ZooKeeper server.
    #[arg(long, value_name = "ADDRESS", hide_env_values = true)]
    pub zk: Option<Address>,
    /// IP addresses of the three or five control machines of a new cluster, separated by commas, with this one
    /// first. The others use --join, and take their address from this list. Default: none are named in advance.
    #[arg(long, value_name = "IPS", value_delimiter = ',', conflicts_with_all = ["join", "zk"])]
    pub ensemble: Vec<IpAddr>,
    /// IP address at which other machines reach this one. To change it, remove the machine and add it again. Default: its address in the cluster's
    /// --ensemble, else the address from which it reaches --master, or else that of its default route.
    #[arg(long, value_name = "IP")]
    pub address: Option<IpAddr>,
    /// Also run a load balancer. It needs HAProxy.
    #[arg(long)]
    pub load_balancer: bool,
    /// Start a new cluster without its master and frameworks, for `proffer backup restore --control`.
    #[arg(long, conflicts_with = "join")]
    pub paused: bool,
    /// Time between two backups in control/backups below --dir. The last four are kept. 0 turns them off.
    #[arg(long, default_value = "6h", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub backup_every: Duration,
    /// Directory for the state. Each role gets its own directory below it.
    #[arg(long, default_value = DIRECTORY, value_name = "DIRECTORY")]
    pub dir: PathBuf,
    /// Directory with further settings of the roles, in master.toml, marathon.toml, batch.toml, docker.toml and
    /// haproxy-gen.toml. Default: none.
    #[arg(long, value_name = "DIRECTORY")]
    pub config_dir: Option<PathBuf>,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}
