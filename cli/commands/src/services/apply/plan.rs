//! What applying documents would change.

use super::volumes::VolumePlan;
use crate::{
    output::Listed,
    services::{
        client::Marathon,
        diff::{differences, without_counts},
        refusal::Refusal,
    },
    volume::apps,
};
use serde_json::{Value, json};
use std::fmt;

/// What would become of an app, a pod or a group.
#[derive(Debug)]
pub(crate) struct Change {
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
    /// The definition stays, as in a rollback to the earlier image of a tag.
    Restarted,
    /// Its instances are replaced.
    Changed,
    Removed,
}

/// The changes that the server plans.
pub(crate) fn changes(planned: &Value) -> Vec<Change> {
    planned.as_array().into_iter().flatten().filter_map(Change::of).collect()
}

/// The same with what becomes of their persistent volumes.
pub(crate) async fn changes_with_volumes(marathon: &Marathon, planned: &Value) -> Result<Vec<Change>, Refusal> {
    let mut changes = changes(planned);
    let volumes = VolumePlan::new(planned);
    if !volumes.is_empty() {
        let known = apps::read(marathon).await?;
        changes.iter_mut().for_each(|change| change.details.extend(volumes.describe(&change.id, known.as_ref())));
    }
    Ok(changes)
}

impl Change {
    /// The app or pod that runs afterwards, if it is one.
    pub(crate) fn runs(&self) -> Option<&str> {
        (self.what != "group" && self.kind != Kind::Removed).then_some(self.id.as_str())
    }

    fn of(planned: &Value) -> Option<Self> {
        let (what, id) = ["app", "pod", "group"].into_iter().find_map(|what| Some((what, planned[what].as_str()?)))?;
        let before = &planned["before"];
        let after = &planned["after"];
        let kind = match (before.is_null(), after.is_null()) {
            (true, _) => Kind::New,
            (_, true) => Kind::Removed,
            _ if what != "group" && differences(before, after).is_empty() => Kind::Restarted,
            _ if without_counts(before) == without_counts(after) => Kind::Scaled,
            _ => Kind::Changed,
        };
        let details = match kind {
            Kind::New if what != "group" => vec![instances(after)],
            Kind::New | Kind::Restarted | Kind::Removed => Vec::new(),
            Kind::Scaled | Kind::Changed => differences(before, after),
        };
        Some(Self { what, id: id.to_owned(), kind, details })
    }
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
            Self::Restarted => "restarted",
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
    fn a_new_version_of_the_same_definition_is_a_restart() {
        let [before, after] = ["1", "2"].map(|version| json!({"id": "/web", "version": version}));
        let planned = json!([{"app": "/web", "before": before, "after": after}]);
        assert_eq!(changes(&planned)[0].to_string(), "app /web is restarted");
    }
}
