//! `proffer machine`: the steps before and after a restart of this machine's servers.

use crate::{
    POLL, START_TIMEOUT, membership_record,
    unit::{Unit, failure, installed_config_file, systemctl, unit_name},
    usage,
};
use anyhow::{Context, Result, bail, ensure};
use clap::Subcommand;
use nix::unistd::Uid;
use proffer_server::readiness::Progress;
use std::{path::PathBuf, process::Stdio, time::Duration};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

/// The roles that have a unit in the package.
const ROLES: [&str; 10] =
    ["control", "master", "marathon", "batch", "docker", "haproxy-gen", "dns", "vip-proxy", "agent", "login-node"];

/// A check runs with these properties of its unit, so that it may use the same files and ports.
const SHARED_PROPERTIES: [&str; 7] =
    ["User", "Group", "SupplementaryGroups", "AmbientCapabilities", "ProtectHome", "PrivateTmp", "Environment"];

/// What `machine` does.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Check the settings of this machine's enabled or running units, and start nothing.
    Check,
    /// Wait until the cluster has accepted this machine's servers. Run it after a restart.
    Wait {
        /// The units to wait for, such as proffer-agent. Default: all of Proffer's units that are enabled or running.
        #[arg(value_name = "UNIT")]
        units: Vec<String>,
        /// Fail after this time. Default: 2min.
        #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
        timeout: Option<Duration>,
    },
    /// Record that this machine belongs to a cluster; the units run this after their start.
    #[command(hide = true)]
    Record {
        #[arg(value_parser = ["control", "agent"])]
        role: String,
    },
}

/// A unit that is enabled or running.
struct UsedUnit {
    role: &'static str,
    name: String,
    /// The file of its `--config`.
    config: PathBuf,
}

pub async fn run(action: Action) -> Result<()> {
    if !Uid::effective().is_root() {
        return Err(usage("`proffer machine` reads the settings of system services; run it as root"));
    }
    match action {
        Action::Check => check(&units().await?).await,
        Action::Wait { units, timeout } => wait(&named_units(&units).await?, timeout.unwrap_or(START_TIMEOUT)).await,
        Action::Record { role } => {
            let settings = Unit::find(&role, &format!("proffer {role}")).await?.settings;
            match role.as_str() {
                "control" => membership_record::of_control_machine(&settings),
                _ => membership_record::of_agent(&settings),
            }
        }
    }
}

async fn units() -> Result<Vec<UsedUnit>> {
    let mut units = Vec::new();
    for role in ROLES {
        units.extend(UsedUnit::find(role).await?);
    }
    // A control machine runs these roles itself, and their own units refuse to start.
    if units.iter().any(|unit| unit.role == "control") {
        units.retain(|unit| !["master", "marathon", "batch", "docker"].contains(&unit.role));
    }
    if units.is_empty() {
        return Err(usage(
            "no unit of Proffer is enabled or running here; without systemd, add --check to a server's command",
        ));
    }
    Ok(units)
}

async fn named_units(names: &[String]) -> Result<Vec<UsedUnit>> {
    let mut units = units().await?;
    let is_named = |unit: &UsedUnit, name: &String| unit.name == *name || unit.name == format!("{name}.service");
    if let Some(unknown) = names.iter().find(|name| !units.iter().any(|unit| is_named(unit, name))) {
        return Err(usage(format!("{unknown} is no unit of Proffer that is enabled or running here")));
    }
    units.retain(|unit| names.is_empty() || names.iter().any(|name| is_named(unit, name)));
    Ok(units)
}

async fn check(units: &[UsedUnit]) -> Result<()> {
    let mut failed = Vec::new();
    for unit in units {
        if unit.check_command().await?.status().await.context("cannot run systemd-run")?.success() {
            eprintln!("# The settings of {} are valid.", unit.name);
        } else {
            failed.push(unit.name.as_str());
        }
    }
    match failed.is_empty() {
        true => Ok(()),
        false => Err(usage(format!("{} would not start; nothing was changed", failed.join(" and ")))),
    }
}

async fn wait(units: &[UsedUnit], limit: Duration) -> Result<()> {
    let begun = Instant::now();
    for unit in units {
        Box::pin(wait_for_unit(unit, begun, limit)).await.with_context(|| failure(&unit.name))?;
        eprintln!("# {} has joined the cluster.", unit.name);
    }
    Ok(())
}

/// The server itself reports that it has joined, so nothing that the masters remember of its last run counts.
async fn wait_for_unit(unit: &UsedUnit, begun: Instant, limit: Duration) -> Result<()> {
    loop {
        let state = unit.property("ActiveState").await?;
        let status = unit.property("StatusText").await?;
        match state.as_str() {
            "active" if status == Progress::Joined.status() => return Ok(()),
            // A server of 0.5 that has not been restarted yet reports nothing.
            "active" if status.is_empty() => bail!("it does not report its progress; restart it"),
            "inactive" | "failed" => bail!("it has stopped"),
            _ => {}
        }
        ensure!(begun.elapsed() < limit, "it has not joined the cluster within {}", proto_types::wording::span(limit));
        sleep(POLL).await;
    }
}

impl UsedUnit {
    async fn find(role: &'static str) -> Result<Option<Self>> {
        let name = unit_name(role);
        let Some(config) = installed_config_file(&name).await else { return Ok(None) };
        let unit = Self { role, name, config };
        let is_enabled = unit.property("UnitFileState").await?.starts_with("enabled");
        Ok((is_enabled || unit.property("ActiveState").await? != "inactive").then_some(unit))
    }

    fn subcommand(&self) -> &'static str {
        if self.role == "vip-proxy" { "haproxy-gen" } else { self.role }
    }

    /// The unit has its own user and variables, and cannot read all of root's files. So systemd runs the check.
    async fn check_command(&self) -> Result<Command> {
        let mut command = Command::new("systemd-run");
        command.args(["--quiet", "--pipe", "--wait", "--collect"]).stdin(Stdio::null());
        for name in SHARED_PROPERTIES {
            command.arg(format!("--property={name}={}", self.property(name).await?));
        }
        for line in self.property("EnvironmentFiles").await?.lines() {
            let path = line.rsplit_once(" (").map_or(line, |(path, _)| path);
            command.arg(format!("--property=EnvironmentFile=-{path}"));
        }
        command.arg(std::env::current_exe()?).args([self.subcommand(), "--check", "--config"]).arg(&self.config);
        Ok(command)
    }

    async fn property(&self, name: &str) -> Result<String> {
        let shown = systemctl(&["show", "--value", "--property", name, &self.name]).await?;
        ensure!(shown.status.success(), "systemctl show: {}", String::from_utf8_lossy(&shown.stderr).trim());
        Ok(String::from_utf8_lossy(&shown.stdout).trim().to_owned())
    }
}
