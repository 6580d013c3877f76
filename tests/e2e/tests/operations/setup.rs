//! Sets up the cluster with the commands of `docs/operate/cluster.md` and `docs/operate/routine.md`.

use crate::operations::machine::Machine;
use anyhow::{Context, Result, ensure};
use e2e::{external::pebble::Pebble, site::Shell};
use std::{collections::VecDeque, fs, path::PathBuf};

const PAGE: &str =
    concat!(include_str!("../../../../docs/operate/cluster.md"), include_str!("../../../../docs/operate/routine.md"));

/// Stands in the manual for a secret. The operator pastes such a line from the output of an earlier command.
const SECRET: char = '…';

/// The manual's flags for a public ACME server.
const ACME: &str = "--acme-server https://acme-v02.api.letsencrypt.org/directory --acme-accept-terms";

/// Each machine gets the certificate of the test's ACME server at this path.
const ACME_AUTHORITY: &str = "/etc/ssl/pebble.pem";

/// An operator who follows the manual.
pub(crate) struct Manual {
    user: Shell,
    acme: String,
    acme_authority: PathBuf,
    /// The remaining lines, each with the address of the machine that runs it.
    steps: VecDeque<(&'static str, &'static str)>,
    /// The commands that earlier steps have printed, the latest first.
    printed: VecDeque<String>,
}

impl Manual {
    pub(crate) fn new(user: &Shell, pebble: &Pebble) -> Result<Self> {
        let mut steps = VecDeque::new();
        for (addresses, rest) in PAGE.split("<!-- on: ").skip(1).filter_map(|part| part.split_once(" -->\n```sh\n")) {
            let lines = rest.lines().take_while(|line| *line != "```");
            steps.extend(lines.flat_map(|line| addresses.split(' ').map(move |address| (address, line))));
        }
        ensure!(PAGE.contains(ACME), "the test must replace the manual's ACME server");
        let acme = pebble.flags().join(" ").replace(&*pebble.authority.to_string_lossy(), ACME_AUTHORITY);
        Ok(Self { user: user.clone(), acme, acme_authority: pebble.authority.clone(), steps, printed: VecDeque::new() })
    }

    /// Returns the three control machines and two agents, and logs the user in.
    pub(crate) async fn set_up_all_but_one_agent(&mut self) -> Result<Vec<Machine>> {
        let mut machines = Vec::new();
        while machines.len() < 5 {
            machines.push(self.add_machine().await?);
        }
        let first = &machines[0];
        let token = "/var/lib/proffer/master/security/administrator.token";
        ensure!(first.shell.run("proffer whoami").await?.contains("administrator"), "the operator is not logged in");
        fs::copy(first.shell.path(token), self.user.home().join("token"))?;
        self.user.run(&format!("proffer login {}:5050 <token", first.address)).await?;
        Ok(machines)
    }

    /// Takes the next step on a new machine.
    pub(crate) async fn add_machine(&mut self) -> Result<Machine> {
        let (address, _) = *self.steps.front().context("the manual has no further step")?;
        let mut machine = Machine::add(&self.user.site, address).await?;
        fs::copy(&self.acme_authority, machine.shell.path(ACME_AUTHORITY))?;
        machine.setup = self.take_step(std::slice::from_ref(&machine)).await?;
        Ok(machine)
    }

    /// Takes the next step on one of these machines, and returns its command.
    pub(crate) async fn take_step(&mut self, machines: &[Machine]) -> Result<String> {
        let (address, line) = self.steps.pop_front().context("the manual has no further step")?;
        let machine = machines.iter().find(|machine| machine.address == address).context("no such machine")?;
        let pasted = || self.printed.iter().find_map(|printed| completed(line, printed));
        let command = if line.contains(SECRET) { pasted() } else { Some(line.replace(ACME, &self.acme)) };
        let command =
            command.with_context(|| format!("`{line}` is not among the printed commands {:#?}", self.printed))?;
        let output = machine.shell.run(&command).await?;
        output.lines().for_each(|printed| self.printed.push_front(printed.to_owned()));
        Ok(command)
    }
}

/// The manual's line with the secrets of a printed command. None: the line does not begin with that command.
fn completed(line: &str, printed: &str) -> Option<String> {
    let shown: Vec<&str> = line.split(' ').collect();
    let printed: Vec<&str> = printed.split(' ').collect();
    let (own, added) = shown.split_at_checked(printed.len())?;
    let fits = own.iter().zip(&printed).all(|(shown, printed)| shown == printed || shown.starts_with(SECRET));
    fits.then(|| [&printed, added].concat().join(" "))
}
