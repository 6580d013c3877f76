//! Usage and shares over the last hour, as paths for inline SVG.

use super::text::Text;
use crate::clock;
use proffer_proto::v1;
use proto_types::wording;
use serde::Serialize;
use std::fmt::Write;

/// The width of the template's view box.
const WIDTH: u64 = 600;

/// The height of the lines in it.
const HEIGHT: u64 = 60;

/// The longest time from the left to the right edge, in milliseconds.
const HOUR_MS: u64 = 3_600_000;

/// The shortest. A young object's chart begins with its first measurement, so that its line is more than a dot.
const SPAN_MS_MIN: u64 = 120_000;

/// A line is interrupted between points that are further apart, in milliseconds.
const GAP_MS: u64 = 180_000;

/// A resource: its name, its amount, and how that is written.
type Resource = (&'static str, fn(&v1::Usage) -> Option<u64>, fn(u64) -> String);

const RESOURCES: [Resource; 6] = [
    ("CPUs", |usage| usage.cpus_milli, wording::cpus),
    ("Memory", |usage| usage.memory_bytes, wording::bytes),
    ("Disk", |usage| usage.disk_bytes, wording::bytes),
    ("Threads", |usage| usage.threads, |threads| threads.to_string()),
    ("Received", |usage| usage.received_bytes_per_second, rate),
    ("Sent", |usage| usage.sent_bytes_per_second, rate),
];

/// A role's shares at one time, in thousandths of the cluster.
#[derive(Debug, Clone, Copy)]
pub struct SharePoint {
    pub time_ms: u64,
    pub held: u64,
    pub fair: u64,
    pub guaranteed: u64,
}

/// One measure over time.
#[derive(Debug, Clone)]
pub struct TimeSeries {
    pub name: &'static str,
    /// Milliseconds since 1970 and values, the oldest first.
    pub points: Vec<(u64, u64)>,
    /// Writes a value with its unit.
    pub show: fn(u64) -> String,
}

/// A line with which a chart compares its values.
#[derive(Debug, Clone, Serialize)]
struct Reference {
    class: &'static str,
    /// For the legend. Empty: the caption explains the line.
    label: String,
    path: String,
}

/// One resource or role over the last hour.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Chart {
    name: Text,
    latest: String,
    /// What was requested at the end. Empty: nothing.
    requested: String,
    peak: String,
    used_path: String,
    references: Vec<Reference>,
    from: String,
    until: String,
}

/// A chart of every resource that was measured in the hour before `now_ms`.
pub(crate) fn all(series: &v1::UsageSeries, now_ms: u64) -> Vec<Chart> {
    RESOURCES.into_iter().filter_map(|resource| chart(series, resource, now_ms)).collect()
}

fn chart(series: &v1::UsageSeries, (name, amount, show): Resource, now_ms: u64) -> Option<Chart> {
    let span_ms = now_ms.saturating_sub(series.points.first()?.time_ms).clamp(SPAN_MS_MIN, HOUR_MS);
    let from_ms = now_ms.saturating_sub(span_ms);
    let line = |side: fn(&v1::UsagePoint) -> Option<&v1::Usage>| -> Vec<(u64, u64)> {
        let value = |point: &v1::UsagePoint| Some((point.time_ms.checked_sub(from_ms)?, amount(side(point)?)?));
        series.points.iter().filter_map(value).collect()
    };
    let used = line(|point| point.used.as_ref());
    let mut asked = line(|point| point.requested.as_ref());
    let highest = |line: &[(u64, u64)]| line.iter().map(|(_, value)| *value).max().unwrap_or(0);
    if highest(&asked) == 0 {
        asked.clear();
    }
    let top = highest(&used).max(highest(&asked));
    Some(Chart {
        name: Text::name(name),
        latest: show(used.last()?.1),
        requested: asked.last().map(|(_, value)| show(*value)).unwrap_or_default(),
        peak: show(highest(&used)),
        used_path: path(&used, span_ms, top),
        references: vec![Reference { class: "asked", label: String::new(), path: path(&asked, span_ms, top) }],
        from: clock::minute(from_ms),
        until: clock::minute(now_ms),
    })
}

