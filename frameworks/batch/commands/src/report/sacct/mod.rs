//! `sacct`.

pub(super) mod fetch;
pub(crate) mod fields;
mod window;

use super::{
    arguments::{self, Id, variable},
    entry::{self, Entry},
    format::{
        json, notation,
        table::{MEASURES, Style, with_empty},
    },
    steps::Named,
    users,
};
use crate::{Failure, failure::print, options::begin::Begin};
use batch_api::listing::{Period, Selection};
use clap::Parser;
use fields::{DETAILED, FIELDS, Record, UNRECORDED};
use nix::unistd::Uid;
use std::collections::BTreeSet;
use window::Window;

const DEFAULT_FORMAT: &str = "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode";
const BRIEF: &str = "JobID,State,ExitCode";
const LONG: &str = "JobID,JobIDRaw,JobName,Partition,MaxVMSize,MaxVMSizeNode,MaxVMSizeTask,AveVMSize,MaxRSS,MaxRSSNode,\
    MaxRSSTask,AveRSS,MaxPages,MaxPagesNode,MaxPagesTask,AvePages,MinCPU,MinCPUNode,MinCPUTask,AveCPU,NTasks,AllocCPUS,\
    Elapsed,State,ExitCode,AveCPUFreq,ReqCPUFreqMin,ReqCPUFreqMax,ReqCPUFreqGov,ReqMem,ConsumedEnergy,MaxDiskRead,\
    MaxDiskReadNode,MaxDiskReadTask,AveDiskRead,MaxDiskWrite,MaxDiskWriteNode,MaxDiskWriteTask,AveDiskWrite,ReqTRES,\
    AllocTRES,TRESUsageInAve,TRESUsageInMax,TRESUsageInMaxNode,TRESUsageInMaxTask,TRESUsageInMin,TRESUsageInMinNode,\
    TRESUsageInMinTask,TRESUsageInTot,TRESUsageOutMax,TRESUsageOutMaxNode,TRESUsageOutMaxTask,TRESUsageOutAve,\
    TRESUsageOutTot";

/// List current and past jobs with their usage. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these jobs: 12, 12_3, 12.batch or 12.0
    #[arg(short, long)]
    jobs: Vec<String>,
    /// Only jobs of these users. Default: yours, unless you are root or use --jobs
    #[arg(short, long, alias = "uid")]
    users: Vec<String>,
    /// Jobs of all users
    #[arg(short, long)]
    allusers: bool,
    /// Only jobs with these names
    #[arg(long)]
    name: Vec<String>,
    /// Only jobs that were in these states between the start and end time
    #[arg(short, long)]
    states: Vec<String>,
    /// Start of the period. Default: midnight. With --jobs: no limit. With --state: now
    #[arg(short = 'S', long)]
    starttime: Option<String>,
    /// End of the period. Default: now. With --state: the start time
    #[arg(short = 'E', long)]
    endtime: Option<String>,
    /// Cut the start and end of each job and step to the period, so that only the time in it counts
    #[arg(short = 'T', long)]
    truncate: bool,
    /// Only jobs that were submitted to these partitions
    #[arg(short = 'r', long)]
    partition: Vec<String>,
    /// Only jobs of these accounts
    #[arg(short = 'A', long)]
    accounts: Vec<String>,
    /// Only jobs with these QOS
    #[arg(short, long)]
    qos: Vec<String>,
    /// Only jobs with these wckeys
    #[arg(short = 'W', long)]
    wckeys: Vec<String>,
    /// Only jobs on these agents
    #[arg(short = 'N', long)]
    nodelist: Option<String>,
    /// Show no steps
    #[arg(short = 'X', long)]
    allocations: bool,
    /// Print a line for each element of an array
    #[arg(long)]
    array: bool,
    /// Also show the attempts that were retried, requeued or preempted
    #[arg(short = 'D', long)]
    duplicates: bool,
    /// Show ids, states and exit codes
    #[arg(short, long)]
    brief: bool,
    /// Show many fields
    #[arg(short, long)]
    long: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    style: Style,
    #[arg(short = 'M', long = "clusters", hide = true)]
    _clusters: Option<String>,
    // These change nothing in one cluster.
    #[arg(short = 'L', long = "allclusters", hide = true)]
    #[arg(aliases = ["local", "federation"])]
    _without_effect: bool,
}

