//! Entries about deployments and autoscaling for the cluster's history.

use crate::{
    app::{PathId, Timestamp},
    deployment::{DeploymentId, Ended, Outline},
};
use proto_types::wording::span;
use std::collections::BTreeSet;

/// One entry of the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Every leader gives the same entry the same id, so the history keeps it once.
    pub id: String,
    pub at: Timestamp,
    /// A fixed word, such as `deployment_started`.
    pub kind: &'static str,
    pub deployment: Option<DeploymentId>,
    /// The apps and pods of its outline.
    pub apps: BTreeSet<PathId>,
    /// One line for people.
    pub summary: String,
    /// Whether the deployment failed.
    pub is_failure: bool,
    /// Who caused it, if that is known.
    pub principal: Option<String>,
}

impl Record {
    /// A deployment began at this time.
    #[must_use]
    pub fn started(id: &DeploymentId, at: Timestamp, outline: &Outline) -> Self {
        Self {
            id: format!("deployment/{id}/started"),
            at,
            kind: "deployment_started",
            deployment: Some(id.clone()),
            apps: outline.actions.iter().map(|action| action.id.clone()).collect(),
            summary: format!("{} started: {}", name(id, outline), outline.summary()),
            is_failure: false,
            principal: outline.principal.clone(),
        }
    }

    /// A deployment ended. None: an earlier release stored it, without an outline.
    #[must_use]
    pub fn ended(ended: &Ended) -> Option<Self> {
        let id = &ended.id;
        let outline = ended.outline.as_ref()?;
        let name = name(id, outline);
        let took = span(ended.at.since(ended.version));
        let step = format!("at step {} of {}", outline.reached + 1, outline.steps);
        let (kind, summary, is_failure) = match (&ended.failure, &ended.successor) {
            (None, _) => ("deployment_finished", format!("{name} finished after {took}: {}", outline.summary()), false),
            (Some(why), Some(next)) if next.is_rollback => {
                let summary = format!("{name} ended {step} after {took}, and {} reverts it: {why}", next.id.short());
                ("deployment_rolled_back", summary, true)
            }
            (Some(_), Some(next)) => {
                ("deployment_replaced", format!("{name} was replaced by {} {step}", next.id.short()), false)
            }
            (Some(why), None) => ("deployment_failed", format!("{name} failed {step} after {took}: {why}"), true),
        };
        let id_of_end = format!("deployment/{id}/ended");
        Some(Self { id: id_of_end, kind, summary, is_failure, principal: None, ..Self::started(id, ended.at, outline) })
    }

    /// Autoscaling changed an app's number of instances. `loads` describes each metric.
    pub(crate) fn scaled(app: &PathId, at: Timestamp, from: u32, to: u32, loads: &[String]) -> Self {
        Self {
            id: format!("autoscale{app}/{}/{to}", at.millis()),
            at,
            kind: "app_scaled",
            deployment: None,
            apps: [app.clone()].into(),
            summary: format!("{app} was scaled from {from} to {to} ({})", loads.join("; ")),
            is_failure: false,
            principal: None,
        }
    }
}

fn name(id: &DeploymentId, outline: &Outline) -> String {
    format!("{} {}", if outline.is_rollback { "Rollback" } else { "Deployment" }, id.short())
}
