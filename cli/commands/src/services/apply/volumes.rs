//! Says what planned changes mean for the data in persistent volumes.

use crate::services::refusal::Refusal;
use marathon_lite_api::{
    Definition,
    plans::PlannedChange,
    volumes::{AppVolume, AppVolumes},
};
use proto_types::wording::span;
use std::time::Duration;

/// The apps and pods that a plan gives persistent volumes, and those from which it takes them.
pub(crate) struct VolumePlan<'a> {
    new: Vec<&'a str>,
    removed: Vec<&'a str>,
}

impl<'a> VolumePlan<'a> {
    /// Fails for a definition that cannot be read, because the warning about its data would be missing.
    pub(crate) fn new(changes: &'a [PlannedChange]) -> Result<Self, Refusal> {
        let unreadable =
            |error: serde_json::Error| Refusal::Unreadable { route: "apply".to_owned(), why: error.to_string() };
        let mut plan = Self { new: Vec::new(), removed: Vec::new() };
        for change in changes {
            let Some((_, id)) = change.subject() else { continue };
            let before = change.definition_before().map_err(unreadable)?;
            let after = change.definition_after().map_err(unreadable)?;
            match (has_volumes(before), has_volumes(after)) {
                (false, true) => plan.new.push(id),
                (true, false) => plan.removed.push(id),
                _ => {}
            }
        }
        Ok(plan)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.new.is_empty() && self.removed.is_empty()
    }

    /// `known` is none if the server is older than 0.4.
    pub(crate) fn describe(&self, id: &str, known: Option<&AppVolumes>) -> Option<String> {
        let Some(known) = known else {
            return self.removed.contains(&id).then(|| "deletes all data in its persistent volumes".to_owned());
        };
        let mut usable: Vec<&AppVolume> = known.volumes.iter().filter(|volume| volume.is_usable()).collect();
        // One command attaches all volumes of an instance.
        usable.dedup_by(|volume, other| volume.reservation == other.reservation);
        if self.new.contains(&id) {
            return Some(self.describe_new(id, usable));
        }
        let first = usable.iter().find(|volume| volume.app == id && self.removed.contains(&id))?;
        Some(match self.next_app(first) {
            Some(next) => format!("its volumes go to {next}"),
            None => format!("its volumes are kept for {}", span(Duration::from_secs(known.retention_seconds))),
        })
    }

    fn describe_new(&self, id: &str, mut usable: Vec<&AppVolume>) -> String {
        if usable.iter().any(|volume| volume.app == id || self.next_app(volume) == Some(id)) {
            return "it gets its earlier volumes back, with their data".to_owned();
        }
        usable.retain(|volume| self.removed.contains(&volume.app.as_str()) && self.next_app(volume).is_none());
        // A renamed group keeps the names of its apps.
        let has_same_name = |volume: &&AppVolume| volume.app.rsplit('/').next() == id.rsplit('/').next();
        if usable.iter().any(has_same_name) {
            usable.retain(has_same_name);
        }
        let hint = |volume: &&AppVolume| {
            format!("; for the data of {}, then run `proffer volume attach {} {id}`", volume.app, volume.name)
        };
        let hints = match usable.is_empty() {
            true => format!("; `proffer volume attach NAME {id}` gives it existing data"),
            false => usable.iter().map(hint).collect(),
        };
        format!("it starts with empty volumes{hints}")
    }

    /// The earlier id to which the plan renames a volume's app.
    fn next_app<'v>(&self, volume: &'v AppVolume) -> Option<&'v str> {
        let earlier = volume.earlier_apps.iter().map(String::as_str).find(|id| self.new.contains(id));
        earlier.filter(|_| self.removed.contains(&volume.app.as_str()))
    }
}

fn has_volumes(definition: Option<Definition>) -> bool {
    definition.is_some_and(|definition| definition.has_persistent_volumes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_rename_says_where_the_data_is() {
        let volumes = json!({"volumes": [{"persistent": {"size": 100}}]});
        let planned = json!([{"app": "/db", "before": {"container": volumes}}, {"pod": "/pg", "after": volumes}]);
        let planned: Vec<PlannedChange> = serde_json::from_value(planned).unwrap();
        let plan = VolumePlan::new(&planned).unwrap();
        let lines = |earlier_apps| {
            let volume = AppVolume { name: "db.1.0".into(), app: "/db".into(), earlier_apps, ..AppVolume::default() };
            let known = AppVolumes { retention_seconds: 7 * 86_400, volumes: vec![volume] };
            ["/db", "/pg"].map(|id| plan.describe(id, Some(&known)).unwrap())
        };
        let empty = "it starts with empty volumes; for the data of /db, then run `proffer volume attach db.1.0 /pg`";
        assert_eq!(lines(Vec::new()), ["its volumes are kept for 7 days", empty]);
        assert_eq!(
            lines(vec!["/pg".into()]),
            ["its volumes go to /pg", "it gets its earlier volumes back, with their data"]
        );
        assert_eq!(plan.describe("/db", None).unwrap(), "deletes all data in its persistent volumes");
    }
}
