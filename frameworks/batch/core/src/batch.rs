//! The state of the core, and the function that handles each input.

use crate::{
    Body, Input, Job,
    auth::users::Users,
    demands::{DemandName, Demands},
    dependencies::DependencyTracker,
    policy::AgentPartitions,
    scheduler::{
        aging::Aging, end_times::EndTimes, fair_share::Shares, kept_room::Competition, maintenance::Maintenance,
        nodes::Nodes, pacing::OfferPacing, queue::Queue,
    },
    store::{
        budget::Sizes,
        restore::{Check, Restore},
        shared::SharedParts,
    },
    tasks::{attempts::Attempt, successors::ChainProgress},
};
use batch_api::{ElementId, JobId, policy::Policy};
use durable_core::{Effect, Machine, Outbox, StoreUsage};
use imbl::{OrdMap, OrdSet};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, Now, OfferId, SchedulerEvent, TaskId, demand::OfferDetails, problem::Problem,
    scheduling::Refusal, time::Monotonic,
};
use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

/// The interval between searches for ended jobs that can be forgotten.
const FORGET_EVERY: Duration = Duration::from_secs(60);

/// The core holds no offers for this time after a drain starts, because services need them for their replacements.
const HOLD_PAUSE: Duration = Duration::from_secs(10);

/// Turns the stored key of an attempt into the key that its tasks and its owner get.
pub type DeriveKey = Arc<dyn Fn(&str) -> String + Send + Sync>;

#[derive(Clone)]
pub struct Config {
    /// If an agent does not answer for this time, its tasks count as lost, and their jobs run again. The default is
    /// Slurm's.
    pub lost_after: Duration,
    /// How long a job is kept after its end.
    pub keep: Duration,
    /// The limit on the ended jobs that are kept. Their elements count too.
    pub keep_max: usize,
    /// The budget of the store.
    pub store_bytes: u64,
    /// Whether ended jobs move to an archive.
    pub archives: bool,
    pub reconcile_every: Duration,
    /// Generates the random key with which the tasks of one attempt authenticate each other.
    pub key: Arc<dyn Fn() -> String + Send + Sync>,
    /// Derives the key that tasks get from the generated key, which is the one that is stored.
    pub derive_key: DeriveKey,
    /// The address at which jobs reach the framework.
    pub address: String,
    /// Whether jobs may pass a job that waits for resources. Only benchmarks turn this off.
    pub backfill: bool,
    /// Whether ended attempts wait for [`Input::Accounted`] before they are forgotten.
    pub accounting: bool,
    /// Whether the framework has a mail program or a mail server.
    pub sends_mail: bool,
    /// Whether a new leader starts no job before [`Input::Users`].
    pub awaits_users: bool,
}

/// The read model: all stored state, and the reasons why jobs wait. Cloning it is cheap, because its collections are
/// shared.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct View {
    pub jobs: OrdMap<JobId, Arc<Job>>,
    /// For each partition, the job for which resources are reserved, and its latest start in milliseconds since 1970.
    /// That time follows from the time limits of running jobs.
    pub(crate) reserved: OrdMap<String, (JobId, Option<u64>)>,
    /// For each partition, the first job that only waits for resources. This is empty without a policy and without
    /// partitions.
    pub(crate) first_waiting: OrdMap<String, JobId>,
    pub(crate) counts: crate::scheduler::counts::Counts,
    /// The least memory of the offered agents. None until an agent is offered.
    pub(crate) least_memory: Option<crate::scheduler::size::LeastMemory>,
    /// The demands of waiting jobs.
    pub(crate) demands: Arc<Vec<DemandName>>,
    /// The time by which the master plans to have room for each of those demands.
    pub(crate) starts: Arc<BTreeMap<String, proto_types::time::Wall>>,
    /// The problem to show while the master refuses the framework's reserved periods for lack of a permission.
    pub refused_periods: Option<Arc<Problem>>,
    /// Whether demands depend on [`Input::Agents`] now.
    pub needs_agents: bool,
    pub framework: Option<FrameworkId>,
    pub subscribed: bool,
    /// Whether a restore keeps jobs from starting.
    pub restore: Restore,
    pub policy: Arc<Policy>,
    /// How often a policy has been applied.
    pub policy_version: u64,
    /// The partitions that agents name with their attribute.
    pub agent_partitions: Arc<AgentPartitions>,
    /// Whether `agent_partitions` is known, even if it is empty.
    pub knows_agent_partitions: bool,
    /// The jobs that have not ended.
    pub(crate) unended: OrdSet<JobId>,
    /// The unended jobs that still lack the values of their secrets.
    pub(crate) without_secrets: OrdSet<JobId>,
    /// The usage of each user, for fair shares.
    pub(crate) shares: Shares,
    /// The end of the last period of other work that `shares` includes, in milliseconds since 1970.
    pub other_work_billed_ms: u64,
    pub(crate) coverage: Arc<crate::accounting::Coverage>,
    pub(crate) users: Users,
    pub(crate) sends_mail: bool,
    pub(crate) maintenance: Maintenance,
    /// The agents that are out of service, by hostname.
    pub(crate) outages: OrdMap<String, crate::node_states::Outage>,
    /// The hostname and the conditions of each agent whose last offer had conditions.
    pub(crate) conditions: OrdMap<AgentId, (String, Vec<proto_types::AgentCondition>)>,
    pub(crate) start_failures: Vec<crate::node_states::unfit::StartFailure>,
    /// The records that the accounting database has not confirmed.
    pub(crate) backlog: crate::accounting::Backlog,
    pub(crate) step_files: OrdMap<crate::accounting::RecordKey, crate::slurm::StepFile>,
    /// The jobs with tasks whose state has been unknown for too long.
    pub(crate) unknown_tasks: OrdMap<JobId, crate::status::problems::UnknownTasks>,
    pub(crate) statistics: batch_api::Statistics,
    /// The space that unended jobs take in the store.
    pub store_usage: StoreUsage,
    /// The number of scripts and environments that are stored apart from their jobs. Release 0.4 cannot read them.
    pub shared_parts: usize,
    pub(crate) to_archive: Arc<[JobId]>,
}

