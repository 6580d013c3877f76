//! Describes jobs for the REST API.

use crate::{Caller, Element, Job, Refused, View};
use batch_api::{ElementId, JobDetail, JobId, JobSummary, RankId, RunDetail, Spec, TaskDetail};
use proto_types::Now;
use std::collections::BTreeMap;

impl View {
    #[must_use]
    pub fn show(&self, job: &Job, now: Now) -> JobSummary {
        JobSummary {
            id: job.id,
            name: job.spec.title().to_owned(),
            user: job.user.clone(),
            state: job.state().to_owned(),
            priority: job.spec.priority,
            submitted_ms: job.submitted_ms,
            begun_ms: job.begun_ms,
            ended_ms: job.ended_ms(),
            elements: job.counts(),
            why: self.why_of(job, now),
            failures: job.failures,
            last_failure: job.last_failure.clone(),
        }
    }

    /// Everything that the caller may know of a job.
    pub fn detail(&self, caller: &Caller, id: JobId, now: Now) -> Result<JobDetail, Refused> {
        let brief = self.brief(caller, id, now)?;
        let job = &self.jobs[&id];
        let runs = job.elements.iter().map(|(index, element)| run(job, *index, element)).collect();
        Ok(JobDetail { runs, ..brief })
    }

    /// The same without its runs.
    pub fn brief(&self, caller: &Caller, id: JobId, now: Now) -> Result<JobDetail, Refused> {
        caller.require_lists(self)?;
        let job = self.jobs.get(&id).ok_or(Refused::NotFound(id))?;
        caller.require_view(self, job)?;
        let mut spec = Spec { slurm: None, gres: BTreeMap::new(), ..(*job.spec).clone() };
        if !caller.controls(self, job) {
            spec.environment.clear();
        }
        spec.script.take_if(|_| caller.only_views(self, job));
        Ok(JobDetail {
            job: self.show(job, now),
            framework: self.framework.as_ref().map(ToString::to_string).unwrap_or_default(),
            spec,
            slurm: job.spec.slurm.clone(),
            gres: job.spec.gres.clone(),
            runs: Vec::new(),
        })
    }
}

impl Job {
    /// One element as clients see it. None: it has never started.
    #[must_use]
    pub fn run(&self, index: u32) -> Option<RunDetail> {
        self.elements.get(&index).map(|element| run(self, index, element))
    }
}

fn run(job: &Job, index: u32, element: &Element) -> RunDetail {
    let id = ElementId { job: job.id, index };
    let tasks = (0_u32..).zip(&element.ranks).map(|(rank, place)| TaskDetail {
        id: RankId { element: id, attempt: element.attempt, rank }.task(job.spec.array.is_some()).to_string(),
        agent: place.agent.clone(),
        host: place.host.clone(),
    });
    let file = |pattern: &Option<String>| {
        job.spec.slurm.as_ref().and(pattern.as_ref()).map(|pattern| job.file(pattern, index, Some(element)))
    };
    let end_ms = element.end.as_ref().map(|end| end.at_ms);
    RunDetail {
        index,
        state: element.state().to_owned(),
        attempt: element.attempt,
        tasks: tasks.collect(),
        begun_ms: element.start_ms().or(end_ms).unwrap_or(element.begun_ms),
        end: element.end.clone(),
        output: file(&job.spec.output),
        error: file(&job.spec.error),
    }
}
