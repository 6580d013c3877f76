//! The settings that every such framework has.

use clap::Args;
use coordination::Address;
use proffer_server::origin_check::HostOptions;
use std::{marker::PhantomData, net::SocketAddr, path::PathBuf, time::Duration};

/// What differs between the [`Options`] of frameworks.
pub trait Defaults: 'static {
    /// Its role, such as `batch`. This is the default of `--framework-name`, and part of the variables' names.
    const NAME: &str;
    /// The default of `--listen`.
    const LISTEN: &str;
    /// The default of `--dir`.
    const DIRECTORY: &str;
    /// The least `--zk-session-timeout` that is accepted.
    const SESSION_TIMEOUT_MIN: Duration;
}

/// How an instance runs.
#[derive(Debug, Clone, Args)]
#[group(id = "instance")]
pub struct Options<D: Defaults> {
    /// Listening address. Port 0 takes a free one.
    #[arg(long, env = variable::<D>("LISTEN"), default_value = D::LISTEN, value_name = "ADDRESS")]
    pub listen: SocketAddr,
    /// Allow unauthenticated access from other machines.
    #[arg(long)]
    pub insecure: bool,
    /// Settings for joining a secured cluster and for the audit log.
    #[command(flatten)]
    pub membership: membership::Options,
    /// The host names that browsers may use.
    #[command(flatten)]
    pub guard: HostOptions,
    /// Address to advertise to other machines. Default: the listening address. When listening on all addresses, the
    /// default is the address that this machine uses to reach ZooKeeper.
    #[arg(long, env = variable::<D>("ADVERTISE"), value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Address of any master, or several separated by commas. Proffer finds the leader through them. A ZooKeeper
    /// address also works: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    #[arg(
        long,
        env = "PROFFER_MASTER",
        hide_env_values = true,
        default_value = "127.0.0.1:5050",
        value_name = "HOST:PORT"
    )]
    pub master: String,
    /// ZooKeeper address with this framework's own path: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    /// ZooKeeper elects one of several instances and stores the framework's state.
    /// For TLS, append ?ca=FILE&cert=FILE&key=FILE. For SASL, add the parameter auth=sasl.
    #[arg(long, env = variable::<D>("ZK"), hide_env_values = true, value_name = "ADDRESS")]
    pub zk: Option<Address>,
    /// ZooKeeper session timeout. The servers may enforce a minimum and maximum.
    #[arg(
        long,
        env = variable::<D>("ZK_SESSION_TIMEOUT"),
        default_value = "10s",
        value_name = "TIME",
        value_parser = |text: &str| time_of_at_least(text, D::SESSION_TIMEOUT_MIN)
    )]
    pub zk_session_timeout: Duration,
    /// Budget of the framework's stored state. New work is refused before it is spent. ZooKeeper needs a heap of eight
    /// times the sum over all frameworks. Default: what a control machine's memory allows, else 256 with --zk, else 4096.
    #[arg(long, env = variable::<D>("STORE_MIB"), value_name = "MIB", value_parser = clap::value_parser!(u32).range(1..))]
    pub store_mib: Option<u32>,
    /// Directory for the credentials, the audit log and, without --zk, the framework's state.
    #[arg(long, env = variable::<D>("DIR"), default_value = D::DIRECTORY, value_name = "DIRECTORY")]
    pub dir: PathBuf,
    /// The framework's name.
    #[arg(long, env = variable::<D>("FRAMEWORK_NAME"), default_value = D::NAME, value_name = "NAME")]
    pub framework_name: String,
    /// TOML file with settings, named like these flags. Flags and variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    #[arg(skip)]
    defaults: PhantomData<D>,
}

impl<D: Defaults> Options<D> {
    #[must_use]
    pub fn store_bytes(&self) -> u64 {
        u64::from(self.store_mib.unwrap_or(if self.zk.is_some() { 256 } else { 4096 })) << 20
    }

    /// Whether `--zk` and `--master` name the same place.
    fn has_masters_path(&self) -> bool {
        let (Some(own), Ok(masters)) = (&self.zk, self.master.parse::<Address>()) else { return false };
        own.path() == masters.path() && own.servers().iter().any(|server| masters.servers().contains(server))
    }

    /// Checks the settings without a change.
    pub fn check(&self) -> Result<(), crate::Error> {
        if self.has_masters_path() {
            return Err(crate::Error::MastersPath);
        }
        Ok(self.membership.check(access::Kind::Service)?)
    }
}

/// The name of a framework's variable, such as `PROFFER_BATCH_LISTEN`.
fn variable<D: Defaults>(setting: &str) -> &'static str {
    // The command line lives as long as the process, and is made a few times at most.
    format!("PROFFER_{}_{setting}", D::NAME.to_uppercase()).leak()
}

/// Reads a flag's time, such as `10s`.
pub fn time_of_at_least(text: &str, least: Duration) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if time < least {
        return Err(format!("must be at least {}", humantime::format_duration(least)));
    }
    Ok(time)
}
