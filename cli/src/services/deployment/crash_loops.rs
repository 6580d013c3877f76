//! Notices that a deployment cannot finish because its instances keep failing.

use super::progress::Part;
use crate::services::{client::Marathon, explanations};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// Poll interval for restarts.
const POLL: Duration = Duration::from_secs(2);

/// A shorter loop may end by itself, for example when a database of the same deployment is ready.
const DURATION_MIN: Duration = Duration::from_secs(10);
const FAILURES_MIN: u64 = 3;

/// The apps and pods of a deployment that are in a crash loop.
#[derive(Debug)]
pub(super) struct CrashLoops {
    polled: Instant,
    since: BTreeMap<String, Instant>,
}

impl CrashLoops {
    pub(super) fn new() -> Self {
        Self { polled: Instant::now(), since: BTreeMap::new() }
    }

    /// Describes a loop that has lasted, if there is one.
    pub(super) async fn find(&mut self, marathon: &Marathon, parts: &[Part]) -> Option<String> {
        if self.polled.elapsed() < POLL {
            return None;
        }
        self.polled = Instant::now();
        // The caller notices a server that is away.
        let explained = marathon.get("explain").await.ok()?;
        self.update(explained["explanations"].as_array()?, parts, self.polled)
    }

    fn update(&mut self, explanations: &[Value], parts: &[Part], now: Instant) -> Option<String> {
        let before = std::mem::take(&mut self.since);
        let mut found = None;
        // A run-once app has its own limit of attempts.
        for one in explanations.iter().filter(|one| explanations::is_loop(one) && one["runs"].is_null()) {
            let Some(id) = one["id"].as_str().filter(|id| parts.iter().any(|part| part.is_waiting_for(id))) else {
                continue;
            };
            let since = before.get(id).copied().unwrap_or(now);
            self.since.insert(id.to_owned(), since);
            let restarts = &one["restarts"];
            let count = restarts["count"].as_u64().unwrap_or_default();
            if now - since >= DURATION_MIN && count >= FAILURES_MIN {
                let last = restarts["last"]["message"].as_str().unwrap_or_default();
                let down = if parts.iter().any(|part| part.is_down(id)) { "; no instance is in service" } else { "" };
                found = Some(format!(
                    "{id} is in a crash loop: {count} instances have failed, the last one with: {last}{down}; `proffer \
                     logs --stderr {id}` shows its errors"
                ));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_lasting_loop_of_the_deployments_own_services_counts() {
        let part = |id: &str| {
            let part = json!({
                "id": id, "instances": 1, "launched": 0, "running": 0, "serving": 0, "old": 0, "reasons": ["it waits"],
            });
            serde_json::from_value::<Part>(part).unwrap()
        };
        let looping =
            |id: &str| json!({"id": id, "restarts": {"count": 4, "isLoop": true, "last": {"message": "oops"}}});
        let mut once = looping("/once");
        once["runs"] = json!({"succeeded": 0, "failed": 0});
        let (parts, others) = ([part("/web"), part("/once")], [once, looping("/other")]);
        let (mut loops, start) = (CrashLoops::new(), Instant::now());
        let mut at = |seconds: u64, explanations: &[Value]| {
            loops.update(explanations, &parts, start + Duration::from_secs(seconds))
        };
        assert_eq!([at(0, &others), at(60, &others)], [None, None]);
        let web = [looping("/web")];
        assert_eq!([at(60, &web), at(65, &[]), at(70, &web), at(79, &web)], [None, None, None, None]);
        assert!(at(80, &web).unwrap().starts_with("/web is in a crash loop: 4 instances have failed"));
    }
}
