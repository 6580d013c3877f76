//! The flags that marathon-lite stores with its state.

use clap::{Args, ValueEnum};
use ipnet::Ipv4Net;
use marathon_lite_core::{events::LogLimits, group::STABLE_ADDRESSES};
use reqwest::Url;
use serde_json::Value;
use std::time::Duration;

/// What is equal on all instances.
#[derive(Debug, Clone, Args)]
pub struct Settings {
    /// Default user of apps that were submitted without a credential. Default: the agent's user.
    #[arg(long, env = "PROFFER_MARATHON_USER", value_name = "USER")]
    pub user: Option<String>,
    /// First port for automatic service ports.
    #[arg(long, env = "PROFFER_MARATHON_LOCAL_PORT_MIN", default_value_t = 10_000, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    pub local_port_min: u16,
    /// Last port for automatic service ports.
    #[arg(long, env = "PROFFER_MARATHON_LOCAL_PORT_MAX", default_value_t = 20_000, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    pub local_port_max: u16,
    /// Range of the addresses for labels such as VIP_0=/db:5432. Your network must not use it. The proxies on the
    /// agents need the same range.
    #[arg(long, env = "PROFFER_MARATHON_STABLE_ADDRESSES", default_value_t = STABLE_ADDRESSES, value_name = "RANGE", value_parser = proffer_server::listen::stable_range)]
    pub stable_addresses: Ipv4Net,
    /// Default network of apps in container networks.
    #[arg(long, env = "PROFFER_MARATHON_DEFAULT_NETWORK_NAME", value_name = "NAME")]
    pub default_network_name: Option<String>,
    /// Prefix of the variables that contain an app's ports.
    #[arg(long, env = "PROFFER_MARATHON_ENV_VARS_PREFIX", value_name = "PREFIX")]
    pub env_vars_prefix: Option<String>,
    /// Maximum drain time of apps with HAPROXY_ labels. Instances keep serving until load balancers report that
    /// they are idle. The label PROFFER_DRAIN_SECONDS takes precedence. Default: no draining.
    #[arg(long, env = "PROFFER_MARATHON_DRAIN", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub drain: Option<Duration>,
    /// How long the first instances of a release must stay healthy before further old ones stop. An app can set its own
    /// time with upgradeStrategy.minHealthySeconds.
    #[arg(long, env = "PROFFER_MARATHON_MIN_HEALTHY_TIME", default_value = "10s", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub min_healthy_time: Duration,
    /// How long a persistent volume is kept after it was detached, or its app was removed.
    #[arg(long, env = "PROFFER_MARATHON_VOLUME_RETENTION", default_value = "7days", value_name = "TIME", value_parser = retention)]
    pub volume_retention: Duration,
    /// Maximum number of deployments at a time in each top-level group.
    #[arg(long, env = "PROFFER_MARATHON_MAX_RUNNING_DEPLOYMENTS", default_value_t = 100, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub max_running_deployments: u32,
    /// Whether to post events to the addresses in /v2/eventSubscriptions.
    #[arg(long, env = "PROFFER_MARATHON_EVENT_SUBSCRIBER", default_value = "http_callback", value_name = "KIND")]
    pub event_subscriber: EventSubscriber,
    /// Number of events to keep for slow or reconnecting readers. Readers that fall further behind are disconnected.
    #[arg(long, env = "PROFFER_MARATHON_EVENTS_KEPT", default_value_t = LogLimits::DEFAULT.events, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub events_kept: u32,
    /// Directory URL of the ACME server that issues certificates for apps with the label HAPROXY_0_ACME. Default: none.
    #[arg(long, env = "PROFFER_MARATHON_ACME_SERVER", value_name = "URL", value_parser = acme_url)]
    pub acme_server: Option<Url>,
    /// How long tasks keep running while the framework is down.
    #[arg(long, env = "PROFFER_MARATHON_FAILOVER_TIMEOUT", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub failover_timeout: Duration,
}

/// Who is told of events besides those who read the stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EventSubscriber {
    /// Post events to the subscribed addresses.
    #[value(name = "http_callback")]
    HttpCallback,
    /// Post no events.
    None,
}

impl Settings {
    /// Adds the settings to `marathon_config` of `/v2/info`.
    pub(crate) fn show(&self, config: &mut Value) {
        config["failover_timeout"] = self.failover_timeout.as_secs().into();
        config["local_port_min"] = self.local_port_min.into();
        config["local_port_max"] = self.local_port_max.into();
        let set = [
            ("mesos_user", &self.user),
            ("default_network_name", &self.default_network_name),
            ("env_vars_prefix", &self.env_vars_prefix),
        ];
        for (name, value) in set {
            if let Some(value) = value {
                config[name] = value.clone().into();
            }
        }
    }

    #[cfg(test)]
    pub(crate) fn of(flags: &[&str]) -> Result<Self, clap::Error> {
        let command = Self::augment_args(clap::Command::new("marathon")).no_binary_name(true);
        clap::FromArgMatches::from_arg_matches(&command.try_get_matches_from(flags)?)
    }
}

/// Ages are counted in minutes, and a warning must come before the removal.
fn retention(text: &str) -> Result<Duration, String> {
    framework_durable::time_of_at_least(text, Duration::from_secs(120))
}

/// Reads `--acme-server`.
pub fn acme_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| url.scheme() == "https");
    url.ok_or_else(|| "write the server's directory URL, such as https://acme.example.com/directory".to_owned())
}
