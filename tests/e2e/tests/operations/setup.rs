//! Sets up the cluster with the commands of `docs/operate/cluster.md`.

use crate::operations::{machine::Machine, shell::Shell};
use anyhow::{Context, Result, ensure};
use harness::{process::machine::Network, wait::eventually};
use std::collections::BTreeMap;

const PAGE: &str = include_str!("../../../../docs/operate/cluster.md");

/// Stands in the manual for a secret. The operator pastes such a line from the output of an earlier command.
const SECRET: char = '…';

/// The manual's lines in their order, each with the address of the machine that runs it.
fn steps() -> Vec<(&'static str, &'static str)> {
    let mut steps = Vec::new();
    for (addresses, rest) in PAGE.split("<!-- on: ").skip(1).filter_map(|part| part.split_once(" -->\n```sh\n")) {
        let lines = rest.lines().take_while(|line| *line != "```");
        steps.extend(lines.flat_map(|line| addresses.split(' ').map(move |address| (address, line))));
    }
    steps
}

/// Whether a printed command has the words of the manual's line, with anything in the place of secrets.
fn is_shown_by(printed: &str, shown: &str) -> bool {
    let fits = |(printed, shown): (&str, &str)| match shown.split_once(SECRET) {
        Some((before, after)) => printed.starts_with(before) && printed.ends_with(after),
        None => printed == shown,
    };
    printed.split(' ').count() == shown.split(' ').count() && printed.split(' ').zip(shown.split(' ')).all(fits)
}

/// Returns the machines with their servers started, in the order of their addresses.
pub(crate) async fn follow_the_manual(user: &Shell) -> Result<Vec<Machine>> {
    let (network, steps) = (Network::enter()?, steps());
    ensure!(PAGE.contains(&format!("take {} commands", steps.len())), "the manual has {} commands", steps.len());
    let (mut machines, mut printed) = (BTreeMap::new(), Vec::<String>::new());
    let (first, _) = steps[0];
    for (address, line) in steps {
        if !machines.contains_key(address) {
            machines.entry(address).or_insert(Machine::new(address, user, network)?).boot().await?;
        }
        let machine = machines.get_mut(address).context("no machine")?;
        if !line.contains(SECRET) {
            printed.extend(machine.shell.run(line).await?.lines().map(str::to_owned));
            machine.has_zookeeper |= line.contains("generate zookeeper");
            continue;
        }
        let pasted = printed.iter().find(|printed| is_shown_by(printed, line));
        let pasted = pasted.with_context(|| format!("`{line}` is not among the printed commands {printed:#?}"))?;
        let role = line.split(' ').nth(1).context("no role")?;
        machine.servers.push((role.to_owned(), pasted.clone()));
        machine.start(role)?;
        // The first machine is to lead in every role, so that its loss is the worst case.
        let leads = match role {
            "master" => "grep 'You are logged in' master.log".to_owned(),
            _ => format!("proffer frameworks | grep {role}"),
        };
        if address == first {
            eventually(async || machine.shell.run(&leads).await).await?;
        }
    }
    let mut machines: Vec<Machine> = machines.into_values().collect();
    machines.sort_by_key(|machine| machine.number);
    let (first, token) = (&machines[0], "var-lib/proffer/master/security/administrator.token");
    user.run(&format!("proffer login {}:5050 <{}", first.address, first.shell.home.join(token).display())).await?;
    Ok(machines)
}
