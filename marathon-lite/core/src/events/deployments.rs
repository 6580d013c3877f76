//! Events about deployments.

use super::{Event, text};
use crate::{
    app::Timestamp,
    deployment::{Deployment, Step},
};
use serde_json::json;

/// Up to this many steps, every event has the whole plan, as in Marathon. In longer deployments, that would cost the square of
/// their length, so events about later steps list only their own step.
const REPEATED_STEPS_MAX: usize = 32;

/// A deployment begins its current step.
#[must_use]
pub fn deployment_info(now: Timestamp, deployment: &Deployment) -> Event {
    of_step("deployment_info", now, deployment, deployment.current_step)
}

#[must_use]
pub fn deployment_step_success(now: Timestamp, deployment: &Deployment, finished: usize) -> Event {
    of_step("deployment_step_success", now, deployment, finished)
}

#[must_use]
pub fn deployment_step_failure(now: Timestamp, deployment: &Deployment, failed: usize) -> Event {
    of_step("deployment_step_failure", now, deployment, failed)
}

/// A deployment is over, and all is as it was wanted.
#[must_use]
pub fn deployment_success(now: Timestamp, deployment: &Deployment) -> Event {
    Event::new("deployment_success", now, [("id", text(&deployment.id)), ("plan", deployment.render_plan())])
}

/// A deployment was cancelled, or failed.
#[must_use]
pub fn deployment_failed(now: Timestamp, deployment: &Deployment, reason: Option<&str>) -> Event {
    let fields = [("id", text(&deployment.id)), ("plan", deployment.render_plan())];
    let reason = reason.map(|reason| ("reason", reason.into()));
    Event::new("deployment_failed", now, fields.into_iter().chain(reason))
}

fn of_step(kind: &'static str, now: Timestamp, deployment: &Deployment, index: usize) -> Event {
    let current = deployment.steps.get(index).map_or_else(|| json!({"actions": []}), Step::render);
    let own = deployment.steps.get(index..=index).filter(|_| index > 0 && deployment.steps.len() > REPEATED_STEPS_MAX);
    let plan = deployment.render_plan_with(own.unwrap_or(&deployment.steps));
    Event::new(kind, now, [("plan", plan), ("currentStep", current)])
}
