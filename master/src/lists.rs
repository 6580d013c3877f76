//! Lists in pages, from the read model.

use crate::{
    read_model::{
        ListError, Page, PageRequest, ReadModel, Snapshot,
        records::{agent_record, agent_state, framework_record, role_record, task_record, volume_record},
    },
    security::Visibility,
};
use imbl::OrdMap;
use master_core::effect::{AgentState, AgentView, TaskView};
use proffer_proto::{convert::quantities_to_wire, v1};
use prost::Message;
use proto_types::{AgentId, FrameworkId, OfferId, Role, TaskId, TaskKey, VolumeId};
use std::{ops::Bound, str::FromStr, sync::Arc, time::UNIX_EPOCH};

/// The cluster as a whole. Without `view`, all its numbers are 0.
pub(crate) fn cluster(model: &ReadModel, visibility: &Visibility) -> v1::Cluster {
    let snapshot = if visibility.is_complete() { model.snapshot() } else { Arc::default() };
    let counts = &snapshot.counts;
    let state = |state| narrow(counts.agents.get(&state).copied().unwrap_or(0));
    let silent = narrow(counts.silent_agents);
    let elected = model.elected.duration_since(UNIX_EPOCH).unwrap_or_default();
    v1::Cluster {
        cluster_id: model.cluster.to_string(),
        epoch: model.epoch.0,
        leader: model.leader.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        elected_ms: u64::try_from(elected.as_millis()).unwrap_or(u64::MAX),
        agents_connected: state(AgentState::Connected).saturating_sub(silent),
        agents_disconnected: state(AgentState::Disconnected) + state(AgentState::Recovered) + silent,
        agents_unreachable: state(AgentState::Unreachable),
        frameworks_connected: narrow(counts.frameworks_connected),
        frameworks_disconnected: narrow(counts.frameworks_disconnected),
        tasks_active: counts.tasks_active(),
        offers: counts.offers,
        total: quantities_to_wire(&counts.total),
        used: quantities_to_wire(&counts.used),
        offered: quantities_to_wire(&counts.offered),
    }
}

fn narrow(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

pub(crate) fn agents(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
) -> Result<v1::ListAgentsResponse, ListError> {
    let record = |id: &AgentId, view: &AgentView| match visibility.is_complete() {
        true => agent_record(id, view),
        false => own_part(id, view, visibility),
    };
    let is_seen = |agent: &v1::AgentRecord| visibility.is_complete() || !agent.reservations.is_empty();
    let page = list(model, page, |s| &s.agents, |text| AgentId::new(text).ok(), record, is_seen)?;
    Ok(v1::ListAgentsResponse { agents: page.items, next_page_token: page.next })
}

/// What a caller without `view` needs of an agent to manage their reservations there.
fn own_part(id: &AgentId, view: &AgentView, visibility: &Visibility) -> v1::AgentRecord {
    let mut record = v1::AgentRecord {
        id: id.to_string(),
        info: Some(v1::AgentInfo { hostname: view.info.hostname.clone(), ..v1::AgentInfo::default() }),
        state: agent_state(view.state).into(),
        since_ms: view.since.0,
        ..v1::AgentRecord::default()
    };
    for reservation in &view.reservations {
        let owner = view.volume_details.reserved_by.get(&reservation.id);
        if let Some(owner) = owner.filter(|owner| visibility.owns_reservation(owner.as_str())) {
            record.reservations.push((&**reservation).into());
            record.reservation_owners.insert(reservation.id.to_string(), owner.to_string());
        }
    }
    record
}

pub(crate) fn frameworks(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
) -> Result<v1::ListFrameworksResponse, ListError> {
    let page = list(
        model,
        page,
        |s| &s.frameworks,
        |text| FrameworkId::new(text).ok(),
        framework_record,
        |one| visibility.framework(one),
    )?;
    Ok(v1::ListFrameworksResponse { frameworks: page.items, next_page_token: page.next })
}

pub(crate) fn offers(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
) -> Result<v1::ListOffersResponse, ListError> {
    let page = list(
        model,
        page,
        |s| &s.offers,
        |text| OfferId::new(text).ok(),
        |_, offer| offer.into(),
        |one| visibility.offer(one),
    )?;
    Ok(v1::ListOffersResponse { offers: page.items, next_page_token: page.next })
}

pub(crate) fn roles(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
) -> Result<v1::ListRolesResponse, ListError> {
    let page =
        list(model, page, |s| &s.roles, |text| Role::stored(text).ok(), role_record, |one| visibility.role(&one.role))?;
    Ok(v1::ListRolesResponse { roles: page.items, next_page_token: page.next })
}

pub(crate) fn volumes(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
) -> Result<v1::ListVolumesResponse, ListError> {
    let snapshot = model.page(page)?;
    let begin = page.begin(Bound::Unbounded, volume_key)?;
    let last = if let Bound::Excluded((agent, volume)) = &begin { Some((agent, volume)) } else { None };
    let first = last.map_or(Bound::Unbounded, |(agent, _)| Bound::Included(agent.clone()));
    let records = snapshot.agents.range((first, Bound::Unbounded)).flat_map(|(id, agent)| {
        let later = agent.volumes().filter(move |volume| Some((id, &volume.info.id)) > last);
        later.map(move |volume| (format!("{id}/{}", volume.info.id), volume_record(id, agent, volume)))
    });
    let filled = page.fill((model.epoch, snapshot.version), records.filter(|(_, volume)| visibility.volume(volume)));
    let page = kept(model, &snapshot, filled);
    Ok(v1::ListVolumesResponse { volumes: page.items, next_page_token: page.next, incomplete: false })
}

fn volume_key(text: &str) -> Option<(AgentId, VolumeId)> {
    let (agent, volume) = text.split_once('/')?;
    Some((agent.parse().ok()?, volume.parse().ok()?))
}

/// A page of tasks that satisfy the request's filters. Only tasks of the framework, or of the agent, are looked at if
/// one is named.
pub(crate) fn tasks(
    model: &ReadModel,
    visibility: &Visibility,
    page: &PageRequest,
    request: &v1::ListTasksRequest,
) -> Result<v1::ListTasksResponse, ListError> {
    let framework: Option<FrameworkId> = filter("framework_id", &request.framework_id)?;
    let agent: Option<AgentId> = filter("agent_id", &request.agent_id)?;
    let task: Option<TaskId> = filter("task_id", &request.task_id)?;
    let snapshot = model.page(page)?;
    let first = match (&framework, &task) {
        (Some(framework), Some(task)) => Bound::Included(TaskKey { framework: framework.clone(), task: task.clone() }),
        (Some(framework), None) => Bound::Included(TaskKey { framework: framework.clone(), task: least() }),
        (None, _) => Bound::Unbounded,
    };
    let begin = page.begin(first, task_key)?;
    let wanted = |key: &&TaskKey, view: &TaskView| {
        task.as_ref().is_none_or(|task| *task == key.task)
            && agent.as_ref().is_none_or(|agent| *agent == view.agent)
            && !(request.active_only && view.latest.state.is_terminal())
    };
    let within = |key: &&TaskKey| framework.as_ref().is_none_or(|framework| *framework == key.framework);
    let record = |(key, view): (_, &Arc<TaskView>)| {
        let is_away = || snapshot.agents.get(&view.agent).is_some_and(|agent| agent.is_away());
        let record = || v1::TaskRecord { agent_away: is_away(), ..task_record(key, view) };
        wanted(&key, view).then(|| (key, record())).filter(|(_, task)| visibility.task(task))
    };
    let stamp = (model.epoch, snapshot.version);
    let filled = match &agent {
        Some(agent) if framework.is_none() => page.fill(stamp, on_agent(&snapshot, agent, begin).filter_map(record)),
        _ => {
            let range = snapshot.tasks.range((begin, Bound::Unbounded));
            page.fill(stamp, range.take_while(|(key, _)| within(key)).filter_map(record))
        }
    };
    let page = kept(model, &snapshot, filled);
    Ok(v1::ListTasksResponse { tasks: page.items, next_page_token: page.next })
}

/// The tasks of an agent, from a key on.
pub(crate) fn on_agent<'a>(
    snapshot: &'a Snapshot,
    agent: &'a AgentId,
    begin: Bound<TaskKey>,
) -> impl Iterator<Item = (&'a TaskKey, &'a Arc<TaskView>)> {
    let first = || TaskKey { framework: FrameworkId::new(LEAST).expect("a space is an id"), task: least() };
    let begin = match begin {
        Bound::Unbounded => Bound::Included((agent.clone(), first())),
        Bound::Included(key) => Bound::Included((agent.clone(), key)),
        Bound::Excluded(key) => Bound::Excluded((agent.clone(), key)),
    };
    let range = snapshot.by_agent.range((begin, Bound::Unbounded));
    range.take_while(move |(of, _)| of == agent).filter_map(|(_, key)| snapshot.tasks.get_key_value(key))
}

