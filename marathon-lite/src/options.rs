//! What an operator may set.

use crate::{api::ServerSettings, settings::Settings};
use clap::{Args, builder::NonEmptyStringValueParser};
use framework_durable::{Defaults, Error, Fallback, StoredFlags, StoredSettings};
use marathon_lite_core::{
    capabilities::Capabilities,
    launch,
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
    /// Directory of secrets that apps can use with the source "file:NAME". Users who may deploy to /shop can read the
    /// secrets below shop/.
    #[arg(long, env = "PROFFER_MARATHON_SECRETS_DIR", value_name = "DIRECTORY")]
    pub secrets_dir: Option<PathBuf>,
    /// Let apps use marathon-lite's environment variables with this prefix as secrets, with the source "env:NAME".
    /// This needs the permission "privileged".
    #[arg(long, env = "PROFFER_MARATHON_SECRETS_ENV", value_name = "PREFIX", value_parser = NonEmptyStringValueParser::new())]
    pub secrets_env: Option<String>,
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
    #[command(flatten)]
    pub settings: StoredFlags<Settings>,
}

/// Its names and defaults.
#[derive(Debug, Clone)]
pub struct MarathonDefaults;

impl Defaults for MarathonDefaults {
    const NAME: &str = launch::Settings::FRAMEWORK_NAME;
    const LISTEN: &str = "127.0.0.1:8080";
    const DIRECTORY: &str = "proffer-marathon";
    const SESSION_TIMEOUT_MIN: Duration = TIME_MIN;
}

impl Options {
    /// What the core is told, and the settings of its term. `secrets` is where apps may look them up.
    pub(crate) fn core(&self, secrets: SecretStore, stored: &mut StoredSettings) -> Result<(Config, Settings), Error> {
        let settings = self.settings.resolve(stored)?;
        let fallback = Fallback { new: DEFAULT_ROLE, earlier: self.earlier_role.as_str() };
        let role = stored.role(self.role.as_deref(), fallback)?.to_string();
        // In earlier state, apps may really run in the roles that are aliases now.
        let has_role_aliases =
            stored.resolve("role-aliases", None, Fallback { new: role == DEFAULT_ROLE, earlier: false })?;
        let capabilities = Capabilities {
            role: role.clone(),
            has_role_aliases,
            default_network_name: settings.default_network_name.clone(),
            local_port_min: settings.local_port_min,
            local_port_max: settings.local_port_max.max(settings.local_port_min),
            stable_addresses: settings.stable_addresses,
            drain: settings.drain,
            secrets: self.secrets_dir.is_some() || self.secrets_env.is_some(),
            acme: settings.acme_server.is_some(),
            persistent_volumes: role != "*",
            ..Capabilities::default()
        };
        let launch = launch::Settings {
            role,
            has_role_aliases,
            environment_prefix: settings.env_vars_prefix.clone().unwrap_or_default(),
            framework_name: self.instance.framework_name.clone(),
            volume_retention: settings.volume_retention,
            min_healthy_time: settings.min_healthy_time,
            ..launch::Settings::default()
        };
        let deployments_max = settings.max_running_deployments as usize;
        Ok((
            Config { capabilities, launch, deployments_max, master: self.masters(), secrets, ..Config::default() },
            settings,
        ))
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
            "features": features,
            "framework_name": self.instance.framework_name,
            "ha": self.instance.zk.is_some(),
            "hostname": host,
            "master": self.masters(),
            "task_lost_expunge_initial_delay": 0,
            "task_lost_expunge_interval": 0,
        });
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
