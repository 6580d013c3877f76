//! `scontrol update`.

use super::{
    change::{self, Change},
    scontrol::keyword,
};
use crate::{
    BatchClient, Failure,
    options::{
        begin::Begin,
        values::{Gres, Mebibytes, NodeCount, TimeLimit},
    },
};
use batch_api::{Resize, Update};
use std::{num::NonZeroU32, str::FromStr};

/// The settings, in the order in which abbreviations match them.
const SETTINGS: [&str; 26] = [
    "jobid",
    "jobname",
    "name",
    "priority",
    "nice",
    "timelimit",
    "dependency",
    "starttime",
    "eligibletime",
    "arraytaskthrottle",
    "requeue",
    "comment",
    "partition",
    "account",
    "qos",
    "wckey",
    "reservationname",
    "numtasks",
    "numnodes",
    "numcpus",
    "cpuspertask",
    "taskspernode",
    "minmemorynode",
    "minmemorycpu",
    "gres",
    "licenses",
];

/// All that one call changes.
#[derive(Debug, Default)]
struct Changes {
    jobs: Option<String>,
    priority: Option<Change>,
    update: Update,
}

impl Changes {
    /// Reads one setting. None if its value is wrong.
    fn set(&mut self, setting: &str, value: &str) -> Option<()> {
        let update = &mut self.update;
        match setting {
            "jobid" => self.jobs = Some(value.to_owned()),
            "nice" => self.priority = Some(Change::Nice(if value.is_empty() { 100 } else { parsed(value)? })),
            "priority" if value == "0" => self.priority = Some(Change::Hold),
            "priority" => self.priority = Some(Change::Priority(parsed(value)?)),
            "jobname" | "name" => update.name = Some(value.to_owned()),
            "timelimit" => match value.split_at_checked(1) {
                Some((sign @ ("+" | "-"), time)) => {
                    let seconds = i64::try_from(time_limit(time)?).ok().filter(|seconds| *seconds > 0)?;
                    update.add_seconds = Some(if sign == "+" { seconds } else { -seconds });
                }
                _ => update.time_limit_seconds = Some(time_limit(value)?),
            },
            "dependency" => update.dependency = Some(parsed(if value == "0" { "" } else { value })?),
            "starttime" | "eligibletime" => update.begin_ms = Some(parsed::<Begin>(value)?.0),
            "arraytaskthrottle" => update.at_once = Some(parsed(value)?),
            "requeue" => update.requeue = Some(parsed::<u8>(value)? > 0),
            "reservationname" => drop(update.labels.insert("reservation".to_owned(), value.to_owned())),
            "comment" | "partition" | "account" | "qos" | "wckey" => {
                update.labels.insert(setting.to_owned(), value.to_owned());
            }
            _ => resize(update.resources.get_or_insert_default(), setting, value)?,
        }
        Some(())
    }
}

/// Reads one setting of the resources. None if its value is wrong.
fn resize(resources: &mut Resize, setting: &str, value: &str) -> Option<()> {
    let count = || parsed::<NonZeroU32>(value).map(u32::from);
    let mebibytes = || parsed(value).map(|Mebibytes(amount)| amount.ceil() as u64);
    match setting {
        "numtasks" => resources.tasks = Some(count()?),
        "numnodes" => {
            let NodeCount(least, most) = parsed(value)?;
            resources.nodes = Some(least);
            resources.nodes_max = Some(most);
        }
        "numcpus" => resources.cpus = Some(count()?),
        "cpuspertask" => resources.cpus_per_task = Some(count()?),
        "taskspernode" => resources.tasks_per_node = Some(count()?),
        "minmemorynode" => resources.mem_per_node = Some(mebibytes()?),
        "minmemorycpu" => resources.mem_per_cpu = Some(mebibytes().filter(|amount| *amount > 0)?),
        "gres" => {
            let Gres { gpus, custom } = parsed(value)?;
            // A model is a constraint on the agents, which cannot change.
            resources.gpus_per_node = Some(Some(gpus.unwrap_or_default()).filter(|gpus| gpus.model.is_none())?.count);
            resources.gres = Some(custom);
        }
        _ => {
            let license = |text: &str| {
                let (name, count) = text.split_once(':').unwrap_or((text, "1"));
                Some((name.to_owned(), parsed(count)?))
            };
            resources.licenses = Some(value.split_terminator(',').map(license).collect::<Option<_>>()?);
        }
    }
    Some(())
}

fn parsed<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

/// Seconds, rounded as `sbatch` does it.
fn time_limit(text: &str) -> Option<u64> {
    let TimeLimit(limit) = parsed(text).filter(|_| !text.starts_with(['+', '-']))?;
    Some(limit.as_secs().next_multiple_of(if text.contains(':') { 60 } else { 1 }))
}

fn read(words: &[String]) -> Result<Changes, Failure> {
    let mut wanted = Changes::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        // `TimeLimit+=5` means `TimeLimit=+5`.
        let word = match word.split_once('=') {
            Some((name, value))
                if name.ends_with(['+', '-']) && keyword(&name[..name.len() - 1], &["timelimit"]).is_some() =>
            {
                format!("TimeLimit={}{value}", &name[name.len() - 1..])
            }
            _ => word.clone(),
        };
        let (name, value) = word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
        let setting = keyword(name, &SETTINGS).ok_or_else(|| {
            Failure::Other(format!("Update of {name} is not supported; Proffer supports {}", SETTINGS.join(", ")))
        })?;
        let value = match value {
            None if setting == "jobid" => words.next().map_or("", String::as_str),
            None if setting != "nice" => return Err(Failure::Other(format!("{name} needs a value: {name}=VALUE"))),
            value => value.unwrap_or_default(),
        };
        wanted.set(setting, value).ok_or_else(|| Failure::Other(format!("Invalid {name} value: {value}")))?;
    }
    Ok(wanted)
}

/// Changes jobs, and returns the exit code. It changes nothing if a setting is not supported.
pub(super) async fn update(client: &BatchClient, words: &[String]) -> Result<i32, Failure> {
    let Changes { jobs, priority, update } = read(words)?;
    let update = (update != Update::default()).then(|| Change::Settings(Box::new(update)));
    let changes: Vec<Change> = update.into_iter().chain(priority).collect();
    let jobs = jobs.filter(|_| !changes.is_empty());
    let jobs = [jobs.ok_or_else(|| Failure::Other("update needs JobId and a setting".to_owned()))?];
    for one in &changes {
        if let code @ 1.. = change::apply(client, &jobs, one).await? {
            return Ok(code);
        }
    }
    Ok(0)
}
