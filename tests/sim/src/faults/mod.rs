//! What breaks, and when.

mod kinds;
mod outage;

pub use kinds::{FaultKind, UnknownFault, parse_kinds, print_kinds};

use crate::{
    kernel::{
        Event,
        hosts::{AgentIndex, FrameworkIndex, Host, MasterIndex, SchedulerIndex},
    },
    masters::MasterState,
    schedulers::behaviour::Behaviour,
    world::World,
    zookeeper::Loss,
};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A master process dies and comes back.
    MasterCrash(MasterIndex),
    /// A master does nothing for a while, and nobody else notices.
    MasterStall(MasterIndex),
    /// Another master is elected while the leader believes that it leads.
    Depose,
    /// ZooKeeper ends a master's session, whose client goes on with another and never learns of it.
    SessionReplaced(MasterIndex),
    /// A master is cut off from ZooKeeper and from nobody else.
    ZooKeeperCut(MasterIndex),
    /// A master is cut off from everybody but ZooKeeper.
    MasterCut(MasterIndex),
    /// A part of ZooKeeper is gone.
    EnsembleLost(Loss),
    /// A write of the leader fails: its fate is unknown, the term ends.
    LogFailure(MasterIndex),
    /// The wall clock of a master jumps.
    ClockJump(MasterIndex),
    /// An agent process dies and comes back.
    AgentCrash(AgentIndex),
    /// An agent's machine is started anew.
    AgentReboot(AgentIndex),
    /// An agent is cut off from the masters.
    AgentCut(AgentIndex),
    /// Many agents are cut off at once: so many from this one on.
    ManyCut(AgentIndex, u32),
    /// The executors on a machine die.
    ExecutorCrash(AgentIndex),
    /// A scheduler process dies, and another comes.
    SchedulerCrash(SchedulerIndex),
    /// A scheduler is cut off from the masters.
    SchedulerCut(SchedulerIndex),
    /// A scheduler is cut off, and another takes over meanwhile.
    SchedulerReplaced(FrameworkIndex),
    /// A framework's scheduler dies and none comes back.
    SchedulerLost(FrameworkIndex),
    /// All disks are slow.
    SlowDisk,
    /// An operator takes an agent out of use or back, or gives it up.
    Operated(AgentIndex),
    /// A framework with a store gets a new leader.
    Failover(FrameworkIndex),
    /// haproxy-gen or HAProxy is interrupted.
    Balancer,
    /// An operator drains an agent without a deadline, lets its jobs finish, and reactivates it later.
    Drain(AgentIndex),
    /// An agent process restarts with another hostname. Its tasks keep running.
    NewAddress(AgentIndex),
    /// A framework's store is backed up, and restored when the fault is over.
    Restore(FrameworkIndex),
    /// The same for the registry and all stores.
    RegistryRestore,
    /// A machine fails every launch.
    FailedLaunches(AgentIndex),
    /// The schedulers of a named framework are disturbed.
    Standby(FrameworkIndex),
    /// All masters and the batch framework die, and this agent is the last to find them again.
    Outage(FrameworkIndex, AgentIndex),
}

impl World {
    /// Plans the first fault of each kind.
    pub(crate) fn plan_faults(&mut self) {
        for kind in self.settings.faults.clone() {
            self.plan_fault(kind);
        }
    }

    fn plan_fault(&mut self, kind: FaultKind) {
        let mean = self.settings.fault_interval(kind);
        let pause = self.kernel.rngs.faults.waiting(mean);
        if let Some(fault) = self.draw(kind) {
            self.kernel.after(pause, Event::Fault(fault));
        }
    }

