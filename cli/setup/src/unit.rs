//! A systemd unit of the package.

use super::settings::Settings;
use crate::usage;
use anyhow::{Context, Result, bail, ensure};
use std::{fs, path::PathBuf, process::Output, time::Duration};
use tokio::{process::Command, time::sleep};

const POLL: Duration = Duration::from_secs(1);

pub(super) struct Unit {
    name: String,
    /// The file of its `--config`.
    pub(super) settings: Settings,
}

pub(super) async fn systemctl(arguments: &[&str]) -> Result<Output> {
    Command::new("systemctl").args(arguments).output().await.context("cannot run systemctl")
}

impl Unit {
    /// `foreground` is the command that does without systemd.
    pub(super) async fn find(role: &str, foreground: &str) -> Result<Self> {
        let name = unit_name(role);
        let config = installed_config_file(&name).await.ok_or_else(|| {
            usage(format!(
                "systemd does not run here, or has no {name}; install Proffer's package or archive, or run `{foreground}` in the \
                 foreground, with the same flags"
            ))
        })?;
        Ok(Self { name, settings: Settings::read(config)? })
    }

    /// The unit of another role, which need not be installed. Its file is then beside this unit's.
    pub(super) async fn of_other_role(&self, role: &str) -> Result<Self> {
        let name = unit_name(role);
        let beside = self.settings.path.with_file_name(format!("{role}.toml"));
        let config = installed_config_file(&name).await.unwrap_or(beside);
        Ok(Self { name, settings: Settings::read(config)? })
    }

    pub(super) async fn is_active(&self) -> Result<bool> {
        Ok(systemctl(&["is-active", "--quiet", &self.name]).await?.status.success())
    }

    /// Notes that the unit has to restart. The note is a file, so that it survives an interruption.
    pub(super) fn mark_changed(&self) -> Result<()> {
        super::settings::replace(&self.mark(), b"")
    }

    fn mark(&self) -> PathBuf {
        self.settings.path.with_extension("changed")
    }

    /// Saves the settings, and has the unit run with them from now on. False: it did so already.
    pub(super) async fn start(&self) -> Result<bool> {
        if self.settings.is_changed() {
            self.mark_changed()?;
            self.settings.save()?;
        }
        self.run("enable").await?;
        if !self.mark().exists() && self.is_active().await? {
            return Ok(false);
        }
        self.run("restart").await.with_context(|| failure(&self.name))?;
        let _ = fs::remove_file(self.mark());
        Ok(true)
    }

    async fn run(&self, verb: &str) -> Result<()> {
        let ran = systemctl(&[verb, &self.name]).await?;
        ensure!(
            ran.status.success(),
            "systemctl {verb} {}: {}",
            self.name,
            String::from_utf8_lossy(&ran.stderr).trim()
        );
        Ok(())
    }

    /// Waits for `ready`, unless the unit stops first.
    pub(super) async fn wait_for<T>(&self, ready: impl Future<Output = Result<T>>) -> Result<T> {
        let stopped = async {
            while self.is_active().await? {
                sleep(POLL).await;
            }
            bail!("it has stopped")
        };
        let waited = tokio::select! {
            ready = Box::pin(ready) => ready,
            stopped = Box::pin(stopped) => stopped,
        };
        waited.with_context(|| failure(&self.name))
    }
}

pub(super) fn failure(name: &str) -> String {
    format!("{name} does not work; read `journalctl -u {name}`")
}

pub(super) fn unit_name(role: &str) -> String {
    format!("proffer-{role}.service")
}

/// None: systemd does not run here, or has no such unit.
pub(super) async fn installed_config_file(name: &str) -> Option<PathBuf> {
    let shown = systemctl(&["cat", name]).await.ok().filter(|shown| shown.status.success())?;
    config_file(&String::from_utf8_lossy(&shown.stdout))
}

/// The file that the unit's last `ExecStart` names with `--config`.
fn config_file(unit: &str) -> Option<PathBuf> {
    let start = unit.lines().rev().find_map(|line| line.trim().strip_prefix("ExecStart="))?;
    let mut words = start.split([' ', '=']).filter(|word| !word.is_empty());
    words.find(|word| *word == "--config").and(words.next()).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drop_in_can_name_another_file() {
        let unit = "[Service]\nExecStart=/usr/bin/proffer agent --config /etc/proffer/agent.toml\n";
        assert_eq!(config_file(unit), Some("/etc/proffer/agent.toml".into()));
        let changed = format!("{unit}ExecStart=\nExecStart=/opt/proffer agent --config=/opt/agent.toml");
        assert_eq!(config_file(&changed), Some("/opt/agent.toml".into()));
        assert_eq!(config_file("ExecStart=/usr/bin/proffer agent"), None);
    }
}
