//! A master with agents that do at once what they are told, and evidence of everything that ever ran.

use durable_core::dry_run::{DemandProgress, FreeResources, Scenario};
use marathon_lite_core::reservations::{ListedVolume, Presence, ReservationOutcome, VolumeList, VolumeNote};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, KillPolicy, Now, Offer, OfferId, Rejection, RejectionKind, ReservationId,
    ReservationInfo, ResolvedImage, Resource, Resources, Role, TaskId, TaskInfo, TaskState, TaskStatus,
    agent::Drain,
    container::Container,
    demand::Demand,
    drain::{AgentNotice, AgentNotices},
    reconcile::Query,
    resources::parse_attributes,
    scheduling::Acceptance,
    status::{Reason, Source},
    task::{Directory, DirectorySource},
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// A task as the cluster knows it.
#[derive(Debug, Clone)]
pub(crate) struct Task {
    pub(crate) agent: AgentId,
    pub(crate) resources: Resources,
    /// The volumes that it finds, and where.
    pub(crate) volumes: Vec<(String, String)>,
    pub(crate) state: TaskState,
    /// The command that it runs.
    pub(crate) command: String,
    pub(crate) environment: BTreeMap<String, String>,
    /// For which role its resources were offered.
    pub(crate) role: Role,
    /// Whether it is drained when it is killed, until somebody says that it need not be any longer.
    is_drained: bool,
    /// Updates that were made.
    pub(crate) sequence: u64,
    pub(crate) image: Option<ResolvedImage>,
    pub(crate) keep_place: Option<Duration>,
    pub(crate) kept_image_digests: Vec<String>,
    /// Whether a demand named it when its kill arrived.
    pub(crate) was_replaced: bool,
}

#[derive(Debug)]
struct Agent {
    info: Arc<AgentInfo>,
    reachable: bool,
    drain: Option<Drain>,
    reservations: BTreeMap<ReservationId, ReservationInfo>,
}

/// What the scheduler is told.
#[derive(Debug, Clone)]
pub(crate) enum MasterEvent {
    Offers(Vec<Offer>),
    Update(TaskStatus),
    Notices(AgentNotices),
    Rejected(TaskId, Rejection),
    Reservation(AgentId, ReservationId, ReservationOutcome),
}

/// The master with its agents.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    agents: BTreeMap<AgentId, Agent>,
    pub(crate) tasks: BTreeMap<TaskId, Task>,
    /// Every task that was ever launched; evidence, which outlives everything.
    pub(crate) ever_launched: BTreeSet<TaskId>,
    /// What agents have stored beside the volumes.
    pub(crate) volume_paths: BTreeMap<proto_types::VolumeId, String>,
    pub(crate) volume_notes: BTreeMap<proto_types::VolumeId, String>,
    outstanding: BTreeMap<OfferId, (AgentId, Resources)>,
    /// The roles that the framework subscribed for; none: the role `*`.
    pub(crate) roles: Vec<Role>,
    offered_for: BTreeMap<OfferId, Role>,
    /// Until when agents are not offered for a role that have nothing but what was refused.
    filters: BTreeMap<(AgentId, Role), (Monotonic, Resources)>,
    unacknowledged: BTreeMap<(TaskId, u64), TaskStatus>,
    pub(crate) suppressed: bool,
    pub(crate) revivals: u32,
    pub(crate) demands: Option<Vec<Demand>>,
    /// How the master gets on with all demands. None: it collects no room.
    pub(crate) progress: Option<DemandProgress>,
    /// The agent whose offer another framework holds.
    pub(crate) held: Option<&'static str>,
    /// Whether another framework takes everything as soon as it is free.
    pub(crate) takes_what_is_free: bool,
    /// Whether questions about free resources get no answer.
    pub(crate) hides_free_resources: bool,
    /// The next offer that could contain these resources lacks them, as if they were still in an earlier one.
    pub(crate) withheld: Option<Resources>,
    /// Whether kills come through to no agent.
    pub(crate) kills_are_lost: bool,
    /// How new tasks end, by a part of their command; the others run until they are killed.
    pub(crate) ends: Vec<(String, TaskState)>,
    /// The fault that each DROPPED update names.
    pub(crate) machine_fault: Option<proto_types::AgentCondition>,
    /// The CPU use of each task, in thousandths. None: it is not measured.
    pub(crate) cpu_milli: Option<u64>,
    /// Which build the tags mean on each agent. Other agents report no images.
    pub(crate) builds: BTreeMap<String, u32>,
    /// What all images have in common.
    pub(crate) image: ResolvedImage,
    /// Whether agents may still report volumes after a restore.
    pub(crate) awaits_agents: bool,
    /// The volumes that no reservation has.
    unreserved: Vec<ListedVolume>,
    offers_made: u64,
    reported: Vec<MasterEvent>,
}

