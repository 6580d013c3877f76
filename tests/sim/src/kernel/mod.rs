//! The simulation kernel: the clock, random numbers, the event queue, the network and the record.

pub mod disk;
pub mod hosts;
pub mod interference;
pub mod network;
pub mod outbox;
pub mod queue;
pub mod rng;
pub mod time;

use crate::{
    agents::executors::{ExecutorEvent, ProcessId},
    durable::TermEvent,
    faults::Fault,
    record::Record,
    zookeeper::{SessionNumber, Turn},
};
use framework_core::CallId;
use hosts::{AgentIndex, FrameworkIndex, Host, Life, MasterIndex, SchedulerIndex};
use interference::{Interference, MessageFault};
use network::{Arrival, CallPacket, CallResult, NetId, Network, Packet, Quality, Side};
use proto_types::{Epoch, TaskKey, VolumeId};
use queue::Queue;
use rng::Rngs;
use std::{fmt, time::Duration};
use time::Time;

#[derive(Debug)]
pub enum Event {
    /// Something arrives at an end of a connection; none: the end learns that it is broken.
    Arrives {
        connection: NetId,
        side: Side,
        packet: Option<Packet>,
    },
    /// A call arrives at a master.
    CallArrives {
        master: MasterIndex,
        caller: Caller,
        packet: Box<CallPacket>,
    },
    /// A call ends for its caller.
    CallEnds {
        caller: Caller,
        result: Box<CallResult>,
    },
    MasterTicks(MasterIndex, Life),
    /// A master allocates.
    MasterAllocates(MasterIndex, Life, Epoch),
    /// A write of a master's log is done.
    LogFlushed(MasterIndex, Epoch),
    /// A master goes on after a stall.
    MasterWakes(MasterIndex, Life),
    MasterStarts(MasterIndex, Life),
    /// The only master begins to read the log in its directory.
    MasterReads(MasterIndex, Life),
    /// It has read the log.
    MasterLeads(MasterIndex, Life, Epoch),
    /// A standby begins to stand for election.
    CampaignBegins(MasterIndex, Life),
    CampaignTicks(MasterIndex, Life, u64),
    /// A candidate's client connects again.
    CampaignConnects(MasterIndex, Life, u64),
    /// A request's turn has come in ZooKeeper.
    ZooKeeperServes {
        connection: NetId,
        session: Option<SessionNumber>,
        turn: Box<Turn>,
    },
    /// A session is over, if nothing was heard of its client since then.
    SessionExpires(SessionNumber, Time),
    /// Somebody who follows who leads connects to ZooKeeper.
    FollowerConnects(Host, Life),
    /// Time passes for somebody who follows who leads.
    FollowerTicks(Host, Life),
    AgentTicks(AgentIndex, Life),
    /// A write of an agent's journal is done.
    JournalFlushed(AgentIndex, Life),
    /// A part of an agent's journal outlives the machine.
    JournalSynced(AgentIndex, Life),
    /// An agent looks for the leader and opens a link.
    AgentConnects(AgentIndex, Life),
    AgentStarts(AgentIndex, Life),
    Executor(AgentIndex, ProcessId, ExecutorEvent),
    /// An agent has removed the data of a volume.
    VolumeWiped(AgentIndex, Life, VolumeId),
    /// A task's process ends by itself.
    TaskEnds(AgentIndex, TaskKey, u64),
    Job(AgentIndex, TaskKey, crate::agents::executors::jobs::JobEvent),
    /// A deadline of a scheduler's session.
    SchedulerTicks(SchedulerIndex, Life),
    /// A scheduler has thought about what it wants.
    SchedulerActs(SchedulerIndex, Life),
    SchedulerStarts(SchedulerIndex, Life),
    /// A scheduler goes on after a stall.
    SchedulerWakes(SchedulerIndex, Life),
    /// The supervisor of a named framework looks at its schedulers.
    SupervisorActs(FrameworkIndex),
    /// A framework gets another scheduler.
    SchedulerTakesOver(FrameworkIndex),
    /// Something happens to a scheduler with stored state.
    Term(SchedulerIndex, Life, TermEvent),
    /// A user sends a request to marathon-lite.
    AppUserActs,
    /// The user of a stack sends a request to marathon-lite.
    ReleaseUserActs,
    /// A user sends a request to the batch framework.
    JobUserActs,
    /// A user sends a request to the Docker front.
    ContainerUserActs,
    /// Time passes for HAProxy and haproxy-gen.
    BalancerTicks,
    /// The operator changes something.
    OperatorActs,
    Fault(Fault),
    /// A fault of some length is over.
    FaultOver(Fault),
    /// No faults from now on.
    Healed,
    /// Whether the world has come to rest is looked at.
    RestCheck,
}

