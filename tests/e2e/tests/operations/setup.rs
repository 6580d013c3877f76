//! Sets up the cluster with the commands of `docs/operate/cluster.md`.

use crate::operations::{machine::Machine, shell::Shell};
use anyhow::{Context, Result, ensure};
use e2e::{external::pebble::Pebble, process::machine::Network};
use std::collections::VecDeque;

const PAGE: &str = include_str!("../../../../docs/operate/cluster.md");

/// Stands in the manual for a secret. The operator pastes such a line from the output of an earlier command.
const SECRET: char = '…';

/// The manual's flags for a public ACME server.
const ACME: &str = "--acme-server https://acme-v02.api.letsencrypt.org/directory --acme-accept-terms";

/// An operator who follows the manual.
pub(crate) struct Manual {
    pub(crate) network: Network,
    user: Shell,
    acme: String,
    /// The remaining lines, each with the address of the machine that runs it.
    steps: VecDeque<(&'static str, &'static str)>,
    /// The commands that earlier steps have printed, the latest first.
    printed: VecDeque<String>,
}

impl Manual {
    pub(crate) fn new(network: Network, user: &Shell, pebble: &Pebble) -> Result<Self> {
        let mut steps = VecDeque::new();
        for (addresses, rest) in PAGE.split("<!-- on: ").skip(1).filter_map(|part| part.split_once(" -->\n```sh\n")) {
            let lines = rest.lines().take_while(|line| *line != "```");
            steps.extend(lines.flat_map(|line| addresses.split(' ').map(move |address| (address, line))));
        }
        ensure!(PAGE.contains(ACME), "the test must replace the manual's ACME server");
        Ok(Self { network, user: user.clone(), acme: pebble.flags().join(" "), steps, printed: VecDeque::new() })
    }

    /// Returns the three control machines and two agents, and logs the user in.
    pub(crate) async fn set_up_all_but_one_agent(&mut self) -> Result<Vec<Machine>> {
        let mut machines = Vec::new();
        while machines.len() < 5 {
            machines.push(self.add_machine().await?);
        }
        let (first, token) = (&machines[0], "var-lib/proffer/master/security/administrator.token");
        ensure!(first.shell.run("proffer whoami").await?.contains("administrator"), "the operator is not logged in");
        self.user
            .run(&format!("proffer login {}:5050 <{}", first.address, first.shell.home.join(token).display()))
            .await?;
        Ok(machines)
    }

    pub(crate) async fn new_machine(&self, address: &str) -> Result<Machine> {
        let mut machine = Machine::new(address, &self.user, self.network)?;
        machine.boot().await.map(|()| machine)
    }

    /// Takes the next step on a new machine.
    pub(crate) async fn add_machine(&mut self) -> Result<Machine> {
        let (address, _) = *self.steps.front().context("the manual has no further step")?;
        let mut machine = self.new_machine(address).await?;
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
    let (shown, printed): (Vec<&str>, Vec<&str>) = (line.split(' ').collect(), printed.split(' ').collect());
    let (own, added) = shown.split_at_checked(printed.len())?;
    let fits = own.iter().zip(&printed).all(|(shown, printed)| shown == printed || shown.starts_with(SECRET));
    fits.then(|| [&printed, added].concat().join(" "))
}
