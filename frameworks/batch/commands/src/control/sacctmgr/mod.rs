//! `sacctmgr`, which lists and changes the accounts, users and QOS of the policy.

mod change;
mod dump;
mod grants;
mod list;
mod load;
mod request;
mod root;
#[cfg(test)]
mod tests;
mod unstored;

use crate::{
    BatchClient, Failure,
    failure::print,
    policy::setting::{Setting, lookup},
    report::{arguments, entry, format::table::Style, users},
};
use batch_api::{CallerIdentity, policy::Policy, slurm::CLUSTER};
use clap::Parser;
use request::{Entity, Request, Verb};
use std::io::Read;

const HELP: &str = "Commands:
  list account|user|association|qos|cluster [NAMES] [Accounts=NAMES] [Users=NAMES] [WithAssoc] [format=FIELDS]
  add account|user|qos NAMES [SETTING=VALUE...]
  modify account|user|qos NAMES set SETTING=VALUE...
  delete account|user|qos NAMES [Account=NAMES]
  dump CLUSTER [File=PATH]
  load PATH [clean]

Settings:
  account  Parent Description Fairshare QOS DefaultQOS
  user     Account DefaultAccount QOS DefaultQOS Fairshare AdminLevel
  qos      Priority Preempt PreemptMode GraceTime Flags=DenyOnLimit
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
    let client = BatchClient::from_environment()?;
    match lookup(&options.command[0], &["dump", "load"]) {
        Some("dump") => dump(&client, &options).await,
        Some(_) => load(&client, &options).await,
        None => match Request::read(&options.command)? {
            request if request.verb == Verb::List => list(&client, &options, request).await,
            request => change(&client, &options, request).await,
        },
    }
    .map(|()| 0)
}

async fn list(client: &BatchClient, options: &Options, mut request: Request) -> Result<(), Failure> {
    request.has_associations |= options.associations;
    request.format.extend(options.style.format.iter().cloned());
    let named = if request.entity == Entity::User { &mut request.names } else { &mut request.users };
    *named = users::as_owners(client, std::mem::take(named)).await?;
    print(&list::render(&client.policy().await?.policy, &request, &options.style)?)
}

async fn change(client: &BatchClient, options: &Options, mut request: Request) -> Result<(), Failure> {
    if request.verb == Verb::Modify && request.settings.is_empty() {
        return Err(Failure::Other("write the changes after `set`".to_owned()));
    }
    warn(&unstored::remove(&mut request, is_secured(client).await?));
    if let (Verb::Delete, Entity::Account | Entity::Qos) = (request.verb, request.entity) {
        for name in &request.names {
            entry::require_unused(client, if request.entity == Entity::Qos { "qos" } else { "account" }, name).await?;
        }
    }
    edit(client, options, |policy| change::apply(policy, &request)).await
}

async fn dump(client: &BatchClient, options: &Options) -> Result<(), Failure> {
    let (path, words) = file_and_words(&options.command[1..])?;
    let path = path.unwrap_or_else(|| format!("{}.cfg", words.first().map_or(CLUSTER, String::as_str)));
    let policy = client.policy().await?.policy;
    warn(&Vec::from_iter(dump::left_out(&policy).map(|name| format!("user {name} has no account, and is left out"))));
    std::fs::write(&path, dump::text(&policy)).map_err(|error| Failure::Other(format!("cannot write {path}: {error}")))
}

async fn load(client: &BatchClient, options: &Options) -> Result<(), Failure> {
    let (path, mut words) = file_and_words(&options.command[1..])?;
    let is_clean = words.extract_if(.., |word| word.eq_ignore_ascii_case("clean")).count() > 0;
    let path = path.or_else(|| words.into_iter().next()).ok_or_else(|| Failure::Other("name the file".to_owned()))?;
    let in_file = |why: &dyn std::fmt::Display| Failure::Other(format!("{path}: {why}"));
    let mut text = String::new();
    let read = std::fs::File::open(&path).and_then(|file| file.take(load::BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(|error| in_file(&error))? as u64 > load::BYTES_MAX {
        return Err(in_file(&format!("a dump can have at most {} MiB", load::BYTES_MAX >> 20)));
    }
    let file = load::File::read(&text, is_secured(client).await?).map_err(|why| in_file(&why))?;
    warn(&file.warnings);
    edit(client, options, |policy| {
        file.apply(policy, is_clean).map_err(|why| in_file(&why))?;
        Ok(format!(" Loading {path}{}\n", if is_clean { ", and deleting all other accounts and users" } else { "" }))
    })
    .await
}

/// The value of `File=`, and the words that are no setting.
fn file_and_words(words: &[String]) -> Result<(Option<String>, Vec<String>), Failure> {
    let mut file = None;
    let mut others = Vec::new();
    for word in words {
        match word.parse::<Setting>() {
            Ok(setting) if setting.key(&["File", "Cluster"])? == "File" => file = Some(setting.value),
            Ok(_) => {}
            Err(_) => others.push(word.clone()),
        }
    }
    Ok((file, others))
}

async fn is_secured(client: &BatchClient) -> Result<bool, Failure> {
    Ok(client.caller_identity().await? != CallerIdentity::Unchecked)
}

fn warn(warnings: &[String]) {
    warnings.iter().for_each(|warning| eprintln!("sacctmgr: warning: {warning}"));
}

/// Applies a change, which returns the lines that describe it.
async fn edit(
    client: &BatchClient,
    options: &Options,
    change: impl Fn(&mut Policy) -> Result<String, Failure>,
) -> Result<(), Failure> {
    if options.readonly {
        return Err(Failure::Other("Can't run this command in readonly mode.".to_owned()));
    }
    if !options.immediate {
        confirm(&change(&mut client.policy().await?.policy)?).map_err(Failure::before_the_work)?;
    }
    let changes = client.edit_policy(change).await?;
    print(if options.immediate && !options.quiet { &changes } else { "" })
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