/// The whole state of the framework. It takes an input and the time, and returns effects.
#[derive(Debug)]
pub struct Batch {
    pub(crate) config: Config,
    pub(crate) view: View,
    /// The highest job number that has been used or skipped.
    pub(crate) last_job_id: JobId,
    /// The jobs by the ids of their submissions.
    pub(crate) submissions: BTreeMap<String, JobId>,
    pub(crate) sizes: Sizes,
    pub(crate) shared: SharedParts,
    pub(crate) queue: Queue,
    pub(crate) charges: crate::scheduler::charges::Charges,
    pub(crate) dependencies: DependencyTracker,
    /// The attempts that are being launched or are running.
    pub(crate) attempts: BTreeMap<ElementId, Attempt>,
    /// The chains of successors that this leader has launched, by their first tasks.
    pub(crate) chains: BTreeMap<TaskId, ChainProgress>,
    pub(crate) nodes: Nodes,
    /// The details of the next offers, which the master sends just before them.
    pub(crate) offer_details: BTreeMap<OfferId, OfferDetails>,
    pub(crate) demands: Demands,
    pub(crate) competition: Competition,
    pub(crate) aging: Aging,
    /// The agents that run a task of this framework, and those that were offered recently.
    pub(crate) known_agents: BTreeMap<AgentId, Arc<AgentInfo>>,
    /// Agents that are no longer offered, but that a retry with more memory may use. Each has the time when it was last
    /// known, in milliseconds since 1970.
    pub(crate) idle_agents: BTreeMap<AgentId, (u64, Arc<AgentInfo>)>,
    /// The hostnames that the master has sent since the last tick, by the agent's id.
    pub(crate) hostnames: BTreeMap<String, String>,
    pub(crate) end_times: EndTimes,
    pub(crate) preemptions: crate::scheduler::preemption::Preemptions,
    /// When the latest retry in each array was recorded, in milliseconds since 1970.
    pub(crate) retries_recorded: BTreeMap<JobId, u64>,
    pub(crate) time_warnings: crate::mail::TimeWarnings,
    pub(crate) spool: crate::mail::spool::Spool,
    pub(crate) last_mail_number: u64,
    pub(crate) restore_check: Check,
    pub(crate) outbox: Outbox<Body>,
    /// The time of the input that is being handled.
    pub(crate) now: Now,
    /// Whether the master was last told that offers are wanted. None if it has not been told yet.
    pub(crate) wants_offers: Option<bool>,
    /// Whether something has changed that may let a job start on declined resources.
    pub(crate) needs_revive: bool,
    /// Whether offers were declined since the last revive.
    pub(crate) has_declined_offers: bool,
    /// Whether the master is too old for demands, so that the core must hold offers to collect resources.
    pub(crate) holds_offers: bool,
    /// No offers are held for a waiting job before this time.
    pub(crate) hold_offers_from: Monotonic,
    pacing: OfferPacing,
    pub(crate) last_reconcile: Monotonic,
    last_forget: Monotonic,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            lost_after: Duration::from_secs(300),
            keep: Duration::from_secs(7 * 86_400),
            keep_max: 200_000,
            store_bytes: u64::MAX,
            archives: false,
            reconcile_every: Duration::from_secs(600),
            key: Arc::new(String::new),
            derive_key: Arc::new(str::to_owned),
            address: String::new(),
            sends_mail: false,
            awaits_users: false,
            backfill: true,
            accounting: false,
        }
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config").field("lost_after", &self.lost_after).field("keep", &self.keep).finish_non_exhaustive()
    }
}

