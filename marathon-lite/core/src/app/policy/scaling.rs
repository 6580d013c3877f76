//! `autoscale` and `everyAgent`, with which the server chooses an app's number of instances. Extensions.

use crate::{
    app::{AppDefinition, AppUpdate},
    json::{self, Fields, Item},
};
use proto_types::{Labels, Scalar};
use serde_json::{Value, json};
use std::{collections::BTreeMap, time::Duration};

/// `autoscale`, in JSON.
pub(in crate::app) const AUTOSCALE_LABEL: &str = "PROFFER_AUTOSCALE";
pub(in crate::app) const EVERY_AGENT_LABEL: &str = "PROFFER_EVERY_AGENT";

/// The value with which an update removes `autoscale`.
const DISABLED: &str = "disabled";

const SCALE_DOWN_DELAY: Duration = Duration::from_secs(300);

/// The bounds of an app's number of instances, and the load that each instance should carry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Autoscale {
    pub min_instances: u32,
    pub max_instances: u32,
    pub targets: BTreeMap<Metric, Scalar>,
    /// How long the load has to stay low before instances are stopped.
    pub scale_down_delay: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Metric {
    /// In percent of one instance's `cpus`.
    CpuPercent,
    RequestsPerSecond,
    Connections,
}

impl Metric {
    const ALL: [Self; 3] = [Self::CpuPercent, Self::RequestsPerSecond, Self::Connections];

    const fn field(self) -> &'static str {
        match self {
            Self::CpuPercent => "cpuPercent",
            Self::RequestsPerSecond => "requestsPerSecond",
            Self::Connections => "connections",
        }
    }
}

impl Autoscale {
    /// The nearest number within the bounds. It also takes bounds that validation refuses afterwards.
    #[must_use]
    pub fn bound(&self, instances: u32) -> u32 {
        instances.min(self.max_instances).max(self.min_instances)
    }

    pub(crate) fn render(&self) -> Value {
        let mut out = json!({"minInstances": self.min_instances, "maxInstances": self.max_instances});
        for (metric, target) in &self.targets {
            out[metric.field()] = json::amount(*target);
        }
        if self.scale_down_delay != SCALE_DOWN_DELAY {
            out["scaleDownDelaySeconds"] = self.scale_down_delay.as_secs().into();
        }
        out
    }
}

impl AppDefinition {
    /// Whether the two differ in nothing but their versions, their scaling, and who chose their user.
    pub(crate) fn runs_the_same_as(&self, other: &Self) -> bool {
        let Self { instances, version, version_info, is_user_named, .. } = *other;
        let autoscale = other.autoscale.clone();
        Self { instances, autoscale, version, version_info, is_user_named, ..self.clone() } == *other
    }

    /// The reason to refuse this number of instances, if the server chooses it.
    pub(crate) fn why_not_scaled_to(&self, instances: u32) -> Option<String> {
        let id = &self.id;
        if instances == self.instances {
            None
        } else if self.every_agent {
            Some(format!("{id} runs on every agent; change its constraints, or set everyAgent to false"))
        } else if self.autoscale.is_some() && instances > 0 && self.instances > 0 {
            let remedy =
                format!("change minInstances and maxInstances in autoscale, or set autoscale to \"{DISABLED}\"");
            Some(format!("{id} scales automatically; {remedy}"))
        } else {
            None
        }
    }
}

pub(crate) fn add_labels(app: &AppDefinition, labels: &mut Labels) {
    labels.extend(app.autoscale.as_ref().map(|autoscale| (AUTOSCALE_LABEL.to_owned(), autoscale.render().to_string())));
    labels.extend(app.every_agent.then(|| (EVERY_AGENT_LABEL.to_owned(), true.to_string())));
}

/// Reads the fields.
pub(in crate::app) fn read(fields: &Fields<'_>, update: &mut AppUpdate) {
    update.autoscale = fields.read("autoscale", autoscale);
    update.every_agent = fields.read("everyAgent", Item::flag);
}

/// Reads the label's text. `item` is where an error is reported.
pub(in crate::app) fn read_autoscale_label(item: &Item<'_>, text: &str) -> Option<Option<Autoscale>> {
    if text == DISABLED {
        return Some(None);
    }
    let Some(value) = serde_json::from_str::<Value>(text).ok().filter(Value::is_object) else {
        let example = r#"{"maxInstances": 10, "cpuPercent": 70}"#;
        item.refuse(format!("must be an object such as {example}, or {DISABLED}, but is '{text}'"));
        return None;
    };
    autoscale(&Item { value: &value, ..item.clone() })
}

/// `Some(None)` turns autoscaling off.
fn autoscale(item: &Item<'_>) -> Option<Option<Autoscale>> {
    if item.value.is_string() {
        return item.choice(&[(DISABLED, ())]).map(|()| None);
    }
    let fields = item.object()?;
    let instances = |item: &Item<'_>| u32::try_from(item.whole(1..=100_000)?).ok();
    let target = |metric: Metric| Some((metric, fields.read(metric.field(), |item| item.amount(1))?));
    let targets = Metric::ALL.into_iter().filter_map(target).collect();
    let min_instances = fields.read("minInstances", instances).unwrap_or(1);
    let scale_down_delay = fields.read("scaleDownDelaySeconds", Item::seconds).unwrap_or(SCALE_DOWN_DELAY);
    let max_instances = instances(&fields.required("maxInstances")?)?;
    Some(Some(Autoscale { min_instances, max_instances, targets, scale_down_delay }))
}

/// Refuses an update that only scales an app whose number of instances the server chooses. A document that describes the
/// app again may contain a number: see [`crate::group::finalize`].
pub(in crate::app) fn refuse_scaling_by_hand(update: &AppUpdate, app: &AppDefinition, at: &str, report: &json::Report) {
    let changes_rule = if app.every_agent { update.every_agent.is_some() } else { update.autoscale.is_some() };
    if let Some(why) = update.instances.filter(|_| !changes_rule).and_then(|sent| app.why_not_scaled_to(sent)) {
        report.refuse(&format!("{at}/instances"), why);
    }
}

/// Pods would keep these labels and ignore these fields without any effect.
pub(crate) fn refuse_for_pod(fields: &Fields<'_>) {
    let labels = fields.get("labels");
    for (field, label) in [("autoscale", AUTOSCALE_LABEL), ("everyAgent", EVERY_AGENT_LABEL)] {
        if fields.entries().any(|(key, _)| key == field)
            || labels.as_ref().is_some_and(|labels| labels.value.get(label).is_some())
        {
            fields.report().refuse(&fields.path_of(field), format!("only apps can have {field} or the label {label}"));
        }
    }
}
