//! A change of a configuration file that a thousand running apps use.

use super::{Setup, app, run_all};
use crate::harness::{
    clusters::size,
    figures::{Figures, median},
};
use anyhow::Result;
use serde_json::{Value, json};
use std::time::Instant;

const APPS: usize = size(1_000);

const FILE: &str = "/v2/configs/shop/app.conf";

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let setup = Setup::start().await?;
    let api = &setup.marathon.api;
    let content = |run: usize| json!({"value": format!("run = {run}\n").repeat(100)});
    api.put(FILE, &content(0)).await?;
    let user = |number| {
        let mut app = app(&format!("/shop/app{number}"), 1);
        app["secrets"] = json!({"conf": {"source": "config:/shop/app.conf"}});
        app["env"] = json!({"CONF": {"secret": "conf"}});
        app["upgradeStrategy"] = json!({"minHealthySeconds": 0});
        app
    };
    api.put("/v2/apply", &json!({"apps": (0..APPS).map(user).collect::<Vec<Value>>()})).await?;
    api.settles().await?;
    let mut accepted = Vec::new();
    let mut deployed = Vec::new();
    for run in 1..=runs {
        let start = Instant::now();
        api.put(FILE, &content(run)).await?;
        accepted.push(start.elapsed().as_secs_f64() * 1000.0);
        api.settles().await?;
        deployed.push(start.elapsed().as_secs_f64() * 1000.0);
    }
    figures.print("accept_ms_1000_apps", median(&mut accepted), "ms");
    figures.print("roll_out_ms_1000_apps", median(&mut deployed), "ms");
    run_all(api, APPS as u64).await
}
