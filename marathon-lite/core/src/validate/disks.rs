//! Which disks persistent volumes may ask for.

use crate::{
    app::{AppDefinition, PersistentDisk, PersistentKind, Volume},
    json::Report,
};

/// Checks the disks of an app's persistent volumes. Agents offer their disk as one amount, so a volume is always a part of
/// it. Volumes that the app has already stay, whatever they ask for: they cannot be changed.
pub fn disks(before: Option<&AppDefinition>, after: &AppDefinition, at: &str, report: &Report) {
    let existing = before.map_or(&[][..], AppDefinition::volumes);
    for (index, volume) in after.volumes().iter().enumerate() {
        if let Volume::Persistent(persistent) = volume
            && !existing.contains(volume)
        {
            disk(&persistent.disk, &format!("{at}/container/volumes({index})/persistent"), report);
        }
    }
}

/// Checks that agents can provide this kind of disk.
pub(crate) fn disk(volume: &PersistentDisk, path: &str, report: &Report) {
    if volume.kind != PersistentKind::Root {
        let why = format!(
            "must be root, not {}, because agents offer no separate disks; to use another disk, mount one of its \
             directories with 'hostPath'",
            volume.kind.name()
        );
        return report.refuse(&format!("{path}/type"), why);
    }
    if volume.profile_name.is_some() {
        let why = "must be left out, because agents offer no disks with profiles";
        report.refuse(&format!("{path}/profileName"), why);
    }
    if !volume.constraints.is_empty() {
        report.refuse(path, "Constraints on root volumes are not supported");
    }
    if volume.max_size.is_some() {
        report.refuse(path, "Only mount volumes can have maxSize");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{app, capabilities::Capabilities};
    use serde_json::{Value, json};

    fn app_with(persistent: &Value) -> AppDefinition {
        let volume = json!({"containerPath": "data", "mode": "RW", "persistent": persistent});
        let body = json!({"id": "/db", "cmd": "x", "container": {"type": "MESOS", "volumes": [volume]}});
        app::define(&body, &Capabilities { persistent_volumes: true, ..Capabilities::default() }).unwrap()
    }

    fn refused(persistent: &Value) -> String {
        let report = Report::default();
        disks(None, &app_with(persistent), "", &report);
        report.finish().err().map(|refusal| refusal.to_string()).unwrap_or_default()
    }

    #[test]
    fn no_volume_gets_another_disk_than_it_asks_for() {
        assert_eq!(refused(&json!({"size": 10})), "");
        assert_eq!(refused(&json!({"size": 10, "type": "root"})), "");
        let constraints = json!([["path", "LIKE", "/mnt/ssd.*"]]);
        for (persistent, expected) in [
            (
                json!({"size": 10, "type": "mount", "constraints": constraints}),
                "persistent/type: must be root, not mount",
            ),
            (json!({"size": 10, "type": "path"}), "persistent/type: must be root, not path"),
            (json!({"size": 10, "profileName": "fast"}), "persistent/profileName: must be left out"),
            (json!({"size": 10, "constraints": constraints}), "persistent: Constraints on root volumes"),
            (json!({"size": 10, "maxSize": 20}), "persistent: Only mount volumes can have maxSize"),
        ] {
            let refused = refused(&persistent);
            assert!(refused.starts_with(&format!("/container/volumes(0)/{expected}")), "{refused}");
        }
    }

    #[test]
    fn volumes_of_earlier_releases_stay() {
        let app = app_with(&json!({"size": 10, "type": "mount"}));
        let report = Report::default();
        disks(Some(&app), &AppDefinition { instances: 5, ..app.clone() }, "", &report);
        assert!(report.finish().is_ok());
    }
}
