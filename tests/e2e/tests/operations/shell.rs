//! Runs command lines as a person at a machine would type them.

use anyhow::{Context, Result, ensure};
use e2e::{cluster::manual::CommandOutput, process::machine::Machine, wait::WAIT_TIMEOUT};
use std::{
    fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Ten tasks fill an agent, whatever the real machine has.
pub(crate) const AGENT_CPUS: &str = "cpus:1";

/// A shell with a home directory and no settings of Proffer's commands.
#[derive(Clone)]
pub(crate) struct Shell {
    pub(crate) home: PathBuf,
    /// The directory with `proffer` and the suite's programs.
    pub(crate) programs: PathBuf,
    /// None: it runs at the bridge, like the test.
    pub(crate) machine: Option<Machine>,
}

/// Puts `proffer`, its units and the suite's programs where tasks of every Unix user can read them.
fn install_programs(directory: &Path) -> Result<PathBuf> {
    let programs = directory.join("bin");
    fs::create_dir(&programs)?;
    let sources = ["tests/operations/programs", "../../packaging/systemd"]
        .map(|path| Path::new(env!("CARGO_MANIFEST_DIR")).join(path));
    for source in fs::read_dir(&sources[0])?.chain(fs::read_dir(&sources[1])?) {
        let source = source?;
        fs::copy(source.path(), programs.join(source.file_name()))?;
        fs::set_permissions(programs.join(source.file_name()), PermissionsExt::from_mode(0o755))?;
    }
    symlink(e2e::binary::proffer(e2e::binary::Profile::Dev)?, programs.join("proffer"))?;
    Ok(programs)
}

impl Shell {
    /// The shell at the bridge. Its home and the programs are in this directory.
    pub(crate) fn of_user(directory: &Path) -> Result<Self> {
        fs::set_permissions(directory, PermissionsExt::from_mode(0o755))?;
        Ok(Self { home: directory.join("user"), programs: install_programs(directory)?, machine: None })
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command =
            self.machine.as_ref().map_or_else(|| Command::new("env"), |machine| machine.command(&self.home));
        command.args(["sh", "-c", line]).current_dir(&self.home).env_clear().env("HOME", &self.home);
        command.env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", self.programs.display()));
        // The engine and the control groups belong to the real machine, and would outlast a lost one.
        command.env("PROFFER_DOCKER_SOCKET", self.home.join("no-engine")).env("PROFFER_AGENT_ISOLATION", "posix");
        command.env("PROFFER_AGENT_RESOURCES", AGENT_CPUS).env("PROFFER_AGENT_FORWARD", "none");
        command.stdin(Stdio::null());
        command
    }

    /// What a line printed, whether it failed or not.
    pub(crate) async fn attempt(&self, line: &str) -> Result<CommandOutput> {
        let mut command = tokio::process::Command::from(self.command(line));
        let ended = tokio::time::timeout(2 * WAIT_TIMEOUT, command.kill_on_drop(true).output()).await;
        let ended = ended.with_context(|| format!("`{line}` does not end"))??;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        Ok(CommandOutput { code: ended.status.code(), output: text(&ended.stdout), errors: text(&ended.stderr) })
    }

    /// The output of a line that has to succeed.
    pub(crate) async fn run(&self, line: &str) -> Result<String> {
        let ran = self.attempt(line).await?;
        ensure!(ran.code == Some(0), "`{line}` in {}: {ran:?}", self.home.display());
        Ok(ran.output)
    }
}
