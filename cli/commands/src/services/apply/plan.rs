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
use marathon_lite_api::{
    Definition,
    plans::{self, PlannedChange},
};
use serde_json::{Value, json};
use std::fmt;

/// What would become of an app, a pod or a group.
#[derive(Debug)]
pub(crate) struct Change {
    what: plans::Kind,
    id: String,
    kind: Kind,
    details: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    New,
    /// Its instances stay, or some of them.
    Scaled,
    /// The definition and its version stay. The server only records a fact, such as that the user is no longer named.
    Updated,
    /// The definition stays, as in a rollback to the earlier image of a tag.
    Restarted,
    /// Its instances are replaced.
    Changed,
    Removed,
}

/// The changes that the server plans.
pub(crate) fn changes(planned: &[PlannedChange]) -> Vec<Change> {
    planned.iter().filter_map(Change::of).collect()
}

/// The same with what becomes of their persistent volumes.
pub(crate) async fn changes_with_volumes(
    marathon: &Marathon,
    planned: &[PlannedChange],
) -> Result<Vec<Change>, Refusal> {
    let mut changes = changes(planned);
    let volumes = VolumePlan::new(planned)?;
    if !volumes.is_empty() {
        let known = apps::read(marathon).await?;
        for change in &mut changes {
            change.details.extend(volumes.describe(&change.id, known.as_ref()));
        }
    }
    Ok(changes)
}

impl Change {
    /// The app or pod that runs afterwards, if it is one.
    pub(crate) fn runs(&self) -> Option<&str> {
        (self.what != plans::Kind::Group && self.kind != Kind::Removed).then_some(self.id.as_str())
    }

    fn of(planned: &PlannedChange) -> Option<Self> {
        let (what, id) = planned.subject()?;
        let (kind, details) = match (&planned.before, &planned.after) {
            (None, _) => (Kind::New, Vec::from_iter(planned.definition_after().ok().flatten().as_ref().map(instances))),
            (_, None) => (Kind::Removed, Vec::new()),
            (Some(before), Some(after)) if before == after => (Kind::Updated, vec!["no instance restarts".to_owned()]),
            (Some(before), Some(after)) => {
                let details = differences(before, after);
                let kind = if what != plans::Kind::Group && details.is_empty() {
                    Kind::Restarted
                } else if without_counts(before) == without_counts(after) {
                    Kind::Scaled
                } else {
                    Kind::Changed
                };
                (kind, details)
            }
        };
        Some(Self { what, id: id.to_owned(), kind, details })
    }
}

fn instances(definition: &Definition) -> String {
    match definition.instances() {
        _ if definition.runs_on_every_agent() => "1 instance on every agent".to_owned(),
        1 => "1 instance".to_owned(),
        count => format!("{count} instances"),
    }
}

impl Kind {
    const fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Scaled => "scaled",
            Self::Updated => "updated",
            Self::Restarted => "restarted",
            Self::Changed => "changed",
            Self::Removed => "removed",
        }
    }
}

impl Listed for Change {
    const COLUMNS: &'static [&'static str] = &["what", "id", "change", "details"];

    fn cells(&self) -> Vec<String> {
        vec![self.what.name().to_owned(), self.id.clone(), self.kind.name().to_owned(), self.details.join("; ")]
    }

    fn json(&self) -> Value {
        json!({"what": self.what.name(), "id": self.id, "change": self.kind.name(), "details": self.details})
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, id, kind, details } = self;
        write!(f, "{} {id} is {}", what.name(), kind.name())?;
        if details.is_empty() { Ok(()) } else { write!(f, ": {}", details.join("; ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(planned: Value) -> Vec<String> {
        let planned: Vec<PlannedChange> = serde_json::from_value(planned).unwrap();
        changes(&planned).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn changes_are_told_in_a_line() {
        let app = |cpus: f64, instances: u32| json!({"id": "/web", "cpus": cpus, "instances": instances, "version": cpus.to_string()});
        let planned = json!([
            {"group": "/shop", "before": null, "after": {"dependencies": []}},
            {"app": "/web", "before": null, "after": app(0.1, 2)},
            {"app": "/web", "before": app(0.1, 2), "after": app(0.1, 3)},
            {"app": "/web", "before": app(0.1, 2), "after": app(0.2, 2)},
            {"pod": "/old", "before": {}, "after": null},
            {"laterKind": "/other", "before": null, "after": {}},
        ]);
        let expected = [
            "group /shop is new",
            "app /web is new: 2 instances",
            "app /web is scaled: instances 2 -> 3",
            "app /web is changed: cpus 0.1 -> 0.2",
            "pod /old is removed",
        ];
        assert_eq!(lines(planned), expected);
    }

    #[test]
    fn a_new_version_of_the_same_definition_is_a_restart() {
        let [before, after] = ["1", "2"].map(|version| json!({"id": "/web", "version": version}));
        let planned = json!([{"app": "/web", "before": before, "after": after}]);
        assert_eq!(lines(planned), ["app /web is restarted"]);
    }

    #[test]
    fn a_change_within_the_same_version_is_no_restart() {
        let app = json!({"id": "/web", "version": "1"});
        let planned = json!([{"app": "/web", "before": app, "after": app}]);
        assert_eq!(lines(planned), ["app /web is updated: no instance restarts"]);
    }
}
