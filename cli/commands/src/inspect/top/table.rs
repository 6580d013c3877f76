//! The rows of `proffer top`: their order, and their form for people and programs.

use super::Kind;
use crate::{inspect::lists::usage, output};
use clap::ValueEnum;
use proffer_framework::operator::{Operator, v1};
use proto_types::subject::SubjectKind;
use serde_json::Value;
use std::{cmp::Reverse, collections::BTreeMap};

/// The column that decides the order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Order {
    #[value(alias = "cpu")]
    Cpus,
    #[value(alias = "memory")]
    Mem,
    Disk,
    Threads,
    #[value(alias = "net")]
    Network,
    Name,
}

/// The rows that are shown.
#[derive(Debug)]
pub(super) struct Table {
    kind: Kind,
    order: Order,
    limit: Option<usize>,
    rows: Vec<v1::UsageRecord>,
    left_out: usize,
    /// By agent id. Empty if the caller may not list agents.
    hostnames: BTreeMap<String, String>,
}

impl Order {
    fn amount(self, record: &v1::UsageRecord) -> Option<u64> {
        let used = record.used?;
        match self {
            Self::Cpus => used.cpus_milli,
            Self::Mem => used.memory_bytes,
            Self::Disk => used.disk_bytes,
            Self::Threads => used.threads,
            Self::Network => Some(used.received_bytes_per_second?.saturating_add(used.sent_bytes_per_second?)),
            Self::Name => None,
        }
    }
}

impl Table {
    pub(super) fn new(kind: Kind, order: Order, limit: Option<usize>) -> Self {
        Self { kind, order, limit, rows: Vec::new(), left_out: 0, hostnames: BTreeMap::new() }
    }

    /// Replaces the rows. The agents are only listed when a row names a new one.
    pub(super) async fn fill(&mut self, mut records: Vec<v1::UsageRecord>, operator: &mut Operator) {
        records.sort_by_cached_key(|record| (Reverse(self.order.amount(record)), self.names(record)));
        let all = records.len();
        records.truncate(self.limit.unwrap_or(all));
        self.left_out = all - records.len();
        self.rows = records;
        let agents = || self.rows.iter().map(|row| &row.agent_id).filter(|id| !id.is_empty());
        if agents().any(|id| !self.hostnames.contains_key(id)) {
            let unnamed = agents().map(|id| (id.clone(), String::new()));
            let listed = operator.agents().await.unwrap_or_default().into_iter();
            self.hostnames =
                unnamed.chain(listed.map(|agent| (agent.id, agent.info.unwrap_or_default().hostname))).collect();
        }
    }

    pub(super) fn text(&self) -> String {
        let names: &[&str] = match self.kind {
            Kind::Tasks => &["task", "agent"],
            Kind::Executors => &["executor", "framework", "agent"],
            Kind::Agents => &["hostname", "agent"],
            Kind::Frameworks => &["name", "framework"],
            Kind::Apps => &["app"],
            Kind::Jobs => &["job"],
            Kind::Roles => &["role"],
        };
        let amounts = [usage::CPUS, usage::MEMORY, usage::DISK, "#threads", "#net in/out per s"];
        output::table(&[names, &amounts].concat(), self.rows.iter().map(|row| self.cells(row)))
    }

    /// A sentence below the table, if it is empty or incomplete.
    pub(super) fn remark(&self) -> Option<String> {
        let kind = SubjectKind::from(self.kind).name();
        match (self.rows.len(), self.left_out) {
            (0, _) => Some(format!(
                "There are no current measurements for any {kind} that you may see. The first measurements take a few \
                 seconds."
            )),
            (_, 0) => None,
            (_, left_out) => Some(format!("{left_out} more; --limit 0 shows all.")),
        }
    }

    pub(super) fn json(&self) -> Value {
        let row = |record: &v1::UsageRecord| {
            let mut row = usage::json(record);
            let subject = record.subject.clone().unwrap_or_default();
            let names = [
                ("kind", subject.kind),
                ("id", subject.id),
                ("name", subject.name),
                ("framework_id", subject.framework_id),
                ("agent_id", record.agent_id.clone()),
            ];
            names.into_iter().for_each(|(field, name)| row[field] = name.into());
            row
        };
        self.rows.iter().map(row).collect()
    }

    fn names(&self, record: &v1::UsageRecord) -> Vec<String> {
        let subject = record.subject.clone().unwrap_or_default();
        let hostname = self.hostnames.get(&record.agent_id).filter(|hostname| !hostname.is_empty());
        let agent = hostname.unwrap_or(&record.agent_id).clone();
        match self.kind {
            Kind::Tasks => vec![subject.id, agent],
            Kind::Executors => vec![subject.id, subject.framework_id, agent],
            Kind::Agents | Kind::Frameworks => vec![subject.name, subject.id],
            Kind::Apps | Kind::Jobs | Kind::Roles => vec![subject.id],
        }
    }

    fn cells(&self, record: &v1::UsageRecord) -> Vec<String> {
        let used = record.used.unwrap_or_default();
        let mut cells = self.names(record);
        cells.extend([usage::cpus, usage::memory, usage::disk].map(|show| show(Some(record))));
        cells.push(used.threads.map_or_else(|| "-".to_owned(), |threads| threads.to_string()));
        cells.push(usage::pair(
            used.received_bytes_per_second.map(usage::bytes),
            used.sent_bytes_per_second.map(usage::bytes),
        ));
        cells
    }
}