impl View {
    /// The jobs that have not ended, the oldest first.
    pub fn unended(&self) -> impl Iterator<Item = &Job> {
        self.unended.iter().filter_map(|id| self.jobs.get(id).map(Arc::as_ref))
    }

    /// Gives write access to a job. Readers keep their earlier copy.
    pub(crate) fn job_mut(&mut self, id: JobId) -> Option<&mut Job> {
        self.jobs.get_mut(&id).map(Arc::make_mut)
    }
}

impl Machine for Batch {
    type Input = Input;
    type Action = Body;
    type View = View;

    const TICK: Input = Input::Tick;

    fn input_for(event: SchedulerEvent) -> Option<Input> {
        let is_ignored = matches!(event, SchedulerEvent::Message { .. } | SchedulerEvent::Failure { .. });
        (!is_ignored).then_some(Input::Scheduler(event))
    }

    fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect<Body>>) {
        self.now = now;
        let is_tick = matches!(input, Input::Tick);
        let is_due =
            self.pacing.is_due(now.monotonic, &input) || (is_tick && !self.holds_offers && self.nodes.has_offers());
        self.demands.is_changed |= !is_tick || is_due;
        match input {
            Input::Command { request, command } => {
                let answer = self.command(command);
                self.state_changed_periods();
                self.outbox.push(Body::Reply(request, answer));
            }
            Input::Scheduler(event) => self.on_scheduler_event(event),
            Input::RestoreCheck(check) => self.on_restore_check(check),
            Input::Accounted(keys) => self.on_accounted(&keys),
            Input::Archived(jobs) => self.on_archived(&jobs),
            Input::StepFile(key, steps) => self.on_step_file(key, steps),
            Input::AgentPartitions(partitions) => self.set_agent_partitions(partitions),
            Input::Secrets { job, values } => self.on_secrets(job, values),
            Input::Agents(agents) => self.on_agents_listed(agents),
            Input::Starts(starts) => self.view.starts = Arc::new(starts),
            Input::Users(states) => self.on_users(states),
            Input::OtherWork(work) => self.on_other_work(work),
            Input::OtherUsage(periods) => self.on_other_usage(&periods),
            Input::Mailed(result) => self.on_mailed(result),
            Input::Tick => self.on_tick(),
        }
        self.propagate_changes();
        if is_due {
            self.begin_jobs();
            self.propagate_changes();
        }
        if is_tick {
            self.state_demands_on_tick();
        }
        if is_tick && self.pacing.ticked == now.monotonic {
            self.choose_for_archive();
        }
        self.revive_or_suppress();
        self.view.needs_agents = self.needs_agents();
        self.send_next_mail();
        self.store_restore();
        self.outbox.flush(effects);
    }

    fn view(&self) -> View {
        self.view.clone()
    }
}

