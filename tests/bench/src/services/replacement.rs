//! A new version of an app with thousands of instances, a tenth of them at a time.

use super::{Setup, app};
use crate::harness::{
    clusters::size,
    figures::{Figures, median},
};
use anyhow::Result;
use serde_json::json;
use std::time::Instant;

/// Instances of the app.
const SIZES: [usize; 3] = [size(2_500), size(5_000), size(10_000)];

pub(super) async fn measure(figures: &Figures, runs: usize) -> Result<()> {
    let mut each = Vec::new();
    for size in SIZES {
        let setup = Setup::start().await?;
        let api = &setup.marathon.api;
        let mut rolling = app("/rolling", size.try_into()?);
        // The minimum healthy time is a fixed wait, which would hide how the cost grows.
        rolling["upgradeStrategy"] =
            json!({"minimumHealthCapacity": 0.9, "maximumOverCapacity": 0.1, "minHealthySeconds": 0});
        api.post("/v2/apps", &rolling).await?;
        api.settles().await?;
        let mut times = Vec::new();
        for version in 0..runs {
            let start = Instant::now();
            api.put("/v2/apps/rolling", &json!({"env": {"VERSION": version.to_string()}})).await?;
            api.settles().await?;
            times.push(start.elapsed().as_secs_f64());
        }
        let seconds = median(&mut times);
        figures.print(&format!("replace_seconds_of_{size}"), seconds, "s");
        each.push(seconds / size as f64);
    }
    if let [small, .., large] = each[..] {
        figures.print("replace_ratio_per_instance", large / small, "1");
    }
    Ok(())
}
