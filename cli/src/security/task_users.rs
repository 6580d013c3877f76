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
    tried.obstacles.iter().filter(|_| is_separate).for_each(|why| eprintln!("proffer: warning: {why}"));
    let has_apps = has_server(&mut operator, "marathon").await?;
    let plan = if has_apps {
        Plan::of_switch(&options.wait.marathon.client()?, is_separate, &options.keep).await?
    } else {
        Plan::default()
    };
    plan.print()?;
    if options.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    if is_separate && tried.old_agents > 0 && !options.force {
        bail!("nothing is changed; upgrade the old agents first, or add --force");
    }
    show_setting(&set(&mut operator, &v1::SetTaskUsersRequest { dry_run: false, ..request }).await?)?;
    if is_separate && has_server(&mut operator, "batch").await? {
        eprintln!("Jobs and schedules that were submitted before keep the user nobody. Submit schedules again.");
    }
    Box::pin(plan.carry_out(&options.wait)).await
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
