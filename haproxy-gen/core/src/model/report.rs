//! Reports the settings of apps that the load balancer cannot follow.

use crate::{
    labels::{Effect, Fault, Remedy},
    source::AppId,
};
use std::{collections::BTreeMap, fmt};

/// A label or field of an app that the load balancer cannot follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub app: AppId,
    pub port: Option<u32>,
    /// The name of the label or field, escaped for display.
    pub label: String,
    pub why: String,
    pub remedy: Remedy,
    pub effect: Effect,
}

impl Report {
    pub(super) fn of(app: &AppId, fault: Fault) -> Self {
        let Fault { label, port, why, remedy, effect } = fault;
        Self { app: app.clone(), port, label, why, remedy, effect }
    }

    pub(super) fn reason(&self) -> String {
        format!("{}: {}; {}", self.label, self.why, self.remedy)
    }
}

/// Returns the first reason for each app that loses a route, a listener, a port or all its traffic.
#[must_use]
pub fn unserved(reports: &[Report]) -> BTreeMap<AppId, String> {
    let counts =
        |report: &&Report| !matches!(report.effect, Effect::Ignored | Effect::TaskLeftOut | Effect::Ipv6LeftOut);
    reports.iter().rev().filter(counts).map(|report| (report.app.clone(), report.reason())).collect()
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}; {}: {}", self.app, self.label, self.why, self.effect, self.remedy)
    }
}
