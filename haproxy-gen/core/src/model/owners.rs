//! Remembers which app has which port, route and certificate, so that a later app cannot take them.

use super::{Report, deployment::Candidate};
use crate::{labels::Effect, source::AppId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What the apps had in the previous model. It is stored across restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owners {
    /// For each port or route, the apps that got it, the earliest first.
    claims: BTreeMap<String, Vec<String>>,
    /// The certificate files of each port, by app and index.
    certificates: BTreeMap<String, Vec<String>>,
    /// False until the claims include host names.
    pub(super) knows_host_names: bool,
    #[serde(skip)]
    goes_by_id: bool,
}

/// The apps behind one service, as far as conflicts go.
#[derive(Debug, Clone)]
pub(super) struct Claimant<'a> {
    /// The app, and the apps that it replaces in a blue/green deployment.
    apps: Vec<&'a AppId>,
    /// The start of their oldest task.
    started: Option<&'a str>,
    /// Whether a label sets the service's precedence.
    pub(super) has_weight: bool,
}

impl<'a> Claimant<'a> {
    /// Sorts the app with the oldest task first.
    pub(super) fn seniority(&self) -> (bool, Option<&'a str>) {
        (self.started.is_none(), self.started)
    }
}

/// The lower rank wins: the earlier owner, else the app with the older task.
pub(super) type Rank<'a> = (usize, bool, Option<&'a str>);

impl Owners {
    /// The owners that release 0.2 left without a record: there, the app whose id sorts first won each conflict.
    #[must_use]
    pub fn by_id() -> Self {
        Self { goes_by_id: true, ..Self::default() }
    }

    pub(super) fn claimant<'a>(&self, candidate: &'a Candidate, has_weight: bool) -> Claimant<'a> {
        let members = || candidate.former.iter().chain([&candidate.current]).map(|member| &member.app);
        let starts = members().flat_map(|app| app.tasks.values()).filter_map(|task| task.started.as_deref());
        let started = starts.min().filter(|_| !self.goes_by_id);
        Claimant { apps: members().map(|app| &app.id).collect(), started, has_weight }
    }

    pub(super) fn rank<'a>(&self, claim: &str, claimant: &Claimant<'a>) -> Rank<'a> {
        let is_claimant = |owner: &String| claimant.apps.iter().any(|app| app.as_str() == owner);
        let place = self.claims.get(claim).and_then(|owners| owners.iter().position(is_claimant));
        (place.unwrap_or(usize::MAX), claimant.started.is_none(), claimant.started)
    }

    pub(super) fn has(&self, claim: &str, claimant: &Claimant<'_>) -> bool {
        self.rank(claim, claimant).0 != usize::MAX
    }

    /// The claims that start with `prefix`, without it, each with an app that has it.
    pub(super) fn claims_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let claims = self.claims.iter().filter_map(move |(claim, apps)| Some((claim.strip_prefix(prefix)?, apps)));
        claims.flat_map(|(claim, apps)| apps.iter().map(move |app| (claim, app.as_str())))
    }

    pub(super) fn grant(&mut self, claim: String, claimant: &Claimant<'_>) {
        self.claims.entry(claim).or_default().extend(claimant.apps.iter().map(ToString::to_string));
    }

    /// Keeps the earlier order. An app that is left out for a wrong label keeps its place until the label is fixed.
    pub(super) fn inherit(&mut self, before: &Self, reports: &[Report]) {
        let is_left_out = |report: &&Report| matches!(report.effect, Effect::AppLeftOut | Effect::PortLeftOut);
        let left_out: BTreeSet<&str> = reports.iter().filter(is_left_out).map(|report| report.app.as_str()).collect();
        for (claim, earlier) in &before.claims {
            let granted = self.claims.remove(claim).unwrap_or_default();
            let stays = |app: &&String| granted.contains(app) || left_out.contains(app.as_str());
            let mut owners: Vec<String> = earlier.iter().filter(stays).cloned().collect();
            owners.extend(granted.into_iter().filter(|app| !earlier.contains(app)));
            if !owners.is_empty() {
                self.claims.insert(claim.clone(), owners);
            }
        }
        for (port, files) in &before.certificates {
            if port.split_once(' ').is_some_and(|(app, _)| left_out.contains(app)) {
                self.certificates.entry(port.clone()).or_insert_with(|| files.clone());
            }
        }
    }

    pub(super) fn certificates(&self, app: &AppId, index: u32) -> &[String] {
        self.certificates.get(&format!("{app} {index}")).map_or(&[], Vec::as_slice)
    }

    pub(super) fn all_certificates(&self) -> impl Iterator<Item = &String> {
        self.certificates.values().flatten()
    }

    pub(super) fn note_certificates(&mut self, app: &AppId, index: u32, files: Vec<String>) {
        if !files.is_empty() {
            self.certificates.insert(format!("{app} {index}"), files);
        }
    }
}
