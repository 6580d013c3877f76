//! `resourceLimits` of apps and of the containers of pods: how much they may use above their request.

use crate::{
    app::{AppDefinition, AppResources},
    json::{Fields, Item, Report, amount},
};
use proto_types::limits::{InvalidLimits, Limit, ResourceLimits};
use serde_json::{Map, Value};

const FIELD: &str = "resourceLimits";
const UNLIMITED: &str = "unlimited";

/// The field of an app in JSON, for clients that reject the field. It stays among the app's labels.
const LABEL: &str = "PROFFER_RESOURCE_LIMITS";

impl AppDefinition {
    /// The limits in its field, or else in its label.
    #[must_use]
    pub fn limits(&self) -> ResourceLimits {
        let labelled = || of_label(self, "", &Report::default()).unwrap_or_default();
        if self.resource_limits.is_empty() { labelled() } else { self.resource_limits }
    }
}

fn of_label(app: &AppDefinition, at: &str, report: &Report) -> Option<ResourceLimits> {
    let text = app.labels.get(LABEL)?;
    let path = format!("{at}/labels/{LABEL}");
    let Some(value) = serde_json::from_str::<Value>(text).ok().filter(Value::is_object) else {
        report
            .refuse(&path, format!(r#"must be an object such as {{"cpus": 2, "mem": "unlimited"}}, but is '{text}'"#));
        return None;
    };
    limits(&Item { value: &value, path, report })
}

/// Reads the field. An empty object removes the limits.
pub(crate) fn read(fields: &Fields<'_>) -> Option<ResourceLimits> {
    fields.read(FIELD, limits)
}

fn limits(item: &Item<'_>) -> Option<ResourceLimits> {
    let fields = item.object()?;
    Some(ResourceLimits::new(fields.read("cpus", limit), fields.read("mem", limit)))
}

fn limit(item: &Item<'_>) -> Option<Limit> {
    match item.value {
        Value::String(_) => item.choice(&[(UNLIMITED, Limit::Unlimited)]),
        _ => item.amount(0).map(Limit::Amount),
    }
}

/// Adds the field if there is a limit.
pub(crate) fn render(limits: ResourceLimits, out: &mut Map<String, Value>) {
    let entry = |(name, limit): (&str, Option<Limit>)| {
        Some((name.to_owned(), limit?.amount().map_or_else(|| UNLIMITED.into(), amount)))
    };
    if !limits.is_empty() {
        let entries = [("cpus", limits.cpus), ("mem", limits.mem)].into_iter().filter_map(entry);
        out.insert(FIELD.to_owned(), Value::Object(entries.collect()));
    }
}

pub(crate) fn check_app(app: &AppDefinition, at: &str, report: &Report) {
    of_label(app, at, report);
    check(app.limits(), &app.resources, at, report);
}

/// `at` is where the app or the container stands in the body.
pub(crate) fn check(limits: ResourceLimits, requested: &AppResources, at: &str, report: &Report) {
    if let Err(InvalidLimits::TooLow { name, limit, least }) = limits.check(requested.cpus, requested.mem) {
        let why = format!("must be at least {least}, but is {limit}; raise it, request less, or write \"{UNLIMITED}\"");
        report.refuse(&format!("{at}/{FIELD}/{name}"), why);
    }
}

#[cfg(test)]
mod tests {
    use crate::{app, capabilities::Capabilities, pods};
    use serde_json::{Value, json};

    fn container(limits: Value) -> Value {
        let exec = json!({"command": {"shell": "x"}});
        json!({"name": "c", "resources": {"cpus": 0.5, "mem": 64}, "exec": exec, "resourceLimits": limits})
    }

    #[test]
    fn limits_are_returned_as_they_were_sent() {
        let capabilities = Capabilities::default();
        for limits in [json!({"cpus": 1.5, "mem": "unlimited"}), json!({"mem": 256}), Value::Null] {
            let body = json!({"id": "/a", "cmd": "x", "resourceLimits": limits});
            assert_eq!(Value::from(app::define(&body, &capabilities).unwrap().render())["resourceLimits"], limits);
            let body = json!({"id": "/p", "containers": [container(limits.clone())]});
            let pod = Value::from(pods::define(&body, None, &capabilities).unwrap().render());
            assert_eq!(pod["containers"][0]["resourceLimits"], limits);
        }
    }

    #[test]
    fn a_label_sets_the_limits_without_the_field() {
        let define = |label: &str| {
            let body = json!({"id": "/a", "cmd": "x", "mem": 64, "labels": {super::LABEL: label}});
            app::define(&body, &Capabilities::default())
        };
        let app = define(r#"{"cpus": 2, "mem": "unlimited"}"#).unwrap();
        assert_eq!(app.limits().to_string(), "cpus:2;mem:unlimited");
        assert!(!app.render().contains_key("resourceLimits"));
        for (label, why) in
            [("2", "must be an object"), (r#"{"mem": 32}"#, "at least 64"), (r#"{"cpus": []}"#, "/cpus")]
        {
            let refusal = define(label).unwrap_err().to_string();
            assert!(refusal.contains(why), "{refusal}");
        }
    }

    #[test]
    fn a_limit_below_the_request_is_refused_by_name() {
        let capabilities = Capabilities::default();
        let body = json!({"id": "/a", "cmd": "x", "mem": 64, "resourceLimits": {"mem": 32}});
        let refusal = app::define(&body, &capabilities).unwrap_err();
        assert_eq!(refusal.details()[0].path, "/resourceLimits/mem");
        assert!(refusal.details()[0].errors[0].starts_with("must be at least 64, but is 32"), "{refusal}");
        let body = json!({"id": "/p", "containers": [container(json!({"cpus": 0.25}))]});
        let refusal = pods::define(&body, None, &capabilities).unwrap_err();
        assert_eq!(refusal.details()[0].path, "/containers(0)/resourceLimits/cpus");
    }
}
