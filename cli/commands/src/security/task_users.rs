//! `proffer task-users`: whether each user and group gets its own Unix id.

use crate::{
    inspect::status::has_server,
    output::{self, Listed, Output},
    services::{deployment::wait::WaitOptions, ids::Id, users::Plan},
};
use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use proffer_framework::operator::{Operator, OperatorError, v1};
use serde_json::{Value, json};
use std::process::ExitCode;
use v1::owner_service_client::OwnerServiceClient;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Setting {
    /// Each user and each top-level group has its own Unix id.
    Separate,
    /// Tasks that name no user run as nobody, and can read each other's files.
    Shared,
}

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Change the setting, and restart the apps that it concerns, one after another. Default: show it, with the ids.
    #[arg(ignore_case = true)]
    setting: Option<Setting>,
    /// Take the ids from this range. An owner whose id lies outside gets a new one for their next task.
    #[arg(long, alias = "task-uids", value_name = "FIRST-LAST")]
    uids: Option<String>,
    /// Only list what would change.
    #[arg(long)]
    dry_run: bool,
    /// Leave this app or pod as it is, for example because its image needs the user nobody.
    #[arg(long, value_name = "APP", requires = "setting")]
    keep: Vec<Id>,
    /// Change the setting although some agents are too old for the ids. Tasks fail there.
    #[arg(long, requires = "setting")]
    force: bool,
    /// Print the setting and the ids as JSON.
    #[arg(long, conflicts_with = "setting")]
    json: bool,
    #[command(flatten)]
    wait: WaitOptions,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.wait.marathon.operator()?;
    let is_separate = options.setting.map(|setting| setting == Setting::Separate);
    let request =
        v1::SetTaskUsersRequest { is_separate, uids: options.uids.clone().unwrap_or_default(), dry_run: true };
    let tried = set(&mut operator, &request).await?;
    let Some(is_separate) = is_separate else {
        let request = v1::SetTaskUsersRequest { dry_run: options.dry_run, ..request };
        return show(&set(&mut operator, &request).await?, options.json);
    };
    for why in warnings(&tried) {
        eprintln!("proffer: warning: {why}");
    }
    let has_apps = has_server(&mut operator, "marathon").await?;
    let plan = if has_apps {
        Plan::of_switch(&options.wait.marathon.client()?, is_separate, &options.keep).await?
    } else {
        Plan::default()
    };
    plan.print()?;
    if !goes_ahead(&options, &tried)? {
        return Ok(ExitCode::SUCCESS);
    }
    show_setting(&set(&mut operator, &v1::SetTaskUsersRequest { dry_run: false, ..request }).await?)?;
    if is_separate && has_server(&mut operator, "batch").await? {
        eprintln!("Jobs and schedules that were submitted before keep the user nobody. Submit schedules again.");
    }
    Box::pin(plan.carry_out(&options.wait)).await
}

/// The agents that could not keep owners apart after the switch.
fn warnings(tried: &v1::TaskUsers) -> &[String] {
    if tried.is_separate { &tried.obstacles } else { &[] }
}

/// Whether to make the switch that was tried. Agents without root do not hinder it, because they still run tasks.
fn goes_ahead(options: &Options, tried: &v1::TaskUsers) -> Result<bool> {
    if !options.dry_run && tried.is_separate && tried.old_agents > 0 && !options.force {
        bail!("nothing is changed; upgrade the old agents first, or add --force");
    }
    Ok(!options.dry_run)
}

async fn set(operator: &mut Operator, request: &v1::SetTaskUsersRequest) -> Result<v1::TaskUsers, OperatorError> {
    operator.call(|channel| async move { OwnerServiceClient::new(channel).set_task_users(request.clone()).await }).await
}

fn word(setting: &v1::TaskUsers) -> &'static str {
    if setting.is_separate { "separate" } else { "shared" }
}

fn show_setting(setting: &v1::TaskUsers) -> Result<()> {
    Ok(output::text(&format!("task users are {}, and new ids come from {}", word(setting), setting.uids))?)
}

fn show(setting: &v1::TaskUsers, json: bool) -> Result<ExitCode> {
    if json {
        let owners: Vec<Value> = setting.owners.iter().map(Listed::json).collect();
        Output::new(true).value(&json!({"setting": word(setting), "uids": setting.uids, "owners": owners}))?;
    } else {
        show_setting(setting)?;
        Output::new(false).list(&setting.owners)?;
    }
    Ok(ExitCode::SUCCESS)
}

impl Listed for v1::OwnerRecord {
    const COLUMNS: &'static [&'static str] = &["owner", "unix user"];

    fn cells(&self) -> Vec<String> {
        vec![self.owner.clone(), self.unix_user.clone()]
    }

    fn json(&self) -> Value {
        json!({"owner": self.owner, "unix_user": self.unix_user})
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    /// The master's answer on a cluster with an agent without root, and so many old ones.
    fn tried(is_separate: bool, old_agents: u32) -> v1::TaskUsers {
        v1::TaskUsers { is_separate, old_agents, obstacles: vec!["not root: n1".to_owned()], ..Default::default() }
    }

    fn decide(line: &str, old_agents: u32) -> Result<bool> {
        let Line { options } = Line::try_parse_from(["task-users"].into_iter().chain(line.split(' '))).unwrap();
        goes_ahead(&options, &tried(options.setting == Some(Setting::Separate), old_agents))
    }

    #[test]
    fn old_agents_stop_the_switch_to_separate_ids_unless_it_is_forced() {
        let refusal = decide("separate", 1).unwrap_err().to_string();
        assert_eq!(refusal, "nothing is changed; upgrade the old agents first, or add --force");
        for (line, old_agents) in [("separate --force", 1), ("separate", 0), ("shared", 1)] {
            assert!(decide(line, old_agents).unwrap(), "{line}");
        }
    }

    #[test]
    fn a_dry_run_neither_fails_nor_switches() {
        for line in ["separate --dry-run", "separate --dry-run --force"] {
            assert!(!decide(line, 1).unwrap(), "{line}");
        }
    }

    #[test]
    fn only_the_switch_to_separate_ids_warns_of_agents() {
        assert_eq!(warnings(&tried(true, 0)), ["not root: n1"]);
        assert!(warnings(&tried(false, 0)).is_empty());
    }
}
