//! The object store in a real ZooKeeper.

use crate::coordination::{SESSION, candidate};
use anyhow::{Context, Result};
use coordination::{
    Address, LeaderLease, ObjectChange, Objects, ZooKeeper,
    objects::{Expected, Operation},
};
use e2e::{external::zookeeper::Ensemble, faults::proxy::Proxy, wait::WAIT_TIMEOUT};
use proto_types::Epoch;
use tokio::time::timeout;

/// Far more than a node may hold.
const LARGE: usize = 3 << 20;

fn store(address: &str) -> Result<ZooKeeper<ObjectChange>> {
    Ok(ZooKeeper::objects(address.parse::<Address>()?))
}

async fn begin(store: &ZooKeeper<ObjectChange>, name: &str) -> Result<(Objects, LeaderLease)> {
    Ok(timeout(WAIT_TIMEOUT, Objects::begin(store, candidate(name))).await.context("no term in time")??)
}

fn put(key: &str, expected: Expected, value: Vec<u8>) -> Operation {
    Operation::Put { key: key.to_owned(), expected, value: value.into() }
}

#[harness::test(multi_thread)]
async fn objects_outlive_their_leader_and_one_that_was_cut_off_changes_none() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let link = Proxy::start(&ensemble.hosts()[0]).await?;
    let cut = store(&format!("zk://{}/objects", link.address()))?;
    let store = store(&ensemble.address("/objects"))?;
    let (mut first, mut tenure) = begin(&cut, "a:1").await?;
    let values = vec![put("large", Expected::Absent, vec![7; LARGE]), put("small", Expected::Absent, vec![1])];
    assert_eq!(first.commit(values).await?, 1);
    link.cut();
    let (mut second, _leads) = begin(&store, "b:1").await?;
    assert_eq!(second.epoch(), Epoch(2));
    assert_eq!(second.cluster(), first.cluster());
    assert!(second.get("large").is_some_and(|large| *large.value == *vec![7; LARGE]));
    second.commit(vec![put("small", Expected::Version(1), vec![2])]).await?;
    timeout(WAIT_TIMEOUT, tenure.ended()).await?;
    link.heal();
    assert!(first.commit(vec![put("small", Expected::Version(1), vec![3])]).await.is_err());
    second.close().await;
    let (third, _leads) = begin(&store, "c:1").await?;
    assert_eq!(third.get("small").map(|small| (small.version, small.value.to_vec())), Some((2, vec![2])));
    assert_eq!(third.list("").count(), 2);
    Ok(())
}

#[harness::test(multi_thread)]
async fn a_registry_is_not_taken_for_objects() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let address = ensemble.address("/cluster");
    let mut term = crate::coordination::begin(&crate::coordination::store(&address)?, "a:1").await?;
    term.log.append(vec![crate::coordination::change(1)]).await?;
    term.log.close().await;
    let refused = timeout(WAIT_TIMEOUT, Objects::begin(&store(&address)?, candidate("b:1"))).await?;
    let Err(coordination::Error::Damaged { source, .. }) = refused else { anyhow::bail!("{refused:?}") };
    assert!(source.to_string().contains("another kind of log"), "{source}");
    Ok(())
}

#[harness::test(multi_thread)]
async fn the_path_of_another_kind_of_server_is_refused() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let refusal = async |path: &str| -> Result<String> {
        let marathon = store(&ensemble.address(path))?.with_kind("marathon");
        Ok(begin(&marathon, "b:1").await.err().context("it leads")?.to_string())
    };
    let master = super::begin(&super::store(&ensemble.address("/masters"))?, "a:1").await?;
    assert!(refusal("/masters").await?.contains("/masters belongs to `proffer master`"));
    master.log.close().await;
    assert!(refusal("/masters").await?.contains("/masters belongs to `proffer master`"));

    // Earlier releases named no kind.
    let (earlier, _) = begin(&store(&ensemble.address("/jobs"))?, "a:1").await?;
    let upgraded = coordination::Candidate { cluster: Some(earlier.cluster().clone()), ..candidate("a:1") };
    earlier.close().await;
    let (mut batch, _leads) = Objects::begin(&store(&ensemble.address("/jobs"))?.with_kind("batch"), upgraded).await?;
    batch.commit(vec![put("job", Expected::Absent, vec![1])]).await?;
    assert!(refusal("/jobs").await?.contains("/jobs belongs to `proffer batch`"));
    Ok(())
}

#[harness::test]
async fn a_leader_whose_only_thread_is_busy_keeps_its_session() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let store = store(&ensemble.address("/busy"))?;
    let (mut objects, lease) = begin(&store, "a:1").await?;
    // This stands for work that takes longer than a session lasts.
    std::thread::sleep(coordination::zookeeper::SESSION_TIMEOUT + SESSION);
    assert!(lease.holds());
    assert_eq!(objects.commit(vec![put("key", Expected::Absent, vec![1])]).await?, 1);
    Ok(())
}
