//! What an operator may set.

use crate::keys;
use batch_core::Config;
use clap::Args;
use framework_durable::{Defaults, StoredFlags};
use membership::Member;
use std::{sync::Arc, time::Duration};

/// How the batch framework runs.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The settings that every framework with stored state has.
    #[command(flatten)]
    pub instance: framework_durable::Options<BatchDefaults>,
    /// Role of all jobs. The framework stores it. Default: the stored role, or "jobs" at the first start.
    #[arg(long, env = "PROFFER_BATCH_ROLE", value_name = "ROLE")]
    pub role: Option<String>,
    #[command(flatten)]
    pub settings: StoredFlags<Settings>,
    /// Whether to keep a permanent record of every job: in the database of --history, or else in a SQLite file in --dir.
    #[arg(long, env = "PROFFER_BATCH_ACCOUNTING", default_value_t = true, value_name = "BOOL", action = clap::ArgAction::Set)]
    pub accounting: bool,
    /// How mail about jobs is sent.
    #[command(flatten)]
    pub mail: crate::mail::MailOptions,
}

/// What is equal on all instances.
#[derive(Debug, Clone, Args)]
pub struct Settings {
    /// Time after which jobs on an unreachable agent run again elsewhere.
    #[arg(long, env = "PROFFER_BATCH_LOST_AFTER", default_value = "5min", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub lost_after: Duration,
    /// How long to keep ended jobs. Their accounting records stay.
    #[arg(long, env = "PROFFER_BATCH_KEEP", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub keep: Duration,
    /// How long tasks keep running while the framework is down.
    #[arg(long, env = "PROFFER_BATCH_FAILOVER_TIMEOUT", default_value = "7days", value_name = "TIME", value_parser = humantime::parse_duration)]
    pub failover_timeout: Duration,
}

#[derive(Debug, Clone)]
pub struct BatchDefaults;

impl Defaults for BatchDefaults {
    const NAME: &str = "batch";
    const LISTEN: &str = "127.0.0.1:8081";
    const DIRECTORY: &str = "proffer-batch";
    const SESSION_TIMEOUT_MIN: Duration = Duration::ZERO;
}

impl Options {
    /// What the core is told.
    pub(crate) fn core(&self, settings: &Settings, address: &str, member: &Member) -> Config {
        let drawer = member.clone();
        Config {
            lost_after: settings.lost_after,
            keep: settings.keep,
            store_bytes: self.instance.store_bytes(),
            archives: true,
            sends_mail: self.mail.is_enabled(),
            accounting: self.accounting,
            awaits_users: !member.is_open(),
            key: Arc::new(move || keys::draw(&drawer)),
            derive_key: keys::deriver(member.clone()),
            address: address.to_owned(),
            ..Config::default()
        }
    }
}
