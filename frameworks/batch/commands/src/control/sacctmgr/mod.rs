//! `sacctmgr`, which lists and changes the accounts, users and QOS of the policy.

mod change;
mod grants;
mod list;
mod request;

use crate::{
    BatchClient, Failure,
    failure::print,
    report::{arguments, entry, format::table::Style, users},
};
use clap::Parser;
use request::{Entity, Request, Verb};

const HELP: &str = "Commands:
  list account|user|association|qos|cluster [NAMES] [Accounts=NAMES] [Users=NAMES] [WithAssoc] [format=FIELDS]
  add account|user|qos NAMES [SETTING=VALUE...]
  modify account|user|qos NAMES set SETTING=VALUE...
  delete account|user|qos NAMES [Account=NAMES]

Settings:
  account  Parent Description Fairshare QOS DefaultQOS
  user     Account DefaultAccount QOS DefaultQOS Fairshare
  qos      Priority Preempt PreemptMode GraceTime
  all      GrpJobs GrpSubmitJobs GrpTRES MaxJobs MaxSubmitJobs MaxTRESPerUser MaxTRES MaxNodes MaxWall.
           -1 removes a limit";

/// List and change accounts, users and QOS
#[derive(Debug, Parser)]
#[command(after_help = HELP)]
struct Options {
    /// A command and its arguments
    #[arg(required = true)]
    command: Vec<String>,
    /// Make changes without asking
    #[arg(short, long)]
    immediate: bool,
    /// List accounts and users with their associations
    #[arg(short = 's', long)]
    associations: bool,
    /// Do not print what is changed
    #[arg(short = 'Q', long)]
    quiet: bool,
    /// Refuse all changes
    #[arg(short, long)]
    readonly: bool,
    #[command(flatten)]
    style: Style,
}

/// Runs one command, and returns the exit code.
pub(crate) async fn sacctmgr(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sacctmgr", arguments)?;
    let (mut request, client) = (Request::read(&options.command)?, BatchClient::from_environment()?);
    if request.verb == Verb::List {
        request.has_associations |= options.associations;
        request.format.extend(options.style.format.iter().cloned());
        let named = if request.entity == Entity::User { &mut request.names } else { &mut request.users };
        *named = users::as_owners(&client, std::mem::take(named)).await?;
        return print(&list::render(&client.policy().await?.policy, &request, &options.style)?).map(|()| 0);
    }
    if options.readonly {
        return Err(Failure::Other("Can't run this command in readonly mode.".to_owned()));
    }
    for setting in request.settings.extract_if(.., |setting| change::is_ignored(request.entity, setting)) {
        eprintln!("sacctmgr: warning: {setting} is not stored");
    }
    if let (Verb::Delete, Entity::Account | Entity::Qos) = (request.verb, request.entity) {
        for name in &request.names {
            entry::require_unused(&client, if request.entity == Entity::Qos { "qos" } else { "account" }, name).await?;
        }
    }
    if !options.immediate {
        confirm(&change::apply(&mut client.policy().await?.policy, &request)?).map_err(Failure::before_the_work)?;
    }
    let changes = client.edit_policy(|policy| change::apply(policy, &request)).await?;
    print(if options.immediate && !options.quiet { &changes } else { "" }).map(|()| 0)
}

fn confirm(changes: &str) -> Result<(), Failure> {
    print(changes)?;
    print("Would you like to commit changes? (N/y): ")?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    if answer.trim_start().starts_with(['y', 'Y']) {
        return Ok(());
    }
    print(" Changes Discarded\n").and(Err(Failure::Exit(1)))
}
