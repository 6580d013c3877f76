//! Metrics as text, in the format that the reader asks for.
//!
//! Every name begins with `proffer_`. Names of the release of 2026-12-23 that did not are there as well, for one release.

use crate::web::Problem;
use axum::{
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use prometheus_client::{encoding::text::encode, registry::Registry};
use std::fmt::Write;

/// Prefix of all metrics.
const PREFIX: &str = "proffer_";

/// The media type of the newer format, which Prometheus asks for.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The media type of Prometheus's own format, for everybody else.
const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Answers a request for metrics. Readers that don't accept OpenMetrics get Prometheus's own text format.
#[must_use]
pub fn answer(registry: &Registry, headers: &HeaderMap) -> Response {
    let mut text = String::new();
    if let Err(error) = encode(&mut text, registry) {
        let message = format!("the metrics cannot be written: {error}");
        return Problem { status: StatusCode::INTERNAL_SERVER_ERROR, field: None, message }.into_response();
    }
    let text = with_prefix(&text);
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    if accepted.into_iter().any(|accepted| accepted.contains("application/openmetrics-text")) {
        return ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response();
    }
    ([(header::CONTENT_TYPE, PROMETHEUS)], to_prometheus(&text)).into_response()
}

/// Gives every metric a name with the prefix, and keeps the others.
fn with_prefix(text: &str) -> String {
    let mut prefixed = String::with_capacity(text.len() * 2);
    let mut old = String::new();
    for line in text.lines().filter(|line| *line != "# EOF") {
        let (comment, name, rest) = parts(line);
        if name.starts_with(PREFIX) {
            let _ = writeln!(prefixed, "{line}");
            continue;
        }
        let _ = writeln!(prefixed, "{comment}{PREFIX}{name}{rest}");
        let _ = match comment {
            "# HELP " => writeln!(old, "# HELP {name} Old name of {PREFIX}{name}. The next release removes it."),
            _ => writeln!(old, "{line}"),
        };
    }
    prefixed + &old + "# EOF\n"
}

/// OpenMetrics names a counter without the `_total` of its values, and has units and an end.
fn to_prometheus(text: &str) -> String {
    let counters: Vec<&str> =
        text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
    let mut written = String::with_capacity(text.len());
    for line in text.lines().filter(|line| *line != "# EOF" && !line.starts_with("# UNIT ")) {
        let (comment, name, rest) = parts(line);
        let suffix = if !comment.is_empty() && counters.contains(&name) { "_total" } else { "" };
        let rest = if comment == "# TYPE " && rest == " unknown" { " untyped" } else { rest };
        let _ = writeln!(written, "{comment}{name}{suffix}{rest}");
    }
    written
}

/// Splits a line into the start of a comment such as `# HELP `, the metric's name, and the rest.
fn parts(line: &str) -> (&str, &str, &str) {
    let start = line.strip_prefix("# ").and_then(|comment| comment.find(' ')).map_or(0, |space| space + 3);
    let end = line[start..].find([' ', '{']).map_or(line.len(), |end| start + end);
    (&line[..start], &line[start..end], &line[end..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::{
        metrics::{counter::Counter, family::Family, gauge::Gauge},
        registry::Unit,
    };

    fn registry() -> Registry {
        let mut registry = Registry::default();
        let part = registry.sub_registry_with_prefix("part");
        let things = Family::<Vec<(String, String)>, Counter>::default();
        things.get_or_create(&vec![("kind".to_owned(), "a b".to_owned())]).inc();
        part.register("things", "Things", things);
        part.register_with_unit("age", "Age", Unit::Seconds, Gauge::<i64>::default());
        registry.register("proffer_new", "New", Gauge::<i64>::default());
        registry
    }

    async fn read(accept: Option<&str>) -> (String, String) {
        let mut headers = HeaderMap::new();
        if let Some(accept) = accept {
            headers.insert(header::ACCEPT, accept.parse().unwrap());
        }
        let response = answer(&registry(), &headers);
        let kind = response.headers()[header::CONTENT_TYPE].to_str().unwrap().to_owned();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (kind, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn names_have_the_prefix_and_old_names_stay() {
        let (kind, text) = read(None).await;
        assert_eq!(kind, PROMETHEUS);
        let expected = "\
# HELP proffer_new New.
# TYPE proffer_new gauge
proffer_new 0
# HELP proffer_part_things_total Things.
# TYPE proffer_part_things_total counter
proffer_part_things_total{kind=\"a b\"} 1
# HELP proffer_part_age_seconds Age.
# TYPE proffer_part_age_seconds gauge
proffer_part_age_seconds 0
# HELP part_things_total Old name of proffer_part_things. The next release removes it.
# TYPE part_things_total counter
part_things_total{kind=\"a b\"} 1
# HELP part_age_seconds Old name of proffer_part_age_seconds. The next release removes it.
# TYPE part_age_seconds gauge
part_age_seconds 0
";
        assert_eq!(text, expected);
    }

    #[tokio::test]
    async fn prometheus_gets_the_format_that_it_asks_for() {
        let accept = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.1";
        let (kind, text) = read(Some(accept)).await;
        assert_eq!(kind, OPEN_METRICS);
        assert!(text.contains("# TYPE proffer_part_things counter\nproffer_part_things_total{"), "{text}");
        assert!(text.contains("# UNIT part_age_seconds seconds\n") && text.ends_with("\n# EOF\n"), "{text}");
    }
}
