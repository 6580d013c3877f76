//! Services in containers.

use anyhow::{Context, Result};
use e2e::{clients::poller::ask, cluster::services::Services, external::image};
use harness::hosts;
use serde_json::{Value, json};

#[harness::test]
async fn a_container_is_reached_through_its_mapped_port() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    api.post(
        "/v2/apps",
        &json!({
            "id": "/shop/front", "cpus": 0.1, "mem": 32, "instances": 2,
            "cmd": "env > /tmp/index.html; exec httpd -f -p 8080 -h /tmp",
            "env": {"GREETING": "hello there"},
            "labels": {"team": "shop"},
            "container": {
                "type": "DOCKER",
                "docker": {"image": image::BUSYBOX},
                "portMappings": [{"containerPort": 8080, "hostPort": 0, "name": "web"}],
            },
            "networks": [{"mode": "container/bridge"}],
            "healthChecks": [{"protocol": "HTTP", "portIndex": 0, "intervalSeconds": 1}],
        }),
    )
    .await?;
    api.settles().await?;
    let tasks = api.tasks("/shop/front").await?;
    assert_eq!(tasks.len(), 2);
    for task in tasks {
        let port = task["ports"][0].as_u64().and_then(|port| u16::try_from(port).ok()).context("a port")?;
        let environment = ask(port).await.context("it answers on its port")?;
        for line in [
            format!("MESOS_TASK_ID={}", task["id"].as_str().unwrap_or_default()),
            format!("MARATHON_APP_VERSION={}", task["version"].as_str().unwrap_or_default()),
            format!("MARATHON_APP_DOCKER_IMAGE={}", image::BUSYBOX),
            format!("PORT0={port}"),
            format!("PORT_8080={port}"),
            format!("PORT_WEB={port}"),
            format!("HOST={}", hosts::name(1)),
            "MARATHON_APP_ID=/shop/front".to_owned(),
            "MARATHON_APP_LABEL_TEAM=shop".to_owned(),
            "GREETING=hello there".to_owned(),
        ] {
            assert!(environment.lines().any(|one| one == line), "{line} is missing in\n{environment}");
        }
        assert_eq!(task["healthCheckResults"][0]["alive"], true, "{task}");
        let own = task["ipAddresses"][0]["ipAddress"].as_str().context("an address of its own")?;
        assert!(!own.starts_with("127."), "{task}");
    }
    Ok(())
}

#[harness::test]
async fn the_containers_of_a_pod_live_and_die_together() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let signal = services.cluster.directory.path().join("web/fail");
    let container = |name: &str, line: &str| json!({"name": name, "exec": {"command": {"shell": line}}, "resources": {"cpus": 0.1, "mem": 32}});
    let mut front = container("front", "exec busybox httpd -f -p $ENDPOINT_WEB");
    front["endpoints"] = json!([{"name": "web", "hostPort": 0, "protocol": ["tcp"]}]);
    front["healthCheck"] =
        json!({"http": {"endpoint": "web", "path": "/stdout"}, "intervalSeconds": 1, "delaySeconds": 0});
    // It fails once, when it is told to.
    let helper =
        format!("echo hello > common/word; while ! rm {} 2> /dev/null; do sleep 0.1; done; exit 1", signal.display());
    let mut helper = container("helper", &helper);
    for (container, path) in [(&mut front, "files"), (&mut helper, "common")] {
        container["volumeMounts"] = json!([{"name": "common", "mountPath": path}]);
    }
    api.post(
        "/v2/pods",
        &json!({
            "id": "/pair", "containers": [front, helper], "volumes": [{"name": "common"}],
            "scaling": {"kind": "fixed", "instances": 1},
        }),
    )
    .await?;
    api.settles().await?;
    let stable = |status: &Value| {
        let [instance] = status["instances"].as_array()?.as_slice() else { return None };
        (status["status"] == "STABLE" && instance["status"] == "STABLE").then(|| instance.clone())
    };
    let first = api.shows("both run", "/v2/pods/pair::status", stable).await?;
    let states: Vec<&Value> = first["containers"].as_array().into_iter().flatten().map(|one| &one["status"]).collect();
    assert_eq!(states, ["TASK_RUNNING", "TASK_RUNNING"]);
    let port = first["containers"][0]["endpoints"][0]["allocatedHostPort"].as_u64().context("a port")?;
    let word = reqwest::get(format!("http://127.0.0.1:{port}/files/word")).await.context("it listens there")?;
    assert_eq!(word.text().await?, "hello\n", "they have a directory in common");

    std::fs::write(&signal, "")?;
    let another = |status: &Value| stable(status).filter(|instance| instance["id"] != first["id"]);
    let next = api.shows("both are replaced", "/v2/pods/pair::status", another).await?;
    let tasks = |instance: &Value| {
        let containers = instance["containers"].as_array().into_iter().flatten();
        containers.map(|one| one["containerId"].as_str().unwrap_or_default().to_owned()).collect::<Vec<_>>()
    };
    assert!(tasks(&next).iter().all(|task| !tasks(&first).contains(task)));
    api.delete("/v2/pods/pair").await?;
    api.settles().await?;
    Ok(())
}

#[harness::test]
async fn the_containers_of_a_pod_share_one_network_and_memory() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let container = |name: &str, line: &str| {
        json!({
            "name": name, "exec": {"command": {"shell": line}}, "resources": {"cpus": 0.1, "mem": 32},
            "image": {"kind": "DOCKER", "id": image::BUSYBOX},
        })
    };
    // The second one reaches the first as itself, and is reached from outside through the network that the first one has.
    let first =
        container("first", "echo inner > /tmp/index.html; echo word > /dev/shm/word; exec httpd -f -p 80 -h /tmp");
    let mut second = container(
        "second",
        "until nc 127.0.0.1 80 < /dev/null; do sleep 0.1; done; cat /dev/shm/word > /tmp/index.html; exec httpd -f -p 81 -h /tmp",
    );
    second["endpoints"] = json!([{"name": "web", "containerPort": 81, "hostPort": 0, "protocol": ["tcp"]}]);
    second["healthCheck"] = json!({"http": {"endpoint": "web"}, "intervalSeconds": 1, "delaySeconds": 0});
    let pod = json!({
        "id": "/pair", "containers": [first, second], "networks": [{"mode": "container/bridge"}],
        "linuxInfo": {"ipcInfo": {"mode": "PRIVATE", "shmSize": 4}},
    });
    api.post("/v2/pods", &pod).await?;
    api.settles().await?;
    let stable = |status: &Value| {
        let [instance] = status["instances"].as_array()?.as_slice() else { return None };
        (instance["status"] == "STABLE").then(|| instance.clone())
    };
    let instance = api.shows("both run and are healthy", "/v2/pods/pair::status", stable).await?;
    let endpoint = &instance["containers"][1]["endpoints"][0];
    let port = endpoint["allocatedHostPort"].as_u64().and_then(|port| u16::try_from(port).ok()).context("a port")?;
    assert_eq!(ask(port).await.context("it answers on its port")?.trim(), "word");
    assert_eq!(api.get("/v2/pods/pair").await?["linuxInfo"], pod["linuxInfo"]);
    Ok(())
}