impl Cluster {
    pub(crate) fn add_agent(&mut self, name: &str, resources: &str) {
        self.add_agent_with(name, resources, "");
    }

    pub(crate) fn add_agent_with(&mut self, name: &str, resources: &str, attributes: &str) {
        let resources = resources.parse().expect("resources");
        let attributes = parse_attributes(attributes).unwrap_or_default();
        let info = AgentInfo { hostname: name.to_owned(), resources, attributes, ..AgentInfo::default() };
        self.agents.insert(
            AgentId::new(name).expect("an id"),
            Agent { info: Arc::new(info), reachable: true, drain: None, reservations: BTreeMap::new() },
        );
    }

    /// What there is to tell since the last time.
    pub(crate) fn reported(&mut self) -> Vec<MasterEvent> {
        std::mem::take(&mut self.reported)
    }

    /// Another scheduler subscribes: offers from before are gone, unacknowledged updates are sent again.
    pub(crate) fn subscribe(&mut self) {
        self.outstanding.clear();
        self.filters.clear();
        self.suppressed = false;
        self.reported.clear();
        let draining = self.agents.iter().filter(|(_, agent)| agent.drain.is_some());
        self.reported.push(MasterEvent::Notices(AgentNotices::new(draining.map(notice).collect(), true)));
        self.reported.extend(self.unacknowledged.values().cloned().map(MasterEvent::Update));
    }

    /// A drain starts or ends. The scheduler has to move the tasks.
    pub(crate) fn drain(&mut self, name: &str, drain: Option<Drain>) {
        let (id, agent) = self.agents.iter_mut().find(|(id, _)| id.as_str() == name).expect("an agent");
        agent.drain = drain;
        self.reported.push(MasterEvent::Notices(AgentNotices::new(vec![notice((id, agent))], false)));
    }

    /// Offers what is free, one offer for each agent.
    pub(crate) fn offer(&mut self, now: Monotonic) {
        if self.suppressed || self.takes_what_is_free {
            return;
        }
        let mut offers = Vec::new();
        let roles = if self.roles.is_empty() { vec![Role::any()] } else { self.roles.clone() };
        for (id, agent) in self.agents.iter().filter(|(_, agent)| agent.drain.is_none()) {
            let outstanding = self.outstanding.values().any(|(agent, _)| agent == id) || self.held == Some(id.as_str());
            let mut free = self.free(id);
            let is_filtered = |role: &&Role| {
                let filter = self.filters.get(&(id.clone(), Role::clone(role)));
                filter.is_some_and(|(until, refused)| now < *until && refused.contains(&free))
            };
            let role = roles.iter().find(|role| !is_filtered(role));
            let Some(role) = role.filter(|_| !outstanding && !free.is_empty() && agent.reachable) else { continue };
            self.withheld.take_if(|part| free.subtract(part).is_ok());
            self.offers_made += 1;
            let offer = OfferId::new(format!("o{}", self.offers_made)).expect("an id");
            self.offered_for.insert(offer.clone(), role.clone());
            self.outstanding.insert(offer.clone(), (id.clone(), free.clone()));
            offers.push(Offer {
                id: offer,
                framework: FrameworkId::new("f1").expect("an id"),
                role: role.clone(),
                agent: id.clone(),
                agent_info: Arc::clone(&agent.info),
                resources: free,
                unavailability: None,
            });
        }
        if !offers.is_empty() {
            self.reported.push(MasterEvent::Offers(offers));
        }
    }

    /// The cluster without some agents, for a dry run.
    pub(crate) fn scenario(&self, without: &[&str]) -> Scenario {
        let without: BTreeSet<AgentId> = without.iter().map(|name| name.parse().expect("an id")).collect();
        let vacancy = |(id, agent): (&AgentId, &Agent)| {
            (id.clone(), FreeResources { info: Arc::clone(&agent.info), free: self.free(id), unavailability: None })
        };
        let vacancies = self.agents.iter().filter(|(id, _)| !without.contains(*id)).map(vacancy).collect();
        Scenario { without, agents: vacancies, ..Scenario::default() }
    }

