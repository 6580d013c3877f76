//! The status that `/status`, the pages and the metrics show.

use crate::source::Snapshot;
use haproxy_gen_core::{
    apply::Process,
    availability::Outage,
    certificates::Certificate,
    labels::Effect,
    model::{self, Built, Server, ServerState},
    problems::Findings,
};
use proto_types::problem::Problem;
use serde::Serialize;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::watch;

/// The state of haproxy-gen, as `/status` shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Status {
    #[serde(rename = "trouble")]
    pub(crate) error: Option<String>,
    pub(crate) source: Source,
    /// What is not done as apps ask for it.
    pub(crate) reports: Vec<Report>,
    pub(crate) services: Vec<Service>,
    /// The services that HAProxy only gets with its next reload.
    pub(crate) pending_services: Vec<Service>,
    /// When HAProxy read its configuration last, as far as this process knows.
    pub(crate) loaded_at: Option<String>,
    /// Why it had to.
    pub(crate) loaded_because: Vec<String>,
    /// The time of `loaded_at` in milliseconds since 1970.
    #[serde(skip)]
    pub(crate) loaded_ms: Option<u64>,
    /// The current problems, the worst first.
    #[serde(skip)]
    pub(crate) problems: Vec<Problem>,
    #[serde(skip)]
    pub(crate) outages: Vec<Outage>,
    #[serde(skip)]
    pub(crate) certificates: Vec<Certificate>,
    /// Without their uptimes, which would make every status a new one.
    #[serde(skip)]
    pub(crate) old_workers: Vec<Process>,
    /// HAProxy's ports on which another program listens too.
    #[serde(skip)]
    pub(crate) shared_ports: Vec<u16>,
    /// The reports as the core made them.
    #[serde(skip)]
    pub(crate) built_reports: Arc<[model::Report]>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Source {
    /// Why it cannot be reached, while it cannot.
    pub(crate) away: Option<String>,
    /// The apps that it told of; none until it did.
    pub(crate) apps: Option<usize>,
    /// What of its answers cannot be read.
    pub(crate) unread: Vec<String>,
}

/// Something about an app that is not done as it was asked for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Report {
    pub(crate) app: String,
    pub(crate) port: Option<u32>,
    pub(crate) label: String,
    pub(crate) why: String,
    pub(crate) effect: String,
    pub(crate) remedy: String,
    #[serde(skip)]
    pub(crate) is_left_out: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) app: String,
    pub(crate) port: u16,
    pub(crate) vhosts: Vec<String>,
    pub(crate) ready: usize,
    pub(crate) draining: usize,
    #[serde(skip)]
    pub(crate) servers: Arc<[Server]>,
}

impl Status {
    pub(crate) fn note(&mut self, built: &Built) {
        let report = |report: &model::Report| Report {
            app: report.app.to_string(),
            port: report.port,
            label: report.label.clone(),
            why: report.why.clone(),
            effect: report.effect.to_string(),
            remedy: report.remedy.to_string(),
            is_left_out: matches!(report.effect, Effect::AppLeftOut | Effect::PortLeftOut),
        };
        let reports: Vec<Report> = built.reports.iter().map(report).collect();
        let logged: BTreeSet<_> = self.reports.iter().map(|old| (&old.app, &old.why)).collect();
        let is_news = |report: &&Report| !logged.contains(&(&report.app, &report.why));
        for Report { app, label, why, effect, remedy, .. } in reports.iter().filter(is_news) {
            tracing::warn!("{app} {label}: {why}; {effect}: {remedy}");
        }
        self.reports = reports;
        self.built_reports = built.reports.as_slice().into();
        let services = built.model.services.values().map(|service| {
            let ready = service.servers.values().filter(|server| server.state == ServerState::Ready).count();
            Service {
                name: service.name.clone(),
                app: service.app.to_string(),
                port: service.port,
                vhosts: service.vhosts.iter().map(ToString::to_string).collect(),
                ready,
                draining: service.servers.len() - ready,
                servers: service.servers.values().cloned().collect(),
            }
        });
        self.services = services.collect();
        self.pending_services = Vec::new();
    }

    /// HAProxy only has these backends until it is reloaded.
    pub(crate) fn note_pending(&mut self, backends: &BTreeSet<String>) {
        self.pending_services = self.services.extract_if(.., |service| !backends.contains(&service.name)).collect();
    }

    pub(crate) fn note_certificates(&mut self, certificates: &[Certificate]) {
        let logged: BTreeSet<_> =
            self.certificates.iter().filter(|old| old.fault.is_some()).map(|old| &old.file).collect();
        for Certificate { file, fault, .. } in certificates.iter().filter(|new| !logged.contains(&new.file)) {
            if let Some(why) = fault {
                tracing::warn!(file, why, "cannot use a certificate file; HAProxy keeps its last good version, if any");
            }
        }
        self.certificates = certificates.to_vec();
    }

    pub(crate) fn note_source(&mut self, snapshot: &Snapshot) {
        self.source = Source {
            away: snapshot.away.clone(),
            apps: snapshot.apps.as_ref().map(|apps| apps.len()),
            unread: snapshot.unread.iter().map(|refused| refused.malformed.to_string()).collect(),
        };
    }

    /// The facts from which the core computes the problems.
    pub(crate) fn findings<'a>(&'a self, snapshot: &'a Snapshot) -> Findings<'a> {
        Findings {
            error: self.error.as_deref(),
            reports: &self.built_reports,
            outages: &self.outages,
            certificates: &self.certificates,
            old_workers: &self.old_workers,
            shared_ports: &self.shared_ports,
            ..snapshot.findings()
        }
    }

    pub(crate) fn note_load(&mut self, because: Vec<String>) {
        self.loaded_at = Some(format!("{:.0}", jiff::Timestamp::now()));
        self.loaded_ms = Some(proffer_client::datetime::now());
        self.loaded_because = because;
    }
}

/// The latest status, for the HTTP handlers.
#[derive(Debug, Default)]
pub(crate) struct PublishedStatus(watch::Sender<Arc<Status>>);

impl PublishedStatus {
    pub(crate) fn show(&self, status: &Status) {
        if *self.read() != *status {
            self.0.send_replace(Arc::new(status.clone()));
        }
    }

    pub(crate) fn read(&self) -> Arc<Status> {
        Arc::clone(&self.0.borrow())
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Arc<Status>> {
        self.0.subscribe()
    }
}
