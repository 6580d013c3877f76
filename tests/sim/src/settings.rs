//! What a simulation is made of. Together with the seed it says everything that happens.

use crate::{
    faults::{FaultKind, parse_kinds, print_kinds},
    kernel::{network::Quality, rng::SeededRng},
    sabotage::Switch,
    schedulers::behaviour::Behaviour,
    sharing::AGENT_CPUS,
};
use proto_types::{AgentInfo, Attributes, Role, resources::parse_attributes};
use std::{collections::BTreeSet, time::Duration};

/// What a simulation is made of.
#[derive(Debug, Clone)]
pub struct Settings {
    pub seed: u64,
    pub agents: u32,
    /// How many master processes there are.
    pub masters: u32,
    /// How long faults last. After it the world has to come to rest.
    pub length: Duration,
    /// Which faults happen.
    pub faults: BTreeSet<FaultKind>,
    pub frameworks: Vec<FrameworkSettings>,
    /// A rule that is broken on purpose.
    pub sabotage: Option<Switch>,
    /// What the operator of the masters set.
    pub master: master_core::Config,
    /// What the operator of the agents set.
    pub agent: agent_core::Config,
    /// How long the world may take to come to rest.
    pub rest_within: Duration,
    /// How good the network is while there are faults.
    pub quality: Quality,
    /// How long a write takes.
    pub disk: (Duration, Duration),
    /// How long an executor takes for anything.
    pub executor_delay: (Duration, Duration),
    /// How long a scheduler takes to decide.
    pub think_time: (Duration, Duration),
    /// After so much silence ZooKeeper ends a master's session.
    pub session_timeout: Duration,
    /// Between two faults of a kind, in the mean, in a world of one.
    pub fault_mean: Duration,
    /// The mean time between two requests to marathon-lite, and between two to the batch framework.
    pub request_mean: Duration,
    /// A framework's leader dies in one of so many writes, which is then stored or not; 0: in none.
    pub fatal_write_one_in: u32,
    /// Whether frameworks that are removed come again as new ones.
    pub frameworks_return: bool,
    /// Whether leaders sometimes replace the log by a snapshot.
    pub compacts: bool,
    /// After how many entries of a log in ZooKeeper they do.
    pub compact_after: u64,
    /// How many bytes an entry of a log in ZooKeeper has at most, about.
    pub entry_bytes: usize,
    /// At how many records an agent begins its journal anew.
    pub journal_limit: usize,
    /// Whether the operator limits a role and changes weights.
    pub limits: bool,
    /// Whether the batch framework has a policy, and its jobs have several users.
    pub job_policy: bool,
    /// Whether agents, users and roles are those of [`Settings::shared`].
    pub sharing: bool,
    /// How often the operator changes a weight; none: never.
    pub operator_every: Option<Duration>,
}

/// A framework of a simulation.
#[derive(Debug, Clone)]
pub struct FrameworkSettings {
    pub name: String,
    pub role: Role,
    pub behaviour: Behaviour,
    /// How long its tasks outlive its scheduler.
    pub failover_timeout: Duration,
}

fn role(text: &str) -> Role {
    Role::new(text).unwrap_or_else(|_| Role::any())
}

impl Settings {
    /// A world of so many agents with frameworks of every kind.
    #[must_use]
    pub fn large(seed: u64, agents: u32, masters: u32, length: Duration, faults: BTreeSet<FaultKind>) -> Self {
        let tasks = (agents as usize * 2 / 3).max(4);
        let cast = vec![
            ("greedy", "prod", Behaviour::Greedy { tasks: 2 * tasks }),
            ("picky", "prod/big", Behaviour::Picky),
            ("declining", "test", Behaviour::Declining),
            ("batch", "batch", Behaviour::Batch { burst: tasks }),
            ("gang", "batch/mpi", Behaviour::Gang { size: 3 }),
            ("killing", "prod", Behaviour::Killing { tasks }),
            ("hoarding", "test/slow", Behaviour::Hoarding),
            ("bringing", "own", Behaviour::Bringing { tasks: tasks / 2 }),
            ("grouping", "own", Behaviour::Grouping { tasks: tasks / 2 }),
            ("careless", "test", Behaviour::Careless { tasks: tasks / 2 }),
            ("quitting", "test", Behaviour::Quitting { after: length / 2 }),
            ("succeeding", "batch", Behaviour::Succeeding { tasks }),
            ("marathon", "services", Behaviour::Marathon),
            ("jobs", "jobs", Behaviour::Jobs),
            ("docker", "containers", Behaviour::Containers),
            ("queue", "queue", Behaviour::Named { tasks }),
        ];
        let mut settings = Self::base(seed, agents, length, faults);
        settings.masters = masters;
        settings.job_policy = seed % 2 == 1;
        settings.frameworks = cast.into_iter().map(|(name, of, behaviour)| framework(name, of, behaviour)).collect();
        if agents > 100 {
            // Faults hit one of many: a large world has more of them in the same time, but not in proportion.
            settings.fault_mean = Duration::from_secs(120);
            settings.think_time = (Duration::from_millis(50), Duration::from_millis(500));
        }
        settings
    }