impl Options {
    fn period(&self) -> Result<Period, Failure> {
        let from = match &self.starttime {
            Some(text) => moment(text)?,
            None if !self.jobs.is_empty() => Some(0),
            None if !self.states.is_empty() => None,
            None => moment("today")?,
        };
        let to = self.endtime.as_ref().or(self.starttime.as_ref().filter(|_| !self.states.is_empty()));
        // Times are printed in whole seconds, so the last second counts completely.
        let to = to.map(|text| moment(text)).transpose()?.flatten().map(|to| to.saturating_add(999));
        if from.zip(to).is_some_and(|(from, to)| from > to) {
            let [from, to] = [from, to].map(|at| notation::moment(at, "Unknown"));
            return Err(Failure::Other(format!("Start time ({from}) is after end time ({to})")));
        }
        Ok(Period::Between(from, to))
    }

    fn selection(&self, ids: &[Id], details: bool) -> Result<Selection, Failure> {
        let only_own = self.users.is_empty() && ids.is_empty() && !Uid::current().is_root();
        let labels =
            [("partition", &self.partition), ("account", &self.accounts), ("qos", &self.qos), ("wckey", &self.wckeys)];
        Ok(Selection {
            jobs: arguments::targets(ids),
            users: if self.allusers { BTreeSet::new() } else { users::selected(&self.users, only_own) },
            names: arguments::items(&self.name),
            labels: arguments::labels(&labels),
            hosts: arguments::hosts(self.nodelist.as_deref())?,
            states: arguments::states(&self.states)?,
            period: self.period()?,
            expand: self.array,
            details,
            steps: !self.allocations,
        })
    }

    /// The line of a job, and those of its steps in the period.
    fn records(&self, mut job: Entry, named: &Named, window: Window) -> (Record, Vec<Record>) {
        let mut steps = if self.allocations { Vec::new() } else { named.steps_of(&job) };
        steps.retain(|step| window.contains(&step.entry.row));
        if self.truncate {
            window.truncate(&mut job.row);
            for step in &mut steps {
                let row = &mut step.entry.row;
                window.truncate(row);
                row.submitted_ms = row.start_ms.unwrap_or(row.submitted_ms);
            }
        }
        (Record { job, step: None, tasks: 1 }, steps.into_iter().map(Record::of_step).collect())
    }
}

/// Reads a moment, or none for `now`, which the framework's clock decides. Unlike in `--begin`, a time without a date is
/// today, and a date without a year is in this year.
pub(super) fn moment(text: &str) -> Result<Option<u64>, Failure> {
    if text.eq_ignore_ascii_case("now") {
        return Ok(None);
    }
    let (day, time) = text.split_once('-').unwrap_or((text, "0:00"));
    let readings = [format!("today-{text}"), format!("{day}/{}-{time}", notation::now("%y")), text.to_owned()];
    let invalid =
        || Failure::Other(format!("Invalid time specification: {text}; write 2030-12-01T02:00, 16:00 or now-2days"));
    readings.iter().find_map(|text| text.parse().ok()).map(|Begin(at)| Some(at)).ok_or_else(invalid)
}

/// Lists jobs, and returns the exit code.
pub(crate) async fn sacct(arguments: &[String]) -> Result<i32, Failure> {
    let mut options: Options = arguments::parse("sacct", arguments)?;
    options
        .style
        .format
        .extend(options.brief.then_some(BRIEF).into_iter().chain(options.long.then_some(LONG)).map(str::to_owned));
    let known = with_empty(&with_empty(FIELDS, MEASURES), UNRECORDED);
    let table = options.style.table(&known, variable("SACCT_FORMAT").as_deref().unwrap_or(DEFAULT_FORMAT))?;
    let ids = arguments::ids(&options.jobs)?;
    let selection =
        options.selection(&ids, options.json || table.fields.iter().any(|(name, ..)| DETAILED.contains(name)))?;
    let listing = fetch::listing("sacct", &selection, options.duplicates).await?;
    let window = Window::of(selection.period, listing.now_ms);
    let jobs = entry::entries(listing, options.style.units());
    let named = Named::by(&ids);
    let records = jobs.into_iter().map(|job| options.records(job, &named, window));
    if options.json {
        return json::print("jobs", records.map(|(job, steps)| json::record(&job, &steps))).map(|()| 0);
    }
    print(&table.render(records.flat_map(|(job, steps)| [job].into_iter().chain(steps)))).map(|()| 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_moments_are_not_moved_into_the_future() {
        assert_eq!(moment("00:00").unwrap(), moment("today").unwrap());
        assert_eq!(moment("01/01").unwrap(), moment(&notation::now("%Y-01-01")).unwrap());
        assert!(moment("soon").is_err());
    }
}
