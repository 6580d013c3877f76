//! The state of the release of 2026-12-23.

use super::{files, unpack};
use e2e::{
    cluster::up::LocalCluster,
    wait::{WAIT_TIMEOUT, block_for},
};
use serde_json::{Value, json};
use std::{
    io::{Read, Write},
    net::TcpStream,
    path::Path,
};

/// Asks with `GET` until the answer is as expected.
fn shows(address: &str, path: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let check = || {
        let answer = get(address, path).unwrap_or(Value::Null);
        anyhow::ensure!(is_so(&answer), "{path}: {answer}");
        Ok(answer)
    };
    block_for(WAIT_TIMEOUT, check).unwrap()
}

fn get(address: &str, path: &str) -> Option<Value> {
    serde_json::from_str(&body(address, path)?).ok()
}

fn body(address: &str, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some(answer.split_once("\r\n\r\n")?.1.to_owned())
}

#[harness::test]
fn the_state_of_the_release_of_2026_12_23_opens() {
    harness::require!(Program("python3"));
    let home = unpack("2026-12-23", &["agent1", "agent2"]);
    let state = home.path().join("state");
    // By default, jobs and sandboxes are kept for a week after their end.
    let keep = [("PROFFER_BATCH_KEEP", "36500days"), ("PROFFER_AGENT_GC_DELAY", "36500days")];
    let cluster = LocalCluster::up_with(2, &["--dir", state.to_str().unwrap()], &keep);
    services(&cluster.marathon, &state);
    jobs(&cluster);
    roles(&cluster);
    volumes(&cluster);
}

fn services(marathon: &str, state: &Path) {
    let web = shows(marathon, "/v2/apps//shop/web", |web| web["app"]["tasksHealthy"] == 2);
    assert_eq!(web["app"]["labels"], json!({"HAPROXY_0_VHOST": "shop.localhost"}));
    let worker = shows(marathon, "/v2/apps//shop/worker", |worker| worker["app"]["tasksRunning"] == 1);
    assert_eq!(worker["app"]["env"], json!({"MODE": "fast", "NAME": "Zoë ✓"}));
    let versions = shows(marathon, "/v2/apps//shop/worker/versions", |versions| versions["versions"].is_array());
    assert_eq!(versions["versions"].as_array().unwrap().len(), 2, "{versions}");
    shows(marathon, "/v2/apps/db", |db| db["app"]["tasksRunning"] == 1);
    let pod = shows(marathon, "/v2/pods/pod::status", |pod| pod["status"] == "STABLE");
    let containers = pod["spec"]["containers"].as_array().unwrap().iter().map(|container| &container["name"]);
    assert_eq!(containers.collect::<Vec<_>>(), ["a", "b"]);
    let logs = || files(&state.join("agent2/volume-files"), "log");
    // A task is running before it has written its line.
    shows(marathon, "/v2/apps/db", |_| logs().concat().lines().count() > 2);
    let logs = logs();
    assert_eq!(logs.iter().map(|log| log.lines().count()).collect::<Vec<_>>(), [3], "a line for each start: {logs:?}");
}

fn jobs(cluster: &LocalCluster) {
    let job = |id: u32| cluster.json(&["job", "show", &id.to_string(), "--json"]);
    assert_eq!(job(1)["state"], "COMPLETED");
    cluster.proffer(&["job", "logs", "1"]).success().stdout("out\n");
    let failed = job(2);
    assert_eq!((&failed["state"], &failed["runs"][0]["end"]["exit_code"]), (&json!("FAILED"), &json!(3)), "{failed}");
    let array = shows(&cluster.batch, "/v1/jobs/3", |job| job["elements"]["active"] == 2);
    assert_eq!((&array["elements"]["total"], &array["spec"]["array"]), (&json!(100), &json!("0-99%2")));
    let held = job(4);
    assert_eq!((&held["spec"]["held"], &held["spec"]["dependency"]), (&json!(true), &json!("afterok:3")), "{held}");
    let scheduled = job(5);
    assert_eq!((&scheduled["state"], &scheduled["spec"]["schedule"]), (&json!("SCHEDULED"), &json!("0 3 * * *")));
}

fn roles(cluster: &LocalCluster) {
    super::have_roles(cluster, "marathon", "*");
    let roles = cluster.json(&["roles", "--json"]);
    let research = roles.as_array().unwrap().iter().find(|role| role["role"] == "research").expect("the role is there");
    let set = (&research["weight"], &research["limit"], &research["guarantee"]);
    assert_eq!(set, (&json!(2.0), &json!("cpus:1.5"), &json!("cpus:0.1")));
    let agents = cluster.json(&["agents", "--json"]);
    let agents = agents.as_array().unwrap();
    let has_scratch = |agent: &&Value| agent["reservations"][0]["id"] == "scratch";
    let (reserved, other): (Vec<_>, Vec<_>) = agents.iter().partition(has_scratch);
    assert_eq!((reserved.len(), other.len()), (1, 1), "{agents:?}");
    let scratch = &reserved[0]["reservations"][0];
    assert_eq!((&scratch["role"], &scratch["volumes_mib"]), (&json!("research"), &json!({"data": 20})));
    // 2030-12-01T02:00Z, two hours.
    let planned = json!({"start_ms": 1_922_320_800_000_u64, "end_ms": 1_922_328_000_000_u64});
    assert_eq!(other[0]["unavailability"], planned);
}

fn volumes(cluster: &LocalCluster) {
    let name = "db.ce40e72c-3c12-4403-8bb2-8be1bbf74593.0";
    super::have_volumes(cluster, &json!([["data", null, "idle"], [name, "/db", "in use"]]));
    // Only marathon-lite knows that the filter fits.
    let check = || {
        let page = body(&cluster.address, "/ui/volumes?q=/db").unwrap();
        anyhow::ensure!(page.contains(name) && !page.contains("research"), "{page}");
        Ok(())
    };
    block_for(WAIT_TIMEOUT, check).unwrap();
}
