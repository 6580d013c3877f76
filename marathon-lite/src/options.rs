//! What an operator may set.

use crate::api::ServerSettings;
use clap::{Args, ValueEnum, builder::NonEmptyStringValueParser};
use framework_durable::{Defaults, Error, Fallback, StoredSettings};
use ipnet::Ipv4Net;
use marathon_lite_core::{
    capabilities::Capabilities,
    events::LogLimits,
    group::STABLE_ADDRESSES,
    launch::Settings,
    scheduler::{Config, SecretStore, VERSIONS_KEPT},
};
use proffer_framework::MasterAddress;
use serde_json::{Value, json};
use std::{net::SocketAddr, path::PathBuf, time::Duration};

const DEFAULT_ROLE: &str = "services";

/// How marathon-lite runs.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The settings that every framework with stored state has.
    #[command(flatten)]
    pub instance: framework_durable::Options<MarathonDefaults>,
    /// Default role of apps. marathon-lite stores it. Default: the stored role, or "services" at the first start.
    #[arg(long, env = "PROFFER_MARATHON_ROLE", value_name = "ROLE")]
    pub role: Option<String>,
    /// The role of state from a release that stored none.
    #[arg(long, hide = true, default_value = "*", value_name = "ROLE")]
    pub earlier_role: String,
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
    #[arg(long, env = "PROFFER_MARATHON_STABLE_ADDRESSES", default_value_t = STABLE_ADDRESSES, value_name = "RANGE", value_parser = address_range)]
    pub stable_addresses: Ipv4Net,
    /// Default network of apps in container networks.
    #[arg(long, env = "PROFFER_MARATHON_DEFAULT_NETWORK_NAME", value_name = "NAME")]
    pub default_network_name: Option<String>,
    /// Prefix of the variables that contain an app's ports.
    #[arg(long, env = "PROFFER_MARATHON_ENV_VARS_PREFIX", value_name = "PREFIX")]
    pub env_vars_prefix: Option<String>,
    /// Directory of secrets that apps can use with the source "file:NAME". Users who may deploy to /shop can read the
    /// secrets below shop/.
    #[arg(long, env = "PROFFER_MARATHON_SECRETS_DIR", value_name = "DIRECTORY")]
    pub secrets_dir: Option<PathBuf>,
    /// Let apps use marathon-lite's environment variables with this prefix as secrets, with the source "env:NAME".
    /// This needs the permission "privileged".
    #[arg(long, env = "PROFFER_MARATHON_SECRETS_ENV", value_name = "PREFIX", value_parser = NonEmptyStringValueParser::new())]
    pub secrets_env: Option<String>,
    /// Maximum drain time of apps with HAPROXY_ labels. Instances keep serving until load balancers report that
    /// they are idle. The label PROFFER_DRAIN_SECONDS takes precedence. Default: no draining.
    #[arg(long, env = "PROFFER_MARATHON_DRAIN", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub drain: Option<Duration>,
    /// Maximum number of deployments at a time.
    #[arg(long, env = "PROFFER_MARATHON_MAX_RUNNING_DEPLOYMENTS", default_value_t = 100, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub max_running_deployments: u32,
    /// Whether to post events to the addresses in /v2/eventSubscriptions.
    #[arg(long, env = "PROFFER_MARATHON_EVENT_SUBSCRIBER", default_value = "http_callback", value_name = "KIND")]
    pub event_subscriber: EventSubscriber,
    /// Number of events to keep for slow or reconnecting readers. Readers that fall further behind are disconnected.
    #[arg(long, env = "PROFFER_MARATHON_EVENTS_KEPT", default_value_t = LogLimits::DEFAULT.events, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub events_kept: u32,
    /// Maximum size of a request's body, in bytes.
    #[arg(long, env = "PROFFER_MARATHON_BODY_BYTES_MAX", default_value_t = 16 << 20, value_name = "BYTES")]
    pub body_bytes_max: usize,
    /// Timeout for storing a change. After it, the request fails with status 503.
    #[arg(long, env = "PROFFER_MARATHON_REQUEST_TIMEOUT", default_value = "10s", value_name = "TIME", value_parser = positive)]
    pub request_timeout: Duration,
    /// Origins whose web pages may send requests, separated by commas; * for all.
    #[arg(long, env = "PROFFER_MARATHON_ACCESS_CONTROL_ALLOW_ORIGIN", value_name = "ORIGIN", value_delimiter = ',')]
    pub access_control_allow_origin: Vec<String>,
    #[command(flatten)]
    pub acme: crate::AcmeOptions,
}

