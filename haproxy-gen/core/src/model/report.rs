//! What is wrong with an app, as a value.

use crate::{
    labels::{Effect, Fault, Remedy},
    source::AppId,
};
use std::{collections::BTreeMap, fmt};

/// Something about an app that is not done as it was asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub app: AppId,
    pub port: Option<u32>,
    /// The label or field, fit to be shown.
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

/// For each app that is not served as it asks, the first reason.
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
