//! Where instances run.

use anyhow::{Context, Result};
use e2e::{cluster::services::Services, roles::marathon::Api};
use harness::hosts;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The racks of the agents, by their hostnames.
const RACKS: [(&str, &str); 4] = [("machine-1", "a"), ("machine-2", "a"), ("machine-3", "b"), ("machine-4", "c")];

/// How many instances of an app are on each agent, and in each rack.
async fn places(api: &Api, app: &str) -> Result<[BTreeMap<String, usize>; 2]> {
    let [mut hosts, mut racks] = [BTreeMap::new(), BTreeMap::new()];
    for task in api.tasks(app).await? {
        let host = task["host"].as_str().context("a host")?;
        let (host, rack) =
            RACKS.into_iter().find(|(name, _)| hosts::adapt(name) == host).context("one of the agents")?;
        *hosts.entry(host.to_owned()).or_default() += 1;
        *racks.entry(rack.to_owned()).or_default() += 1;
    }
    Ok([hosts, racks])
}

fn counts(all: &BTreeMap<String, usize>) -> Vec<(&str, usize)> {
    all.iter().map(|(name, count)| (name.as_str(), *count)).collect()
}

#[harness::test]
async fn instances_run_where_constraints_want_them() -> Result<()> {
    let services = Services::start(RACKS.len(), |plan| {
        for (flags, (_, rack)) in plan.agents.iter_mut().zip(RACKS) {
            flags.extend(["--attributes".to_owned(), format!("rack:{rack}")]);
        }
    })
    .await?;
    let api = &services.marathon.api;
    let app = |id: &str, instances: u32, constraint: Value| json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "instances": instances, "constraints": [constraint]});
    api.put(
        "/v2/apps",
        &json!([
            app("/unique", 4, json!(["hostname", "UNIQUE"])),
            app("/cluster", 3, json!(["rack", "CLUSTER"])),
            app("/group-by", 6, json!(["rack", "GROUP_BY"])),
            app("/like", 3, json!(["rack", "LIKE", "[bc]"])),
            app("/unlike", 3, json!(["rack", "UNLIKE", "a|b"])),
            app("/max-per", 8, json!(["hostname", "MAX_PER", 2])),
        ]),
    )
    .await?;
    api.settles().await?;
    let each = |count: usize| RACKS.map(|(host, _)| (host, count)).to_vec();
    assert_eq!(counts(&places(api, "/unique").await?[0]), each(1));
    assert_eq!(places(api, "/cluster").await?[1].len(), 1);
    assert_eq!(counts(&places(api, "/group-by").await?[1]), [("a", 2), ("b", 2), ("c", 2)]);
    assert!(!places(api, "/like").await?[1].contains_key("a"));
    assert_eq!(counts(&places(api, "/unlike").await?[1]), [("c", 3)]);
    assert_eq!(counts(&places(api, "/max-per").await?[0]), each(2));

    // One more than there is room for waits, and says for what.
    api.put("/v2/apps/unique", &json!({"instances": 5})).await?;
    let waits = |answer: &Value| {
        let item = answer["queue"].as_array()?.iter().find(|item| item["app"]["id"] == "/unique")?;
        let reasons = item["processedOffersSummary"]["rejectSummaryLastOffers"].as_array()?;
        reasons.contains(&json!({"reason": "UnfulfilledConstraint", "declined": 4, "processed": 4})).then_some(())
    };
    api.shows("the fifth waits for a fifth agent", "/v2/queue", waits).await?;

    // A rack that is full is no reason to stand still.
    let mut large = app("/large", 10, json!(["rack", "GROUP_BY"]));
    large["cpus"] = json!(1);
    api.post("/v2/apps", &large).await?;
    let all = |tasks: &Value| {
        let running = tasks["tasks"].as_array()?.iter().filter(|task| task["state"] == "TASK_RUNNING");
        (running.count() == 10).then_some(())
    };
    api.shows("all of it runs", "/v2/apps/large/tasks", all).await?;
    let racks = places(api, "/large").await?[1].clone();
    assert!(racks.len() == 3 && racks.values().all(|count| *count >= 2), "{racks:?}");
    Ok(())
}
