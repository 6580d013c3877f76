//! A real database keeps its rows.

use super::{fails, run};
use anyhow::{Context, Result};
use e2e::{
    cluster::{Plan, running::Running},
    ports::Ports,
    roles::marathon::Marathon,
    wait::eventually,
    workloads::database,
};
use serde_json::{Value, json};
use std::fs;

/// The only task of an app, once its database answers, and its address.
async fn serving(marathon: &Marathon, app: &str) -> Result<(Value, String)> {
    marathon.api.settles().await?;
    eventually(|| async {
        let task = marathon.api.tasks(app).await?.pop().context("the app has no task")?;
        let address = format!("127.0.0.1:{}", task["ports"][0]);
        database::query(&address, "SELECT 1").await.map(|_| (task, address))
    })
    .await
}

/// Adds a row, and returns all rows.
async fn add_row(marathon: &Marathon, app: &str, row: &str) -> Result<String> {
    let (_, address) = serving(marathon, app).await?;
    database::query(&address, &format!("INSERT INTO steps (name) VALUES ('{row}')")).await?;
    database::query(&address, "SELECT string_agg(name, ' ' ORDER BY id) FROM steps").await
}

#[harness::test]
async fn postgres_keeps_its_rows_through_a_rename_a_rollback_and_a_move() -> Result<()> {
    e2e::require!(File("/usr/lib/postgresql"), Program("psql"));
    let ports = Ports::claim()?;
    let cluster = Plan::agents(2, &format!("cpus:2;mem:1024;disk:1000;ports:[{}]", ports.range())).start().await?;
    let home = cluster.directory.path();
    let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    eventually(|| run(&cluster, "$P app list")).await?;
    let mut renamed = database::app("/shop/postgres");
    renamed["instances"] = json!(0);
    for (file, app) in [("first.json", database::app("/shop/db")), ("renamed.json", renamed)] {
        fs::write(home.join(file), json!({"id": "/shop", "apps": [app]}).to_string())?;
    }
    run(&cluster, "$P apply -f first.json").await?;
    let (first, address) = serving(&marathon, "/shop/db").await?;
    database::query(&address, "CREATE TABLE steps (id serial, name text)").await?;
    assert_eq!(add_row(&marathon, "/shop/db", "created").await?, "created");
    fails(&cluster, "$P volume export /shop/db db.tar", "by scaling /shop/db to 0").await?;
    let before = marathon.api.get("/v2/groups/shop").await?["version"].clone();

    let rename = "$P apply -f renamed.json
        $P volume attach /shop/db /shop/postgres
        $P app scale /shop/postgres 1";
    run(&cluster, rename).await?;
    assert_eq!(add_row(&marathon, "/shop/postgres", "renamed").await?, "created renamed");

    marathon.api.put("/v2/groups/shop", &json!({"version": before})).await?;
    assert_eq!(add_row(&marathon, "/shop/db", "back").await?, "created renamed back");

    marathon.api.put("/v2/apps/shop/db", &json!({"cmd": "exec sleep 1000"})).await?;
    marathon.api.settles().await?;
    run(&cluster, "$P app rollback /shop/db").await?;
    assert_eq!(add_row(&marathon, "/shop/db", "undone").await?, "created renamed back undone");

    let refused = run(&cluster, "! $P volume rm /shop/db 2>&1").await?;
    assert!(refused.contains("/shop/db needs the volume") && !refused.contains("destroys"), "{refused}");

    let from = first["slaveId"].as_str().context("the task has no agent")?;
    let to = cluster.list_agents().await?.into_iter().find(|agent| agent.id != from).context("no other agent")?.id;
    let moving = format!(
        "$P app scale /shop/db 0
        $P agent drain {from}
        $P volume export /shop/db db.tar
        new=$($P volume create /shop/db --agent {to})
        $P volume import $new db.tar
        $P volume attach $new /shop/db
        $P app scale /shop/db 1"
    );
    run(&cluster, &moving).await?;
    assert_eq!(add_row(&marathon, "/shop/db", "moved").await?, "created renamed back undone moved");
    assert_eq!(serving(&marathon, "/shop/db").await?.0["slaveId"], to);
    Ok(())
}
