//! What applying documents would change.

use crate::{
    output::Listed,
    services::diff::{differences, without_counts},
};
use serde_json::{Value, json};
use std::fmt;

/// What would become of an app, a pod or a group.
#[derive(Debug)]
pub(super) struct Change {
    /// `app`, `pod` or `group`.
    what: &'static str,
    id: String,
    kind: Kind,
    details: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    New,
    /// Its instances stay, or some of them.
    Scaled,
    /// Its instances are replaced.
    Changed,
    Removed,
}

/// The changes that the server plans.
pub(super) fn changes(planned: &Value) -> Vec<Change> {
    planned.as_array().into_iter().flatten().filter_map(Change::of).collect()
}

impl Change {
    /// The app or pod that runs afterwards, if it is one.
    pub(super) fn runs(&self) -> Option<&str> {
        (self.what != "group" && self.kind != Kind::Removed).then_some(self.id.as_str())
    }

    fn of(planned: &Value) -> Option<Self> {
        let (what, id) = ["app", "pod", "group"].into_iter().find_map(|what| Some((what, planned[what].as_str()?)))?;
        let (before, after) = (&planned["before"], &planned["after"]);
        let kind = match (before.is_null(), after.is_null()) {
            (true, _) => Kind::New,
            (_, true) => Kind::Removed,
            _ if without_counts(before) == without_counts(after) => Kind::Scaled,
            _ => Kind::Changed,
        };
        let mut details = match kind {
            Kind::New if what != "group" => vec![instances(after)],
            Kind::New | Kind::Removed => Vec::new(),
            Kind::Scaled | Kind::Changed => differences(before, after),
        };
        let kept: Vec<&str> = persistent_volumes(after).map(|(name, _)| name).collect();
        let deleted = persistent_volumes(before).filter(|(name, _)| !kept.contains(name));
        details.extend(deleted.map(|(name, size)| {
            format!("deletes all data in the persistent volume {name} ({size} MiB) of each instance")
        }));
        Some(Self { what, id: id.to_owned(), kind, details })
    }
}

/// The names and sizes of an app's or a pod's persistent volumes.
fn persistent_volumes(definition: &Value) -> impl Iterator<Item = (&str, u64)> {
    let volumes = definition["container"]["volumes"].as_array().or(definition["volumes"].as_array());
    volumes.into_iter().flatten().filter_map(|volume| {
        let name = volume["containerPath"].as_str().or(volume["name"].as_str())?;
        Some((name, volume["persistent"]["size"].as_u64()?))
    })
}

fn instances(definition: &Value) -> String {
    if definition["labels"]["PROFFER_EVERY_AGENT"] == "true" {
        return "1 instance on every agent".to_owned();
    }
    let count = definition["instances"].as_u64().or_else(|| definition["scaling"]["instances"].as_u64());
    match count.unwrap_or(1) {
        1 => "1 instance".to_owned(),
        count => format!("{count} instances"),
    }
}

impl Kind {
    const fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Scaled => "scaled",
            Self::Changed => "changed",
            Self::Removed => "removed",
        }
    }
}

impl Listed for Change {
    const COLUMNS: &'static [&'static str] = &["what", "id", "change", "details"];

    fn cells(&self) -> Vec<String> {
        vec![self.what.to_owned(), self.id.clone(), self.kind.name().to_owned(), self.details.join("; ")]
    }

    fn json(&self) -> Value {
        json!({"what": self.what, "id": self.id, "change": self.kind.name(), "details": self.details})
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, id, kind, details } = self;
        write!(f, "{what} {id} is {}", kind.name())?;
        if details.is_empty() { Ok(()) } else { write!(f, ": {}", details.join("; ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_told_in_a_line() {
        let app =
            |cpus: f64, instances: u32| json!({"id": "/web", "cpus": cpus, "instances": instances, "version": cpus});
        let planned = json!([
            {"group": "/shop", "before": null, "after": {"dependencies": []}},
            {"app": "/web", "before": null, "after": app(0.1, 2)},
            {"app": "/web", "before": app(0.1, 2), "after": app(0.1, 3)},
            {"app": "/web", "before": app(0.1, 2), "after": app(0.2, 2)},
            {"pod": "/old", "before": {}, "after": null},
        ]);
        let lines: Vec<String> = changes(&planned).iter().map(ToString::to_string).collect();
        let expected = [
            "group /shop is new",
            "app /web is new: 2 instances",
            "app /web is scaled: instances 2 -> 3",
            "app /web is changed: cpus 0.1 -> 0.2",
            "pod /old is removed",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn data_that_would_be_deleted_is_named() {
        let disk = json!({"size": 100});
        let volumes =
            json!([{"containerPath": "data", "persistent": disk}, {"containerPath": "/etc", "hostPath": "/e"}]);
        let app = |instances: u32| json!({"instances": instances, "container": {"volumes": volumes}});
        let planned = json!([
            {"app": "/db", "before": app(2), "after": null},
            {"pod": "/pair", "before": {"volumes": [{"name": "logs", "persistent": disk}]}, "after": null},
            {"app": "/db", "before": app(2), "after": app(1)},
        ]);
        let lines: Vec<String> = changes(&planned).iter().map(ToString::to_string).collect();
        let expected = [
            "app /db is removed: deletes all data in the persistent volume data (100 MiB) of each instance",
            "pod /pair is removed: deletes all data in the persistent volume logs (100 MiB) of each instance",
            "app /db is scaled: instances 2 -> 1",
        ];
        assert_eq!(lines, expected);
    }
}
