//! Which job, or which part of one, somebody means.

use crate::usage;
use anyhow::Result;
use batch_api::{JobDetail, JobId, JobSummary, spec::Array};
use batch_commands::{BatchClient, own_names};
use std::{collections::BTreeSet, fmt, str::FromStr};

/// A job, or some elements of its array: `12`, `12_3` or `12_1-5`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) job: JobId,
    pub(crate) elements: Option<Array>,
}

impl Target {
    /// The mistake, if the job has no such part.
    pub(super) fn missing_part(&self, detail: &JobDetail) -> Option<String> {
        let elements = self.elements.as_ref()?;
        let id = self.job;
        match &detail.spec.array {
            Some(array) if elements.indices().any(|index| array.has(index)) => None,
            Some(array) => Some(format!("job {id} has no part {elements}; its array is {array}")),
            None if detail.spec.tasks() > 1 => Some(format!(
                "job {id} is not an array; --rank {elements} chooses one of its tasks for `proffer job logs`"
            )),
            None => Some(format!("job {id} is not an array; use {id} without an index")),
        }
    }
}

/// The job that is named by its number, `12`, `12_3` or `12_1-5`, or by its name.
pub(super) async fn find_job(client: &BatchClient, name: &str) -> Result<Target> {
    if let Ok(target) = name.parse() {
        return Ok(target);
    }
    let jobs: Vec<JobSummary> = client.get(&[], &[("all", true.to_string()), ("name", name.to_owned())]).await?;
    let own = own_names(client).await?;
    let Some(job) = choose(&jobs, name, &own)? else {
        return Err(usage(format!(
            "there is no job {name}; use a job's name or its number, such as 12, 12_3 or 12_1-5"
        )));
    };
    if !own.contains(&job.user) {
        eprintln!("proffer: you have no job {name}, so this is job {} of {}", job.id, job.user.escape_debug());
    }
    Ok(Target { job: job.id, elements: None })
}

/// Chooses among the jobs of this name: the only one that has not ended, or else the newest.
///
/// Each user names jobs independently. So the jobs of others only count if the caller has none of this name, and
/// only if they have a single owner. `own` has the names of the caller.
fn choose<'a>(jobs: &'a [JobSummary], name: &str, own: &BTreeSet<String>) -> Result<Option<&'a JobSummary>> {
    let mut named: Vec<&JobSummary> = jobs.iter().filter(|job| job.name == name).collect();
    if named.iter().any(|job| own.contains(&job.user)) {
        named.retain(|job| own.contains(&job.user));
    } else if named.iter().any(|job| job.user != named[0].user) {
        let list = "`proffer job list --all`";
        return Err(usage(format!("you have no job {name}, but several other users do; take a number from {list}")));
    }
    let active: Vec<&JobSummary> = named.iter().copied().filter(|job| job.ended_ms.is_none()).collect();
    match active.as_slice() {
        [] => Ok(named.into_iter().max_by_key(|job| job.id)),
        [job] => Ok(Some(job)),
        several => {
            let ids = several.iter().map(|job| job.id.to_string()).collect::<Vec<_>>().join(", ");
            Err(usage(format!("several jobs are called {name}: name one of {ids}")))
        }
    }
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (job, elements) = match text.split_once('_') {
            Some((job, elements)) => (job, Some(elements.parse::<Array>().map_err(|error| error.to_string())?)),
            None => (text, None),
        };
        let job = job.parse().map_err(|_| "is not a job; use a number such as 12, 12_3 or 12_1-5".to_owned())?;
        Ok(Self { job, elements })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.job)?;
        self.elements.as_ref().map_or(Ok(()), |elements| write!(f, "_{elements}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(id: u64, user: &str, ended_ms: Option<u64>) -> JobSummary {
        serde_json::from_value(serde_json::json!({
            "id": id, "name": "sweep", "user": user, "state": "RUNNING", "priority": 0, "submitted_ms": 1,
            "ended_ms": ended_ms, "elements": batch_api::ElementCounts::default(),
        }))
        .unwrap()
    }

    fn chosen_for(user: &str, jobs: &[JobSummary]) -> Result<Option<u64>> {
        Ok(choose(jobs, "sweep", &[user.to_owned()].into())?.map(|job| job.id.0))
    }

    #[test]
    fn a_name_means_the_job_that_is_not_over() {
        let one_runs = [job(1, "ann", Some(2)), job(2, "ann", None), job(3, "ann", Some(2))];
        assert_eq!(chosen_for("ann", &one_runs).unwrap(), Some(2));
        assert_eq!(chosen_for("ann", &[job(4, "ann", Some(2)), job(5, "ann", Some(2))]).unwrap(), Some(5));
        assert_eq!(chosen_for("ann", &[]).unwrap(), None);
        let twice = chosen_for("ann", &[job(6, "ann", None), job(7, "ann", None)]);
        assert_eq!(twice.unwrap_err().to_string(), "several jobs are called sweep: name one of 6, 7");
    }

    #[test]
    fn the_jobs_of_others_never_change_what_a_name_means_for_its_owner() {
        for ends in 0..8 {
            let end = |id: u64| (ends >> id & 1 == 1).then_some(2);
            let jobs = [job(0, "bob", end(0)), job(1, "ann", end(1)), job(2, "bob", end(2))];
            assert_eq!(chosen_for("ann", &jobs).unwrap(), Some(1));
            assert!(chosen_for("eve", &jobs).unwrap_err().to_string().contains("several other users"));
        }
        assert_eq!(chosen_for("eve", &[job(1, "ann", None)]).unwrap(), Some(1));
    }

    #[test]
    fn jobs_and_their_parts_are_named() {
        for text in ["12", "12_3", "12_1-5,7"] {
            assert_eq!(text.parse::<Target>().unwrap().to_string(), text);
        }
        for wrong in ["", "a", "12_", "_3", "12.1"] {
            assert!(wrong.parse::<Target>().is_err(), "{wrong:?}");
        }
    }
}
