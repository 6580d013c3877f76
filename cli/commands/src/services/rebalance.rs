//! `proffer rebalance`: spreads instances evenly again.

use super::{
    client::{MarathonOption, Request},
    ids::GroupId,
};
use crate::output::{self, Output};
use anyhow::Result;
use clap::Args;
use marathon_lite_api::{
    WithJson,
    rebalance::{Move, RebalancePlan},
};
use proto_types::wording::count;
use reqwest::Method;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Only show the moves.
    #[arg(long)]
    dry_run: bool,
    /// Move at most this many instances per hour, at equal intervals.
    #[arg(long, value_name = "N", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..=3600))]
    max_per_hour: u32,
    /// Stop rebalancing this path.
    #[arg(long, conflicts_with_all = ["dry_run", "json"])]
    cancel: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// An app, a pod or a group.
    #[arg(value_name = "PATH", default_value = "/")]
    path: GroupId,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let Options { marathon, dry_run, max_per_hour, cancel, json, path } = options;
    let marathon = marathon.client()?;
    let route = format!("rebalance/{path}");
    if cancel {
        marathon.ask(Request::new(Method::DELETE, route)).await?;
        eprintln!("{path} is no longer being rebalanced");
        return Ok(ExitCode::SUCCESS);
    }
    let request = Request::new(Method::POST, route).with("maxPerHour", max_per_hour).with("dryRun", dry_run);
    let plan: WithJson<RebalancePlan> = marathon.fetch(request).await?;
    if json {
        Output::new(true).value(&plan.json)?;
    } else {
        output::text(&describe(&plan.value, dry_run))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn describe(plan: &RebalancePlan, dry_run: bool) -> String {
    let moves = &plan.moves;
    let mut lines = Vec::new();
    if !moves.is_empty() {
        let rows = moves.iter().cloned().map(|Move { id, from, to, task, .. }| vec![id, from, to, task]);
        lines.push(output::table(&["app", "from", "to", "instance"], rows));
    }
    lines.extend(plan.skipped.iter().map(|skipped| format!("{} stays: {}", skipped.id, skipped.reason)));
    let more = if plan.more { "more than " } else { "" };
    let instances = count(moves.len() as u64, "instance");
    let limit = plan.max_per_hour;
    lines.push(match (moves.is_empty(), dry_run) {
        (true, _) => "nothing to move: no instance has a better agent with room for it".to_owned(),
        (false, true) => format!("{more}{instances} would move, at most {limit} per hour"),
        (false, false) => {
            format!("{more}{instances} will move, at most {limit} per hour; `proffer app why APP` shows the progress")
        }
    });
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_plan_names_what_moves_and_what_stays() {
        let plan = json!({"moves": [{"id": "/web", "task": "web.1", "from": "a", "to": "b"}], "maxPerHour": 6,
                          "skipped": [{"id": "/db", "reason": "it has persistent volumes"}]});
        let text = describe(&serde_json::from_value(plan).unwrap(), true);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[1].split_whitespace().collect::<Vec<_>>(), ["/web", "a", "b", "web.1"]);
        assert_eq!(lines[2..], ["/db stays: it has persistent volumes", "1 instance would move, at most 6 per hour"]);
        assert!(describe(&RebalancePlan::default(), false).starts_with("nothing to move"));
    }
}
