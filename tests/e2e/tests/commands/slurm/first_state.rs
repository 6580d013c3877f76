//! The framework only answers what it knows, and the next command sees a change.

use super::reports::check;
use e2e::{
    cluster::{Plan, Security},
    roles::batch::Batch,
};
use nix::sys::signal::Signal;
use reqwest::Method;

#[harness::test]
async fn a_leader_without_the_list_of_agents_does_not_judge_a_partition() -> anyhow::Result<()> {
    let mut plan = Plan { security: Security::Open, ..Plan::agents(1, "cpus:1;mem:100") };
    plan.agents[0].push("--attributes=partition:a".to_owned());
    let cluster = plan.start().await?;
    let batch = Batch::start_without_links(&cluster).await?;
    let job = serde_json::json!({"command": ["true"], "partition": "b"});
    cluster.master.stop().await?;
    let answer = batch.api.ask(Method::POST, "/v1/jobs", Some(&job)).await;
    cluster.master.signal(Signal::SIGCONT)?;
    let (status, body) = answer?;
    assert!(status == 503 && body.to_string().contains("no master has listed"), "{status} {body}");
    let answered =
        async || batch.api.ask(Method::POST, "/v1/jobs", Some(&job)).await.ok().filter(|(status, _)| *status != 503);
    assert_eq!(e2e::wait::until("the master is back", answered).await?.0, 400);
    Ok(())
}

#[harness::test]
fn the_next_command_of_another_framework_sees_a_reservation() {
    check(
        "for nodes in 1,2 2,3 1,3; do
            scontrol create reservation ReservationName=r StartTime=now Duration=10 Users=ann Nodes=machine-[$nodes] >&2
            proffer run -- printenv PROFFER_HOSTNAME
            scontrol delete ReservationName=r
        done",
        "machine-3\nmachine-1\nmachine-2",
    );
}
