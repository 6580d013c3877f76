//! Explanations of apps and pods beyond Marathon's own lists: restarts, and the progress of one-time apps.

use super::{app::since, client::Marathon, refusal::Refusal};
use serde_json::Value;
use std::collections::BTreeMap;

/// The longest reason that a list shows as a whole.
const REASON_MAX: usize = 50;

/// Adds `runs` and `restarts` to apps or pods that have them. Marathon itself does not tell.
pub(super) async fn add_to(marathon: &Marathon, all: &mut [&mut Value]) -> Result<(), Refusal> {
    if all.is_empty() {
        return Ok(());
    }
    let explained = match marathon.get("explain").await {
        Ok(explained) => explained,
        Err(Refusal::NotFound(_) | Refusal::UnknownRoute) => return Ok(()),
        Err(refusal) => return Err(refusal),
    };
    let explanations = explained["explanations"].as_array().into_iter().flatten();
    let by_id: BTreeMap<&str, &Value> = explanations.filter_map(|one| Some((one["id"].as_str()?, one))).collect();
    for one in all {
        if let Some(explanation) = one["id"].as_str().and_then(|id| by_id.get(id)) {
            take(one, explanation);
        }
    }
    Ok(())
}

/// Adds `runs` and `restarts` of an explanation to its app or pod.
pub(super) fn take(one: &mut Value, explanation: &Value) {
    for key in ["runs", "restarts", "requestsFail", "failedRelease"] {
        if let Some(value) = explanation.get(key) {
            one[key] = value.clone();
        }
    }
}

/// Whether instances end again and again.
pub(super) fn is_loop(one: &Value) -> bool {
    one["restarts"]["isLoop"] == true
}

/// How often instances were started again, and why last: `12, 5s ago: Command exited with status 1`.
pub(super) fn restarts(one: &Value) -> String {
    let restarts = &one["restarts"];
    let Some(count) = restarts["count"].as_u64() else { return "-".to_owned() };
    let last = &restarts["last"];
    let message = last["message"].as_str().filter(|message| !message.is_empty());
    let state = || last["state"].as_str().unwrap_or_default().replace("TASK_", "");
    let why = message.map_or_else(state, str::to_owned);
    format!("{count}, {} ago: {}", since(&last["timestamp"]), short(&why, REASON_MAX))
}

/// The beginning of a text, in one line.
pub(super) fn short(text: &str, length: usize) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(length) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn restarts_are_told_with_the_last_failure() {
        let mut app = json!({"id": "/web"});
        assert_eq!((restarts(&app), is_loop(&app)), ("-".to_owned(), false));
        let last = json!({"message": "Command exited with status 1", "state": "TASK_FAILED", "timestamp": "never"});
        take(&mut app, &json!({"id": "/web", "restarts": {"count": 12, "isLoop": true, "last": last}}));
        assert_eq!((restarts(&app).as_str(), is_loop(&app)), ("12, - ago: Command exited with status 1", true));
        app["restarts"]["last"]["message"] = json!("");
        assert!(restarts(&app).ends_with(": FAILED"));
    }
}
