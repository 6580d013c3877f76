//! What clients cannot do without, beyond what the API's description says.

use super::*;
use marathon_lite_core::scheduler::Force;

/// Keys that the objects of Marathon's Python client take, by where they stand in answers. It fails on every other key.
const KNOWN: [(&str, &str, &str); 6] = [
    (
        "/v2/apps/shop/web?embed=app.failures&embed=app.readiness&embed=app.taskStats",
        "/app",
        "acceptedResourceRoles args backoffFactor backoffSeconds cmd constraints container cpus dependencies deployments \
         disk env executor fetch gpus healthChecks id instances ipAddress killSelection labels lastTaskFailure \
         maxLaunchDelaySeconds mem networks portDefinitions ports readinessCheckResults readinessChecks requirePorts \
         residency role secrets storeUrls taskKillGracePeriodSeconds taskRateLimit taskStats tasks tasksHealthy \
         tasksRunning tasksStaged tasksUnhealthy unreachableStrategy upgradeStrategy uris user version versionInfo",
    ),
    (
        "/v2/tasks",
        "/tasks/1",
        "appId healthCheckResults host id ipAddresses localVolumes ports region role servicePorts slaveId stagedAt \
         startedAt state version zone",
    ),
    ("/v2/deployments", "/0", "affectedApps affectedPods currentActions currentStep id steps totalSteps version"),
    ("/v2/deployments", "/0/currentActions/0", "action app apps pod readinessCheckResults type"),
    ("/v2/groups", "", "apps dependencies groups id pods version"),
    (
        "/v2/info",
        "",
        "buildref elected event_subscriber frameworkId http_config leader marathon_config name version zookeeper_config",
    ),
];

#[tokio::test]
async fn strict_clients_know_every_key() {
    let world = World::new();
    for (uri, place, known) in KNOWN {
        let answer = world.get(uri).await.json();
        let shown = answer.pointer(place).and_then(Value::as_object).unwrap();
        let unknown: Vec<&String> = shown.keys().filter(|key| !known.split(' ').any(|one| one == **key)).collect();
        assert!(unknown.is_empty(), "{uri} {place}: {unknown:?}");
    }
}

#[tokio::test]
async fn a_list_that_a_client_has_already_is_not_sent_again() {
    let world = World::new();
    let uri = "/v2/apps?embed=apps.tasks";
    let first = world.send(Method::GET, uri, &[("if-none-match", "\"nothing\"")], "").await;
    let tag = first.headers["etag"].to_str().unwrap().to_owned();
    let again = world.send(Method::GET, uri, &[("if-none-match", &tag)], "").await;
    assert_eq!((again.status.as_u16(), again.text.as_str()), (304, ""));
    let other = world.send(Method::GET, "/v2/apps", &[("if-none-match", &tag)], "").await;
    assert_eq!(other.status, 200);
}

#[tokio::test]
async fn only_a_client_that_asks_gets_the_range_of_stable_addresses() {
    let world = World::new();
    assert_eq!(world.get("/v2/apps?stableRange=true").await.json()["stableRange"], "198.18.0.0/16");
    assert_eq!(world.get("/v2/apps").await.json().get("stableRange"), None);
}

#[tokio::test]
async fn slashes_bodies_and_booleans_are_taken_as_clients_write_them() {
    let world = World::answering(deployed(None));
    for (method, uri, body) in [
        (Method::GET, "/v2/apps/?embed=apps.tasks", "\"\""),
        (Method::GET, "/v2/tasks/", "null"),
        (Method::GET, "/v2/deployments/", "\"\""),
        (Method::GET, "/v2/apps//shop/web/versions/", ""),
        (Method::POST, "/v2/apps//shop/web/restart?force=False", "{}"),
        (Method::DELETE, "/v2/apps//shop/web//tasks?scale=True&wipe=False", ""),
        (Method::DELETE, "/v2/groups//?force=True", ""),
        (Method::HEAD, "/v2/pods/", ""),
        (Method::GET, "/v2/pods/::status", ""),
    ] {
        assert_eq!(world.send(method, uri, &[], body).await.status, 200, "{uri}");
    }
    let forced = |command: &Command| matches!(command, Command::Edit { force: Force::Always, .. });
    let commands = world.commands();
    assert_eq!(commands.iter().map(forced).collect::<Vec<_>>(), [false, false, true]);
    assert!(matches!(&commands[1], Command::KillInstances { scale: true, wipe: false, .. }));
}