    /// A world of three agents and the given frameworks, for a few minutes.
    #[must_use]
    pub fn small(seed: u64, cast: Vec<(&str, &str, Behaviour)>, length: Duration, faults: BTreeSet<FaultKind>) -> Self {
        let mut settings = Self::base(seed, 3, length, faults);
        settings.frameworks = cast.into_iter().map(|(name, of, behaviour)| framework(name, of, behaviour)).collect();
        settings.fault_mean = Duration::from_secs(25);
        settings
    }

    /// A perfect world in which only what a script says happens.
    #[must_use]
    pub fn scripted() -> Self {
        let mut settings = Self::base(1, 0, Duration::from_secs(1 << 30), BTreeSet::new());
        let millisecond = (Duration::from_millis(1), Duration::from_millis(1));
        settings.quality = Quality::PERFECT;
        settings.disk = millisecond;
        settings.executor_delay = millisecond;
        settings.think_time = millisecond;
        settings.masters = 1;
        settings.compacts = false;
        settings.limits = false;
        settings.operator_every = None;
        settings.frameworks_return = false;
        settings
    }

    fn base(seed: u64, agents: u32, length: Duration, faults: BTreeSet<FaultKind>) -> Self {
        let quality = if faults.contains(&FaultKind::Network) { Quality::BAD } else { Quality::GOOD };
        let fatal_write_one_in = if faults.contains(&FaultKind::Failover) { 100 } else { 0 };
        Self {
            seed,
            agents,
            masters: 3,
            length,
            faults,
            frameworks: Vec::new(),
            sabotage: None,
            master: master_core::Config {
                version: "sim".to_owned(),
                gone_after: Duration::from_secs(240),
                ..master_core::Config::default()
            },
            agent: agent_core::Config::default(),
            // An agent that never hears that it was admitted is another one for the master when it comes again. Those that
            // it was before are waited for, marked unreachable one by one, and given up at last.
            rest_within: Duration::from_secs(900 + 10 * u64::from(agents)),
            quality,
            disk: (Duration::from_micros(200), Duration::from_millis(6)),
            executor_delay: (Duration::from_micros(100), Duration::from_millis(10)),
            think_time: (Duration::from_millis(1), Duration::from_millis(300)),
            session_timeout: Duration::from_secs(10),
            fault_mean: Duration::from_secs(40),
            request_mean: Duration::from_secs(5),
            fatal_write_one_in,
            frameworks_return: true,
            compacts: true,
            compact_after: if agents > 100 { 1000 } else { 12 },
            // Small, so that batches and snapshots have several entries in a small world too.
            entry_bytes: if agents > 100 { coordination::entry::CONTENT_BYTES_MAX } else { 600 },
            journal_limit: 400,
            limits: true,
            job_policy: false,
            sharing: false,
            operator_every: Some(Duration::from_secs(7)),
        }
    }

    /// Whether all its faults leave tasks running and agents in use, apart from planned drains.
    pub(crate) fn loses_no_tasks(&self) -> bool {
        self.is_gentle_but_for(&[])
    }

    pub(crate) fn is_gentle_but_for(&self, others: &[FaultKind]) -> bool {
        self.faults.iter().all(|kind| FaultKind::GENTLE.contains(kind) || others.contains(kind))
    }

