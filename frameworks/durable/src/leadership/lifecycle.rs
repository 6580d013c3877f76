//! Waits for the election, leads for a term, and steps down, again and again.

use crate::{Error, Instance, LeaderFactory, Shell, TermOf, backup::restore::restored_now, driver::Driver};
use coordination::{
    Candidate, IdFile, LeaderLease, Objects, TermError,
    objects::{CommitError, Expected, Operation},
    restore::UNFINISHED_KEY,
};
use durable_core::RESTORED_KEY;
use proffer_framework::Framework;
use proffer_server::shutdown::CancellationToken;
use proto_types::Epoch;
use std::{future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};
use tokio::sync::oneshot;

/// Before the next term, if one ended by a fault: so that a fault that stays does not keep the machine busy.
const PAUSE: Duration = Duration::from_secs(1);

/// Why a term is over.
#[derive(Debug)]
enum Ended {
    Stopped,
    /// Somebody asked this instance to lead no more.
    Abdicated,
    /// Another leads, or may.
    LeadershipLost(TermError),
    /// What had to be stored was not, or nobody knows.
    StoreFailed(CommitError),
    Framework(proffer_framework::Error),
}

/// What follows the end of a term.
enum After {
    Stop,
    StandBy,
    Pause,
}

/// Leads whenever it is this instance's turn, until asked to stop. `ready` is called once it leads, or at once where others
/// may.
///
/// # Errors
/// What another term would not make better.
pub(crate) async fn lead_terms<O: LeaderFactory>(
    factory: &O,
    instance: &Instance<TermOf<O>>,
    ready: impl FnOnce(),
) -> Result<(), Error> {
    let Instance { member, leadership, stop, .. } = instance;
    let store = instance.store.as_ref();
    let address = leadership.address();
    let elected = store.leader().is_some();
    let mut ready = Some(ready);
    if elected && let Some(ready) = ready.take() {
        tracing::info!(address, "standing by");
        ready();
    }
    let mut candidate = Candidate { address: address.to_owned(), ..Candidate::default() };
    let mut is_restored = false;
    while let Some(begun) = stop.run_until_cancelled(Objects::begin(store, candidate.clone())).await {
        let first = candidate.cluster.is_none();
        let (mut objects, lease) = match begun {
            Err(error) if !first && error.is_passing() => {
                tracing::error!(why = %proffer_client::exit::chain(&error), "the store is unavailable; tasks keep running");
                stop.run_until_cancelled(tokio::time::sleep(PAUSE)).await;
                continue;
            }
            begun => begun.map_err(|source| cannot_begin(first, elected, &instance.id_file, source))?,
        };
        // From now on another store, or an empty one, is somebody's mistake.
        candidate.cluster = Some(objects.cluster().clone());
        if objects.get(UNFINISHED_KEY).is_some() {
            objects.close().await;
            return Err(Error::RestoreUnfinished);
        }
        if is_restored && let Err(error) = mark_restored(&mut objects).await {
            tracing::warn!(why = %proffer_client::exit::chain(&error), "the term is over; standing by");
            objects.close().await;
            stop.run_until_cancelled(tokio::time::sleep(PAUSE)).await;
            continue;
        }
        is_restored = false;
        tracing::info!(epoch = objects.epoch().0, address, "leading");
        let (new_term, framework) = factory.begin_term(instance, objects)?;
        let driver = Driver::new(new_term, member.clone(), leadership.changes.clone());
        leadership.begin(Arc::clone(driver.term()));
        if let Some(ready) = ready.take() {
            ready();
        }
        let handle = framework.handle();
        let (driver, ended) = lead(driver, framework, lease, stop.clone()).await;
        if let Some(term) = leadership.end() {
            term.end();
            factory.end_term(&term);
        }
        driver.close().await;
        if let (Ended::Framework(proffer_framework::Error::Superseded(_)), Some(later)) =
            (&ended, handle.superseded_by())
        {
            // Nobody else leads on this store, for its log was still open. So it was restored from a backup.
            tracing::warn!(
                "the master has seen a scheduler with epoch {later}, but the store has no record of it. The store \
                 was probably restored from a backup. The next term begins above that epoch"
            );
            candidate.above = Some(Epoch(later));
            is_restored = true;
            continue;
        }
        match after_end(ended, elected)? {
            After::Stop => break,
            After::StandBy => {}
            After::Pause => drop(stop.run_until_cancelled(tokio::time::sleep(PAUSE)).await),
        }
    }
    Ok(())
}

