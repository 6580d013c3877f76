//! A leader that is cut off: its lease ends by its own clock before its session does, and only then another leads.

use super::{SESSION, begin, candidate, change, store};
use anyhow::{Context, Result};
use coordination::{Log, Store, Term, TermError};
use e2e::{
    external::zookeeper::Ensemble,
    faults::proxy::Proxy,
    wait::{WAIT_TIMEOUT, until},
};
use proto_types::{Epoch, registry::RegistryChange};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Writes of a leader, each of which takes a way to ZooKeeper and back: so long nobody else leads.
const WRITES: u64 = 50;

/// Leads for a while: every write stands.
async fn lead(log: &mut Box<dyn Log>) -> Result<()> {
    for number in 0..WRITES {
        log.append(vec![change(number)]).await?;
    }
    Ok(())
}

/// All that was written after leading so often.
fn written(times: u64) -> Vec<RegistryChange> {
    (0..times).flat_map(|_| (0..WRITES).map(change)).collect()
}

#[harness::test(multi_thread)]
async fn the_next_candidate_wins_by_expiry_and_the_lease_ended_before() -> Result<()> {
    // The lease has to last through the first writes, also on a busy machine.
    the_lease_ends_first(SESSION * 2).await
}

/// The servers grant 10 s at most: a leader that believed in a minute would go on when another leads.
#[harness::test(multi_thread)]
async fn the_lease_is_as_long_as_the_servers_grant() -> Result<()> {
    the_lease_ends_first(SESSION * 20).await
}

/// A leader that asked for sessions of this length is cut off.
async fn the_lease_ends_first(session: Duration) -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let link = Proxy::start(&ensemble.hosts()[0]).await?;
    let cut_off = store(&format!("zk://{}/proffer", link.address()))?.with_session_timeout(session);
    let Term { mut log, lease: mut tenure, .. } = begin(&cut_off, "a:1").await?;
    let next = store(&ensemble.address("/proffer"))?;
    let waiting = tokio::spawn(async move {
        let term = timeout(WAIT_TIMEOUT, next.begin(candidate("b:1"))).await;
        (Instant::now(), term)
    });
    // Nothing moves while the leader's session lives.
    lead(&mut log).await?;
    assert!(tenure.holds() && !waiting.is_finished());

    link.cut();
    let lease = tokio::spawn(async move {
        let ended = until("the lease is over", || async { (!tenure.holds()).then(Instant::now) }).await;
        (ended, timeout(WAIT_TIMEOUT, tenure.ended()).await)
    });
    let (ended, fate) = lease.await?;
    let ended = ended?;
    let (won, term) = waiting.await?;
    let mut term = term.context("nobody took over in time")??;
    assert!(matches!(fate?, TermError::Lost(_)));
    assert!(ended < won, "the lease ended {:?} after another led", ended - won);
    assert_eq!((term.epoch, &term.changes), (Epoch(2), &written(1)));
    assert!(log.append(vec![change(2)]).await.is_err());

    // The old one is back, and stands in line like anybody else.
    link.heal();
    let again = tokio::spawn(async move { begin(&cut_off, "a:1").await });
    lead(&mut term.log).await?;
    assert!(!again.is_finished(), "there is a leader");
    term.log.close().await;
    let term = timeout(WAIT_TIMEOUT, again).await???;
    assert_eq!((term.epoch, term.changes), (Epoch(3), written(2)));
    Ok(())
}
