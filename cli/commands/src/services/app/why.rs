//! `proffer app why`.

use super::Show;
use crate::output::{self, Output};
use anyhow::Result;
use serde_json::Value;
use std::process::ExitCode;

pub(super) async fn run(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let explanation = marathon.client()?.get(format!("explain/{id}")).await?;
    if json {
        Output::new(true).value(&explanation)?;
    } else {
        output::text(&describe(&explanation))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The explanation for people.
pub(crate) fn describe(explanation: &Value) -> String {
    let summary = explanation["summary"].as_str().unwrap_or_default();
    let mut text = format!("{}: {summary}", explanation["id"].as_str().unwrap_or_default());
    let lines = |key: &str| explanation[key].as_array().into_iter().flatten().filter_map(Value::as_str);
    let reasons = lines("reasons").chain(lines("deployments")).chain(lines("scaling"));
    // The summary holds the weightiest reason.
    for reason in reasons.filter(|reason| !summary.contains(reason)) {
        text.push_str("\n  ");
        text.push_str(reason);
    }
    lines("warnings").for_each(|warning| text.push_str(&format!("\n  warning: {warning}")));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_reason_is_told_once() {
        let explanation = json!({
            "id": "/web", "summary": "2 of 5 instances wait: each needs 16 cpus", "reasons": ["each needs 16 cpus", "3 of 3 offers were of no use"],
        });
        let expected = "/web: 2 of 5 instances wait: each needs 16 cpus\n  3 of 3 offers were of no use";
        assert_eq!(describe(&explanation), expected);
    }
}
