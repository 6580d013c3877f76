//! Tells a user who waits for a job why it does not start.

use crate::{BatchClient, report::entry};
use batch_api::{
    JobId,
    listing::{Reason, Selection, State, Target},
};
use std::{
    convert::Infallible,
    io::{IsTerminal, stderr},
    time::Duration,
};
use tokio::time::sleep;

/// The time before the first look at the job, and between later ones.
const PAUSE: Duration = Duration::from_secs(3);

/// Awaits something that depends on a job. Meanwhile, a terminal is told each new reason for which the job is pending.
/// The lines begin with `command`. Without one, nothing is printed.
pub async fn with_reasons<T>(
    client: &BatchClient,
    job: JobId,
    command: Option<&str>,
    end: impl Future<Output = T>,
) -> T {
    let end = Box::pin(end);
    let Some(command) = command.filter(|_| stderr().is_terminal()) else { return end.await };
    tokio::select! {
        ended = end => ended,
        never = Box::pin(print_reasons(client, job, command)) => match never {},
    }
}

async fn print_reasons(client: &BatchClient, job: JobId, command: &str) -> Infallible {
    let jobs = vec![Target { number: job, elements: None }];
    let states = Some(vec![State::Pending]);
    let selection = Selection { jobs, states, details: true, ..Selection::default() };
    // An array at its limit is running as it should.
    let mut said = vec![Reason::JobArrayTaskLimit];
    loop {
        sleep(PAUSE).await;
        // The wait itself deals with a framework that is away.
        let pending = entry::fetch(client, &selection).await.unwrap_or_default();
        if let Some(new) = pending.iter().find(|one| !said.contains(&one.row.reason)) {
            said.push(new.row.reason);
            let why = proffer_client::printable::lines(&new.details().explanation);
            eprintln!("{command}: job {job} is pending ({}): {why}", new.reason());
        }
    }
}
