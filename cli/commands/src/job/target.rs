//! Which job, or which part of one, somebody means.

use crate::usage;
use anyhow::Result;
use batch_api::{JobId, JobSummary, spec::Array};
use batch_commands::BatchClient;
use std::{fmt, str::FromStr};

/// A job, or some elements of its array: `12`, `12_3` or `12_1-5`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) job: JobId,
    pub(crate) elements: Option<Array>,
}

/// The job that is named by its number, `12`, `12_3` or `12_1-5`, or by its name.
pub(super) async fn find_job(client: &BatchClient, name: &str) -> Result<Target> {
    if let Ok(target) = name.parse() {
        return Ok(target);
    }
    let jobs: Vec<JobSummary> = client.get(&[], &[("all", true.to_string()), ("name", name.to_owned())]).await?;
    let job = choose(&jobs, name)?;
    let missing =
        || usage(format!("there is no job {name}; use a job's name or its number, such as 12, 12_3 or 12_1-5"));
    job.map(|job| Target { job, elements: None }).ok_or_else(missing)
}

/// Of jobs of this name the only one that is not over, else the newest.
fn choose(jobs: &[JobSummary], name: &str) -> Result<Option<JobId>> {
    let named = || jobs.iter().filter(|job| job.name == name);
    let active: Vec<JobId> = named().filter(|job| job.ended_ms.is_none()).map(|job| job.id).collect();
    match active.as_slice() {
        [] => Ok(named().map(|job| job.id).max()),
        [job] => Ok(Some(*job)),
        several => {
            let ids = several.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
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

    #[test]
    fn a_name_means_the_job_that_is_not_over() {
        let job = |id: u64, name: &str, ended_ms: Option<u64>| -> JobSummary {
            serde_json::from_value(serde_json::json!({
                "id": id, "name": name, "user": "ann", "state": "RUNNING", "priority": 0, "submitted_ms": 1,
                "ended_ms": ended_ms, "elements": batch_api::ElementCounts::default(),
            }))
            .unwrap()
        };
        let jobs =
            [job(1, "a", Some(2)), job(2, "a", None), job(3, "a", Some(2)), job(4, "b", Some(2)), job(5, "b", Some(2))];
        assert_eq!(choose(&jobs, "a").unwrap(), Some(JobId(2)));
        assert_eq!(choose(&jobs, "b").unwrap(), Some(JobId(5)));
        assert_eq!(choose(&jobs, "c").unwrap(), None);
        let twice = choose(&[job(6, "a", None), job(7, "a", None)], "a");
        assert_eq!(twice.unwrap_err().to_string(), "several jobs are called a: name one of 6, 7");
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