/// None if there are no points.
pub(crate) fn of_role(role: &str, points: &[SharePoint], now_ms: u64) -> Option<Chart> {
    let (first, last) = points.first().zip(points.last())?;
    let span_ms = now_ms.saturating_sub(first.time_ms).clamp(SPAN_MS_MIN, HOUR_MS);
    let from_ms = now_ms.saturating_sub(span_ms);
    let top = points.iter().map(|point| point.held.max(point.fair).max(point.guaranteed)).max()?;
    let line = |value: fn(&SharePoint) -> u64| {
        let placed = points.iter().filter_map(|point| Some((point.time_ms.checked_sub(from_ms)?, value(point))));
        path(&placed.collect::<Vec<_>>(), span_ms, top)
    };
    let reference = |class, name: &str, value: fn(&SharePoint) -> u64| Reference {
        class,
        label: format!("{name} {}", percent(value(last))),
        path: line(value),
    };
    let mut references = vec![reference("asked", "fair share", |point| point.fair)];
    if points.iter().any(|point| point.guaranteed > 0) {
        references.push(reference("guaranteed", "guarantee", |point| point.guaranteed));
    }
    Some(Chart {
        name: Text::name(role),
        latest: percent(last.held),
        requested: String::new(),
        peak: percent(points.iter().map(|point| point.held).max()?),
        used_path: line(|point| point.held),
        references,
        from: clock::minute(from_ms),
        until: clock::minute(now_ms),
    })
}

pub(crate) fn of_series(all: &[TimeSeries], now_ms: u64) -> Vec<Chart> {
    let first_ms = all.iter().filter_map(|series| Some(series.points.first()?.0)).min().unwrap_or(now_ms);
    let span_ms = now_ms.saturating_sub(first_ms).clamp(SPAN_MS_MIN, HOUR_MS);
    let from_ms = now_ms.saturating_sub(span_ms);
    let chart = |TimeSeries { name, points, show }: &TimeSeries| {
        let line: Vec<(u64, u64)> =
            points.iter().filter_map(|&(time_ms, value)| Some((time_ms.checked_sub(from_ms)?, value))).collect();
        let top = line.iter().map(|(_, value)| *value).max()?;
        Some(Chart {
            name: Text::name(*name),
            latest: show(line.last()?.1),
            requested: String::new(),
            peak: show(top),
            used_path: path(&line, span_ms, top),
            references: Vec::new(),
            from: clock::minute(from_ms),
            until: clock::minute(now_ms),
        })
    };
    all.iter().filter_map(chart).collect()
}

fn percent(thousandths: u64) -> String {
    format!("{} %", (thousandths + 5) / 10)
}

/// The path through points of milliseconds since the left edge and values up to `top`. A lone point becomes a dot.
fn path(points: &[(u64, u64)], span_ms: u64, top: u64) -> String {
    let mut path = String::new();
    let mut before = None;
    for &(time_ms, value) in points {
        let x = time_ms.min(span_ms) * WIDTH / span_ms;
        let y = u128::from(HEIGHT) - u128::from(value) * u128::from(HEIGHT) / u128::from(top.max(1));
        let _ = match before.replace(time_ms) {
            Some(before) if time_ms.abs_diff(before) <= GAP_MS => write!(path, "L{x} {y}"),
            _ => write!(path, "M{x} {y}h0"),
        };
    }
    path
}

fn rate(bytes_per_second: u64) -> String {
    format!("{}/s", wording::bytes(bytes_per_second))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_three_lines_of_a_role_have_one_scale() {
        let point = |time_ms, held| SharePoint { time_ms, held, fair: 600, guaranteed: 200 };
        let chart = of_role("web", &[point(0, 0), point(120_000, 300)], 120_000).unwrap();
        assert_eq!([&chart.latest, &chart.used_path], ["30 %", "M0 60h0L600 30"]);
        let lines: Vec<_> = chart.references.iter().map(|line| [&line.label, &line.path]).collect();
        assert_eq!(lines, [["fair share 60 %", "M0 0h0L600 0"], ["guarantee 20 %", "M0 40h0L600 40"]]);
    }

    #[test]
    fn a_chart_shows_what_was_measured_and_leaves_gaps() {
        let memory = |bytes| Some(v1::Usage { memory_bytes: Some(bytes), ..v1::Usage::default() });
        let point = |time_ms, used| v1::UsagePoint { time_ms, requested: memory(200), used: memory(used) };
        let points = vec![point(0, 999), point(HOUR_MS, 0), point(HOUR_MS + 60_000, 100), point(2 * HOUR_MS, 50)];
        let [chart] = &all(&v1::UsageSeries { points }, 2 * HOUR_MS)[..] else { panic!("only memory was measured") };
        assert_eq!(chart.used_path, "M0 60h0L10 30M600 45h0");
        assert_eq!([&chart.latest, &chart.requested, &chart.peak], ["50 B", "200 B", "100 B"]);
    }
}
