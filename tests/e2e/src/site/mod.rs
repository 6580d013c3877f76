//! Machines that share only a kernel and a network. The scripts in `tests/site` do the work.

mod session;
mod shell;

pub use session::Session;
pub use shell::Shell;

use crate::{
    binary::{Profile, client, proffer},
    process::machine::Network,
};
use anyhow::{Result, ensure};
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
    rc::Rc,
};

/// The machines of one test. They end with the last clone, or with the test's process.
#[derive(Debug, Clone)]
pub struct Site(Rc<Directory>);

#[derive(Debug)]
struct Directory(PathBuf);

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = script("site").arg("stop").env("SITE", &self.0).status();
    }
}

/// A script of `tests/site`.
#[must_use]
pub fn script(name: &str) -> Command {
    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../site").join(name));
    command.stdin(Stdio::null());
    command
}

/// The files of the machines. Unless this machine can boot them, the test is skipped.
pub fn image() -> Result<PathBuf> {
    crate::require!(Root, Mounts, UnifiedCgroups, File("/dev/loop-control"), Program("systemd-nspawn"));
    let image = PathBuf::from(String::from_utf8(script("image.sh").arg("--path").output()?.stdout)?.trim());
    crate::require!(Download(&image.join("complete")));
    Ok(image.join("system"))
}

impl Site {
    /// Moves the test into a new network without machines.
    pub async fn start() -> Result<Self> {
        image()?;
        Self::of_binary(&proffer(Profile::Dev)?).await
    }

    /// The same with this binary.
    pub async fn of_binary(binary: &Path) -> Result<Self> {
        Network::enter()?;
        let site = Self(Rc::new(Directory(harness::directory("site")?.keep())));
        site.run("site", &["start", &binary.to_string_lossy(), &std::process::id().to_string()]).await?;
        Ok(site)
    }

    /// A cluster with default settings and two agents. `tests/site/setup.sh` names its machines and users.
    pub async fn with_cluster(control_machines: usize) -> Result<Self> {
        Self::with_agents(control_machines, 2).await
    }

    /// The same with another number of agents.
    pub async fn with_agents(control_machines: usize, agents: usize) -> Result<Self> {
        let site = Self::start().await?;
        site.set_up(control_machines, agents).await?;
        Ok(site)
    }

    /// Gives the laptop and the login node the build without servers. They must not exist yet.
    pub async fn use_client(&self) -> Result<()> {
        self.run("site", &["use-client", &client()?.to_string_lossy()]).await
    }

    /// Sets up a cluster with default settings on an empty site.
    pub async fn set_up(&self, control_machines: usize, agents: usize) -> Result<()> {
        self.run("setup.sh", &[&control_machines.to_string(), &agents.to_string()]).await
    }

    /// Runs `tests/site/site` with these words, such as `reboot node1`.
    pub async fn control(&self, words: &str) -> Result<()> {
        self.run("site", &words.split(' ').collect::<Vec<_>>()).await
    }

    /// Boots a new machine, and returns root's shell.
    pub async fn add(&self, name: &str, address: &str) -> Result<Shell> {
        self.run("site", &["add", name, address]).await.map(|()| self.shell("root", name))
    }

    /// Adds the login node and the users to a site that has `control1` and `laptop`.
    pub async fn add_users(&self) -> Result<()> {
        self.add("login", "10.0.0.3").await?;
        self.run("users.sh", &[]).await
    }

    #[must_use]
    pub fn shell(&self, user: &str, machine: &str) -> Shell {
        Shell { site: self.clone(), user: user.to_owned(), machine: machine.to_owned() }
    }

    /// It has each machine's journal as `NAME.log`, and the shared `home`.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.0.0
    }

    async fn run(&self, name: &str, arguments: &[&str]) -> Result<()> {
        let mut command = tokio::process::Command::from(script(name));
        let ended = command.args(arguments).env("SITE", self.directory()).kill_on_drop(true).output().await?;
        ensure!(ended.status.success(), "{name} {}: {}", arguments.join(" "), String::from_utf8_lossy(&ended.stderr));
        Ok(())
    }
}
