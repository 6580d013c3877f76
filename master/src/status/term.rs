//! What the leader knows about problems during one term, and the status that follows from it.

use super::announcement::Checked;
use crate::read_model::{ReadModel, Snapshot};
use imbl::{OrdMap, ordmap::DiffItem};
use master_core::{
    effect::{AgentStanding, AgentView},
    problems::{Election, Observations, ServerKey, Survey},
};
use proffer_proto::v1;
use proto_types::{
    Epoch, Now,
    problem::Severity,
    time::{Monotonic, Wall},
};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::Arc,
    time::{Instant, UNIX_EPOCH},
};
use tonic::Status;

/// The most problems in a status. Critical and new ones come first.
const PROBLEMS_MAX: usize = 1000;

/// What the leader knows about problems during one term.
#[derive(Debug)]
pub(super) struct Term {
    pub(super) epoch: Epoch,
    pub(super) observations: Observations,
    began: Instant,
    /// The state that the survey has seen.
    seen: Arc<Snapshot>,
    survey: Survey,
    announcements: BTreeMap<ServerKey, v1::Announcement>,
    agent_versions: BTreeMap<String, u32>,
}

/// The election with which this model's term began.
pub(super) fn election(model: &ReadModel) -> Election {
    let time = model.elected.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    Election { time: Wall(u64::try_from(time).unwrap_or(u64::MAX)), epoch: model.epoch, leader: model.leader.clone() }
}

impl Term {
    pub(super) fn new(model: &ReadModel) -> Self {
        Self {
            epoch: model.epoch,
            observations: Observations { elections: vec![election(model)], ..Observations::default() },
            began: Instant::now(),
            seen: Arc::default(),
            survey: Survey::default(),
            announcements: BTreeMap::new(),
            agent_versions: BTreeMap::new(),
        }
    }

    fn now(&self) -> Now {
        Now { monotonic: Monotonic(self.began.elapsed()), wall: Wall(kit::moment::now()) }
    }

    /// Notes an announcement, and says whether it differs from the server's previous one.
    pub(super) fn hear(&mut self, checked: Checked) -> Result<bool, Status> {
        let Checked { key, report, announcement } = checked;
        let noted = self.survey.note_server(key.clone(), report, self.now());
        noted.map_err(|full| Status::resource_exhausted(full.to_string()))?;
        let previous = self.announcements.remove(&key);
        let previous = previous.map(|previous| v1::Announcement { now_ms: announcement.now_ms, ..previous });
        let is_news = previous.as_ref() != Some(&announcement);
        self.announcements.insert(key, announcement);
        Ok(is_news)
    }

    /// Catches up with the agents and frameworks that have changed.
    pub(super) fn follow(&mut self, snapshot: Arc<Snapshot>) {
        let (now, seen) = (self.now(), std::mem::replace(&mut self.seen, Arc::clone(&snapshot)));
        for (id, old, new) in changes(&seen.agents, &snapshot.agents) {
            self.survey.note_agent(id, old, new, now);
            self.count_versions(old, new.map(Arc::as_ref));
        }
        for (id, old, new) in changes(&seen.frameworks, &snapshot.frameworks) {
            self.survey.note_framework(id, old, new, now);
        }
    }

    fn count_versions(&mut self, old: Option<&AgentView>, new: Option<&AgentView>) {
        let [old, new] = [old, new]
            .map(|view| view.filter(|view| view.standing == AgentStanding::Connected).map(|view| &view.info.version));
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

    /// The problems, servers and versions of the status.
    pub(super) fn status(&mut self) -> v1::ClusterStatus {
        let now = self.now();
        let own = self.survey.problems(&self.observations, now);
        let mut problems: Vec<v1::Problem> = own.into_iter().map(Into::into).collect();
        let (mut servers, mut announcements) = (Vec::new(), std::mem::take(&mut self.announcements));
        for (key, heard, down) in self.survey.servers(now) {
            let Some((key, announcement)) = announcements.remove_entry(key) else { continue };
            let mut shown = announcement.clone();
            let announced = std::mem::take(&mut shown.problems);
            if down.is_none() {
                problems.extend(announced);
            }
            let down = down.unwrap_or_default().to_owned();
            servers.push(v1::ServerRecord { announcement: Some(shown), heard_ms: heard.0, down });
            self.announcements.insert(key, announcement);
        }
        problems.sort_by_key(|problem| (problem.severity != Severity::Critical.name(), Reverse(problem.since_ms)));
        problems.truncate(PROBLEMS_MAX);
        let agent_versions = self.agent_versions.clone().into_iter().collect();
        v1::ClusterStatus { problems, servers, agent_versions, ..v1::ClusterStatus::default() }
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
