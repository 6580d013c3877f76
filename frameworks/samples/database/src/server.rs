//! One server: where it is, what it needs, and how it is stored.

use anyhow::{Context, Result};
use proffer_framework::{
    AgentId, Demand, Discovery, DiscoveryPort, Labels, Offer, Packing, ReservationInfo, Resources, Scalar, TaskId,
    TaskInfo, task,
};
use std::time::Duration;

const VOLUME_MIB: u64 = 100;

pub(crate) struct Server {
    pub(crate) name: String,
    pub(crate) agent: AgentId,
    pub(crate) port: u16,
    /// How often it has started empty on another agent. Its tasks there need new ids.
    pub(crate) moves: u32,
    pub(crate) launches: u32,
    /// Whether its last launch may still run.
    pub(crate) is_launched: bool,
    pub(crate) version: String,
    // A new scheduler learns the rest again.
    pub(crate) is_healthy: bool,
    pub(crate) is_stopping: bool,
    pub(crate) paused_until: Duration,
}

/// What a server needs on its agent, without its port.
pub(crate) fn needs() -> Resources {
    format!("cpus:0.25;mem:128;disk:{VOLUME_MIB}").parse().expect("the text is valid")
}

/// A free port, if the offer also has room for a server.
pub(crate) fn free_port(offer: &Offer) -> Option<u16> {
    let mut packing = Packing::new(&Offer { resources: offer.resources.unreserved(), ..offer.clone() });
    packing.take(&needs())?;
    Some(packing.take_port()?.0)
}

impl Server {
    pub(crate) fn new(name: String, agent: AgentId, port: u16) -> Self {
        let version = String::new();
        let paused_until = Duration::ZERO;
        Self {
            name,
            agent,
            port,
            moves: 0,
            launches: 0,
            is_launched: false,
            version,
            is_healthy: false,
            is_stopping: false,
            paused_until,
        }
    }

    pub(crate) fn read(line: &str) -> Result<Self> {
        let fields: Vec<&str> = line.splitn(7, ' ').collect();
        let [name, agent, port, moves, launches, is_launched, version] =
            fields.try_into().ok().context("a line is damaged")?;
        let server = Self::new(name.to_owned(), agent.parse()?, port.parse()?);
        Ok(Self {
            moves: moves.parse()?,
            launches: launches.parse()?,
            is_launched: is_launched.parse()?,
            version: version.to_owned(),
            ..server
        })
    }

    pub(crate) fn line(&self) -> String {
        let Self { name, agent, port, moves, launches, is_launched, version, .. } = self;
        format!("{name} {agent} {port} {moves} {launches} {is_launched} {version}")
    }

    /// The task of its last launch, unless that has ended.
    pub(crate) fn task_id(&self) -> Option<TaskId> {
        self.id_of_launch(self.launches).parse().ok().filter(|_| self.is_launched)
    }

    fn id_of_launch(&self, launch: u32) -> String {
        match self.moves {
            0 => format!("{}.{launch}", self.name),
            moves => format!("{}.{launch}.moved{moves}", self.name),
        }
    }

    /// A restored backup lacks the later launches, whose task may still run. Its version is unknown, so it is outdated.
    pub(crate) fn adopt(&mut self, task: &TaskId) {
        let number = task.as_str().strip_prefix(&self.name).and_then(|rest| rest.split('.').nth(1));
        let Some(launch) = number.and_then(|number| number.parse().ok()) else { return };
        if launch > self.launches && self.id_of_launch(launch) == task.as_str() {
            self.launches = launch;
            self.is_launched = true;
            self.version.clear();
        }
    }

    pub(crate) fn demand(&self) -> Demand {
        let mut demand = Demand::new(&self.name, &needs(), 1);
        demand.agents.insert(self.agent.clone());
        demand
    }

    /// The id of its reservation and of its volume. Other users, and earlier frameworks, may have servers of its name.
    fn volume(&self, offer: &Offer) -> String {
        format!("{}-{}", self.name, offer.framework)
    }

    pub(crate) fn reservation(&self, offer: &Offer) -> Result<ReservationInfo> {
        Ok(ReservationInfo {
            id: self.volume(offer).parse()?,
            role: offer.role.clone(),
            resources: format!("cpus:0.25;mem:128;ports:[{0}-{0}]", self.port).parse()?,
            volumes: [(self.volume(offer).parse()?, Scalar::from_units(VOLUME_MIB))].into(),
        })
    }

    /// The task for its next launch.
    pub(crate) fn task(&self, offer: &Offer, image: &str, reserved: &Resources) -> Result<TaskInfo> {
        let port = self.port.to_string();
        let options = "--dir /data --appendonly yes --appendfsync always --protected-mode no".split(' ');
        let task = task(self.id_of_launch(self.launches + 1)).name(&self.name).docker(image);
        let task = task.command(["redis-server", "--port", &port].into_iter().chain(options));
        let task = task.healthy_over_tcp(self.port, Duration::from_secs(2));
        let ports = vec![DiscoveryPort { number: self.port, name: String::new(), protocol: "tcp".to_owned() }];
        let task = task.discovery(Discovery { name: self.name.clone(), ports, labels: Labels::new() });
        Ok(task.resources(reserved).persistent_volume(self.volume(offer).parse()?, "/data").build()?)
    }
}
