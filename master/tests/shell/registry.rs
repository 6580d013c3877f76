//! What a master writes down, and what becomes of it when it cannot.

use crate::world::{Agent, Gate, Gated, Running, Scheduler, framework};
use proffer_proto::{
    convert::status::{self, Problem},
    v1::{self, master_message::Message as ToAgent},
};
use proffer_server::shutdown::CancellationToken;
use std::sync::{Arc, atomic::Ordering};

async fn frameworks(master: &Running) -> Vec<v1::FrameworkRecord> {
    let request = v1::ListFrameworksRequest { page: None };
    master.operator().list_frameworks(request).await.unwrap().into_inner().frameworks
}

#[tokio::test]
async fn nothing_is_shown_or_answered_before_it_is_stored() {
    let directory = tempfile::tempdir().unwrap();
    let gate = Arc::new(Gate::default());
    let master = Running::on(Arc::new(Gated::new(directory.path(), &gate)), directory.path(), &[]).await;
    let shut = gate.shut.write().await;
    let subscribing = tokio::spawn({
        let channel = master.channel.clone();
        async move { Scheduler::subscribe(&channel, framework("", "test")).await }
    });
    // An explanation goes through the driver, and the framework is there for it before it is stored.
    let mut operator = master.operator();
    let asked =
        || v1::ExplainSubjectRequest { subject: Some(v1::explain_subject_request::Subject::Role("*".to_owned())) };
    while operator.explain_subject(asked()).await.is_err() {
        tokio::task::yield_now().await;
    }
    assert!(frameworks(&master).await.is_empty(), "it is not shown");
    assert!(!subscribing.is_finished(), "it is not answered");
    drop(shut);
    let scheduler = subscribing.await.unwrap().unwrap();
    assert_eq!(frameworks(&master).await[0].id, scheduler.id);
    master.stop().await;
}

#[tokio::test]
async fn a_failed_write_ends_the_term_and_another_begins() {
    let directory = tempfile::tempdir().unwrap();
    let gate = Arc::new(Gate::default());
    let master = Running::on(Arc::new(Gated::new(directory.path(), &gate)), directory.path(), &[]).await;
    let mut agent = Agent::register(&master.channel, "", "one", 2).await;
    let mut known = Scheduler::subscribe(&master.channel, framework("", "known")).await.unwrap();
    gate.broken.store(true, Ordering::SeqCst);
    let refused = Scheduler::subscribe(&master.channel, framework("", "unlucky")).await.err().unwrap();
    assert_eq!(status::read(&refused), Some(Problem::NotLeader { leader: None }), "{refused}");
    let end = loop {
        match known.event().await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("the stream ended without a word"),
            Err(status) => break status,
        }
    };
    assert_eq!(status::read(&end), Some(Problem::NotLeader { leader: None }));
    let end = agent.receive().await.err().unwrap();
    assert_eq!(status::read(&end), Some(Problem::NotLeader { leader: None }));
    let again = loop {
        match Scheduler::subscribe(&master.channel, framework(&known.id, "known")).await {
            Ok(scheduler) => break scheduler,
            Err(status) => assert_eq!(status::read(&status), Some(Problem::NotLeader { leader: None }), "{status}"),
        }
        tokio::task::yield_now().await;
    };
    assert_eq!((again.epoch, again.resumed), (known.epoch + 1, false));
    assert_eq!(frameworks(&master).await.len(), 1, "what was not written is not");
    let back = Agent::register(&master.channel, &agent.id, "one", 2).await;
    assert_eq!(back.id, agent.id);
    master.stop().await;
}

#[tokio::test]
async fn a_master_waits_for_room_on_its_disk_once_it_has_led() {
    let directory = tempfile::tempdir().unwrap();
    let gate = Arc::new(Gate::default());
    let master = Running::on(Arc::new(Gated::new(directory.path(), &gate)), directory.path(), &[]).await;
    let known = Scheduler::subscribe(&master.channel, framework("", "known")).await.unwrap();
    gate.full.store(true, Ordering::SeqCst);
    gate.broken.store(true, Ordering::SeqCst);
    assert!(Scheduler::subscribe(&master.channel, framework("", "unlucky")).await.is_err());
    while gate.refused.load(Ordering::SeqCst) == 0 {
        tokio::task::yield_now().await;
    }
    gate.full.store(false, Ordering::SeqCst);
    while Scheduler::subscribe(&master.channel, framework(&known.id, "known")).await.is_err() {
        tokio::task::yield_now().await;
    }
    master.stop().await;
    gate.full.store(true, Ordering::SeqCst);
    let store = Gated::new(directory.path(), &gate);
    let options = crate::world::options(directory.path(), &[]).unwrap();
    let error = master::run_on(&store, options, CancellationToken::new(), |_| {}).await.unwrap_err();
    assert!(error.is_usage(), "whoever starts it has to know at once: {error}");
}

#[tokio::test]
async fn a_registry_that_cannot_be_opened_again_ends_the_master() {
    let directory = tempfile::tempdir().unwrap();
    let gate = Arc::new(Gate::default());
    let master = Running::on(Arc::new(Gated::new(directory.path(), &gate)), directory.path(), &[]).await;
    gate.lost.store(true, Ordering::SeqCst);
    gate.broken.store(true, Ordering::SeqCst);
    assert!(Scheduler::subscribe(&master.channel, framework("", "unlucky")).await.is_err());
    let error = master.ended().await.unwrap_err();
    assert!(!error.is_usage(), "nobody asked for anything wrong");
    assert!(error.to_string().contains("registry"), "{error}");
}

