//! Adds archived jobs to a view, so that the rest of the API need not know where a job is.
//!
//! Take the view first. A job reaches the archive before it leaves the view, so it is then in one of them.

use super::Archive;
use crate::api::Failure;
use axum::http::StatusCode;
use batch_api::JobId;
use batch_core::{Command, Job, PackedJob, View};
use framework_durable::now;
use history::{ArchiveFilter, ArchivedJob};
use std::{fmt::Display, sync::Arc};

/// So many jobs are read at a time.
const PAGE_JOBS: usize = 200;

/// The most bytes of archived jobs that one request may name.
const NAMED_BYTES_MAX: usize = 64 << 20;

/// The archive as one term sees it.
#[derive(Clone)]
pub(crate) struct ArchiveReader {
    pub(crate) archive: Arc<Archive>,
    /// The id of the framework's store.
    pub(crate) queue: String,
    /// How long a job is kept after its end.
    pub(crate) keep_ms: u64,
}

impl ArchiveReader {
    /// The view with the jobs that have these numbers.
    pub(crate) async fn with_jobs(&self, mut view: Arc<View>, numbers: &[JobId]) -> Result<Arc<View>, Failure> {
        let mut bytes = 0;
        for number in numbers {
            if view.resolve(*number).is_none() {
                let row = Box::pin(self.archive.file.find(&self.queue, number.0)).await.map_err(unreadable)?;
                bytes += row.as_ref().map_or(0, |row| row.body.len() + row.input.len());
                if bytes > NAMED_BYTES_MAX {
                    let why = format!(
                        "the ended jobs that it names have more than {} MiB; name fewer",
                        NAMED_BYTES_MAX >> 20
                    );
                    return Err(Failure::new(StatusCode::BAD_REQUEST, why));
                }
                self.add(&mut view, row)?;
            }
        }
        Ok(view)
    }

    /// The jobs that a command needs and that have ended. Those in the view count, because they may move any moment.
    pub(crate) async fn ended_for(&self, mut view: Arc<View>, command: &Command) -> Result<Vec<Arc<Job>>, Failure> {
        // A job's dependencies are only known once the view has it.
        for _ in 0..2 {
            let named = command.jobs_named(&view);
            view = self.with_jobs(view, &named).await?;
        }
        let mut named = command.jobs_named(&view);
        // Jobs are accepted without the archive too.
        if let Command::Once { id, .. } = command
            && let Ok(Some(row)) = Box::pin(self.archive.file.find_submission(&self.queue, id)).await
        {
            named.push(JobId(row.job));
            self.add(&mut view, Some(row))?;
        }
        let found = named.into_iter().filter_map(|number| view.resolve(number)).filter(|(job, _)| job.is_over());
        let by_id: std::collections::BTreeMap<JobId, _> = found.map(|(job, _)| (job.id, Arc::clone(job))).collect();
        Ok(by_id.into_values().collect())
    }

    /// The numbers of the archived jobs that match and that the view lacks, in ascending order.
    pub(crate) async fn search(&self, view: &View, filter: ArchiveFilter) -> Result<Vec<u64>, Failure> {
        let filter =
            ArchiveFilter { queue: self.queue.clone(), from_ms: filter.from_ms.max(self.oldest_ms()), ..filter };
        let mut numbers = Box::pin(self.archive.file.search(&filter)).await.map_err(unreadable)?;
        numbers.retain(|number| !view.jobs.contains_key(&JobId(*number)));
        Ok(numbers)
    }

    /// Passes on the jobs with these numbers, without their scripts and environments.
    pub(crate) async fn for_each(
        &self,
        numbers: &[u64],
        mut take: impl FnMut(Job) -> Result<(), Failure> + Send,
    ) -> Result<(), Failure> {
        for page in numbers.chunks(PAGE_JOBS) {
            let rows = Box::pin(self.archive.file.summaries(&self.queue, page)).await.map_err(unreadable)?;
            rows.into_iter().try_for_each(|row| take(unpack(row)?))?;
        }
        Ok(())
    }

    fn add(&self, view: &mut Arc<View>, row: Option<ArchivedJob>) -> Result<(), Failure> {
        if let Some(row) = row.filter(|row| row.ended_ms >= self.oldest_ms()) {
            Arc::make_mut(view).add_archived(unpack(row)?);
        }
        Ok(())
    }

    fn oldest_ms(&self) -> u64 {
        now().wall.0.saturating_sub(self.keep_ms)
    }
}

fn unpack(ArchivedJob { job, body, input, .. }: ArchivedJob) -> Result<Job, Failure> {
    PackedJob { body, input }.unpack(JobId(job)).map_err(unreadable)
}

/// Clients would repeat a request with status 503 for a long time.
fn unreadable(error: impl Display) -> Failure {
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot read the archive of ended jobs: {error}"))
}
