//! The framework's role is part of its state.

use anyhow::Result;
use e2e::{cluster::Plan, roles::marathon::Marathon};
use serde_json::json;

#[harness::test]
async fn a_start_without_the_flag_keeps_the_role() -> Result<()> {
    let cluster = Plan::agents(1, "cpus(web):1;mem:512").start().await?;
    for (id, flags) in [("/first", &["--role", "web"][..]), ("/second", &[])] {
        let mut marathon =
            Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, flags).await?;
        let app = json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "portDefinitions": []});
        marathon.api.post("/v2/apps", &app).await?;
        marathon.api.settles().await?;
        assert_eq!(marathon.api.get("/v2/info").await?["marathon_config"]["mesos_role"], "web");
        marathon.kill().await?;
    }
    Ok(())
}

#[harness::test]
async fn an_app_for_an_earlier_release_gets_the_reservation_that_it_names() -> Result<()> {
    let cluster = Plan::agents(1, "cpus(marathon):1;mem(marathon):512").start().await?;
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    let app = json!({"id": "/a", "cmd": "sleep 1000", "portDefinitions": [], "acceptedResourceRoles": ["marathon"]});
    marathon.api.post("/v2/apps", &app).await?;
    marathon.api.settles().await?;
    assert_eq!(marathon.api.tasks("/a").await?[0]["role"], "marathon");
    Ok(())
}