/// Tells the framework's core that its store was restored.
async fn mark_restored(objects: &mut Objects) -> Result<u64, CommitError> {
    let key = RESTORED_KEY.to_owned();
    let value = restored_now().into();
    objects.commit(vec![Operation::Put { key, expected: Expected::Any, value }]).await
}

fn cannot_begin(first: bool, elected: bool, id_file: &IdFile, source: coordination::Error) -> Error {
    let option = if elected { "--zk" } else { "--dir" };
    match source {
        coordination::Error::Emptied { .. } | coordination::Error::WrongCluster { .. } => {
            Error::StateMissing { option, id_file: id_file.path().to_owned() }
        }
        source if first => Error::Store { option, source },
        source => Error::Lost(source),
    }
}

fn after_end(ended: Ended, elected: bool) -> Result<After, Error> {
    match ended {
        Ended::Stopped => Ok(After::Stop),
        Ended::Abdicated => {
            tracing::info!("the term is over, as requested; standing by");
            Ok(After::Pause)
        }
        Ended::LeadershipLost(error) => {
            tracing::warn!(why = %proffer_client::exit::chain(&error), "the term is over; standing by");
            Ok(After::StandBy)
        }
        Ended::StoreFailed(error) => {
            tracing::warn!(why = %proffer_client::exit::chain(&error), "the term is over; standing by");
            Ok(After::Pause)
        }
        // The id is forgotten with it; the next term begins another framework and launches everything again.
        Ended::Framework(error @ proffer_framework::Error::Removed(_)) => {
            tracing::error!(why = %proffer_client::exit::chain(&error), "the framework was removed; registering a new one");
            Ok(After::Pause)
        }
        Ended::Framework(error @ proffer_framework::Error::Superseded(_)) if elected => {
            tracing::warn!(why = %proffer_client::exit::chain(&error), "the term is over; standing by");
            Ok(After::Pause)
        }
        Ended::Framework(error) => Err(Error::Framework(error)),
    }
}

/// Leads until the term is over, in a task of its own, where a message between the framework's driver and its streams wakes
/// no thread.
async fn lead<S: Shell>(
    mut driver: Driver<S>,
    framework: Framework,
    mut lease: LeaderLease,
    stop: CancellationToken,
) -> (Driver<S>, Ended) {
    let leading = Box::pin(async move {
        let ended = {
            let store_failure = driver.store_failure();
            let abdicated = driver.term().abdicated();
            work(framework.run(&mut driver), &mut lease, store_failure, &abdicated, &stop).await
        };
        (driver, ended)
    });
    match tokio::spawn(leading).await {
        Ok(ended) => ended,
        Err(failed) => std::panic::resume_unwind(failed.into_panic()),
    }
}

async fn work(
    running: impl Future<Output = Result<(), proffer_framework::Error>>,
    lease: &mut LeaderLease,
    store_failure: oneshot::Receiver<CommitError>,
    abdicated: &CancellationToken,
    stop: &CancellationToken,
) -> Ended {
    let mut running = pin!(running);
    let mut store_failure = pin!(store_failure);
    let mut stopped = pin!(stop.cancelled());
    let mut abdicated = pin!(abdicated.cancelled());
    poll_fn(|context| {
        // A process that stood still may be here before it is told that its term is over, so this comes first.
        if !lease.holds() {
            let why = "the lease was not renewed in time: ZooKeeper did not answer, or this process was paused";
            return Poll::Ready(Ended::LeadershipLost(TermError::Lost(why.into())));
        }
        if stopped.as_mut().poll(context).is_ready() {
            return Poll::Ready(Ended::Stopped);
        }
        if let Poll::Ready(error) = pin!(lease.ended()).poll(context) {
            return Poll::Ready(Ended::LeadershipLost(error));
        }
        if abdicated.as_mut().poll(context).is_ready() {
            return Poll::Ready(Ended::Abdicated);
        }
        match running.as_mut().poll(context) {
            Poll::Ready(Ok(())) => return Poll::Ready(Ended::Stopped),
            Poll::Ready(Err(error)) => return Poll::Ready(Ended::Framework(error)),
            Poll::Pending => {}
        }
        match store_failure.as_mut().poll(context) {
            Poll::Ready(Ok(error)) => Poll::Ready(Ended::StoreFailed(error)),
            Poll::Ready(Err(_)) => Poll::Ready(Ended::StoreFailed(CommitError::Ended(TermError::Ended))),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