    /// What is free on the agents that take tasks.
    pub(crate) fn vacancies(&self) -> Scenario {
        let mut scenario = self.scenario(&[]);
        scenario.agents.retain(|id, _| self.agents[id].reachable && self.agents[id].drain.is_none());
        scenario
    }

    fn free(&self, agent: &AgentId) -> Resources {
        let agent_of = &self.agents[agent];
        let mut free = ReservationInfo::apply(&agent_of.info.resources, agent_of.reservations.values());
        for task in self.tasks.values().filter(|task| task.agent == *agent && !task.state.is_terminal()) {
            free.subtract(&task.resources).expect("no agent holds more than it has");
        }
        free
    }

    pub(crate) fn accept(&mut self, acceptance: &Acceptance, now: Now) {
        let wall = now.wall;
        let offers: Option<Vec<_>> = acceptance.offers.iter().map(|offer| self.outstanding.remove(offer)).collect();
        let Some((agent, free)) = offers.as_ref().and_then(|offers| offers.first()).cloned() else {
            for task in acceptance.launches.iter().flat_map(|launch| &launch.tasks) {
                let rejection = Rejection {
                    kind: RejectionKind::OfferGone,
                    field: String::new(),
                    message: "the offer is gone".to_owned(),
                    free: None,
                };
                self.reported.push(MasterEvent::Rejected(task.id.clone(), rejection));
            }
            return;
        };
        let role = acceptance.offers.first().and_then(|offer| self.offered_for.get(offer)).cloned();
        let role = role.expect("a role");
        let mut wanted = Resources::default();
        for task in acceptance.launches.iter().flat_map(|launch| &launch.tasks) {
            wanted.add(&task.resources);
            assert!(free.contains(&wanted), "{} does not fit into {free}: {wanted}", task.id);
            assert!(self.ever_launched.insert(task.id.clone()), "{} is launched twice", task.id);
            let command = format!("{} {}", task.command.value, task.command.arguments.join(" "));
            self.volume_paths.extend(task.options.volume_paths.clone());
            for volume in task.own_volumes() {
                self.volume_notes.insert(volume.clone(), task.options.volume_note.clone().unwrap_or_default());
            }
            let task_of = Task {
                agent: agent.clone(),
                resources: task.resources.clone(),
                volumes: volumes(task),
                state: TaskState::Staging,
                command: command.clone(),
                environment: task.command.environment.clone(),
                role: role.clone(),
                is_drained: task.kill_policy.drain.is_some_and(|drain| !drain.is_zero()),
                sequence: 0,
                image: self.image(task, &agent),
                keep_place: task.options.keep_place,
                kept_image_digests: task.options.kept_image_digests.clone(),
                was_replaced: false,
            };
            self.tasks.insert(task.id.clone(), task_of);
            let end = self.ends.iter().find(|(part, _)| command.contains(part)).map(|(_, state)| *state);
            if end != Some(TaskState::Dropped) && !command.contains("unstartable") {
                self.update(&task.id, TaskState::Running, wall);
            }
            if let Some(end) = end {
                self.update(&task.id, end, wall);
            }
        }
        if !acceptance.filters.refuse.is_zero() {
            let until = now.monotonic + acceptance.filters.refuse;
            self.filters.insert((agent, role), (until, free.minus(&wanted)));
        }
    }

    /// Sets a part of an agent aside, if nothing there uses it.
    pub(crate) fn claim(&mut self, id: &AgentId, info: &ReservationInfo) {
        let reservation = info.id.clone();
        let Some(agent) = self.agents.get_mut(id) else {
            return self.reported.push(MasterEvent::Reservation(id.clone(), reservation, ReservationOutcome::Gone));
        };
        let before = agent.reservations.insert(reservation.clone(), info.clone());
        if agent.reachable && before.as_ref() == Some(info) {
            return self.reported.push(MasterEvent::Reservation(id.clone(), reservation, ReservationOutcome::Made));
        }
        let mut left = ReservationInfo::apply(&agent.info.resources, agent.reservations.values());
        let whole = agent.reservations.values().all(|reservation| left.contains(&reservation.makes()));
        let mut used = self.tasks.values().filter(|task| task.agent == *id && !task.state.is_terminal());
        if agent.reachable && whole && used.all(|task| left.subtract(&task.resources).is_ok()) {
            self.unreserved.retain(|volume| !info.volumes.contains_key(&volume.name));
            // What is offered then was never refused.
            self.filters.retain(|(agent, _), _| agent != id);
            self.outstanding.retain(|_, (agent, _)| agent != id);
            return self.reported.push(MasterEvent::Reservation(id.clone(), reservation, ReservationOutcome::Made));
        }
        match before {
            Some(before) => agent.reservations.insert(reservation.clone(), before),
            None => agent.reservations.remove(&reservation),
        };
        self.reported.push(MasterEvent::Reservation(
            id.clone(),
            reservation,
            ReservationOutcome::Refused("it is not free".to_owned()),
        ));
    }

