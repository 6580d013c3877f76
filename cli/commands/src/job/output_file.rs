//! Prints the file that a job's `--output` or `--error` names.

use crate::task::logs::{Output, reader::Screen};
use anyhow::Result;
use batch_api::{
    JobDetail, TaskDetail,
    listing::{Listing, Selection, State},
};
use batch_commands::BatchClient;
use proffer_framework::{
    Refusal,
    operator::{FileWanted, Operator, OperatorError},
};
use reqwest::Method;
use std::{
    fs::{self, File},
    io::{self, Seek, SeekFrom},
    time::Duration,
};

/// Poll interval for a followed file.
const POLL: Duration = Duration::from_millis(200);

/// The file of one task of a job.
pub(super) struct OutputFile<'a> {
    pub(super) detail: &'a JobDetail,
    /// The index of the task's element.
    pub(super) index: u32,
    pub(super) task: &'a TaskDetail,
    /// A relative path is read from the task's sandbox, and an absolute one on this machine.
    pub(super) path: &'a str,
}

impl OutputFile<'_> {
    /// Prints the file. Returns the reason if it cannot be read.
    pub(super) async fn print(
        &self,
        client: &BatchClient,
        operator: &mut Operator,
        output: Output,
    ) -> Result<Option<String>> {
        let is_absolute = self.path.starts_with('/');
        if self.path == "/dev/null" {
            return Ok(None);
        } else if is_absolute && self.detail.spec.docker.is_some() {
            return Ok(Some("it is in the job's container".to_owned()));
        }
        let mut offset = output.tail.map_or(0, |bytes| -i64::from(bytes));
        let mut screen = Screen::new();
        loop {
            let is_last = !output.follow || self.is_over(client).await?;
            let copied = if is_absolute {
                self.copy_local(&mut offset, &mut screen)
            } else {
                self.copy_from_sandbox(operator, &mut offset, &mut screen).await
            };
            match copied {
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Err(error.into()),
                // A job that has just started may not have created the file yet.
                Ok(()) if !is_last => {}
                Err(error) if !is_last && error.kind() == io::ErrorKind::NotFound => {}
                copied => return Ok(copied.err().map(|error| error.to_string())),
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn is_over(&self, client: &BatchClient) -> Result<bool> {
        let index = self.detail.spec.array.as_ref().map(|_| format!("_{}", self.index)).unwrap_or_default();
        let jobs = vec![format!("{}{index}", self.detail.job.id).parse()?];
        // An earlier release refuses a selection with a state that it lacks.
        let selection = Selection { jobs, ..Selection::default() };
        match client.ask::<Listing>(Method::POST, &["listing"], &[], Some(&serde_json::to_value(selection)?)).await {
            Ok(listing) => Ok(listing.rows.iter().all(|row| matches!(row.state, State::Ended(_)))),
            // The job goes on while the batch framework is away.
            Err(refusal) if refusal.is_passing() => Ok(false),
            Err(refusal) => Err(refusal.into()),
        }
    }

    /// Prints from an offset, which counts from the end if it is negative, and advances it.
    fn copy_local(&self, offset: &mut i64, screen: &mut Screen) -> io::Result<()> {
        let metadata = fs::metadata(self.path)?;
        if !metadata.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let start = match u64::try_from(*offset) {
            Ok(start) if start <= metadata.len() => start,
            // A requeued job has truncated the file.
            Ok(_) => 0,
            Err(_) => metadata.len().saturating_sub(offset.unsigned_abs()),
        };
        let mut file = File::open(self.path)?;
        *offset = (file.seek(SeekFrom::Start(start))? + io::copy(&mut file, screen)?).cast_signed();
        Ok(())
    }

    async fn copy_from_sandbox(
        &self,
        operator: &mut Operator,
        offset: &mut i64,
        screen: &mut Screen,
    ) -> io::Result<()> {
        let wanted = FileWanted {
            framework: self.detail.framework.clone(),
            task: self.task.id.clone(),
            agent: self.task.agent.clone(),
            path: self.path.split('/').filter(|part| !["", "."].contains(part)).collect::<Vec<_>>().join("/"),
            offset: *offset,
        };
        let mut chunks = operator.read_file(&wanted).await.map_err(unreadable)?;
        while let Some(chunk) = chunks.next().await.map_err(unreadable)? {
            screen.show(&chunk.bytes)?;
            *offset = chunk.offset.cast_signed();
        }
        Ok(())
    }
}

/// A file counts as not found while its task starts or its agent is away.
fn unreadable(error: OperatorError) -> io::Error {
    let may_appear = error.is_passing() || matches!(error, OperatorError::Refused(Refusal::NotFound(_)));
    io::Error::new(if may_appear { io::ErrorKind::NotFound } else { io::ErrorKind::Other }, error)
}