    fn draw(&mut self, kind: FaultKind) -> Option<Fault> {
        let elects = self.coordination.ensemble.is_some();
        let durable = self.durable_frameworks();
        let rng = &mut self.kernel.rngs.faults;
        let master = MasterIndex(rng.below(self.masters.len() as u64) as u32);
        let agent = AgentIndex(rng.below(self.agents.len() as u64) as u32);
        let framework = FrameworkIndex(rng.below(self.frameworks.len() as u64) as u32);
        let scheduler = SchedulerIndex(0);
        Some(match kind {
            FaultKind::Network => return None,
            FaultKind::Depose | FaultKind::Session | FaultKind::Partition | FaultKind::Ensemble if !elects => {
                return None;
            }
            FaultKind::Session => Fault::SessionReplaced(master),
            FaultKind::Partition if rng.once_in(3) => Fault::MasterCut(master),
            FaultKind::Partition => Fault::ZooKeeperCut(master),
            FaultKind::Ensemble => {
                let losses = [Loss::Minority, Loss::Minority, Loss::Leader, Loss::Leader, Loss::Whole];
                Fault::EnsembleLost(losses[rng.index(losses.len())])
            }
            FaultKind::Master => Fault::MasterCrash(master),
            FaultKind::Stall => Fault::MasterStall(master),
            FaultKind::Depose => Fault::Depose,
            FaultKind::Log => Fault::LogFailure(master),
            FaultKind::Clock => Fault::ClockJump(master),
            FaultKind::Agent => Fault::AgentCrash(agent),
            FaultKind::Reboot => Fault::AgentReboot(agent),
            FaultKind::Cut => Fault::AgentCut(agent),
            FaultKind::Mass => {
                let count = self.agents.len() as u64 / 4 + rng.below(self.agents.len() as u64 / 2 + 1);
                Fault::ManyCut(agent, count as u32)
            }
            FaultKind::Executor => Fault::ExecutorCrash(agent),
            FaultKind::Scheduler if rng.once_in(2) => Fault::SchedulerCut(scheduler),
            FaultKind::Scheduler => Fault::SchedulerCrash(scheduler),
            FaultKind::Takeover => Fault::SchedulerReplaced(framework),
            FaultKind::Lost => Fault::SchedulerLost(framework),
            FaultKind::Disk => Fault::SlowDisk,
            FaultKind::Operator => Fault::Operated(agent),
            FaultKind::Failover => Fault::Failover(*rng.pick(&durable)?),
            FaultKind::Standby => {
                let all = (0..).map(FrameworkIndex).zip(&self.frameworks);
                let named: Vec<_> = all.filter(|(_, one)| one.behaviour.is_named()).collect();
                Fault::Standby(rng.pick(&named)?.0)
            }
            FaultKind::Address => Fault::NewAddress(agent),
            FaultKind::Launch => Fault::FailedLaunches(agent),
            FaultKind::Restore => Fault::Restore(*rng.pick(&durable)?),
            FaultKind::RegistryRestore => self.can_restore_registry().then_some(Fault::RegistryRestore)?,
            FaultKind::Outage => Fault::Outage(self.framework_with(&Behaviour::Jobs)?, agent),
            FaultKind::Balancer => self.balancer.as_ref().map(|_| Fault::Balancer)?,
            FaultKind::Drain => {
                Fault::Drain(AgentIndex(agent.0.checked_rem((self.agents.len() as u32).checked_sub(2)?)?))
            }
        })
    }

    pub(crate) fn on_fault(&mut self, fault: Fault) {
        if self.faults_over {
            return;
        }
        self.faults += 1;
        let kind = fault.kind();
        let fault = self.choose_target(fault);
        if self.schedulers.is_empty() && matches!(fault, Fault::SchedulerCrash(_) | Fault::SchedulerCut(_)) {
            return self.plan_fault(kind);
        }
        self.kernel.note(format_args!("FAULT {fault:?}"));
        self.inject_fault(fault);
        self.plan_fault(kind);
    }

