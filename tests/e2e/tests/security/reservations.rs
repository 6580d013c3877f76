//! Owners manage their reservations and volumes, and pass them on.

use crate::security::{
    client::{Client, call},
    cluster::{Cluster, Role},
};
use anyhow::{Context, Result, ensure};
use e2e::{cluster::manual::ManualCluster, wait::eventually};
use proffer_proto::{convert::resources_to_wire, v1};
use prost::Message;
use serde_json::{Value, json};
use std::fs;

/// A cluster, and the id of its agent.
async fn start(roles: &[Role]) -> Result<(Cluster, String)> {
    let cluster = Cluster::start(ManualCluster::new()?, roles, |_| String::new()).await?;
    let agents = cluster.site.eventually("agent list --json", |listed| listed.contains("hostname")).await?;
    let agents: Value = serde_json::from_str(&agents)?;
    let agent = agents[0]["id"].as_str().context("the agent has no id")?.to_owned();
    Ok((cluster, agent))
}

/// Adds a user of the role `db`, whose framework has made a reservation and then left. Returns their token.
///
/// The framework, the reservation and its volume are called `of-NAME`.
async fn add_owner(cluster: &Cluster, agent: &str, user: &str) -> Result<String> {
    let token = cluster.add_user(user, "--may framework:db").await?;
    let channel = Client::of_token(&token)?.channel(cluster.address(Role::Master)).await?;
    let name = format!("of-{user}");
    let roles = vec!["db".to_owned()];
    let framework = v1::FrameworkInfo {
        name: name.clone(),
        roles: roles.clone(),
        failover_timeout_ms: Some(3_600_000),
        ..Default::default()
    };
    let request = v1::SubscribeRequest {
        framework: Some(framework),
        scheduler_id: "only".to_owned(),
        suppressed_roles: roles,
        ..Default::default()
    };
    let (mut message, mut events) =
        call(channel.clone(), "/proffer.v1.SchedulerService/SubscribeByName", request.encode_to_vec()).await?;
    let subscribed = loop {
        if let Some(v1::event::Event::Subscribed(subscribed)) = v1::Event::decode(&*message)?.event {
            break subscribed;
        }
        message = events.message().await?.context("the stream ends early")?;
    };
    let reservation = v1::ReservationInfo {
        id: name.clone(),
        role: "db".to_owned(),
        resources: resources_to_wire(&"cpus:0.1".parse()?),
        volumes: vec![v1::PersistentVolume { id: name, size_mib: 1 }],
    };
    let request = v1::ReserveRequest {
        session_id: subscribed.session_id,
        agent_id: agent.to_owned(),
        reservation: Some(reservation),
    };
    call(channel, "/proffer.v1.SchedulerService/Reserve", request.encode_to_vec()).await?;
    Ok(token)
}

/// The reservations that a user sees, each as its id and its owner.
async fn listed(cluster: &Cluster, token: &str) -> Result<Vec<String>> {
    let all: Vec<Value> = serde_json::from_str(&cluster.run_as(token, "agent reservations --json").await?)?;
    Ok(all.iter().map(|one| format!("{} {}", one["id"], one["owner"]).replace('"', "")).collect())
}

async fn is_refused(cluster: &Cluster, token: &str, line: &str, cause: &str) -> Result<()> {
    let said = cluster.site.refusal(token, line).await?;
    ensure!(said.contains(cause), "{line}: {said}");
    Ok(())
}

/// Checks that a user can export a volume, and that the archive has the test's data.
async fn exports(cluster: &Cluster, token: &str, volume: &str) -> Result<()> {
    let archive = cluster.run_as(token, &format!("volume export {volume}")).await?;
    ensure!(archive.contains("precious"), "{archive}");
    Ok(())
}

async fn fill(cluster: &Cluster, volume: &str) -> Result<()> {
    let home = cluster.site.home();
    fs::write(home.join("rows"), "precious")?;
    let packed = std::process::Command::new("tar").args(["-cf", "rows.tar", "rows"]).current_dir(home).status()?;
    ensure!(packed.success(), "tar: {packed}");
    cluster.site.run(&format!("volume import {volume} rows.tar")).await.map(drop)
}

#[harness::test]
async fn an_owner_exports_removes_and_releases_but_another_user_of_the_role_does_not() -> Result<()> {
    let (cluster, agent) = start(&[Role::Agent]).await?;
    let ann = add_owner(&cluster, &agent, "ann").await?;
    let bob = add_owner(&cluster, &agent, "bob").await?;
    fill(&cluster, "of-ann").await?;
    assert_eq!(listed(&cluster, "").await?, ["of-ann user:ann", "of-bob user:bob"]);
    assert_eq!(listed(&cluster, &bob).await?, ["of-bob user:bob"]);
    let agents: Value = serde_json::from_str(&cluster.run_as(&bob, "agent list --json").await?)?;
    assert_eq!([&agents[0]["address"], &agents[0]["total"]], ["", "-"]);

    let unreserve = format!("agent unreserve {agent} of-ann");
    let lines = ["volume export of-ann", "volume rm of-ann", &unreserve];
    cluster.site.run("user change ann --may-not framework:db").await?;
    for line in lines {
        is_refused(&cluster, &bob, line, "not known to be yours").await?;
        is_refused(&cluster, &ann, line, "lacks the permission framework:db").await?;
    }
    cluster.site.run("user change ann --may framework:db").await?;
    is_refused(&cluster, &ann, "volume import of-ann --replace rows.tar", "files of any Unix user").await?;
    exports(&cluster, &ann, "of-ann").await?;

    let removed = cluster.site.run_as(&ann, "volume rm of-ann").await?;
    assert!(removed.errors.contains("still holds cpus:0.1") && removed.errors.contains(&unreserve), "{removed:?}");
    assert!(cluster.run_as(&ann, "agent reservations").await?.contains("cpus:0.1"));
    cluster.run_as(&ann, &unreserve).await?;
    assert_eq!(listed(&cluster, "").await?, ["of-bob user:bob"]);
    assert_eq!(cluster.run_as(&ann, "agent list --json").await?, "[]");
    Ok(())
}

