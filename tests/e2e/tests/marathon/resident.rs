//! Apps and pods whose data outlives their instances.

use anyhow::Result;
use e2e::{
    cluster::{Plan, manual::says, running::Running as _},
    external::image,
    roles::marathon::Marathon,
    wait::until,
};
use serde_json::json;
use std::fs;

#[harness::test]
async fn an_app_finds_its_data_again_until_the_volume_is_removed() -> Result<()> {
    let cluster = Plan::agents(2, "cpus:2;mem:512;disk:1000;ports:[31000-31099]").start().await?;
    let home = cluster.directory.path();
    let mut marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    let seen = home.join("seen");
    let app = json!({
        "id": "/db", "cpus": 0.5, "mem": 32,
        "cmd": format!("echo $VERSION >>data/log && cp data/log {} && exec sleep 1000", seen.display()),
        "env": {"VERSION": "one"},
        "container": {"type": "MESOS", "volumes": [
            {"containerPath": "data", "mode": "RW", "persistent": {"size": 100}}
        ]}
    });
    marathon.api.post("/v2/apps", &app).await?;
    marathon.api.settles().await?;
    let wrote = |lines: &'static str| {
        let seen = &seen;
        until(
            "its data is what it wrote",
            move || async move { (fs::read_to_string(seen).ok()? == lines).then_some(()) },
        )
    };
    wrote("one\n").await?;
    let before = marathon.api.tasks("/db").await?.remove(0);
    marathon.restart().await?;
    marathon.api.put("/v2/apps/db", &json!({"env": {"VERSION": "two"}, "cpus": 1})).await?;
    marathon.api.settles().await?;
    wrote("one\ntwo\n").await?;
    let after = marathon.api.tasks("/db").await?.remove(0);
    for kept in ["host", "localVolumes", "ports"] {
        assert_eq!(after[kept], before[kept], "{kept}");
    }
    let volumes = || {
        let files = |agent: usize| fs::read_dir(cluster.agent_directory(agent).join("volume-files"));
        (0..2).filter_map(|agent| files(agent).ok()).map(Iterator::count).sum::<usize>()
    };
    assert_eq!(volumes(), 1);
    let remove_app = async || {
        marathon.api.delete("/v2/apps/db").await?;
        marathon.api.settles().await
    };
    remove_app().await?;
    marathon.api.post("/v2/apps", &app).await?;
    marathon.api.settles().await?;
    wrote("one\ntwo\none\n").await?;
    remove_app().await?;
    let kept = marathon.api.get("/v2/volumes").await?["volumes"][0].take();
    assert_eq!((&kept["state"], &kept["app"], &kept["sizeMib"]), (&json!("kept"), &json!("/db"), &json!(100)));
    marathon.api.delete(&format!("/v2/volumes/{}", kept["name"].as_str().unwrap_or_default())).await?;
    until("its data is removed", || async { (volumes() == 0).then_some(()) }).await
}

/// The file `generation` is all that tells the master the age of a work directory.
#[harness::test]
async fn an_agent_with_old_volumes_is_refused_until_the_operator_accepts_them() -> Result<()> {
    let mut cluster = Plan::agents(1, "cpus:2;mem:512;disk:1000").start().await?;
    let home = cluster.directory.path().to_owned();
    let marathon = Marathon::start("marathon", &home, cluster.binary(), &cluster.address, &[]).await?;
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 100}});
    let container = json!({"type": "MESOS", "volumes": [volume]});
    let app = json!({"id": "/db", "cpus": 0.5, "mem": 32, "cmd": "exec sleep 1000", "container": container});
    marathon.api.post("/v2/apps", &app).await?;
    marathon.api.settles().await?;
    let file = cluster.agent_directory(0).join("generation");
    let snapshot = fs::read(&file)?;
    // The agent reports each generation before it writes the next one.
    for _ in 0..3 {
        let before = fs::read(&file)?;
        until("the generation grows", async || (fs::read(&file).ok()? != before).then_some(())).await?;
    }
    cluster.kill_agent(0).await?;
    fs::write(&file, snapshot)?;
    cluster.agents[0] = cluster.start_agent(0)?;
    says(&cluster.agents[0], "remove the file `generation`").await?;

    fs::remove_file(&file)?;
    cluster.restart_agent(0).await?;
    cluster.connected().await?;
    Ok(())
}

/// Marathon's way to have a volume at a path of its own in a container: it is mounted from the sandbox once more.
#[harness::test]
async fn a_container_finds_its_data_where_it_wants_it() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let cluster = Plan::agents(1, "cpus:2;mem:512;disk:1000").start().await?;
    let home = cluster.directory.path();
    let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    let app = json!({
        "id": "/db", "cpus": 0.5, "mem": 32, "cmd": "echo more >>/var/lib/db/log; exec sleep 1000",
        "container": {"type": "DOCKER", "docker": {"image": image::BUSYBOX}, "volumes": [
            {"containerPath": "data", "mode": "RW", "persistent": {"size": 100}},
            {"containerPath": "/var/lib/db", "hostPath": "data", "mode": "RW"}
        ]}
    });
    marathon.api.post("/v2/apps", &app).await?;
    marathon.api.settles().await?;
    marathon.api.post("/v2/apps/db/restart", &json!({})).await?;
    let volumes = cluster.agent_directory(0).join("volume-files");
    until("both instances wrote to the same file", || async {
        let volume = fs::read_dir(&volumes).ok()?.next()?.ok()?.path();
        (fs::read_to_string(volume.join("log")).ok()? == "more\nmore\n").then_some(())
    })
    .await
}

#[harness::test]
async fn the_containers_of_a_pod_share_a_volume_that_survives_a_restart() -> Result<()> {
    let cluster = Plan::agents(2, "cpus:2;mem:512;disk:1000;ports:[31000-31099]").start().await?;
    let home = cluster.directory.path();
    let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    let seen = home.join("seen");
    let container = |name: &str, line: &str| {
        json!({
            "name": name, "exec": {"command": {"shell": line}}, "resources": {"cpus": 0.2, "mem": 32},
            "endpoints": [{"name": name, "hostPort": 0}], "volumeMounts": [{"name": "data", "mountPath": name}]
        })
    };
    let pod = |version: &str| {
        json!({
            "id": "/db", "environment": {"VERSION": version, "SEEN": seen},
            "volumes": [{"name": "data", "persistent": {"size": 100}}],
            "containers": [
                container("reader", "while true; do cp reader/log $SEEN; sleep 0.1; done"),
                container("writer", "echo $VERSION >>writer/log && exec sleep 1000")
            ]
        })
    };
    let instance_with = async |lines: &str| {
        marathon.api.settles().await?;
        until("the reader sees the writer's lines", || async {
            (fs::read_to_string(&seen).ok()? == lines).then_some(())
        })
        .await?;
        anyhow::Ok(marathon.api.get("/v2/pods/db::status").await?["instances"][0].take())
    };
    marathon.api.post("/v2/pods", &pod("one")).await?;
    let before = instance_with("one\n").await?;
    assert_eq!(before["localVolumes"][0]["containerPath"], "data");
    marathon.api.put("/v2/pods/db", &pod("two")).await?;
    let after = instance_with("one\ntwo\n").await?;
    for kept in ["/agentId", "/localVolumes", "/containers/0/endpoints", "/containers/1/endpoints"] {
        assert_eq!(after.pointer(kept), before.pointer(kept), "{kept}");
    }
    Ok(())
}
