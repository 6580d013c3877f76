//! `proffer token withdraw`.

use crate::{
    master_option::MasterOption,
    output,
    security::{call, overview},
};
use access::{directory::token_id, token::Token};
use anyhow::{Context, Result, ensure};
use clap::Args;
use proffer_framework::operator::{Operator, v1};
use proffer_proto::convert::status::is_unknown_call;
use proto_types::wording::count;
use std::io::{self, IsTerminal};
use tonic::Response;

/// The most machines that a warning names.
const NAMED_MAX: usize = 10;

/// What `token withdraw` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The ids of tokens, or the names of machines such as agent:0a1b2c3d4e5f.
    #[arg(value_name = "ID", required = true)]
    ids: Vec<String>,
    /// Only close the token: no more machines can join with it, but its machines stay.
    #[arg(long)]
    keep_machines: bool,
    /// Do not ask before disconnecting machines. The command only asks on a terminal.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    master: MasterOption,
}

pub(super) async fn run(options: Options) -> Result<()> {
    let mut operator = options.master.operator();
    for id in &options.ids {
        withdraw(&mut operator, id.trim(), &options).await?;
    }
    Ok(())
}

/// Lists the tokens of the cluster that are still valid and that `is_meant` chooses. Returns the command that withdraws
/// them all, if there are any.
pub(crate) async fn list_valid(
    operator: &mut Operator,
    is_meant: impl Fn(&v1::TokenRecord) -> bool,
) -> Result<Option<String>> {
    let now_ms = proffer_client::datetime::now();
    let mut tokens = overview(operator, false).await?.tokens;
    tokens.retain(|token| {
        is_meant(token) && token.expires_ms.is_none_or(|end| end > now_ms) && token.uses_left != Some(0)
    });
    for v1::TokenRecord { id, kind, name, label, .. } in &tokens {
        let line = format!("still valid: token {id} for {}", [kind.as_str(), name].join(" ").trim_end());
        let label = if label.is_empty() { String::new() } else { format!(" ({label})") };
        eprintln!("{}", proffer_client::printable::lines(&(line + &label)));
    }
    let ids: Vec<&str> = tokens.iter().map(|token| token.id.as_str()).collect();
    Ok((!ids.is_empty()).then(|| format!("proffer token withdraw --keep-machines {}", ids.join(" "))))
}

async fn withdraw(operator: &mut Operator, id: &str, options: &Options) -> Result<()> {
    let id = id
        .parse::<Token>()
        .map_or(id.to_owned(), |token| token_id(&proffer_client::secrets::hash(token.secret)).to_owned());
    if options.keep_machines {
        return close(operator, id).await;
    }
    let is_machine = id.contains(':');
    if !is_machine {
        let access = overview(operator, true).await?;
        confirm(&id, &working(&access.machines).filter(|one| one.token_id == id).collect::<Vec<_>>(), options.yes)?;
    }
    let withdrawn = call!(operator, withdraw, v1::WithdrawRequest { id })?;
    if is_machine {
        eprintln!("The machine can join again with its token. Withdraw the token too if it is still valid.");
    }
    Ok(output::text(&format!("withdrawn; machines whose certificates are revoked: {}", withdrawn.machines))?)
}

/// The machines whose certificates are not revoked.
pub(super) fn working(machines: &[v1::MachineRecord]) -> impl Iterator<Item = &v1::MachineRecord> {
    machines.iter().filter(|machine| machine.revoked.is_empty())
}

/// Says which machines will be disconnected. On a terminal, it also asks whether to go on.
fn confirm(id: &str, machines: &[&v1::MachineRecord], is_confirmed: bool) -> Result<()> {
    if machines.is_empty() {
        return Ok(());
    }
    eprintln!("Withdrawing token {id} disconnects {}:", count(machines.len() as u64, "machine"));
    for machine in machines.iter().take(NAMED_MAX) {
        let hosts =
            machine.hosts.iter().map(String::as_str).filter(|host| !proffer_client::hosts::is_shared_host(host));
        eprintln!("  {} {}", machine.principal, hosts.collect::<Vec<_>>().join(","));
    }
    if machines.len() > NAMED_MAX {
        eprintln!("  and {} more", machines.len() - NAMED_MAX);
    }
    if is_confirmed || !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        eprintln!("They need a new token to join again. To close a token and keep its machines, use --keep-machines.");
        return Ok(());
    }
    eprint!("To close the token and keep its machines, use --keep-machines.\nDisconnect them? [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("cannot read the answer")?;
    ensure!(["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()), "nothing was withdrawn");
    Ok(())
}

async fn close(operator: &mut Operator, id: String) -> Result<()> {
    let asked = operator.access(|mut client| {
        let request = v1::CloseTokenRequest { id: id.clone() };
        async move {
            match client.close_token(request).await {
                Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
                answer => answer.map(|response| response.map(Some)),
            }
        }
    });
    let closed =
        asked.await?.context("the token is unchanged, because --keep-machines needs a master of version 0.3")?;
    Ok(output::text(&format!("closed; machines that stay: {}", closed.machines))?)
}