#[harness::test]
async fn an_owner_hands_a_framework_over_to_a_user_who_has_its_role_and_agrees() -> Result<()> {
    let (cluster, agent) = start(&[Role::Agent]).await?;
    let ann = add_owner(&cluster, &agent, "ann").await?;
    let bob = cluster.add_user("bob", "--may view,framework:db").await?;
    let eve = cluster.add_user("eve", "--may framework:web").await?;
    fill(&cluster, "of-ann").await?;
    is_refused(&cluster, &bob, "framework hand-over of-ann bob", "lacks the permission operate").await?;
    is_refused(&cluster, &ann, "framework hand-over of-ann bob", "bob has to agree first").await?;
    let frameworks: Value = serde_json::from_str(&cluster.site.run("frameworks --json").await?)?;
    let accept = format!("framework accept {}", frameworks[0]["id"].as_str().context("the framework has no id")?);
    is_refused(&cluster, &eve, &accept, "whose roles you may all use").await?;
    cluster.run_as(&bob, &accept).await?;
    is_refused(&cluster, &ann, "framework hand-over of-ann eve", "eve has to agree first").await?;
    is_refused(&cluster, &ann, "framework hand-over of-ann missing", "there is no user missing").await?;
    assert_eq!(listed(&cluster, "").await?, ["of-ann user:ann"]);

    cluster.run_as(&ann, "framework hand-over of-ann bob").await?;
    assert_eq!(listed(&cluster, "").await?, ["of-ann user:bob"]);
    is_refused(&cluster, &ann, "volume export of-ann", "not known to be yours").await?;
    exports(&cluster, &bob, "of-ann").await?;
    cluster.run_as(&bob, "teardown of-ann").await.map(drop)
}

#[harness::test]
async fn a_removed_users_reservations_are_listed_until_they_are_handed_over() -> Result<()> {
    let (cluster, agent) = start(&[Role::Agent]).await?;
    add_owner(&cluster, &agent, "ann").await?;
    let bob = add_owner(&cluster, &agent, "bob").await?;
    let left = cluster.site.run("user remove ann").await?;
    assert!(left.contains("left: reservation of-ann on") && !left.contains("of-bob"), "{left}");
    assert!(left.contains("of role db, with cpus:0.1 and volume of-ann"), "{left}");

    let namesake = cluster.add_user("ann", "--may framework:db").await?;
    is_refused(&cluster, &namesake, "volume rm of-ann", "not known to be yours").await?;
    let left = cluster.site.run("user remove ann~1 --hand-over bob").await?;
    assert!(!left.contains("left:"), "{left}");
    assert_eq!(listed(&cluster, &bob).await?, ["of-ann user:bob", "of-bob user:bob"]);
    cluster.run_as(&bob, "teardown of-ann").await?;
    cluster.run_as(&bob, &format!("agent unreserve {agent} of-ann")).await?;
    assert_eq!(listed(&cluster, "").await?, ["of-bob user:bob"]);
    Ok(())
}

#[harness::test]
async fn the_team_whose_app_has_a_volume_now_exports_and_removes_it() -> Result<()> {
    let (cluster, agent) = start(&[Role::Agent, Role::Marathon]).await?;
    let shop = cluster.add_user("ann", "--may deploy:/shop,view").await?;
    let blog = cluster.add_user("bob", "--may deploy:/blog").await?;
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]);
    let app = json!({"id": "/shop/db", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": 0,
        "container": {"type": "MESOS", "volumes": volumes}});
    fs::write(cluster.site.home().join("app.json"), app.to_string())?;
    cluster.run_as(&shop, "apply -f app.json").await?;
    let volume = cluster.run_as(&shop, &format!("volume create /shop/db --agent {agent}")).await?;
    fill(&cluster, &volume).await?;
    // The master learns of marathon-lite from its next announcement.
    eventually(|| exports(&cluster, &shop, "/shop/db")).await?;
    is_refused(&cluster, &shop, &format!("volume import {volume} --replace rows.tar"), "files of any Unix user")
        .await?;
    let export = format!("volume export {volume}");
    is_refused(&cluster, &blog, &export, "that you may see").await?;

    // The volume keeps the name of the first app.
    cluster.site.run(&format!("volume attach {volume} /blog/db")).await?;
    cluster.run_as(&blog, &format!("volume detach {volume}")).await?;
    let remove = format!("volume rm {volume}");
    for line in [&export, &remove] {
        is_refused(&cluster, &shop, line, "lacks the permission deploy:/blog").await?;
    }
    exports(&cluster, &blog, &volume).await?;
    cluster.run_as(&blog, &remove).await?;
    cluster.site.eventually("agent reservations --json", |listed| listed == "[]").await.map(drop)
}
