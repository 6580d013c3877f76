//! `proffer app why`.

use super::Show;
use crate::output::{self, Output};
use anyhow::Result;
use marathon_lite_api::{WithJson, explanations::Explanation};
use std::process::ExitCode;

pub(super) async fn run(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let explanation: WithJson<Explanation> = marathon.client()?.get(format!("explain/{id}")).await?;
    if json {
        Output::new(true).value(&explanation.json)?;
    } else {
        output::text(&describe(&explanation.value))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The explanation for people.
pub(crate) fn describe(explanation: &Explanation) -> String {
    let Explanation { brief, summary, reasons, deployments, scaling, .. } = explanation;
    let mut text = format!("{}: {summary}", brief.id);
    let lines = reasons.iter().chain(deployments).chain(scaling);
    // The summary already has the most important reason.
    for line in lines.filter(|line| !summary.contains(line.as_str())) {
        text.push_str(&format!("\n  {line}"));
    }
    for warning in &brief.warnings {
        text.push_str(&format!("\n  warning: {warning}"));
    }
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
        assert_eq!(describe(&serde_json::from_value(explanation).unwrap()), expected);
    }
}
