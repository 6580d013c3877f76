//! marathon-lite's core with a master that does at once what it is asked.

use anyhow::{Result, bail};
use durable_core::{Effect, Machine};
use marathon_lite_core::{
    capabilities::Capabilities,
    launch::Settings,
    reservations::{ListedVolume, Presence, ReservationOutcome, VolumeList},
    scheduler::{Body, Command, Config, Edit, Force, Input, Marathon, RequestId, View},
};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, Now, Offer, OfferId, Resources, Role, SchedulerEvent, TaskId, TaskState,
    TaskStatus,
    resources::parse_attributes,
    status::Source,
    time::{Monotonic, Wall},
};
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const ROLE: &str = "services";

/// The core, and counts of what it did.
pub(super) struct World {
    marathon: Marathon,
    now: Now,
    refusal: Option<String>,
    pub(super) launched: Vec<TaskId>,
    /// The last reservation that was asked for on each agent.
    pub(super) reserved: BTreeMap<AgentId, Resources>,
    volumes: VolumeList,
    /// How often the volumes were listed.
    pub(super) lists: usize,
    pub(super) stored_bytes: usize,
    pub(super) event_bytes: usize,
}

impl World {
    pub(super) fn new() -> Result<Self> {
        let now = Now { monotonic: Monotonic(Duration::ZERO), wall: Wall(1_800_000_000_000) };
        let capabilities = Capabilities { persistent_volumes: true, role: ROLE.into(), ..Capabilities::default() };
        let config =
            Config { capabilities, launch: Settings { role: ROLE.into(), ..Settings::default() }, ..Config::default() };
        let marathon = Marathon::recover(config, std::iter::empty::<(&str, &[u8])>(), 1, now)?;
        let mut world = Self {
            marathon,
            now,
            refusal: None,
            launched: Vec::new(),
            reserved: BTreeMap::new(),
            volumes: VolumeList::default(),
            lists: 0,
            stored_bytes: 0,
            event_bytes: 0,
        };
        world.handle(Input::Scheduler(SchedulerEvent::Subscribed {
            framework: FrameworkId::new("marathon")?,
            resumed: false,
        }));
        Ok(world)
    }

    /// A world in which these apps wait for offers.
    pub(super) fn with(apps: impl IntoIterator<Item = Value>) -> Result<Self> {
        let mut world = Self::new()?;
        world.handle(request(apps));
        match &world.refusal {
            Some(refusal) => bail!("the apps were refused: {refusal}"),
            None => Ok(world),
        }
    }

    pub(super) fn view(&self) -> View {
        self.marathon.view()
    }

    pub(super) fn handle(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.marathon.handle(self.now, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Commit(_, writes) => {
                    let bytes = writes.iter().map(|write| write.key.len() + write.value.as_ref().map_or(0, Vec::len));
                    self.stored_bytes += bytes.sum::<usize>();
                }
                Effect::Do { action, .. } => self.act(action),
            }
        }
    }

    fn act(&mut self, action: Body) {
        match action {
            Body::Accept(acceptance) => {
                let tasks = acceptance.launches.iter().flat_map(|launch| &launch.tasks);
                self.launched.extend(tasks.map(|task| task.id.clone()));
            }
            Body::ListVolumes => {
                self.lists += 1;
                self.handle(Input::Volumes(Some(self.volumes.clone())));
            }
            Body::Reserve(agent, reservation) => {
                self.volumes.volumes.extend(reservation.volumes.iter().map(|(name, size)| ListedVolume {
                    name: name.clone(),
                    agent: agent.clone(),
                    host: String::new(),
                    size: *size,
                    app: None,
                    path: String::new(),
                    note: None,
                    in_use: false,
                    presence: Presence::Reserved,
                }));
                self.reserved.insert(agent.clone(), reservation.makes());
                self.handle(Input::Reservation {
                    agent,
                    reservation: reservation.id,
                    outcome: ReservationOutcome::Made,
                });
            }
            Body::Publish(event) => self.event_bytes += event.json.len(),
            Body::Reply(_, Err(refused)) => self.refusal = Some(format!("{refused:?}")),
            _ => {}
        }
    }

    /// Reports a state for each task in `launched`, and empties that list.
    pub(super) fn report(&mut self, state: TaskState) {
        for task in std::mem::take(&mut self.launched) {
            let status = TaskStatus::new(task, state, Source::Executor, self.now.wall);
            self.handle(Input::Scheduler(SchedulerEvent::Update(TaskStatus { sequence: 1, ..status })));
        }
    }

    pub(super) fn pass_a_minute(&mut self) {
        self.now =
            Now { monotonic: self.now.monotonic + Duration::from_secs(60), wall: Wall(self.now.wall.0 + 60_000) };
        self.handle(Input::Tick);
    }
}

/// The request that deploys these apps.
pub(super) fn request(apps: impl IntoIterator<Item = Value>) -> Input {
    let edit = Edit::UpdateApps { body: apps.into_iter().collect(), partial: false, create: true };
    Input::Command { request: RequestId(1), command: Command::Edit { edit, force: Force::Never, dry_run: false } }
}

/// An app with one instance that takes a whole offer. No two apps need the same resources.
pub(super) fn app(number: usize) -> Value {
    json!({"id": format!("/app{number}"), "cmd": "serve", "cpus": 1, "mem": 32 + number})
}

/// Offers of different agents in three racks. No two have the same resources.
pub(super) fn offers(count: usize) -> Result<Vec<Offer>> {
    let offer = |number: usize| {
        let resources: Resources = format!("cpus:1;mem:{};disk:100;ports:[31000-31099]", 50_000 + number).parse()?;
        let hostname = format!("agent{number}");
        let attributes = parse_attributes(&format!("rack:r{}", number % 3))?;
        Ok(Offer {
            id: OfferId::new(format!("offer{number}"))?,
            framework: FrameworkId::new("marathon")?,
            role: Role::new(ROLE)?,
            agent: AgentId::new(&hostname)?,
            agent_info: Arc::new(AgentInfo {
                hostname,
                attributes,
                resources: resources.clone(),
                ..AgentInfo::default()
            }),
            resources,
            unavailability: None,
        })
    };
    (0..count).map(offer).collect()
}