    /// Faults of processes hit whoever is there when they happen.
    fn choose_target(&mut self, fault: Fault) -> Fault {
        let leader = self.coordination.leader;
        match fault {
            Fault::MasterCrash(index) => Fault::MasterCrash(leader.unwrap_or(index)),
            Fault::MasterStall(index) => Fault::MasterStall(leader.unwrap_or(index)),
            Fault::LogFailure(index) => Fault::LogFailure(leader.unwrap_or(index)),
            Fault::SessionReplaced(index) => Fault::SessionReplaced(leader.unwrap_or(index)),
            Fault::SchedulerCrash(index) => Fault::SchedulerCrash(self.some_scheduler().unwrap_or(index)),
            Fault::SchedulerCut(index) => Fault::SchedulerCut(self.some_scheduler().unwrap_or(index)),
            other => other,
        }
    }

    fn some_scheduler(&mut self) -> Option<SchedulerIndex> {
        let newest: Vec<SchedulerIndex> = self.frameworks.iter().filter_map(|framework| framework.scheduler).collect();
        self.kernel.rngs.faults.pick(&newest).copied()
    }

    fn draw_length(&mut self, low: u64, high: u64) -> Duration {
        self.kernel.rngs.faults.between(Duration::from_millis(low), Duration::from_millis(high))
    }

