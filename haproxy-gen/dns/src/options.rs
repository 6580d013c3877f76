//! The flags of `proffer dns`.

use super::Forward;
use clap::Args;
use haproxy_gen::{join::JoinOptions, source::SourceOptions};
use haproxy_gen_dns_core::{DnsOptions, NameError};
use proffer_server::origin_check::HostOptions;
use serde_json::{Value, json};
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// How names are served.
#[derive(Debug, Clone, Args)]
pub struct Options {
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    /// Master addresses, separated by commas, or a zk:// address. One address is enough. Used to find marathon-lite,
    /// and for the names of agents, masters and schedulers. With --marathon, the names of apps work without a master,
    /// unless the cluster is secured.
    #[arg(
        long,
        env = "PROFFER_MASTER",
        hide_env_values = true,
        default_value = "127.0.0.1:5050",
        value_name = "HOST:PORT"
    )]
    pub(crate) master: String,
    /// Listening address for DNS over UDP and TCP. Port 0 picks a free port. Port 53 needs root or
    /// CAP_NET_BIND_SERVICE.
    #[arg(long, env = "PROFFER_DNS_LISTEN", default_value = "127.0.0.1:8053", value_name = "ADDRESS")]
    pub(crate) listen: SocketAddr,
    /// A second address for DNS, which only this machine can reach. `proffer up` gives it to its tasks.
    #[arg(long, hide = true)]
    pub(crate) also_listen: Option<SocketAddr>,
    /// Allow unauthenticated access from other machines.
    #[arg(long)]
    pub(crate) insecure: bool,
    /// Directory for credentials, the audit log, the last records and the last working name servers.
    #[arg(long, env = "PROFFER_DNS_DIR", default_value = "proffer-dns", value_name = "DIRECTORY")]
    pub(crate) dir: PathBuf,
    #[command(flatten)]
    membership: membership::Options,
    #[command(flatten)]
    pub(crate) host_options: HostOptions,
    /// Port of the web page, of metrics and of Mesos-DNS's HTTP API. Port 0 picks a free port.
    #[arg(long, env = "PROFFER_DNS_HTTP_PORT", default_value_t = 8123, value_name = "PORT")]
    pub(crate) http_port: u16,
    /// The domain of all names.
    #[arg(long, env = "PROFFER_DNS_DOMAIN", default_value = "proffer", value_name = "DOMAIN")]
    pub(crate) domain: String,
    /// Subdomain of apps, such as marathon in web.marathon.proffer.
    #[arg(long, env = "PROFFER_MARATHON_FRAMEWORK_NAME", default_value = "marathon", value_name = "NAME")]
    pub(crate) framework_name: String,
    /// TTL: how long clients may cache an answer.
    #[arg(long, env = "PROFFER_DNS_TTL", default_value = "5s", value_name = "TIME", value_parser = ttl)]
    pub(crate) ttl: Duration,
    /// Name servers for external names, separated by commas. "system" reads /etc/resolv.conf, and "none" turns
    /// forwarding off.
    #[arg(long, env = "PROFFER_DNS_FORWARD", default_value = "system", value_name = "ADDRESS")]
    pub(crate) forward: Forward,
    /// Include instances that fail their health checks.
    #[arg(long)]
    pub(crate) ignore_health: bool,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// The longest time that answers are kept: what is wrong for longer than a day is as good as wrong for ever.
const TTL_MAX: Duration = Duration::from_secs(86_400);

fn ttl(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if time > TTL_MAX || time.subsec_nanos() > 0 {
        return Err("must be whole seconds, at most 1day".to_owned());
    }
    Ok(time)
}

impl Options {
    pub(crate) fn join_options(&self) -> JoinOptions<'_> {
        JoinOptions {
            options: &self.membership,
            directory: &self.dir,
            master: Some(&self.master),
            listen: self.listen,
            host_options: &self.host_options,
            is_insecure: self.insecure,
        }
    }

    /// How long answers may be kept, in seconds.
    pub(crate) fn ttl_s(&self) -> u32 {
        u32::try_from(self.ttl.as_secs()).unwrap_or(u32::MAX)
    }

    pub(crate) fn names(&self) -> Result<DnsOptions, NameError> {
        let mut names = DnsOptions::new(&self.domain, &self.framework_name)?;
        names.healthy_only = !self.ignore_health;
        Ok(names)
    }

    /// The settings by the names that Mesos-DNS has for them. `own` and `web` are where it listens.
    pub(crate) fn shown(&self, own: SocketAddr, web: SocketAddr) -> Value {
        let resolvers = match &self.forward {
            Forward::Servers(servers) => servers.iter().map(ToString::to_string).collect(),
            Forward::System | Forward::Disabled => Vec::new(),
        };
        json!({
            "Domain": self.domain, "TTL": self.ttl_s(), "RefreshSeconds": self.source.resync.as_secs(),
            "Listener": own.ip().to_string(), "Port": own.port(), "DnsOn": true,
            "HTTPListener": web.ip().to_string(), "HttpPort": web.port(), "HttpOn": true,
            "Resolvers": resolvers, "ExternalOn": self.forward != Forward::Disabled,
            "SOAMname": format!("ns1.{}.", self.domain), "SOARname": format!("hostmaster.{}.", self.domain),
        })
    }
}
