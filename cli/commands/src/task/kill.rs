//! `proffer kill`.

use crate::{
    admin::agent::milliseconds,
    lookup::{Scope, TASKS_HELP, is_over, missing_task, search_tasks, state_name},
    master_option::MasterOption,
};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::v1;
use std::{process::ExitCode, time::Duration};

/// What `kill` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Time for load balancers to stop using the task before it gets SIGTERM. 0s skips draining. Default: the task's
    /// own setting.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    drain: Option<Duration>,
    /// Time between SIGTERM and SIGKILL. Default: the task's own setting.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    grace: Option<Duration>,
    #[arg(required = true, value_name = "TASK", help = format!("{TASKS_HELP}. Each name must mean only one running task"))]
    tasks: Vec<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    for task in &options.tasks {
        let Some(tasks) = search_tasks(&mut operator, task, Scope::Tasks).await? else {
            return Err(missing_task(&mut operator, task).await);
        };
        let found = tasks.only(task)?;
        if is_over(found) {
            eprintln!("{}/{} has already ended: {}", found.framework_id, found.id, state_name(found.latest.as_ref()));
            continue;
        }
        let request = v1::KillTaskRequest {
            framework_id: found.framework_id.clone(),
            task_id: found.id.clone(),
            grace_ms: options.grace.map(milliseconds),
            drain_ms: options.drain.map(milliseconds),
        };
        operator.kill(request).await?;
        eprintln!("{}/{} is being killed", found.framework_id, found.id);
    }
    Ok(ExitCode::SUCCESS)
}