/// Who waits for a call's end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Caller {
    pub scheduler: SchedulerIndex,
    /// Which start of it.
    pub life: Life,
    /// Its number of the call; none: nobody waits.
    pub call: Option<CallId>,
}

/// What everything stands on.
#[derive(Debug)]
pub struct Kernel {
    pub now: Time,
    /// How many events there were, the present one included.
    pub event: u64,
    pub queue: Queue<Event>,
    pub rngs: Rngs,
    pub network: Network,
    pub record: Record,
    pub interferences: Vec<Interference>,
}

impl Kernel {
    /// The start of a simulation.
    #[must_use]
    pub fn new(seed: u64, quality: Quality, record: Record) -> Self {
        Self {
            now: Time::default(),
            event: 0,
            queue: Queue::default(),
            rngs: Rngs::new(seed),
            network: Network::new(quality),
            record,
            interferences: Vec::new(),
        }
    }

    /// Plans something for later.
    pub fn after(&mut self, delay: Duration, event: Event) {
        self.queue.plan(self.now + delay, event);
    }

    /// Writes a line into the record.
    pub fn note(&mut self, what: fmt::Arguments<'_>) {
        self.record.note(self.now, self.event, what);
    }

    /// Sends something from one end of a connection.
    pub fn send(&mut self, connection: NetId, from: Side, packet: Packet) {
        let to = if self.interferences.is_empty() { None } else { self.network.holder(connection, from.other()) };
        let arrivals = match to.and_then(|(to, _)| self.message_fault(to, interference::packet(&packet))) {
            Some(MessageFault::Lose) => self.network.break_connection(connection, self.now, &mut self.rngs.network),
            Some(MessageFault::Double) => {
                let first = packet.clone();
                let mut both = self.network.send(connection, from, first, self.now, &mut self.rngs.network);
                both.extend(self.network.send(connection, from, packet, self.now, &mut self.rngs.network));
                both
            }
            Some(MessageFault::Delay(delay)) => {
                self.network.send(connection, from, packet, self.now + delay, &mut self.rngs.network)
            }
            None => self.network.send(connection, from, packet, self.now, &mut self.rngs.network),
        };
        self.arrive(arrivals);
    }

    /// What is done to a message of this name to this host, if it is singled out.
    pub(crate) fn message_fault(&mut self, to: Host, message: &str) -> Option<MessageFault> {
        let singled = |other: &Interference| other.to == to && other.message == message;
        let position = self.interferences.iter().position(singled)?;
        let message_fault = self.interferences[position].message_fault;
        self.interferences[position].times -= 1;
        if self.interferences[position].times == 0 {
            self.interferences.remove(position);
        }
        self.note(format_args!("FAULT {message} to {to}: {message_fault}"));
        Some(message_fault)
    }

    /// Ends a connection from one side, after everything sent before.
    pub fn close(&mut self, connection: NetId, side: Side) {
        self.send(connection, side, Packet::End);
        self.network.close_end(connection, side);
    }

    /// Plans what the network will deliver.
    pub fn arrive(&mut self, arrivals: Vec<Arrival>) {
        for Arrival { at, connection, side, packet } in arrivals {
            self.queue.plan(at, Event::Arrives { connection, side, packet });
        }
    }

    /// A process is gone from the network.
    pub fn abandon(&mut self, host: Host, machine_lives: bool) {
        let arrivals = self.network.abandon(host, machine_lives, self.now, &mut self.rngs.network);
        self.arrive(arrivals);
    }
}