impl Batch {
    fn on_scheduler_event(&mut self, event: SchedulerEvent) {
        match event {
            SchedulerEvent::Subscribed { framework, resumed } => self.on_subscribed(framework, resumed),
            SchedulerEvent::Disconnected { .. } => {
                // The next master may be of another release.
                self.view.subscribed = false;
                self.holds_offers = false;
                self.view.refused_periods = None;
            }
            SchedulerEvent::DemandsUnsupported => self.holds_offers = true,
            SchedulerEvent::Refused { call: "SetDemands", refusal: Refusal::Unauthorized(why) } => {
                self.on_periods_refused(&why);
            }
            SchedulerEvent::OfferDetails(offers) => {
                self.offer_details = offers.into_iter().map(|details| (details.offer.clone(), details)).collect();
            }
            SchedulerEvent::Offers(offers) => self.on_offers(&offers),
            SchedulerEvent::Rescinded(offers) => {
                let others = self.nodes.rescind(&offers);
                if !others.is_empty() {
                    self.outbox.push(Body::Decline(others, Duration::ZERO));
                }
            }
            SchedulerEvent::Update(status) => {
                self.note_node_failure(&status);
                self.on_update(status);
            }
            SchedulerEvent::Rejected { task, rejection } => self.on_rejected(&task, &rejection),
            SchedulerEvent::AgentNotices(notices) => {
                self.note_hostnames(&notices);
                if notices.notices.iter().any(|notice| notice.drain.is_some()) {
                    self.hold_offers_from = self.now.monotonic + HOLD_PAUSE;
                }
                // Refused offers may suit a waiting job now, or the reservation has to move.
                if self.view.maintenance.note(notices) {
                    self.needs_revive = true;
                    self.demands.invalidate();
                }
            }
            SchedulerEvent::Standby(_)
            | SchedulerEvent::StoredState(_)
            | SchedulerEvent::Reconciled
            | SchedulerEvent::Message { .. }
            | SchedulerEvent::Failure { .. }
            | SchedulerEvent::Refused { .. }
            | SchedulerEvent::Release(_) => {}
        }
    }

    #[must_use]
    pub fn new(config: Config, now: Now) -> Self {
        Self {
            view: View {
                sends_mail: config.sends_mail,
                users: Users::new(config.awaits_users),
                store_usage: StoreUsage::new(config.store_bytes),
                ..View::default()
            },
            sizes: Sizes::new(config.store_bytes),
            shared: SharedParts::default(),
            config,
            last_job_id: JobId(0),
            queue: Queue::default(),
            charges: Default::default(),
            dependencies: DependencyTracker::default(),
            attempts: BTreeMap::new(),
            chains: BTreeMap::new(),
            nodes: Nodes::default(),
            offer_details: BTreeMap::new(),
            demands: Demands::default(),
            competition: Competition::default(),
            aging: Aging::default(),
            known_agents: BTreeMap::new(),
            idle_agents: BTreeMap::new(),
            hostnames: BTreeMap::new(),
            end_times: EndTimes::default(),
            preemptions: crate::scheduler::preemption::Preemptions::default(),
            retries_recorded: BTreeMap::new(),
            time_warnings: crate::mail::TimeWarnings::default(),
            spool: crate::mail::spool::Spool::default(),
            last_mail_number: 0,
            restore_check: Check::default(),
            submissions: BTreeMap::new(),
            outbox: Outbox::default(),
            now,
            wants_offers: None,
            needs_revive: false,
            has_declined_offers: false,
            holds_offers: false,
            hold_offers_from: Monotonic::default(),
            pacing: OfferPacing::default(),
            last_reconcile: now.monotonic,
            last_forget: now.monotonic,
        }
    }

    fn on_tick(&mut self) {
        self.end_times.expire(self.now.monotonic);
        // Timers wait for the restore check, because a schedule could otherwise reuse job numbers that were given out
        // after the backup.
        if !self.view.restore.is_checking() {
            for element in self.queue.due(self.now.wall.0) {
                self.on_timer(element);
            }
        }
        self.follow_hostnames();
        self.give_up_lost();
        self.follow_outages();
        self.forget_start_failures();
        self.notify_time_limits();
        self.find_unknown_tasks();
        self.kill_again();
        self.store_starts();
        self.note_first_waiting();
        self.age_jobs();
        self.preempt_on_tick();
        if self.now.monotonic >= self.last_forget + FORGET_EVERY {
            self.last_forget = self.now.monotonic;
            self.forget_old();
        }
        if self.view.subscribed && self.now.monotonic >= self.last_reconcile + self.config.reconcile_every {
            self.reconcile();
        }
    }

    /// Revives offers when jobs begin to wait, and suppresses them when the queue is empty. It also revives them if
    /// declined resources may suit a job now.
    fn revive_or_suppress(&mut self) {
        if !self.view.subscribed {
            return;
        }
        let has_waiting_jobs = !self.queue.is_empty();
        if has_waiting_jobs && (self.wants_offers != Some(true) || (self.needs_revive && self.has_declined_offers)) {
            self.outbox.push(Body::Revive);
            self.has_declined_offers = false;
        } else if !has_waiting_jobs && self.wants_offers != Some(false) {
            self.outbox.push(Body::Suppress);
        }
        self.wants_offers = Some(has_waiting_jobs);
        self.needs_revive = false;
    }
}
