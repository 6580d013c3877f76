//! A rollback to a release whose secret only the masters have.

use anyhow::Result;
use e2e::{cluster::Plan, roles::marathon::Marathon};
use serde_json::json;

#[harness::test]
async fn a_new_leader_reads_the_secrets_before_it_rolls_back() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512").start().await?;
    let mut marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    let api = marathon.api.clone();
    api.put("/v2/secrets/web/pw", &json!({"value": "first"})).await?;
    let app = json!({"id": "/web", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [],
                     "secrets": {"pw": {"source": "secret:/web/pw"}}, "env": {"PW": {"secret": "pw"}}});
    let first = api.post("/v2/apps", &app).await?;
    api.settles().await?;
    api.put("/v2/apps/web", &json!({"secrets": {}, "env": {}})).await?;
    api.settles().await?;

    marathon.restart().await?;
    api.put("/v2/apps/web", &json!({"version": first["version"]})).await?;
    api.settles().await?;
    assert_eq!(api.get("/v2/apps/web").await?["app"]["env"], app["env"]);
    Ok(())
}
