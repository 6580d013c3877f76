//! `seff`.

use super::{
    arguments,
    entry::{self, Entry},
    format::{
        layout::one_line,
        notation::{UNITS, Units, clock},
    },
    sacct::fetch,
};
use crate::{Failure, failure::print};
use batch_api::{
    listing::{Selection, State, Target},
    slurm::CLUSTER,
};
use clap::Parser;

/// Show how much of its cpus and memory a job has used
#[derive(Debug, Parser)]
struct Options {
    /// The job: 12 or 12_3. For an array's id, the last element is shown
    job: Target,
}

/// Prints a job's efficiency, and returns the exit code.
pub(crate) async fn seff(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("seff", arguments)?;
    let selection = Selection { jobs: vec![options.job], ..Selection::default() };
    let listing = fetch::listing("seff", &selection, false).await?;
    let Some(job) = entry::entries(listing, Units::Exact).pop() else {
        eprintln!("Job not found.");
        return Ok(2);
    };
    let state = job.row.state;
    let cpus = job.amounts().cpus;
    let exit = job.row.end_ms.map(|_| format!(" (exit code {})", job.exit().0)).unwrap_or_default();
    let mut lines = vec![format!("Job ID: {}", job.number())];
    lines.extend(job.indices().map(|_| format!("Array Job ID: {}", job.id())));
    lines.extend([
        format!("Cluster: {CLUSTER}"),
        format!("User/Group: {}/{}", one_line(&job.request.user), job.owner().group),
        format!("State: {}{exit}", state.name()),
        match cpus {
            1 => "Cores: 1".to_owned(),
            _ => format!("Nodes: {}\nCores per node: {}", job.nodes(), cpus / job.nodes()),
        },
    ]);
    lines.extend((state != State::Pending).then(|| efficiency(&job)).into_iter().flatten());
    let note = match state {
        State::Pending => Some("Efficiency not available for jobs in the PENDING state."),
        State::Running | State::Suspended | State::Completing => {
            Some("WARNING: Efficiency statistics may be misleading for RUNNING jobs.")
        }
        State::Ended(_) if job.row.run.is_some() && job.consumed().is_none() => {
            Some("WARNING: The job's usage was not measured. Agents need cgroups for that.")
        }
        State::Ended(_) => None,
    };
    lines.extend(note.map(str::to_owned));
    print(&(lines.join("\n") + "\n")).map(|()| 0)
}

fn efficiency(job: &Entry) -> [String; 5] {
    let used = job.consumed().unwrap_or_default();
    let held = job.amounts();
    let percent = |part: u64, whole: u64| if whole == 0 { 0.0 } else { 100.0 * part as f64 / whole as f64 };
    let wall_ms = job.row.end_ms.zip(job.started_ms()).map_or(0, |(end, start)| end.saturating_sub(start));
    let cpu_ms = used.user_ms + used.system_ms;
    let peak_kib = used.peak_bytes / 1024 * job.nodes();
    let held_kib = held.mem.saturating_mul(1024);
    [
        format!("CPU Utilized: {}", clock((cpu_ms + 500) / 1000)),
        format!(
            "CPU Efficiency: {:.2}% of {} core-walltime",
            percent(cpu_ms, wall_ms * held.cpus),
            clock(job.elapsed() * held.cpus)
        ),
        format!("Job Wall-clock time: {}", clock(job.elapsed())),
        format!("Memory Utilized: {}{}", size(peak_kib), if job.nodes() > 1 { " (estimated maximum)" } else { "" }),
        format!("Memory Efficiency: {:.2}% of {}", percent(peak_kib, held_kib), size(held_kib)),
    ]
}

fn size(kib: u64) -> String {
    let unit = (kib.checked_ilog(1024).unwrap_or(1) as usize).min(UNITS.len() - 1);
    format!("{:.2} {}B", kib as f64 / 1024_f64.powi(unit as i32), UNITS[unit])
}
