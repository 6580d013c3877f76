//! Explanations of apps and pods beyond Marathon's own lists: restarts, and the progress of one-time apps.

use super::{app::since, client::Marathon, refusal::Refusal};
use marathon_lite_api::{
    WithJson,
    explanations::{BriefExplanation, ExplanationList},
};
use std::collections::BTreeMap;

/// The longest reason that a list shows as a whole.
const REASON_MAX: usize = 50;

/// The fields of an explanation that `--json` adds to its app or pod.
const ADDED_FIELDS: [&str; 4] = ["runs", "restarts", "requestsFail", "failedRelease"];

/// An app or pod in a list, with its explanation. That is empty if the server has nothing to report.
pub(super) struct Explained<T> {
    pub(super) listed: WithJson<T>,
    pub(super) explanation: BriefExplanation,
}

/// Adds the explanations to a list of apps or pods. A real Marathon has none.
pub(super) async fn add_to<T>(
    marathon: &Marathon,
    list: Vec<WithJson<T>>,
    id_of: impl Fn(&T) -> &String,
) -> Result<Vec<Explained<T>>, Refusal> {
    if list.is_empty() {
        return Ok(Vec::new());
    }
    let answer = match marathon.get("explain").await {
        Ok(answer) => answer,
        Err(Refusal::NotFound(_) | Refusal::UnknownRoute) => ExplanationList::default(),
        Err(refusal) => return Err(refusal),
    };
    let mut by_id: BTreeMap<_, _> =
        answer.explanations.into_iter().map(|explanation| (explanation.value.id.clone(), explanation)).collect();
    let explain = |listed: WithJson<T>| match by_id.remove(id_of(&listed.value)) {
        Some(explanation) => join(listed, explanation),
        None => Explained { listed, explanation: BriefExplanation::default() },
    };
    Ok(list.into_iter().map(explain).collect())
}

fn join<T>(mut listed: WithJson<T>, explanation: WithJson<BriefExplanation>) -> Explained<T> {
    for field in ADDED_FIELDS {
        if let Some(value) = explanation.json.get(field) {
            listed.json[field] = value.clone();
        }
    }
    Explained { listed, explanation: explanation.value }
}

/// How often instances were started again, and why last: `12, 5s ago: Command exited with status 1`.
pub(super) fn restarts(explanation: &BriefExplanation) -> String {
    let Some(restarts) = &explanation.restarts else { return "-".to_owned() };
    let last = restarts.last_failure().unwrap_or_default();
    let why = if last.message.is_empty() { last.state.replace("TASK_", "") } else { last.message };
    format!("{}, {} ago: {}", restarts.count, since(&last.timestamp), short(&why, REASON_MAX))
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
    use marathon_lite_api::apps::App;
    use serde_json::{from_value, json};

    #[test]
    fn restarts_are_told_with_the_last_failure() {
        assert_eq!(restarts(&BriefExplanation::default()), "-");
        let text = |message: &str| {
            let last = json!({"message": message, "state": "TASK_FAILED", "timestamp": "never"});
            restarts(&from_value(json!({"restarts": {"count": 12, "isLoop": true, "last": last}})).unwrap())
        };
        assert_eq!(text("Command exited with status 1"), "12, - ago: Command exited with status 1");
        assert_eq!(text(""), "12, - ago: FAILED");
    }

    #[test]
    fn the_json_of_a_list_keeps_unknown_fields() {
        let app = from_value(json!({"id": "/web", "later": 1})).unwrap();
        let explanation = json!({"id": "/web", "restarts": {"count": 2, "later": 3}, "warnings": ["w"]});
        let explained: Explained<App> = join(app, from_value(explanation).unwrap());
        assert_eq!(explained.listed.json, json!({"id": "/web", "later": 1, "restarts": {"count": 2, "later": 3}}));
    }
}
