//! Filters and redacts events by the caller's permissions.

use crate::api::permissions::{redact, visibility::Visibility};
use marathon_lite_core::{
    app::PathId,
    events::{Event, Frame, LoggedEvent},
};
use serde_json::Value;
use std::borrow::Cow;

/// The only event with a definition in it.
const WITH_DEFINITION: &str = "api_post_event";

/// Events that may hold secrets and belong to no app.
const FOR_OPERATORS: [&str; 3] = ["subscribe_event", "unsubscribe_event", "framework_message_event"];

/// Where events name their app, pod or group.
const SUBJECTS: [&str; 4] = ["/appId", "/runSpecId", "/groupId", "/appDefinition/id"];

/// The frame of an event for a caller; none: they do not see it.
pub(crate) fn frame<'a>(logged: &'a LoggedEvent, visibility: &Visibility) -> Option<Cow<'a, str>> {
    if visibility.operates {
        return Some(logged.frame.as_str().into());
    }
    if FOR_OPERATORS.contains(&logged.kind) {
        return None;
    }
    if visibility.shown.is_none() && logged.kind != WITH_DEFINITION {
        return Some(logged.frame.as_str().into());
    }
    let mut event: Value = serde_json::from_str(logged.frame.json()).ok()?;
    if let Some(id) = SUBJECTS.iter().find_map(|at| path(event.pointer(at)?)) {
        if !visibility.shows(&id) {
            return None;
        }
        if let Some(Value::Object(app)) = event.get_mut("appDefinition").filter(|_| !visibility.opens(&id)) {
            redact::definition(app);
        }
    } else if !narrow_plan(&mut event, visibility) {
        return None;
    }
    let event = Event { kind: logged.kind, json: event.to_string() };
    Some(Frame::new(Some(logged.id), &event).as_str().to_owned().into())
}

/// Leaves the actions in an event about a deployment that the caller sees, and says whether there are any.
fn narrow_plan(event: &mut Value, visibility: &Visibility) -> bool {
    let narrow = |step: &mut Value| {
        let Some(Value::Array(actions)) = step.get_mut("actions") else { return 0 };
        actions.retain(|action| {
            path(&action["app"]).or_else(|| path(&action["pod"])).is_some_and(|id| visibility.shows(&id))
        });
        actions.len()
    };
    let current = event.get_mut("currentStep").map_or(0, narrow);
    let steps = event.pointer_mut("/plan/steps").and_then(Value::as_array_mut);
    current + steps.into_iter().flatten().map(narrow).sum::<usize>() > 0
}

fn path(id: &Value) -> Option<PathId> {
    PathId::parse(id.as_str()?).ok()
}
