//! What the leader knows about problems during one term, and the status that follows from it.

use super::{
    announcement::{self, Checked},
    causes,
};
use crate::read_model::{ReadModel, Snapshot};
use imbl::{OrdMap, ordmap::DiffItem};
use master_core::{
    effect::{AgentState, AgentView},
    problems::{Election, Observations, ProblemDetector, ServerKey, ServerReport},
};
use proffer_proto::v1;
use proto_types::{
    Epoch, Now,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant, UNIX_EPOCH},
};
use tonic::Status;

/// The most problems in a status. Critical and new ones come first.
const PROBLEMS_MAX: usize = 1000;

/// A longer pause between two looks at the clock means that this master stood still. It could not hear anybody then, so
/// the rest of the pause does not count.
const STEP_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Term {
    pub(super) epoch: Epoch,
    pub(super) observations: Observations,
    /// The term's clock, and when it was last read.
    clock: (Monotonic, Instant),
    /// The state that the detector has seen.
    seen: Arc<Snapshot>,
    pub(super) detector: ProblemDetector,
    announcements: BTreeMap<ServerKey, v1::Announcement>,
    agent_versions: BTreeMap<String, u32>,
}

pub(super) fn election(model: &ReadModel) -> Election {
    let time = model.elected.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    Election { time: Wall(u64::try_from(time).unwrap_or(u64::MAX)), epoch: model.epoch, leader: model.leader.clone() }
}

impl Term {
    pub(super) fn new(model: &ReadModel) -> Self {
        let stored = model.first_servers.get().cloned().unwrap_or_default();
        let announcements = stored.iter().map(|(key, state)| (key.clone(), announcement::stored(key, state))).collect();
        let now = Now { monotonic: Monotonic::default(), wall: Wall(proffer_client::datetime::now()) };
        Self {
            epoch: model.epoch,
            observations: Observations { elections: vec![election(model)], ..Observations::default() },
            clock: (now.monotonic, Instant::now()),
            seen: Arc::default(),
            detector: ProblemDetector::new(stored, now),
            announcements,
            agent_versions: BTreeMap::new(),
        }
    }

    fn now(&mut self) -> Now {
        let (time, read) = self.clock;
        let instant = Instant::now();
        self.clock = (time + instant.duration_since(read).min(STEP_MAX), instant);
        Now { monotonic: self.clock.0, wall: Wall(proffer_client::datetime::now()) }
    }

    /// Notes an announcement, and says whether it differs from the server's previous one.
    pub(super) fn receive_announcement(&mut self, checked: Checked) -> Result<bool, Status> {
        let Checked { key, report, announcement } = checked;
        let now = self.now();
        let noted = self.detector.note_server(key.clone(), report, now);
        noted.map_err(|full| Status::resource_exhausted(full.to_string()))?;
        let previous = self.announcements.insert(key, announcement.clone());
        Ok(previous.map(announcement::without_clock) != Some(announcement::without_clock(announcement)))
    }

    /// Notes the leader itself, so that the next leader expects it. It is not listed among the other servers.
    pub(super) fn note_leader(&mut self, key: ServerKey, report: ServerReport) {
        let now = self.now();
        self.announcements.remove(&key);
        if let Err(full) = self.detector.note_server(key, report, now) {
            tracing::debug!(%full, "the leader is not in the list of servers");
        }
    }

    /// Removes the servers with this address that are down, or else all with this address. Returns them.
    pub(super) fn remove_servers(&mut self, request: &v1::RemoveServerRequest) -> Vec<v1::ServerRecord> {
        let is_meant = |key: &ServerKey| {
            key.address.eq_ignore_ascii_case(&request.address)
                && (request.machine.is_empty() || request.machine == key.machine)
        };
        let mut meant: Vec<_> = self.servers().filter(|(key, _)| is_meant(key)).collect();
        if meant.iter().any(|(_, record)| !record.down.is_empty()) {
            meant.retain(|(_, record)| !record.down.is_empty());
        }
        let (keys, records): (Vec<_>, Vec<_>) = meant.into_iter().map(|(key, record)| (key.clone(), record)).unzip();
        keys.iter().for_each(|key| self.detector.remove_server(key));
        records
    }

    /// The servers other than the leader. Their records still have their problems.
    fn servers(&self) -> impl Iterator<Item = (&ServerKey, v1::ServerRecord)> {
        self.detector.servers().filter_map(|(key, last_seen, down)| {
            let announcement = Some(self.announcements.get(key)?.clone());
            let down = down.unwrap_or_default().to_owned();
            Some((key, v1::ServerRecord { announcement, heard_ms: last_seen.0, down, machine: key.machine.clone() }))
        })
    }

    /// Catches up with the agents, frameworks and tasks that have changed.
    pub(super) fn follow(&mut self, snapshot: Arc<Snapshot>) {
        let now = self.now();
        let seen = std::mem::replace(&mut self.seen, Arc::clone(&snapshot));
        for (id, old, new) in changes(&seen.agents, &snapshot.agents) {
            self.detector.note_agent(id, old, new, now);
            self.count_versions(old, new.map(Arc::as_ref));
        }
        for (id, old, new) in changes(&seen.frameworks, &snapshot.frameworks) {
            self.detector.note_framework(id, old, new, now);
        }
        for (key, _, new) in changes(&seen.tasks, &snapshot.tasks) {
            self.detector.note_task(key, new, now);
        }
    }

    fn count_versions(&mut self, old: Option<&AgentView>, new: Option<&AgentView>) {
        let [old, new] = [old, new]
            .map(|view| view.filter(|view| view.state == AgentState::Connected).map(|view| &view.info.version));
        if old == new {
            return;
        }
        if let Some((version, agents)) = old.and_then(|old| self.agent_versions.remove_entry(old))
            && agents > 1
        {
            self.agent_versions.insert(version, agents - 1);
        }
        if let Some(new) = new {
            *self.agent_versions.entry(new.clone()).or_default() += 1;
        }
    }

    pub(super) fn status(&mut self) -> v1::ClusterStatus {
        let now = self.now();
        let own = self.detector.problems(&self.observations, now);
        let mut problems: Vec<v1::Problem> = own.into_iter().map(Into::into).collect();
        let known: BTreeSet<&ServerKey> = self.detector.servers().map(|(key, ..)| key).collect();
        self.announcements.retain(|key, _| known.contains(key));
        let mut servers: Vec<_> = self.servers().map(|(_, record)| record).collect();
        for record in &mut servers {
            let announced = record.announcement.as_mut().map(|said| std::mem::take(&mut said.problems));
            problems.extend(announced.into_iter().flatten().filter(|_| record.down.is_empty()));
        }
        causes::sort(&mut problems);
        problems.truncate(PROBLEMS_MAX);
        let agent_versions = self.agent_versions.clone().into_iter().collect();
        v1::ClusterStatus {
            causes: causes::group(&problems),
            control_machines: self
                .observations
                .control
                .as_ref()
                .map(|health| super::control_machines::summary(health, &servers)),
            problems,
            servers,
            agent_versions,
            ..v1::ClusterStatus::default()
        }
    }
}

/// Each key whose value differs, with its old and its new value. Parts that the maps share are skipped.
fn changes<'a, K: Ord, V: PartialEq>(
    old: &'a OrdMap<K, Arc<V>>,
    new: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a Arc<V>>)> {
    old.diff(new).map(|item| match item {
        DiffItem::Add(key, new) => (key, None, Some(new)),
        DiffItem::Update { old: (key, old), new: (_, new) } => (key, Some(&**old), Some(new)),
        DiffItem::Remove(key, old) => (key, Some(&**old), None),
    })
}
