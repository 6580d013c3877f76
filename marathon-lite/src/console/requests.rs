//! Charts of an app's requests, errors and response times.

use super::PageContext;
use marathon_lite_core::{app::PathId, traffic::Point};
use web_console::{Body, Section, TimeSeries};

/// None: no load balancer has reported a request.
pub(super) fn section(context: &PageContext<'_>, id: &PathId) -> Option<Section> {
    let points = context.view.traffic.get(id)?.series.points(context.now);
    let in_tenths = |name, value: fn(&Point) -> Option<f64>, show: fn(u64) -> String| {
        let placed = |point: &Point| Some((point.time.millis(), (value(point)? * 10.0).round() as u64));
        TimeSeries { name, points: points.iter().filter_map(placed).collect(), show }
    };
    let charts = [
        in_tenths("Requests", |point| Some(point.requests_per_second), |tenths| format!("{}/s", decimal(tenths))),
        in_tenths("Errors (5xx)", |point| Some(point.error_share? * 100.0), |tenths| format!("{} %", decimal(tenths))),
        in_tenths("Response time", |point| point.response_ms, |tenths| format!("{} ms", (tenths + 5) / 10)),
    ];
    (!points.is_empty())
        .then(|| Section::new("Traffic", Body::series_charts(&charts)).note("through all load balancers"))
}

fn decimal(tenths: u64) -> f64 {
    tenths as f64 / 10.0
}
