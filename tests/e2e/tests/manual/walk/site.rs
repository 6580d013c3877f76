//! A reader on the laptop or the login node of a cluster of separate machines. Both have only the client.

use super::session::Target;
use crate::manual::shell::Line;
use anyhow::{Context, Result, ensure};
use e2e::{
    process::Process,
    site::{Shell, Site},
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use regex::Regex;
use std::{fs, path::PathBuf};

/// The reader is a developer, and needs an operator for these commands.
const FOR_OPERATORS: &str = "^(proffer (agent|audit|job policy apply|maintenance|role|task-users|user|server)|sacctmgr -i|scontrol create)( |$)";

/// What a reader changes in the examples, which are written for `proffer up`.
const REPLACEMENTS: [(&str, &str); 6] = [
    (r"^dig @127.0.0.1 -p 8053", "proffer run -- dig"),
    (r"127\.0\.0\.([12])\b", "node$1"),
    (r"([ '])localhost:", "${1}https://10.0.0.5:"),
    (r"\.localhost:8000", ".localhost --connect-to ::10.0.0.5:"),
    ("^proffer user add ann ", "proffer user add anna "),
    // The master's process is on another machine.
    ("^ss .*", "true"),
];

pub(super) struct Workstation(Shell);

impl Workstation {
    pub(super) async fn start(machine: &str) -> Result<Self> {
        let site = Site::start().await?;
        site.use_client().await?;
        site.set_up(1, 2).await?;
        let token =
            site.shell("root", "control1").run("cat /var/lib/proffer/master/security/administrator.token").await?;
        let shell = site.shell("ann", machine);
        shell.run(&format!("umask 077; echo {token} >operator.token")).await?;
        shell
            .run(r#"proffer ca show >ca.pem; printf 'fail\ncacert ca.pem\nuser ":%s"\n' $(cat token) >.curlrc"#)
            .await?;
        Ok(Self(shell))
    }
}

impl Target for Workstation {
    fn directory(&self) -> PathBuf {
        self.0.home()
    }

    fn translate(&self, line: &Line) -> Result<String> {
        let mut code = line.code.clone();
        for (pattern, replacement) in REPLACEMENTS {
            code = Regex::new(pattern)?.replace_all(&code, replacement).into_owned();
        }
        Ok(Regex::new(FOR_OPERATORS)?.replace(&code, "PROFFER_TOKEN_FILE=operator.token $0").into_owned())
    }

    fn spawn(&self, script: &str) -> Result<Process> {
        let directory = self.0.site.directory();
        let name = format!("command{}", fs::read_dir(directory)?.count());
        Process::spawn(&name, directory, &mut self.0.command(script))
    }

    fn press_ctrl_c(&self, process: &Process) -> Result<()> {
        // The process itself is the nsenter that waits for the command. Its shell may have left it an earlier child.
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", process.pid()))?;
        let command = children.split_whitespace().last().context("the command has ended")?;
        Ok(kill(Pid::from_raw(command.parse()?), Signal::SIGINT)?)
    }

    fn kill_master(&self, _last_output: &str) -> Result<()> {
        let line = "kill -9 $(ss -Hltnp sport 5050 | grep -oP 'pid=\\K[0-9]+')";
        ensure!(self.0.site.shell("root", "control1").command(line).status()?.success(), "no master runs");
        Ok(())
    }
}
