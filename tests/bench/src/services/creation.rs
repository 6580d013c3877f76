//! Apps made one after the other: the thousandth takes as long as the tenth.

use super::{app, run_all};
use crate::harness::{
    clusters::size,
    figures::{Figures, median},
};
use anyhow::Result;
use e2e::roles::marathon::Api;
use std::time::Instant;

/// Apps, of one instance each.
pub(super) const APPS: usize = size(1_000);

/// So many at the beginning are compared with so many at the end.
const SAMPLE: usize = size(100);

pub(super) async fn measure(figures: &Figures, api: &Api) -> Result<()> {
    let mut times = Vec::new();
    for number in 0..APPS {
        let app = app(&format!("/app{number}"), 1);
        let start = Instant::now();
        api.post("/v2/apps", &app).await?;
        times.push(start.elapsed().as_secs_f64() * 1000.0);
    }
    let first = median(&mut times[..SAMPLE]);
    let last = median(&mut times[APPS - SAMPLE..]);
    figures.print("create_ms_first_100", first, "ms");
    figures.print("create_ms_last_100_of_1000", last, "ms");
    figures.print("create_ratio", last / first, "1");
    run_all(api, APPS as u64).await
}
