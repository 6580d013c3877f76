//! Jobs that last as long as the `srun` or `salloc` that has asked for them.

use crate::{BatchClient, Failure, JobOptions, OptionName, Submission, options::Tool, with_reasons};
use batch_api::{Changed, JobId, Progress, slurm::Variables};
use batch_steps::{Allocation, control::Hold, process::inherited};
use reqwest::Method;
use std::{pin::pin, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::timeout,
};

/// The user is told that the job waits if it has not started after this time.
const NOTICE_AFTER: Duration = Duration::from_secs(1);

/// How long a command that is ending tries to cancel its job.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

const NOT_ALLOCATED: &str = "Unable to allocate resources";

/// A running job that this process holds.
pub(super) struct InteractiveJob {
    pub(super) id: JobId,
    pub(super) variables: Variables,
    pub(super) hold: Hold,
}

/// Submits a job without a script, and waits until it runs. A signal or any failure cancels it.
pub(super) async fn allocate(tool: Tool, mut options: JobOptions, words: &[String]) -> Result<InteractiveJob, Failure> {
    let command = if tool == Tool::Srun { "srun" } else { "salloc" };
    let variable = if tool == Tool::Srun { "SLURM_IMMEDIATE" } else { "SALLOC_IMMEDIATE" };
    if let Some(seconds) =
        crate::report::arguments::variable(variable).filter(|_| options.text(OptionName::Immediate).is_none())
    {
        options.set(OptionName::Immediate, seconds);
    }
    let limit = match options.text(OptionName::Immediate) {
        Some("") => NOTICE_AFTER,
        _ => options.get(OptionName::Immediate)?.map_or(Duration::MAX, Duration::from_secs).max(NOTICE_AFTER),
    };
    let job = Submission::new(tool, options, words.to_vec(), None, &inherited::variables())?;
    let client = BatchClient::from_environment()?;
    let mut interrupted = pin!(interruption()?);
    let failed = |why: &str| Failure::Other(format!("{NOT_ALLOCATED}: {why}"));
    let mut submitted = Box::pin(job.submit(&client, None, command));
    let id = tokio::select! {
        id = &mut submitted => id.map_err(|refusal| Failure::of_refusal(NOT_ALLOCATED, &refusal))?,
        () = &mut interrupted => {
            if let Ok(Ok(id)) = timeout(NOTICE_AFTER, submitted).await {
                cancel(&client, id).await;
            }
            return Err(failed("interrupted"));
        }
    };
    let say = |text: &str| {
        if !job.options.has(OptionName::Quiet) {
            eprintln!("{command}: job {id} {text}");
        }
    };
    let speaker = (!job.options.has(OptionName::Quiet)).then_some(command);
    let taken = with_reasons(&client, id, speaker, take(&client, id, say));
    let held = tokio::select! {
        held = timeout(limit, taken) => held.unwrap_or_else(|_| Err(failed("Requested nodes are busy"))),
        () = interrupted => Err(Failure::Other(format!("Job allocation {id} has been revoked"))),
    };
    if held.is_err() {
        cancel(&client, id).await;
    }
    held
}

/// If this fails, the job ends by itself because nobody holds it.
async fn cancel(client: &BatchClient, id: JobId) {
    let _ = timeout(CANCEL_TIMEOUT, client.ask::<Changed>(Method::DELETE, &[&id.to_string()], &[], None)).await;
}

/// Says that a job has been ended, and why if the framework tells that soon.
pub(super) async fn revocation(id: JobId) -> String {
    let end = async { BatchClient::from_environment().ok()?.wait(id, "over").await.ok() };
    match timeout(NOTICE_AFTER, end).await {
        Ok(Some(Progress::Over { why, .. })) => format!("Job allocation {id} has been revoked: {why}"),
        _ => format!("Job allocation {id} has been revoked"),
    }
}

async fn take(client: &BatchClient, id: JobId, say: impl Fn(&str)) -> Result<InteractiveJob, Failure> {
    let mut started = pin!(async {
        match client.wait(id, "running").await? {
            Progress::Running { variables } => Ok(variables),
            Progress::Over { why, .. } => Err(Failure::Other(format!("Job allocation {id} has been revoked: {why}"))),
            Progress::Waiting => unreachable!("the client waits until it is not"),
        }
    });
    let variables = match timeout(NOTICE_AFTER, &mut started).await {
        Ok(variables) => variables?,
        Err(_) => {
            say("queued and waiting for resources");
            started.await.inspect(|_| say("has been allocated resources"))?
        }
    };
    Ok(InteractiveJob { id, hold: Allocation::of(&variables)?.hold().await?, variables })
}

/// Installs handlers for the signals that ask a command to end. The future waits for the first of them.
fn interruption() -> Result<impl Future<Output = ()>, Failure> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let termination = termination()?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            () = termination => {}
        }
    })
}

/// The same without Ctrl-C.
pub(super) fn termination() -> Result<impl Future<Output = ()>, Failure> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    })
}
