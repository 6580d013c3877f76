//! Runs the commands of a script: builds its world, and lets time pass.

use super::{
    trace::{Topic, Trace},
    words::{Words, role},
};
use crate::{
    checker::first_unsettled,
    kernel::{
        Event,
        hosts::{AgentIndex, FrameworkIndex, Host, Life, MasterIndex, SchedulerIndex},
    },
    record::{Record, show},
    sabotage::Switch,
    schedulers::behaviour::Behaviour,
    settings::{FrameworkSettings, Settings},
    world::World,
};
use proto_types::{
    AgentInfo, Resources, constraints::OfferConstraints, resources::parse_attributes, scheduling::Wants,
};
use std::{collections::BTreeMap, time::Duration};

/// Before something new in the world begins.
const SOON: Duration = Duration::from_millis(1);

/// How long a world may take to come to rest.
const REST_TIMEOUT_SECONDS: u64 = 900;

/// Why a command cannot be carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("{0} is missing")]
    Missing(&'static str),
    /// A word does not read.
    #[error("{text:?} is no {what}")]
    Value {
        /// As what it should read.
        what: &'static str,
        text: String,
    },
    /// A word is too much.
    #[error("what does {0:?} mean here?")]
    Excess(String),
    /// It cannot be done now.
    #[error("{0}")]
    Impossible(&'static str),
}

/// A world that a script drives.
#[derive(Debug)]
pub struct Runner {
    pub(super) world: World,
    trace: Trace,
    sabotage: Option<Switch>,
}

impl Runner {
    /// A world of one master, and a rule that is broken in it on purpose.
    #[must_use]
    pub fn new(sabotage: Option<Switch>) -> Self {
        Self::with(Settings::scripted(), sabotage)
    }

    fn with(mut settings: Settings, sabotage: Option<Switch>) -> Self {
        settings.sabotage = sabotage;
        let trace = Trace::default();
        let world = World::new(settings, Record::new(Some(Box::new(trace.clone()))));
        Self { world, trace, sabotage }
    }

    #[must_use]
    pub fn world(&self) -> &World {
        &self.world
    }

    /// Carries out one command; gives what it prints.
    pub fn carry_out(&mut self, command: &str) -> Result<String, CommandError> {
        let mut words = Words::of(command);
        let verb = words.word("a command")?;
        match verb {
            "world" => self.build(words)?,
            "agent" => self.add_agent(words)?,
            "framework" => self.add_framework(words)?,
            "run" => {
                let length = words.duration()?;
                words.end()?;
                self.world.run_for(length);
            }
            "rest" => return self.rest(words),
            "show" => return self.show(words),
            "trace" => {
                let topics = words.rest().into_iter().map(str::parse).collect::<Result<Vec<Topic>, CommandError>>()?;
                return Ok(self.trace.take(&topics));
            }
            "operator" => self.operate(words)?,
            _ if self.act(verb, &mut words)? => words.end()?,
            name => self.ask(name, words)?,
        }
        Ok(String::new())
    }

    fn build(&mut self, mut words: Words<'_>) -> Result<(), CommandError> {
        if !self.world.agents.is_empty() || !self.world.frameworks.is_empty() || self.world.kernel.event > 0 {
            return Err(CommandError::Impossible("the world stands already"));
        }
        let mut settings = Settings::scripted();
        settings.masters = words.option_value("masters")?.unwrap_or(settings.masters);
        settings.master.event_ring = words.option_value("event_ring")?.unwrap_or(settings.master.event_ring);
        if let Some(timeout) = words.option_duration("offer_timeout")? {
            settings.master.offer_timeout = timeout;
        }
        if let Some(timeout) = words.option_duration("reregistration_timeout")? {
            settings.master.reregistration_timeout = timeout;
        }
        if words.flag("policy") {
            settings.load_with_policy();
        }
        settings.sharing = words.flag("sharing");
        settings.compacts = words.flag("compacts");
        settings.compact_after = words.option_value("compact_after")?.unwrap_or(settings.compact_after);
        words.end()?;
        *self = Self::with(settings, self.sabotage);
        Ok(())
    }

    fn add_agent(&mut self, mut words: Words<'_>) -> Result<(), CommandError> {
        let name = words.word("a name")?;
        let resources: Resources = words.value("resources")?;
        let attributes = words.rest().join(";");
        let attributes =
            parse_attributes(&attributes).map_err(|_| CommandError::Value { what: "attributes", text: attributes })?;
        if name != AgentIndex(self.world.agents.len() as u32).to_string() {
            return Err(CommandError::Impossible("agents are a1, a2 and so on, in this order"));
        }
        let info = AgentInfo {
            hostname: name.to_owned(),
            resources,
            attributes,
            version: "sim".to_owned(),
            ..AgentInfo::default()
        };
        let index = self.world.add_agent(info);
        self.world.kernel.after(SOON, Event::AgentStarts(index, Life(0)));
        Ok(())
    }

    fn add_framework(&mut self, mut words: Words<'_>) -> Result<(), CommandError> {
        let name = words.word("a name")?.to_owned();
        let role = role(words.option("role").unwrap_or("*"))?;
        let failover_timeout = words.option_duration("failover")?.unwrap_or(Duration::from_secs(120));
        let minimum: Resources = words.option_value("minimum")?.unwrap_or_default();
        let behaviour = words.option("behaviour").map(behaviour).transpose()?;
        let suppressed = if words.flag("suppressed") { vec![role.clone()] } else { Vec::new() };
        words.end()?;
        let constraints = OfferConstraints { groups: Vec::new(), minimum: minimum.quantities() };
        let wants =
            Wants { suppressed, constraints: BTreeMap::from([(role.clone(), constraints)]), ..Wants::default() };
        let behaviour = behaviour.unwrap_or(Behaviour::Scripted(wants));
        let index = self.world.add_framework(FrameworkSettings { name, role, behaviour, failover_timeout });
        self.world.kernel.after(SOON, Event::SchedulerTakesOver(index));
        Ok(())
    }

    /// Time passes until everything has found its place. That it does not is a violation.
    fn rest(&mut self, words: Words<'_>) -> Result<String, CommandError> {
        words.end()?;
        let mut unsettled = None;
        for _ in 0..REST_TIMEOUT_SECONDS {
            self.world.run_for(Duration::from_secs(1));
            unsettled = first_unsettled(&self.world);
            if unsettled.is_none() {
                break;
            }
        }
        if let Some(unsettled) = unsettled {
            self.world.checker.violate(unsettled.invariant, format!("{} (no rest)", unsettled.detail));
        }
        self.world.check_everything();
        Ok(String::new())
    }

    fn show(&self, mut words: Words<'_>) -> Result<String, CommandError> {
        let what = words.word("what to show")?;
        words.end()?;
        Ok(match what {
            "masters" => show::masters(&self.world),
            "agents" => show::agents(&self.world),
            "schedulers" => show::schedulers(&self.world),
            "tasks" => show::tasks(&self.world),
            "offers" => show::offers(&self.world),
            "servers" => show::servers(&self.world),
            "jobs" => show::jobs(&self.world),
            "log" => show::log(&self.world),
            "state" => show::state(&self.world),
            other => return Err(CommandError::Excess(other.to_owned())),
        })
    }

    /// A host by its name: `m1`, `a1`, `s1`, or a framework, which stands for its newest scheduler.
    pub(super) fn host(&self, name: &str) -> Result<Host, CommandError> {
        let unknown = || CommandError::Value { what: "host in this world", text: name.to_owned() };
        if let Ok(framework) = self.framework(name) {
            return self.world.framework(framework).scheduler.map(Host::Scheduler).ok_or_else(unknown);
        }
        if name == "zookeeper" {
            return Ok(Host::ZooKeeper);
        }
        let (kind, number) = name.split_at_checked(1).ok_or_else(unknown)?;
        let index = number.parse::<u32>().ok().and_then(|number| number.checked_sub(1)).ok_or_else(unknown)?;
        let (host, count) = match kind {
            "m" => (Host::Master(MasterIndex(index)), self.world.masters.len()),
            "a" => (Host::Agent(AgentIndex(index)), self.world.agents.len()),
            "s" => (Host::Scheduler(SchedulerIndex(index)), self.world.schedulers.len()),
            _ => return Err(unknown()),
        };
        if (index as usize) < count { Ok(host) } else { Err(unknown()) }
    }

    pub(super) fn agent(&self, name: &str) -> Result<AgentIndex, CommandError> {
        match self.host(name)? {
            Host::Agent(index) => Ok(index),
            Host::Master(_) | Host::Scheduler(_) | Host::ZooKeeper => {
                Err(CommandError::Value { what: "agent", text: name.to_owned() })
            }
        }
    }

    pub(super) fn master(&self, name: &str) -> Result<MasterIndex, CommandError> {
        match self.host(name)? {
            Host::Master(index) => Ok(index),
            Host::Agent(_) | Host::Scheduler(_) | Host::ZooKeeper => {
                Err(CommandError::Value { what: "master", text: name.to_owned() })
            }
        }
    }

    pub(super) fn framework(&self, name: &str) -> Result<FrameworkIndex, CommandError> {
        let position = self.world.frameworks.iter().position(|framework| framework.name == name);
        let index =
            position.ok_or_else(|| CommandError::Value { what: "command or framework", text: name.to_owned() })?;
        Ok(FrameworkIndex(index as u32))
    }
}

/// Reads `greedy:4`, `declining` and the like.
fn behaviour(text: &str) -> Result<Behaviour, CommandError> {
    let wrong = || CommandError::Value { what: "behaviour", text: text.to_owned() };
    let (name, number) = text.split_once(':').unwrap_or((text, "4"));
    let number: usize = number.parse().map_err(|_| wrong())?;
    Ok(match name {
        "greedy" => Behaviour::Greedy { tasks: number },
        "marathon" => Behaviour::Marathon,
        "jobs" => Behaviour::Jobs,
        "containers" => Behaviour::Containers,
        "named" => Behaviour::Named { tasks: number },
        "filling" => Behaviour::Filling,
        "demanding" => Behaviour::Demanding,
        "picky" => Behaviour::Picky,
        "declining" => Behaviour::Declining,
        "batch" => Behaviour::Batch { burst: number },
        "gang" => Behaviour::Gang { size: number },
        "killing" => Behaviour::Killing { tasks: number },
        "hoarding" => Behaviour::Hoarding,
        "bringing" => Behaviour::Bringing { tasks: number },
        "grouping" => Behaviour::Grouping { tasks: number },
        "succeeding" => Behaviour::Succeeding { tasks: number },
        "careless" => Behaviour::Careless { tasks: number },
        _ => return Err(wrong()),
    })
}