    /// Whether marathon-lite is always offered room for a replacement, because nothing takes it or delays the offers.
    pub(crate) fn always_has_room(&self) -> bool {
        let is_harmless =
            |kind: &FaultKind| matches!(kind, FaultKind::Drain | FaultKind::Failover | FaultKind::Balancer);
        self.faults.iter().all(is_harmless)
            && self.frameworks.iter().all(|framework| framework.behaviour == Behaviour::Marathon)
    }

    /// Whether only the batch framework's own decisions keep a job waiting.
    pub(crate) fn jobs_have_the_agents(&self) -> bool {
        self.faults.iter().all(|kind| *kind == FaultKind::Failover)
            && self.frameworks.iter().all(|framework| framework.behaviour == Behaviour::Jobs)
    }

    /// Gives the batch framework a policy, and more jobs than its limits let run.
    pub(crate) fn load_with_policy(&mut self) {
        self.job_policy = true;
        self.request_mean = Duration::from_millis(700);
    }

    /// How long a write takes now.
    pub(crate) fn disk_delay(&self, rng: &mut SeededRng, slow: bool) -> Duration {
        let delay = rng.between(self.disk.0, self.disk.1);
        if slow { delay * 200 } else { delay }
    }

    /// Between two faults of a kind, in the mean.
    pub(crate) fn fault_interval(&self, kind: FaultKind) -> Duration {
        let per_agent = matches!(kind, FaultKind::Agent | FaultKind::Reboot | FaultKind::Cut | FaultKind::Executor);
        let rare = matches!(
            kind,
            FaultKind::Mass
                | FaultKind::Lost
                | FaultKind::Log
                | FaultKind::Clock
                | FaultKind::Ensemble
                | FaultKind::Restore
                | FaultKind::RegistryRestore
                | FaultKind::Outage
        );
        let mean = self.fault_mean;
        if per_agent && self.agents > 10 {
            return (mean * 4 / self.agents).max(Duration::from_millis(500));
        }
        // Each is one of many disturbances, and the rules are about their overlaps.
        if kind == FaultKind::Standby {
            return mean / 3;
        }
        if rare { mean * 5 } else { mean }
    }

    /// How the agent of this number describes itself.
    #[must_use]
    pub fn agent_info(&self, index: u32) -> AgentInfo {
        let size = if self.sharing { AGENT_CPUS } else { 4 + 4 * (index % 3) };
        let resources = format!("cpus:{size};mem:{};disk:10000;ports:[31000-31019]", size * 1024);
        let has_engine = self.frameworks.iter().any(|framework| framework.behaviour == Behaviour::Containers);
        let attributes = format!("rack:r{}{}", index % 4, if has_engine { ";docker-engine:v20" } else { "" });
        AgentInfo {
            hostname: format!("host{}", index + 1),
            resources: resources.parse().unwrap_or_default(),
            attributes: parse_attributes(&attributes).unwrap_or(Attributes(Vec::new())),
            version: "sim".to_owned(),
            ..AgentInfo::default()
        }
    }
}

fn framework(name: &str, of: &str, behaviour: Behaviour) -> FrameworkSettings {
    FrameworkSettings { name: name.to_owned(), role: role(of), behaviour, failover_timeout: Duration::from_secs(120) }
}

/// Which frameworks a world has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Frameworks {
    /// The frameworks with a store, a named framework, and a dozen simple frameworks that compete with them.
    #[default]
    All,
    /// Only marathon-lite, the batch framework and the Docker front.
    Durable,
    /// Only marathon-lite.
    Marathon,
    /// Only the batch framework, with a policy and a full queue.
    Batch,
    /// Only the Docker front.
    Docker,
    /// marathon-lite, the batch framework, an old scheduler and a greedy one, always on three full agents.
    Sharing,
    /// Only a named framework, with a standby and stored state.
    Named,
}