    pub(crate) fn unreserve(&mut self, id: &AgentId, reservation: &ReservationId) {
        let uses = |resource: &Resource| {
            resource.kind.reservation.as_ref().is_some_and(|of| of.id.as_ref() == Some(reservation))
        };
        let mut alive = self.alive();
        let outcome = if alive.any(|(_, task)| task.resources.iter().any(uses)) {
            ReservationOutcome::Refused("it is used".to_owned())
        } else {
            ReservationOutcome::Gone
        };
        drop(alive);
        if let Some(agent) = self.agents.get_mut(id).filter(|_| outcome == ReservationOutcome::Gone) {
            agent.reservations.remove(reservation);
            self.outstanding.retain(|_, (agent, _)| agent != id);
        }
        self.reported.push(MasterEvent::Reservation(id.clone(), reservation.clone(), outcome));
    }

    /// What is set aside for instances with data, by agent.
    pub(crate) fn reservations(&self) -> Vec<(&str, &ReservationId)> {
        let all = self.agents.iter();
        all.flat_map(|(agent, of)| of.reservations.keys().map(move |reservation| (agent.as_str(), reservation)))
            .collect()
    }

    pub(crate) fn volumes(&self) -> VolumeList {
        let mut volumes = self.unreserved.clone();
        for (id, agent) in &self.agents {
            let presence = if agent.reachable { Presence::Reserved } else { Presence::Unreachable };
            for (name, size) in agent.reservations.values().flat_map(|info| info.volumes.clone()) {
                let path = self.volume_paths.get(&name).cloned().unwrap_or_default();
                let uses_it = |task: &Task| task.volumes.iter().any(|(_, used)| used == name.as_str());
                volumes.push(ListedVolume {
                    note: self.volume_notes.get(&name).and_then(|note| VolumeNote::read(note)),
                    in_use: self.tasks.values().any(|task| !task.state.is_terminal() && uses_it(task)),
                    name,
                    agent: id.clone(),
                    host: id.to_string(),
                    size,
                    app: None,
                    path,
                    presence,
                });
            }
        }
        VolumeList { volumes, awaits_agents: self.awaits_agents }
    }

    /// An agent reports data that the registry lacks.
    pub(crate) fn report_unreserved(&mut self, name: &str, volumes: Vec<ListedVolume>) {
        let here = |one| ListedVolume { agent: name.parse().expect("an id"), presence: Presence::Unreserved, ..one };
        self.unreserved.extend(volumes.into_iter().map(here));
    }

    /// An operator gives an agent up.
    pub(crate) fn remove_agent(&mut self, name: &str, wall: Wall) {
        let id = AgentId::new(name).expect("an id");
        let tasks: Vec<TaskId> = self.alive().filter(|(_, task)| task.agent == id).map(|(id, _)| id.clone()).collect();
        tasks.iter().for_each(|task| self.update(task, TaskState::GoneByOperator, wall));
        self.outstanding.retain(|_, (agent, _)| *agent != id);
        self.agents.remove(&id);
    }

    pub(crate) fn decline(&mut self, offers: &[OfferId], refuse: Duration, now: Monotonic) {
        for offer in offers {
            if let Some((agent, refused)) = self.outstanding.remove(offer)
                && !refuse.is_zero()
            {
                self.filters.insert((agent, self.offered_for[offer].clone()), (now + refuse, refused));
            }
        }
    }

    pub(crate) fn revive(&mut self) {
        self.revivals += 1;
        self.suppressed = false;
        self.filters.clear();
    }

