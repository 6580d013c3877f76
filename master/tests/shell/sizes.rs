//! Backlogs and messages above 64 MiB.

use crate::world::{Agent, Running, Scheduler, framework};
use proffer_proto::v1::{self, agent_message::Message as FromAgent, event::Event, master_message::Message as ToAgent};

#[tokio::test]
async fn a_new_scheduler_gets_a_backlog_of_100_megabytes() {
    const UPDATES: u64 = 200;
    let directory = tempfile::tempdir().unwrap();
    let master = Running::start(directory.path()).await;
    let mut agent = Agent::register(&master.channel, "", "one", 1).await;
    let mut first = Scheduler::subscribe(&master.channel, framework("", "test")).await.unwrap();
    let offers = first.offered().await;
    first.launch(&offers[0], "t").await;
    let id = agent.launched().await.framework_id;
    drop(first);
    for sequence in 1..=UPDATES {
        let mut status =
            v1::TaskStatus { task_id: "t".to_owned(), sequence, data: vec![7; 500_000], ..Default::default() };
        status.set_state(v1::TaskState::TaskRunning);
        let update = v1::AgentUpdate { framework_id: id.clone(), status: Some(status) };
        agent.say(FromAgent::Updates(v1::AgentUpdates { updates: vec![update] })).await;
    }
    agent.until_received().await;
    let mut second = Scheduler::subscribe(&master.channel, framework(&id, "test")).await.unwrap();
    let mut received = Vec::new();
    while received.last() != Some(&UPDATES) {
        if let Event::Updates(updates) = second.event().await.unwrap().unwrap() {
            received.extend(updates.statuses.iter().map(|status| status.sequence));
        }
    }
    assert_eq!(received, Vec::from_iter(1..=UPDATES));
    master.stop().await;
}

#[tokio::test]
async fn an_agent_learns_that_its_message_is_too_large() {
    let directory = tempfile::tempdir().unwrap();
    let master = Running::start(directory.path()).await;
    let register = v1::Register { version: "x".repeat(64 << 20), ..Default::default() };
    let heard = Agent::link(&master.channel, register).await.receive().await;
    let Ok(Some(ToAgent::Refused(refused))) = heard else { panic!("{heard:?}") };
    assert!(refused.message.contains("67108864") && refused.message.contains("upgrade the agent"), "{refused:?}");
    master.stop().await;
}
