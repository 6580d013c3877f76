//! The settings that are accepted with a warning. None of them lets a job do more than in Slurm.

use super::request::{Entity, Request};
use crate::policy::setting::{Setting, items, lookup};

/// The flags of a QOS that concern things which Proffer lacks.
const IDLE_FLAGS: [&str; 3] = ["OverPartQOS", "NoDecay", "UsageFactorSafe"];

/// How a dump writes `Fairshare=parent`.
const PARENT_SHARES: &str = "2147483647";

/// Takes these settings out of a request, and returns a warning for each.
pub(super) fn remove(request: &mut Request, is_secured: bool) -> Vec<String> {
    let entity = request.entity;
    let mut warnings = Vec::new();
    request.settings.retain(|setting| {
        let why = reason(entity, setting, is_secured);
        warnings.extend(why.map(|why| format!("{setting} is not stored{why}")));
        why.is_none()
    });
    let flags = request.settings.iter_mut().filter(|setting| lookup(&setting.name, &["Flags"]).is_some());
    for setting in flags {
        let (idle, others): (Vec<&str>, _) =
            items(&setting.value).partition(|flag| lookup(flag, &IDLE_FLAGS).is_some());
        warnings.extend(idle.iter().map(|flag| format!("the flag {flag} is not stored")));
        setting.value = others.join(",");
    }
    warnings
}

fn reason(entity: Entity, setting: &Setting, is_secured: bool) -> Option<&'static str> {
    let names = ["Organization", "Comment", "Description", "Fairshare", "Shares", "UsageFactor", "AdminLevel"];
    match (lookup(&setting.name, &names)?, entity) {
        ("Organization" | "Comment", _) | ("Description", Entity::Qos) => Some(""),
        ("Fairshare" | "Shares", _) if setting.has_value("parent") || setting.value == PARENT_SHARES => {
            Some("; it gets one share")
        }
        ("UsageFactor", Entity::Qos) if setting.value.parse() == Ok(1.0) => Some("; all usage counts once"),
        ("AdminLevel", Entity::User) if is_secured && !setting.has_value("none") => {
            Some("; on a secured cluster, run: proffer user change NAME --unix-user NAME --may operate --may jobs:all")
        }
        _ => None,
    }
}
