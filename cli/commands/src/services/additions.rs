//! The server returns its additions to Marathon as labels. A change within one of them needs it as a field.

use serde_json::Value;

const RUN_ONCE: &str = "PROFFER_RUN_ONCE";

/// Each label with its field and subfield.
const ADDITIONS: [(&str, &str, Option<&str>); 9] = [
    ("PROFFER_MIN_HEALTHY_SECONDS", "upgradeStrategy", Some("minHealthySeconds")),
    ("PROFFER_PROGRESS_DEADLINE_SECONDS", "upgradeStrategy", Some("progressDeadlineSeconds")),
    ("PROFFER_ROLLBACK_ON_FAILURE", "upgradeStrategy", Some("rollbackOnFailure")),
    ("PROFFER_CANARY_STEPS", "upgradeStrategy", Some("canarySteps")),
    ("PROFFER_PLACEMENT_STRATEGY", "placementStrategy", None),
    ("PROFFER_AUTOSCALE", "autoscale", None),
    ("PROFFER_EVERY_AGENT", "everyAgent", None),
    ("PROFFER_HEALTH_CHECK_HOST", "healthCheckHost", None),
    (RUN_ONCE, "runOncePolicy", Some("maxAttempts")),
];

pub(super) fn is_label(name: &str) -> bool {
    ADDITIONS.iter().any(|(label, ..)| *label == name)
}

/// Moves the labels that belong to a top-level field of an app into that field. Returns whether there were any.
pub(super) fn move_into(app: &mut Value, name: &str) -> bool {
    let mut has_moved = false;
    for (label, field, subfield) in ADDITIONS {
        let belongs = field == name || (label, name) == (RUN_ONCE, "runOnce");
        let labels = app["labels"].as_object_mut().filter(|_| belongs);
        let Some(Value::String(text)) = labels.and_then(|labels| labels.remove(label)) else { continue };
        has_moved = true;
        if label == RUN_ONCE {
            app["runOnce"] = true.into();
        }
        let value = serde_json::from_str(&text).unwrap_or(Value::String(text));
        match subfield {
            // The policy goes with `runOnce`.
            _ if field != name => {}
            Some(subfield) => app[field][subfield] = value,
            None => app[field] = value,
        }
    }
    has_moved
}