pub(crate) fn of_framework<'a>(
    snapshot: &'a Snapshot,
    framework: &'a FrameworkId,
) -> impl Iterator<Item = (&'a TaskKey, &'a Arc<TaskView>)> {
    let first = TaskKey { framework: framework.clone(), task: least() };
    snapshot.tasks.range(first..).take_while(move |(key, _)| key.framework == *framework)
}

/// The least of all ids: none is empty, and no character that may stand in one comes before the space.
const LEAST: &str = " ";

pub(crate) fn least() -> TaskId {
    TaskId::new(LEAST).expect("a space is an id")
}

fn filter<T: FromStr<Err: ToString>>(field: &'static str, text: &str) -> Result<Option<T>, ListError> {
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|error: T::Err| ListError::Filter { field, message: error.to_string() })
}

fn list<K, V, R>(
    model: &ReadModel,
    page: &PageRequest,
    of: impl Fn(&Snapshot) -> &OrdMap<K, Arc<V>>,
    parse: impl Fn(&str) -> Option<K>,
    record: impl Fn(&K, &V) -> R,
    is_seen: impl Fn(&R) -> bool,
) -> Result<Page<R>, ListError>
where
    K: Ord + Clone + std::fmt::Display,
    R: Message,
{
    let snapshot = model.page(page)?;
    let begin = page.begin(Bound::Unbounded, parse)?;
    let records = of(&snapshot).range((begin, Bound::Unbounded)).map(|(key, view)| (key, record(key, view)));
    let filled = page.fill((model.epoch, snapshot.version), records.filter(|(_, record)| is_seen(record)));
    Ok(kept(model, &snapshot, filled))
}

/// Keeps the state that a page is of if more pages follow.
fn kept<R>(model: &ReadModel, snapshot: &Arc<Snapshot>, page: Page<R>) -> Page<R> {
    if !page.next.is_empty() {
        model.pin(snapshot);
    }
    page
}

fn task_key(text: &str) -> Option<TaskKey> {
    let (framework, task) = text.split_once('/')?;
    Some(TaskKey { framework: FrameworkId::new(framework).ok()?, task: TaskId::new(task).ok()? })
}
