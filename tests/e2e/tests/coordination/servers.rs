//! Servers that hang, are full, or allow less than a leader needs.

use crate::coordination::{begin, candidate, change, store};
use anyhow::{Context, Result, bail};
use coordination::{Detector, Error, LeaderState, Node, Store, ZooKeeper};
use e2e::{
    external::zookeeper::Ensemble,
    wait::{WAIT_TIMEOUT, until},
};
use futures::future::try_join_all;
use nix::sys::signal::Signal;
use tokio::{net::TcpStream, time::timeout};
use zookeeper_client::{Acls, Client, CreateMode};

/// A client that does what operators do.
async fn operator(ensemble: &Ensemble) -> Result<Client> {
    Ok(timeout(WAIT_TIMEOUT, Client::connect(&ensemble.hosts().join(","))).await??)
}

#[harness::test(multi_thread)]
async fn a_server_that_hangs_costs_nobody_the_leadership() -> Result<()> {
    let ensemble = Ensemble::start(3).await?;
    let leading = ensemble.leader().await.context("the ensemble has no leader")?;
    let followers: Vec<usize> = (0..3).filter(|index| *index != leading).collect();
    // So one of these two serves the session, and after its end the other one.
    let hosts: Vec<String> = followers.iter().map(|index| ensemble.hosts()[*index].clone()).collect();
    let store = ZooKeeper::new(format!("zk://{}/proffer", hosts.join(",")).parse()?);
    let mut term = begin(&store, "a:1").await?;
    for index in followers {
        ensemble.signal(index, Signal::SIGSTOP)?;
        timeout(WAIT_TIMEOUT, term.log.append(vec![change(index as u64)])).await??;
        assert!(term.lease.holds());
        ensemble.signal(index, Signal::SIGCONT)?;
        ensemble.serves().await?;
    }
    term.log.close().await;
    Ok(())
}

#[harness::test(multi_thread)]
async fn a_path_that_was_prepared_below_a_read_only_node_is_used() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let operator = operator(&ensemble).await?;
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    for path in ["/prepared", "/prepared/proffer", "/prepared/id"] {
        operator.create(path, &[], &open).await?;
    }
    operator.set_acl("/prepared", Acls::anyone_read().to_vec().as_slice(), None).await?;
    let store = store(&ensemble.address("/prepared/proffer"))?;
    let term = begin(&store, "a:1").await?;
    term.log.close().await;
    // A leader that lost its session comes here again.
    begin(&store, "a:1").await?.log.close().await;
    let node = Node::new(ensemble.address("/prepared/id/framework").parse()?);
    node.write(vec![7]).await?;
    assert_eq!(node.read().await?, Some(vec![7]));
    match timeout(
        WAIT_TIMEOUT,
        crate::coordination::store(&ensemble.address("/prepared/other"))?.begin(candidate("a:1")),
    )
    .await?
    {
        Err(error @ Error::Refused { .. }) => assert!(error.to_string().contains("/prepared/other"), "{error}"),
        Err(error) => bail!("{error}"),
        Ok(_) => bail!("it leads below a read-only node"),
    }
    Ok(())
}

#[harness::test(multi_thread)]
async fn a_leader_waits_until_its_quota_is_raised() -> Result<()> {
    let ensemble = Ensemble::start_with(1, "enforceQuota=true").await?;
    let operator = operator(&ensemble).await?;
    let mut term = begin(&store(&ensemble.address("/proffer"))?, "a:1").await?;
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    let limits = "/zookeeper/quota/proffer/zookeeper_limits";
    operator.create("/zookeeper/quota/proffer", &[], &open).await?;
    operator.create(limits, b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=1", &open).await?;
    operator.create("/zookeeper/quota/proffer/zookeeper_stats", b"count=0,bytes=0", &open).await?;
    // The quota holds once it is enforced for others too.
    until("the quota is enforced", || async {
        matches!(operator.create("/proffer/x", &[], &open).await, Err(zookeeper_client::Error::QuotaExceeded))
            .then_some(())
    })
    .await?;
    let appending = tokio::spawn(async move {
        let appended = term.log.append(vec![change(1)]).await;
        (term, appended)
    });
    // More answers than the leader needs to learn that its quota is used up.
    for _ in 0..50 {
        operator.get_data("/proffer").await?;
    }
    assert!(!appending.is_finished(), "it waits");
    operator.set_data(limits, b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=-1", None).await?;
    let (term, appended) = timeout(WAIT_TIMEOUT, appending).await??;
    appended?;
    assert!(term.lease.holds());
    term.log.close().await;
    Ok(())
}

#[harness::test(multi_thread)]
async fn a_server_with_local_sessions_only_is_named() -> Result<()> {
    let settings = "localSessionsEnabled=true\nlocalSessionsUpgradingEnabled=false";
    let ensemble = Ensemble::start_with(3, settings).await?;
    match timeout(WAIT_TIMEOUT, store(&ensemble.address("/proffer"))?.begin(candidate("a:1"))).await? {
        Err(error) => assert!(error.to_string().contains("localSessionsUpgradingEnabled"), "{error}"),
        Ok(_) => bail!("a local session cannot own its place in line"),
    }
    Ok(())
}

#[harness::test(multi_thread)]
async fn many_programs_find_the_leader_although_few_may_be_connected() -> Result<()> {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=4").await?;
    let address = ensemble.address("/proffer");
    let term = begin(&store(&address)?, "a:1").await?;
    let detectors: Vec<Detector> = (0..20).map(|_| Ok(Detector::on_demand(address.parse()?))).collect::<Result<_>>()?;
    let found = detectors.iter().map(|detector| detector.leader(WAIT_TIMEOUT));
    let found = try_join_all(found).await.map_err(anyhow::Error::msg)?;
    assert!(found.iter().all(|leader| leader.address == "a:1"));
    // They are all still there, and need no connection. Others have room until the limit is reached.
    let mut others = Vec::new();
    let (late, trouble) = loop {
        // A server without room may close it before it is there.
        others.extend(TcpStream::connect(&ensemble.hosts()[0]).await);
        let detector = Detector::on_demand(address.parse()?);
        let mut sightings = detector.subscribe();
        let seen = timeout(WAIT_TIMEOUT, sightings.wait_for(|seen| *seen != LeaderState::default())).await??.clone();
        // An earlier connection may close between the refusal and the search for its cause. Then it takes more of them.
        if let Some(trouble) = seen.error.filter(|trouble| trouble.contains("maxClientCnxns") || others.len() > 20) {
            break (detector, trouble);
        }
    };
    assert!(trouble.contains("maxClientCnxns"), "{trouble}");
    drop(others);
    assert_eq!(late.leader(WAIT_TIMEOUT).await.map(|leader| leader.address), Ok("a:1".to_owned()));
    term.log.close().await;
    Ok(())
}
