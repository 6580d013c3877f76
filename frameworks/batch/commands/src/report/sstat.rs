//! `sstat`.

use super::{
    arguments::{self, Step},
    entry,
    format::{
        notation::{Units, clock},
        table::{self, Field, MEASURES, Style},
    },
};
use crate::{BatchClient, Failure, failure::print, outage::Call};
use batch_api::slurm::hostlist;
use batch_steps::protocol::messages::Usage;
use clap::Parser;
use std::collections::BTreeMap;

/// Show the cpu time and memory of running steps
#[derive(Debug, Parser)]
struct Options {
    /// Jobs or steps: 12, 12.0 or 12.batch
    #[arg(short, long)]
    jobs: Vec<String>,
    /// The same as --jobs
    ids: Vec<String>,
    /// Show all steps. Default: the lowest running step, or else the script
    #[arg(short, long)]
    allsteps: bool,
    /// Show the process ids of the tasks
    #[arg(short = 'i', long)]
    pidformat: bool,
    #[command(flatten)]
    style: Style,
}

struct Measured {
    id: String,
    /// Its tasks with their hosts. Never empty.
    tasks: Vec<(String, Usage)>,
    units: Units,
}

type Measure = fn(&Usage) -> u64;

const CPU: Measure = |task| task.cpu_ms;
const RESIDENT: Measure = |task| task.resident_kib;
const VIRTUAL: Measure = |task| task.virtual_kib;

const FIELDS: &[Field<Measured>] = &[
    ("AveCPU", 10, |step| clock(step.average(CPU) / 1000)),
    ("AveRSS", 10, |step| step.units.kib(step.average(RESIDENT))),
    ("AveVMSize", 10, |step| step.units.kib(step.average(VIRTUAL))),
    ("JobID", -12, |step| step.id.clone()),
    ("MaxRSS", 10, |step| step.units.kib(step.most(RESIDENT))),
    ("MaxRSSNode", 10, |step| step.largest(RESIDENT).0),
    ("MaxRSSTask", 10, |step| step.largest(RESIDENT).1.rank.to_string()),
    ("MaxVMSize", 10, |step| step.units.kib(step.most(VIRTUAL))),
    ("MaxVMSizeNode", 14, |step| step.largest(VIRTUAL).0),
    ("MaxVMSizeTask", 14, |step| step.largest(VIRTUAL).1.rank.to_string()),
    ("MinCPU", 10, |step| clock(step.least_cpu().1.cpu_ms / 1000)),
    ("MinCPUNode", 10, |step| step.least_cpu().0),
    ("MinCPUTask", 10, |step| step.least_cpu().1.rank.to_string()),
    ("Nodelist", 20, Measured::host_list),
    ("NTasks", 8, |step| step.tasks.len().to_string()),
    ("Pids", 20, |step| step.tasks.iter().map(|(_, task)| task.pid.to_string()).collect::<Vec<_>>().join(",")),
    ("TRESUsageInAve", 14, |step| step.tres(Measured::average)),
    ("TRESUsageInMax", 14, |step| step.tres(Measured::most)),
    ("TRESUsageInTot", 14, |step| step.tres(Measured::sum)),
];

impl Measured {
    fn sum(&self, measure: Measure) -> u64 {
        self.tasks.iter().map(|(_, task)| measure(task)).sum()
    }

    fn average(&self, measure: Measure) -> u64 {
        self.sum(measure) / self.tasks.len() as u64
    }

    fn most(&self, measure: Measure) -> u64 {
        measure(&self.largest(measure).1)
    }

    fn largest(&self, measure: Measure) -> (String, Usage) {
        self.tasks.iter().max_by_key(|(_, task)| measure(task)).cloned().unwrap_or_default()
    }

    fn least_cpu(&self) -> (String, Usage) {
        self.tasks.iter().min_by_key(|(_, task)| task.cpu_ms).cloned().unwrap_or_default()
    }

    fn host_list(&self) -> String {
        let mut hosts: Vec<&String> = self.tasks.iter().map(|(host, _)| host).collect();
        hosts.dedup();
        hostlist::compress(&hosts)
    }

    fn tres(&self, combine: fn(&Self, Measure) -> u64) -> String {
        let [mem, vmem] = [RESIDENT, VIRTUAL].map(|measure| self.units.kib(combine(self, measure)));
        format!("cpu={},mem={mem},vmem={vmem}", clock(combine(self, CPU) / 1000))
    }
}

/// Prints the usage of running steps, and returns the exit code.
pub(crate) async fn sstat(arguments: &[String]) -> Result<i32, Failure> {
    let Options { jobs, ids, allsteps, pidformat, style } = arguments::parse("sstat", arguments)?;
    let usual = if pidformat { "JobID,Nodelist,Pids".to_owned() } else { format!("JobID,{MEASURES}") };
    let table = style.table(&table::with_empty(FIELDS, MEASURES), &usual)?;
    let ids = arguments::ids(&[jobs, ids].concat())?;
    if ids.is_empty() {
        return Err(Failure::Other("You didn't give me any jobs to stat.".to_owned()));
    }
    let client = BatchClient::from_environment()?;
    let mut lines = Vec::new();
    for id in ids {
        let before = lines.len();
        let failed = |failure: Failure| failure.during(Call::MeasureSteps(id.text.clone()));
        let jobs = entry::find(&client, &id.target).await.map_err(failed)?;
        if jobs.is_empty() {
            eprintln!("sstat: error: couldn't get steps for job {}", id.text);
            continue;
        }
        for job in jobs {
            let Some(allocation) = job.allocation(&client).await.map_err(failed)? else { continue };
            let mut steps: BTreeMap<Step, Vec<_>> = BTreeMap::new();
            for task in allocation.usage().await? {
                steps.entry(Step::of(&task.1)).or_default().push(task);
            }
            let only = id.step.or(steps.keys().copied().find(|step| *step != Step::Batch && !allsteps));
            for (step, tasks) in steps.into_iter().filter(|(step, _)| only.is_none_or(|only| only == *step)) {
                lines.push(Measured { id: format!("{}.{step}", job.number()), tasks, units: style.units() });
            }
        }
        if lines.len() == before {
            eprintln!("sstat: error: No steps running for job {}", id.text);
        }
    }
    print(&table.render(lines)).map(|()| 0)
}