#[tokio::test]
async fn a_restarted_master_knows_its_agents_and_frameworks() {
    let directory = tempfile::tempdir().unwrap();
    let master = Running::start(directory.path()).await;
    let agent = Agent::register(&master.channel, "", "one", 2).await;
    let scheduler = Scheduler::subscribe(&master.channel, framework("", "test")).await.unwrap();
    let agent = agent.id.clone();
    let framework_id = scheduler.id.clone();
    let epoch = scheduler.epoch;
    let cluster = master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap().into_inner().cluster_id;
    master.stop().await;
    let master = Running::start(directory.path()).await;
    let again = master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap().into_inner();
    assert_eq!((again.cluster_id, again.epoch), (cluster, epoch + 1));
    let agents = master.operator().list_agents(v1::ListAgentsRequest { page: None }).await.unwrap().into_inner().agents;
    assert_eq!((agents[0].id.as_str(), agents[0].state()), (agent.as_str(), v1::AgentState::Recovered));
    let known = frameworks(&master).await;
    assert_eq!((known[0].id.as_str(), known[0].connected), (framework_id.as_str(), false));
    assert!(known[0].deadline_ms.is_some());
    master.stop().await;
}

#[tokio::test]
async fn a_registry_that_was_restored_from_a_backup_gets_its_agents_back() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("registry.redb");
    let backup = directory.path().join("backup");
    let master = Running::start(directory.path()).await;
    master.stop().await;
    std::fs::copy(&file, &backup).unwrap();
    let mut seen = 0;
    let mut known = String::new();
    for _ in 0..3 {
        let master = Running::start(directory.path()).await;
        known = Agent::register(&master.channel, &known, "one", 2).await.id;
        seen = master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap().into_inner().epoch;
        master.stop().await;
    }
    std::fs::copy(&backup, &file).unwrap();
    let master = Running::start(directory.path()).await;
    let cluster = master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap().into_inner();
    assert!(cluster.epoch < seen);
    let info = v1::AgentInfo { hostname: "one".to_owned(), ..v1::AgentInfo::default() };
    let register = v1::Register {
        agent_id: known.clone(),
        cluster_id: cluster.cluster_id,
        epoch: seen,
        agent: Some(info),
        ..v1::Register::default()
    };
    let registered = loop {
        // Refused by the first term, and sent away until the next one begins.
        if let Ok(mut agent) = Agent::try_link(&master.channel, register.clone()).await
            && let Ok(Some(ToAgent::Registered(registered))) = agent.receive().await
        {
            break registered;
        }
        tokio::task::yield_now().await;
    };
    assert_eq!(registered.agent_id, known, "the registry does not know it, and takes it in");
    let epoch = master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap().into_inner().epoch;
    assert!(epoch > seen, "{epoch} after {seen}");
    master.stop().await;
}

#[tokio::test]
async fn what_is_too_large_to_be_stored_is_refused_and_the_term_goes_on() {
    let directory = tempfile::tempdir().unwrap();
    let master = Running::start(directory.path()).await;
    let epoch = |cluster: tonic::Response<v1::Cluster>| cluster.into_inner().epoch;
    let before = epoch(master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap());
    let large = "r".repeat(1_200_000);
    let request = v1::UpdateRoleRequest { role: large.clone(), weight_milli: Some(2000), ..Default::default() };
    let refused = master.operator().update_role(request).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    assert!(refused.message().len() < 500 && refused.message().contains("1200000 bytes"), "{}", refused.message());
    let amount = |number: usize| v1::Resource {
        name: format!("r{number}{}", "x".repeat(200)),
        value: Some(v1::resource::Value::ScalarMilli(1000)),
        ..v1::Resource::default()
    };
    let limit = (0..5000).map(amount).collect();
    let request = v1::UpdateRoleRequest { role: "r".to_owned(), set_limit: true, limit, ..Default::default() };
    let refused = master.operator().update_role(request).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::InvalidArgument, "{refused}");
    let mut subscribe = framework("", "test");
    subscribe.framework.get_or_insert_default().roles = vec![large];
    let refused = Scheduler::subscribe(&master.channel, subscribe).await.err().unwrap();
    assert_eq!(refused.code(), tonic::Code::InvalidArgument, "{refused}");
    let after = epoch(master.operator().get_cluster(v1::GetClusterRequest {}).await.unwrap());
    assert_eq!(after, before);
    master.stop().await;
}

#[tokio::test]
async fn a_directory_serves_one_master() {
    let directory = tempfile::tempdir().unwrap();
    let master = Running::start(directory.path()).await;
    let options = crate::world::options(directory.path(), &[]).unwrap();
    let error = master::run(options, CancellationToken::new(), |_| {}).await.unwrap_err();
    assert!(error.is_usage());
    assert!(
        proffer_client::exit::chain(&error).contains("another process is using"),
        "{}",
        proffer_client::exit::chain(&error)
    );
    master.stop().await;
}