impl Frameworks {
    /// Its name in options and records.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Durable => "durable",
            Self::Marathon => "marathon",
            Self::Batch => "batch",
            Self::Docker => "docker",
            Self::Sharing => "sharing",
            Self::Named => "named",
        }
    }

    fn includes(self, behaviour: &Behaviour) -> bool {
        match self {
            Self::All | Self::Sharing => true,
            Self::Durable => behaviour.is_durable(),
            Self::Marathon => *behaviour == Behaviour::Marathon,
            Self::Batch => *behaviour == Behaviour::Jobs,
            Self::Docker => *behaviour == Behaviour::Containers,
            Self::Named => behaviour.is_named(),
        }
    }
}

/// The line that a record begins with: enough to run the same again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Header {
    pub seed: u64,
    pub agents: u32,
    /// How many masters there are; a single one keeps its log in a directory.
    pub masters: u32,
    /// How long faults last, in seconds.
    pub seconds: u64,
    pub frameworks: Frameworks,
    pub faults: BTreeSet<FaultKind>,
    /// A rule that is broken on purpose.
    pub sabotage: Option<Switch>,
}

/// Why a line is no header of a record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHeader {
    /// It does not begin like one.
    #[error("this is no record of a simulation: it does not begin with {MAGIC:?}")]
    Magic,
    /// A part of it does not read.
    #[error("the header's {0:?} does not read")]
    Part(String),
}

const MAGIC: &str = "proffer-sim 1";

impl Header {
    /// The settings that it stands for.
    #[must_use]
    pub fn settings(&self) -> Settings {
        if let Some(switch) = self.sabotage {
            return switch.settings(self.seed);
        }
        let length = Duration::from_secs(self.seconds);
        let mut settings = match self.frameworks {
            Frameworks::Sharing => Settings::shared(self.seed, self.masters, length, self.faults.clone()),
            _ => Settings::large(self.seed, self.agents, self.masters, length, self.faults.clone()),
        };
        settings.frameworks.retain(|framework| self.frameworks.includes(&framework.behaviour));
        if self.frameworks == Frameworks::Batch {
            settings.load_with_policy();
        }
        settings
    }

    #[must_use]
    pub fn print(&self) -> String {
        let sabotage = self.sabotage.map_or("none", Switch::name);
        let frameworks = self.frameworks.name();
        let faults = print_kinds(&self.faults);
        let Self { seed, agents, masters, seconds, .. } = self;
        format!(
            "{MAGIC} seed={seed} agents={agents} masters={masters} seconds={seconds} frameworks={frameworks} \
             faults={faults} sabotage={sabotage}"
        )
    }

    /// Reads the line.
    pub fn parse(line: &str) -> Result<Self, InvalidHeader> {
        let parts = line.strip_prefix(MAGIC).ok_or(InvalidHeader::Magic)?;
        let mut header = Self::default();
        for part in parts.split_whitespace() {
            let wrong = || InvalidHeader::Part(part.to_owned());
            let (name, value) = part.split_once('=').ok_or_else(wrong)?;
            match name {
                "seed" => header.seed = value.parse().map_err(|_| wrong())?,
                "agents" => header.agents = value.parse().map_err(|_| wrong())?,
                "masters" => header.masters = value.parse().map_err(|_| wrong())?,
                "seconds" => header.seconds = value.parse().map_err(|_| wrong())?,
                "frameworks" => header.frameworks = clap::ValueEnum::from_str(value, false).map_err(|_| wrong())?,
                "faults" => header.faults = parse_kinds(value).map_err(|_| wrong())?,
                "sabotage" if value == "none" => {}
                "sabotage" => header.sabotage = Some(value.parse().map_err(|_| wrong())?),
                _ => return Err(wrong()),
            }
        }
        Ok(header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_reads_as_it_was_printed() {
        let faults = BTreeSet::from([FaultKind::Agent, FaultKind::Network]);
        let header = Header {
            seed: 7,
            agents: 1000,
            masters: 3,
            seconds: 3600,
            frameworks: Frameworks::Durable,
            faults,
            sabotage: Some(Switch::ALL[3]),
        };
        assert_eq!(Header::parse(&header.print()), Ok(header));
        assert_eq!(Header::parse("something else"), Err(InvalidHeader::Magic));
        assert_eq!(Header::parse("proffer-sim 1 seed=x"), Err(InvalidHeader::Part("seed=x".to_owned())));
    }
}