    pub(crate) fn kill(&mut self, task: &TaskId, policy: KillPolicy, wall: Wall) {
        let Some(known) = self.tasks.get_mut(task) else { return };
        known.was_replaced = self.demands.iter().flatten().any(|demand| demand.replaces.contains(task));
        if known.state.is_terminal() || self.kills_are_lost || !self.agents[&known.agent].reachable {
            return;
        }
        if !known.is_drained || policy.drain == KillPolicy::UNDRAINED.drain {
            self.update(task, TaskState::Killed, wall);
        } else if known.state != TaskState::Killing {
            self.update(task, TaskState::Killing, wall);
        }
    }

    pub(crate) fn acknowledge(&mut self, status: &TaskStatus) {
        self.unacknowledged.remove(&(status.task.clone(), status.sequence));
    }

    pub(crate) fn reconcile(&mut self, queries: &[Query], wall: Wall) {
        let all: Vec<TaskId> =
            self.tasks.iter().filter(|(_, task)| !task.state.is_terminal()).map(|(id, _)| id.clone()).collect();
        let asked = if queries.is_empty() { all } else { queries.iter().map(|query| query.task.clone()).collect() };
        for task in asked {
            let state = self.tasks.get(&task).map_or(TaskState::Unknown, |task| task.state);
            let agent = self.tasks.get(&task).map(|task| task.agent.clone());
            let status = TaskStatus { agent, ..TaskStatus::new(task, state, Source::Master, wall) };
            self.reported.push(MasterEvent::Update(status.because(Reason::Reconciliation, "")));
        }
    }

    /// A task's state changes, and the scheduler hears of it until it says so.
    pub(crate) fn update(&mut self, id: &TaskId, state: TaskState, wall: Wall) {
        self.update_because(id, state, None, wall);
    }

    pub(crate) fn update_because(&mut self, id: &TaskId, state: TaskState, reason: Option<Reason>, wall: Wall) {
        self.update_with(id, state, wall, |status| status.reason = reason);
    }

    /// The same with more in the update.
    pub(crate) fn update_with(&mut self, id: &TaskId, state: TaskState, wall: Wall, add: impl FnOnce(&mut TaskStatus)) {
        let Some(task) = self.tasks.get_mut(id) else { return };
        task.state = state;
        task.sequence += 1;
        let mut status = TaskStatus::new(id.clone(), state, Source::Executor, wall);
        add(&mut status);
        status.set_machine_fault(self.machine_fault.as_ref().filter(|_| state == TaskState::Dropped));
        status.sequence = task.sequence;
        status.set_image(task.image.as_ref().filter(|_| state == TaskState::Running));
        status.agent = Some(task.agent.clone());
        self.unacknowledged.insert((id.clone(), task.sequence), status.clone());
        self.reported.push(MasterEvent::Update(status));
    }

    /// An agent is cut off, or comes back with all its tasks running.
    pub(crate) fn reach(&mut self, agent: &str, reachable: bool, wall: Wall) {
        let agent = AgentId::new(agent).expect("an id");
        if let Some(agent) = self.agents.get_mut(&agent) {
            agent.reachable = reachable;
        }
        let state = if reachable { TaskState::Running } else { TaskState::Unreachable };
        let tasks: Vec<TaskId> =
            self.alive().filter(|(_, task)| task.agent == agent).map(|(id, _)| id.clone()).collect();
        for task in tasks {
            self.update(&task, state, wall);
        }
    }

    fn image(&self, task: &TaskInfo, agent: &AgentId) -> Option<ResolvedImage> {
        let Container::Docker(docker) = task.container.as_ref()?;
        let id = format!("{}{}", docker.image, self.builds.get(agent.as_str())?);
        let id = task.options.pinned_image.as_ref().map_or(id, |pinned| pinned.id.clone());
        Some(ResolvedImage { id, ..self.image.clone() })
    }

    /// The tasks that are not over.
    pub(crate) fn alive(&self) -> impl Iterator<Item = (&TaskId, &Task)> {
        self.tasks.iter().filter(|(_, task)| !task.state.is_terminal())
    }
}

fn notice((id, agent): (&AgentId, &Agent)) -> AgentNotice {
    AgentNotice::new(id.clone(), Arc::clone(&agent.info), agent.drain, None)
}

fn volumes(task: &TaskInfo) -> Vec<(String, String)> {
    let volume = |directory: &Directory| match &directory.source {
        DirectorySource::Volume(id) => Some((directory.path.clone(), id.to_string())),
        DirectorySource::Host(_) | DirectorySource::Shared(_) => None,
    };
    task.command.directories.iter().filter_map(volume).collect()
}