fn address_range(text: &str) -> Result<Ipv4Net, &'static str> {
    let range = text.parse::<Ipv4Net>().ok().filter(|range| (8..=30).contains(&range.prefix_len()));
    range.map(|range| range.trunc()).ok_or("write an IPv4 range from /8 to /30, such as 198.18.0.0/16")
}

/// Its names and defaults.
#[derive(Debug, Clone)]
pub struct MarathonDefaults;

impl Defaults for MarathonDefaults {
    const NAME: &str = "marathon";
    const LISTEN: &str = "127.0.0.1:8080";
    const DIRECTORY: &str = "proffer-marathon";
    const SESSION_TIMEOUT_MIN: Duration = TIME_MIN;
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

impl Options {
    /// What the core is told. `secrets` is where apps may look them up.
    pub(crate) fn core(&self, secrets: SecretStore, stored: &mut StoredSettings) -> Result<Config, Error> {
        let fallback = Fallback { new: DEFAULT_ROLE, earlier: self.earlier_role.as_str() };
        let role = stored.role(self.role.as_deref(), fallback)?.to_string();
        // In earlier state, apps may really run in the roles that are aliases now.
        let has_role_aliases =
            stored.resolve("role-aliases", None, Fallback { new: role == DEFAULT_ROLE, earlier: false })?;
        let capabilities = Capabilities {
            role: role.clone(),
            has_role_aliases,
            default_network_name: self.default_network_name.clone(),
            local_port_min: self.local_port_min,
            local_port_max: self.local_port_max.max(self.local_port_min),
            stable_addresses: self.stable_addresses,
            drain: self.drain,
            secrets: self.secrets_dir.is_some() || self.secrets_env.is_some(),
            acme: self.acme.acme_server.is_some(),
            persistent_volumes: role != "*",
            ..Capabilities::default()
        };
        let launch = Settings {
            role,
            has_role_aliases,
            environment_prefix: self.env_vars_prefix.clone().unwrap_or_default(),
            ..Settings::default()
        };
        let deployments_max = self.max_running_deployments as usize;
        Ok(Config { capabilities, launch, deployments_max, master: self.masters(), secrets, ..Config::default() })
    }

    /// Where the masters are, for people.
    fn masters(&self) -> String {
        let masters = MasterAddress::list(&self.instance.master).unwrap_or_default();
        masters.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn shown(&self, bound: SocketAddr, address: &str) -> ServerSettings {
        ServerSettings {
            framework_name: self.instance.framework_name.clone(),
            http_port: bound.port(),
            marathon_config: self.marathon_config(address),
            zookeeper_config: self.zookeeper_config(),
            callbacks: self.event_subscriber == EventSubscriber::HttpCallback,
            body_bytes_max: self.body_bytes_max,
            allowed_origins: self.access_control_allow_origin.clone(),
        }
    }

    /// What `/v2/info` says of the settings; clients know exactly these names.
    fn marathon_config(&self, address: &str) -> Value {
        let mut features = vec!["gpu_resources"];
        features.extend((self.secrets_dir.is_some() || self.secrets_env.is_some()).then_some("secrets"));
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let mut config = json!({
            "checkpoint": true,
            "executor": "//cmd",
            "failover_timeout": self.instance.failover_timeout.as_secs(),
            "features": features,
            "framework_name": self.instance.framework_name,
            "ha": self.instance.zk.is_some(),
            "hostname": host,
            "local_port_min": self.local_port_min,
            "local_port_max": self.local_port_max,
            "master": self.masters(),
            "task_lost_expunge_initial_delay": 0,
            "task_lost_expunge_interval": 0,
        });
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
        if !self.access_control_allow_origin.is_empty() {
            config["access_control_allow_origin"] = self.access_control_allow_origin.clone().into();
        }
        config
    }

    fn zookeeper_config(&self) -> Value {
        let timeout = u64::try_from(self.instance.zk_session_timeout.as_millis()).unwrap_or(u64::MAX);
        json!({
            "zk": self.instance.zk.as_ref().map(ToString::to_string).unwrap_or_default(),
            "zk_timeout": u64::try_from(self.request_timeout.as_millis()).unwrap_or(u64::MAX),
            "zk_session_timeout": timeout,
            "zk_connection_timeout": timeout,
            "zk_max_versions": VERSIONS_KEPT,
        })
    }
}

/// The shortest times: below them, nothing would ever be in time.
const TIME_MIN: Duration = Duration::from_millis(100);

fn positive(text: &str) -> Result<Duration, String> {
    framework_durable::time_of_at_least(text, TIME_MIN)
}