    /// Something breaks now.
    pub fn inject_fault(&mut self, fault: Fault) {
        match fault {
            Fault::MasterCrash(index) => {
                self.crash_master(index);
                let down = self.draw_length(500, 8_000);
                self.kernel.after(down, Event::MasterStarts(index, self.master(index).life));
            }
            Fault::MasterStall(index) => {
                let length = self.draw_length(500, 20_000);
                self.stall(index, length);
            }
            Fault::Depose => self.depose(None),
            Fault::LogFailure(index) => self.fail_log(index),
            Fault::SessionReplaced(index) => self.end_sessions_of(index, true),
            Fault::ZooKeeperCut(index) => {
                self.cut_between(Host::Master(index), Host::ZooKeeper);
                let length = self.draw_length(500, 40_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::MasterCut(index) => {
                self.cut_master(index);
                let length = self.draw_length(500, 60_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::EnsembleLost(loss) => self.inject_ensemble_fault(loss),
            Fault::ClockJump(index) => {
                let jump = self.draw_length(0, 7_200_000).as_millis() as i64;
                self.master_mut(index).skew_ms = jump - 3_600_000;
            }
            Fault::AgentCrash(index) => {
                self.crash_agent(index, true);
                let down = self.draw_length(200, 20_000);
                self.kernel.after(down, Event::AgentStarts(index, self.agent(index).life));
            }
            Fault::AgentReboot(index) => {
                self.reboot_agent(index);
                let down = self.draw_length(5_000, 60_000);
                self.kernel.after(down, Event::AgentStarts(index, self.agent(index).life));
            }
            Fault::AgentCut(index) => self.cut_agents(fault, index.0, 1),
            Fault::ManyCut(first, count) => self.cut_agents(fault, first.0, count),
            Fault::ExecutorCrash(index) => {
                let processes: Vec<_> = self.agent(index).machine.executors().map(|(id, ..)| id).collect();
                for id in processes {
                    self.end_process(index, id, "it crashed");
                }
            }
            Fault::SchedulerCrash(index) => {
                self.crash_scheduler(index);
                let framework = self.scheduler(index).framework;
                let down = self.draw_length(100, 15_000);
                self.kernel.after(down, Event::SchedulerTakesOver(framework));
            }
            Fault::SchedulerCut(index) => self.cut_scheduler(fault, index),
            Fault::SchedulerReplaced(framework) => {
                let Some(old) = self.framework(framework).scheduler else { return };
                self.cut_scheduler(Fault::SchedulerCut(old), old);
                let pause = self.draw_length(100, 5_000);
                self.kernel.after(pause, Event::SchedulerTakesOver(framework));
            }
            Fault::SchedulerLost(framework) => {
                let Some(index) = self.framework(framework).scheduler else { return };
                self.crash_scheduler(index);
                let failover = self.framework(framework).failover_timeout;
                let pause = failover + self.draw_length(60_000, 120_000);
                self.kernel.after(pause, Event::SchedulerTakesOver(framework));
            }
            Fault::Operated(index) => {
                self.operate_on(index);
                let length = self.draw_length(1_000, 30_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::Failover(framework) => self.fail_over(framework),
            Fault::Drain(index) => {
                self.drain_gently(index);
                let length = self.draw_length(5_000, 90_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::NewAddress(index) => {
                self.inject_fault(Fault::AgentCrash(index));
                self.agent_mut(index).info.hostname = format!("host{}", self.agents.len() as u64 + self.faults);
            }
            Fault::Restore(framework) => {
                self.back_up(framework);
                let length = self.draw_length(1_000, 60_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::RegistryRestore => {
                self.back_up_cluster();
                let length = self.draw_length(1_000, 60_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::FailedLaunches(index) => {
                self.agent_mut(index).machine.fails_launches = true;
                let length = self.draw_length(5_000, 90_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
            Fault::Standby(framework) => self.disturb_named(framework),
            Fault::Outage(framework, agent) => self.begin_outage(framework, agent),
            Fault::Balancer => self.disturb_balancer(),
            Fault::SlowDisk => {
                self.slow_disk = true;
                let length = self.draw_length(1_000, 20_000);
                self.kernel.after(length, Event::FaultOver(fault));
            }
        }
    }

    pub(crate) fn stall(&mut self, index: MasterIndex, length: Duration) {
        let until = self.kernel.now + length;
        let host = self.master_mut(index);
        if host.stalled.is_some() || matches!(host.state, MasterState::Down) {
            return;
        }
        host.stalled = Some(until);
        let life = host.life;
        self.kernel.queue.plan(until, Event::MasterWakes(index, life));
        self.listen_to_sessions();
    }

    fn cut_agents(&mut self, fault: Fault, first: u32, count: u32) {
        let length = self.draw_length(1_000, 90_000);
        let all = self.agents.len() as u32;
        for offset in 0..count.min(all) {
            self.cut(Host::Agent(AgentIndex((first + offset) % all)));
        }
        self.kernel.after(length, Event::FaultOver(fault));
    }

    fn cut_scheduler(&mut self, fault: Fault, index: SchedulerIndex) {
        self.cut(Host::Scheduler(index));
        let length = self.draw_length(500, 40_000);
        self.kernel.after(length, Event::FaultOver(fault));
    }

    /// Cuts a host off from all masters.
    pub fn cut(&mut self, host: Host) {
        for master in 0..self.masters.len() as u32 {
            let master = Host::Master(MasterIndex(master));
            if !self.kernel.network.is_cut(host, master) {
                self.cut_between(host, master);
            }
        }
    }

    /// Cuts two hosts off from each other.
    pub(crate) fn cut_between(&mut self, one: Host, another: Host) {
        let arrivals = self.kernel.network.cut(one, another, self.kernel.now, &mut self.kernel.rngs.network);
        self.kernel.arrive(arrivals);
        self.listen_to_sessions();
    }

    /// Cuts a master off from everybody but ZooKeeper.
    fn cut_master(&mut self, index: MasterIndex) {
        for host in self.clients() {
            self.cut_between(host, Host::Master(index));
        }
    }

    /// Everybody who talks to masters.
    fn clients(&self) -> Vec<Host> {
        let agents = (0..self.agents.len() as u32).map(|index| Host::Agent(AgentIndex(index)));
        agents.chain((0..self.schedulers.len() as u32).map(|index| Host::Scheduler(SchedulerIndex(index)))).collect()
    }

    /// Joins two hosts again.
    pub(crate) fn heal_between(&mut self, one: Host, another: Host) {
        let arrivals = self.kernel.network.heal(one, another, self.kernel.now, &mut self.kernel.rngs.network);
        self.kernel.arrive(arrivals);
        self.listen_to_sessions();
    }

    /// Ends what cuts a host off from the masters.
    pub fn heal(&mut self, host: Host) {
        for master in 0..self.masters.len() as u32 {
            self.heal_between(host, Host::Master(MasterIndex(master)));
        }
    }

    pub(crate) fn on_fault_over(&mut self, fault: Fault) {
        self.kernel.note(format_args!("OVER {fault:?}"));
        match fault {
            Fault::AgentCut(index) => self.heal(Host::Agent(index)),
            Fault::ManyCut(first, count) => {
                let all = self.agents.len() as u32;
                for offset in 0..count.min(all) {
                    self.heal(Host::Agent(AgentIndex((first.0 + offset) % all)));
                }
            }
            Fault::SchedulerCut(index) => self.heal(Host::Scheduler(index)),
            Fault::SlowDisk => self.slow_disk = false,
            Fault::FailedLaunches(index) => self.agent_mut(index).machine.fails_launches = false,
            Fault::Operated(index) | Fault::Drain(index) => self.give_agent_back(index),
            Fault::ZooKeeperCut(index) => self.heal_between(Host::Master(index), Host::ZooKeeper),
            Fault::MasterCut(index) => {
                self.clients().into_iter().for_each(|host| self.heal_between(host, Host::Master(index)));
            }
            Fault::Restore(framework) => self.restore(framework),
            Fault::RegistryRestore => self.restore_cluster(),
            Fault::EnsembleLost(_) => self.restore_ensemble(),
            _ => {}
        }
    }

    /// The faults are over: everything that is cut off is joined again, and nothing breaks any more.
    pub(crate) fn on_healed(&mut self) {
        self.faults_over = true;
        self.slow_disk = false;
        self.agents.iter_mut().for_each(|agent| agent.machine.fails_launches = false);
        self.restore_ensemble();
        self.healed_at = Some(self.kernel.now);
        self.kernel.note(format_args!("HEALED"));
        self.kernel.network.set_quality(crate::kernel::network::Quality::GOOD);
        for (one, another) in self.kernel.network.cuts() {
            self.heal_between(one, another);
        }
        self.kernel.after(Duration::from_secs(1), Event::RestCheck);
    }
}

impl Fault {
    #[must_use]
    pub fn kind(self) -> FaultKind {
        match self {
            Self::MasterCrash(_) => FaultKind::Master,
            Self::MasterStall(_) => FaultKind::Stall,
            Self::Depose => FaultKind::Depose,
            Self::SessionReplaced(_) => FaultKind::Session,
            Self::ZooKeeperCut(_) | Self::MasterCut(_) => FaultKind::Partition,
            Self::EnsembleLost(_) => FaultKind::Ensemble,
            Self::LogFailure(_) => FaultKind::Log,
            Self::ClockJump(_) => FaultKind::Clock,
            Self::AgentCrash(_) => FaultKind::Agent,
            Self::AgentReboot(_) => FaultKind::Reboot,
            Self::AgentCut(_) => FaultKind::Cut,
            Self::ManyCut(..) => FaultKind::Mass,
            Self::ExecutorCrash(_) => FaultKind::Executor,
            Self::SchedulerCrash(_) | Self::SchedulerCut(_) => FaultKind::Scheduler,
            Self::SchedulerReplaced(_) => FaultKind::Takeover,
            Self::SchedulerLost(_) => FaultKind::Lost,
            Self::SlowDisk => FaultKind::Disk,
            Self::Operated(_) => FaultKind::Operator,
            Self::Failover(_) => FaultKind::Failover,
            Self::Balancer => FaultKind::Balancer,
            Self::Drain(_) => FaultKind::Drain,
            Self::NewAddress(_) => FaultKind::Address,
            Self::Restore(_) => FaultKind::Restore,
            Self::RegistryRestore => FaultKind::RegistryRestore,
            Self::FailedLaunches(_) => FaultKind::Launch,
            Self::Standby(_) => FaultKind::Standby,
            Self::Outage(..) => FaultKind::Outage,
        }
    }
}
