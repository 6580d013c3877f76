//! Certificates by ACME. The leader orders and stores them, and load balancers fetch them.
//!
//! The answer to an HTTP-01 challenge is its token and the thumbprint of the account's key. So a load balancer that has
//! the thumbprint answers every challenge by itself, and it does not matter which one the ACME server reaches.

mod options;
mod order;
mod renewer;
mod server;
mod stored;

pub(crate) use options::server_of_term;
pub use options::{AcmeError, AcmeOptions, acme_email, read_acme_ca};
pub(crate) use renewer::start;
pub(crate) use stored::select;

use marathon_lite_core::{
    acme::{ListedCertificate, Renewals},
    app::{PathId, Timestamp},
    scheduler::View,
};
use proto_types::{problem::Problem, subject::SubjectKind};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// What a load balancer has loaded.
#[derive(Deserialize)]
pub(crate) struct Report {
    /// The thumbprint with which it answers challenges.
    thumbprint: Option<String>,
    /// Its names, each with the SHA-256 of the certificate that it has.
    hosts: BTreeMap<String, Option<String>>,
}

/// What a load balancer lacks.
#[derive(Serialize)]
pub(crate) struct Update {
    thumbprint: Option<String>,
    /// The chain and the key of each name, as PEM.
    certificates: BTreeMap<String, String>,
}

/// The certificates of one term.
#[derive(Default)]
pub(crate) struct Certificates(Mutex<State>);

#[derive(Default)]
struct State {
    renewals: Renewals,
    account: Option<stored::AccountKey>,
    /// The hash and the PEM of each name.
    files: BTreeMap<String, (String, String)>,
}

impl State {
    fn add(&mut self, host: &str, pem: String) {
        self.files.insert(host.to_owned(), (proffer_client::secrets::hash(&pem), pem));
    }
}

impl Certificates {
    /// Notes which challenges a load balancer answers, and returns what it lacks.
    pub(crate) fn exchange(&self, report: Report, now: Timestamp) -> Update {
        let mut state = self.lock();
        let thumbprint = state.account.as_ref().map(|account| account.thumbprint.clone());
        let answers = thumbprint.is_some() && thumbprint == report.thumbprint;
        let mut certificates = BTreeMap::new();
        for (host, known) in report.hosts {
            if answers {
                state.renewals.on_answered(&host, now);
            }
            let file = state.files.get(&host).filter(|_| state.renewals.is_wanted(&host));
            if let Some((_, pem)) = file.filter(|(hash, _)| Some(hash) != known.as_ref()) {
                certificates.insert(host, pem.clone());
            }
        }
        Update { thumbprint, certificates }
    }

    pub(crate) fn list(&self, now: Timestamp) -> Vec<ListedCertificate> {
        self.lock().renewals.list(now).collect()
    }

    /// The app that asks for a certificate for this name.
    pub(crate) fn app_of(&self, host: &str) -> Option<PathId> {
        self.lock().renewals.app_of(host).cloned()
    }

    pub(crate) fn is_new(&self, host: &str, now: Timestamp) -> bool {
        self.lock().renewals.is_new(host, now)
    }

    pub(crate) fn replace(&self, host: &str, now: Timestamp) {
        self.lock().renewals.replace(host, now);
    }

    pub(crate) fn problems(&self, view: &View, now: Timestamp) -> Vec<Problem> {
        self.lock().renewals.problems(|app| view.subject(SubjectKind::App, &app), now)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
