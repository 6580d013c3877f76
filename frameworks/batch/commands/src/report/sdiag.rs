//! `sdiag`.

use super::{
    arguments,
    entry::outdated,
    format::{json, notation},
};
use crate::{BatchClient, Failure, failure::print};
use batch_api::Statistics;
use clap::Parser;
use reqwest::Method;
use serde_json::Value;

/// Show what the scheduler has done since the batch framework's leader took over
#[derive(Debug, Parser)]
struct Options {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[arg(short = 'a', long = "all", hide = true)]
    _all: bool,
    #[arg(short = 'M', long = "cluster", hide = true)]
    _cluster: Option<String>,
}

/// The text before a value, its name in JSON, and the value.
type Line = (&'static str, &'static str, u64);

/// Slurm has a second scheduler for backfill. Here, each round does both.
fn lines(all: &Statistics, now_ms: u64) -> [Line; 27] {
    let mean = |sum: u64| sum / all.rounds.max(1);
    let per_minute = all.rounds.saturating_mul(60_000) / now_ms.saturating_sub(all.since_ms).max(60_000);
    [
        ("Server thread count:  ", "server_thread_count", 1),
        ("DBD Agent queue size: ", "dbd_agent_queue_size", all.records_waiting),
        ("\nJobs submitted: ", "jobs_submitted", all.submitted),
        ("Jobs started:   ", "jobs_started", all.started),
        ("Jobs completed: ", "jobs_completed", all.completed),
        ("Jobs canceled:  ", "jobs_canceled", all.cancelled),
        ("Jobs failed:    ", "jobs_failed", all.failed),
        ("\nJob states ts:  ", "job_states_ts", now_ms / 1000),
        ("Jobs pending:   ", "jobs_pending", all.pending),
        ("Jobs running:   ", "jobs_running", all.running),
        ("\nMain schedule statistics (microseconds):\n\tLast cycle:   ", "schedule_cycle_last", all.last_round_us),
        ("\tMax cycle:    ", "schedule_cycle_max", all.longest_round_us),
        ("\tTotal cycles: ", "schedule_cycle_total", all.rounds),
        ("\tMean cycle:   ", "schedule_cycle_mean", mean(all.rounds_us)),
        ("\tMean depth cycle:  ", "schedule_cycle_mean_depth", mean(all.turns)),
        ("\tCycles per minute: ", "schedule_cycle_per_minute", per_minute),
        ("\tLast queue length: ", "schedule_queue_length", all.pending),
        (
            "\nBackfilling stats\n\tTotal backfilled jobs (since last slurm start): ",
            "bf_backfilled_jobs",
            all.backfilled,
        ),
        ("\tTotal backfilled jobs (since last stats cycle start): ", "bf_last_backfilled_jobs", all.backfilled),
        ("\tTotal cycles: ", "bf_cycle_counter", all.rounds),
        ("\tTime of all cycles: ", "bf_cycle_sum", all.rounds_us),
        ("\tLast cycle: ", "bf_cycle_last", all.last_round_us),
        ("\tMax cycle:  ", "bf_cycle_max", all.longest_round_us),
        ("\tMean cycle: ", "bf_cycle_mean", mean(all.rounds_us)),
        ("\tLast depth cycle: ", "bf_last_depth", all.last_turns),
        ("\tLast depth cycle (try sched): ", "bf_last_depth_try", all.last_turns),
        ("\tDepth Mean: ", "bf_depth_mean", mean(all.turns)),
    ]
}

/// Prints the statistics, and returns the exit code.
pub(crate) async fn sdiag(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sdiag", arguments)?;
    let client = BatchClient::from_environment()?;
    let all: Statistics = client.ask_below("statistics", Method::GET, &[], &[], None).await.map_err(outdated)?;
    let now_ms = proffer_client::datetime::now();
    let lines = lines(&all, now_ms);
    if options.json {
        let mut document =
            json::document("statistics", lines.into_iter().map(|(_, name, value)| (name, value)).collect());
        // Exporters only read the statistics of Slurm's later versions, and recognise those by this.
        document["meta"]["plugin"]["data_parser"] = Value::from("data_parser/v0.0.39");
        return print(&format!("{document:#}\n")).map(|()| 0);
    }
    let [now, since] = [now_ms, all.since_ms].map(|at| format!("{} ({})", notation::moment(Some(at), ""), at / 1000));
    let stars = "*".repeat(55);
    let lines = lines.map(|(text, _, value)| format!("{text}{value}\n")).concat();
    print(&format!("{stars}\nsdiag output at {now}\nData since      {since}\n{stars}\n{lines}")).map(|()| 0)
}
