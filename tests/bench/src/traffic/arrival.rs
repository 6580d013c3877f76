//! From the moment at which an instance is healthy to the first answer that it gives through HAProxy, and to its name.

use super::Setup;
use crate::harness::figures::{Figures, median, percentile};
use anyhow::Result;
use e2e::{
    clients::events::{Event, Events},
    roles::balancer::web,
};
use serde_json::json;
use std::time::Instant;

/// Instances that come, once for requests and once for names, of which medians are taken.
const ARRIVALS: usize = 11;

pub(super) async fn measure(figures: &Figures, setup: &Setup) -> Result<()> {
    let api = &setup.marathon.api;
    let mut app = web("arrival", "", 1);
    // Each says who it is.
    app["cmd"] = "echo $MESOS_TASK_ID > index.html; exec /bin/busybox httpd -f -p $PORT0".into();
    api.post("/v2/apps", &app).await?;
    api.settles().await?;
    setup.balancer.served_by("/arrival", 1).await?;
    let client = reqwest::Client::new();
    let page = format!("http://127.0.0.1:{}/", setup.balancer.http);
    let answer = || async {
        let answer = client.get(&page).header("host", "arrival.org").send().await?;
        anyhow::Ok(answer.error_for_status()?.text().await?.trim().to_owned())
    };
    let mut requests = Vec::new();
    let mut lookups = Vec::new();
    for round in 0..2 * ARRIVALS {
        let old = answer().await?;
        let mut events = Events::open(api, None).await?;
        api.put("/v2/apps/arrival", &json!({"instances": 2})).await?;
        let is_healthy = |event: &Event| {
            let app = &event.data["appId"];
            let alive = &event.data["alive"];
            event.kind == "health_status_changed_event" && app == "/arrival" && *alive == true
        };
        events.until("the new instance is healthy", is_healthy).await?;
        let healthy = Instant::now();
        let times = if round % 2 == 0 {
            while answer().await? == old {}
            &mut requests
        } else {
            while setup.names.dig(&["_arrival._tcp.marathon.proffer", "SRV"])?.len() < 2 {}
            &mut lookups
        };
        times.push(healthy.elapsed().as_secs_f64() * 1000.0);
        api.settles().await?;
        api.put("/v2/apps/arrival", &json!({"instances": 1})).await?;
        api.settles().await?;
        setup.balancer.served_by("/arrival", 1).await?;
    }
    for (name, times) in [("request", &mut requests), ("name", &mut lookups)] {
        figures.print(&format!("healthy_to_first_{name}_ms"), median(times), "ms");
        figures.print(&format!("healthy_to_first_{name}_ms_p90"), percentile(times, 0.9), "ms");
    }
    Ok(())
}
