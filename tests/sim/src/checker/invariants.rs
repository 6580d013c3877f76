//! The list of all invariants, with their names.

use std::fmt;

macro_rules! invariants {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// Something that must hold. Its name is the sentence.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Invariant {
            $($(#[$doc])* $variant,)*
        }

        impl Invariant {
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

invariants! {
    /// What runs on a machine fits into it, by the evidence of what runs.
    NoResourceIsGivenToTwoTasks = "no_resource_is_given_to_two_tasks_at_once",
    /// No task id is started a second time, anywhere.
    NoTaskRunsTwice = "no_task_runs_twice",
    /// Only what a master accepted is started.
    OnlyAcceptedTasksRun = "only_accepted_tasks_run",
    /// An offer is used by one accept.
    NoOfferIsUsedTwice = "no_offer_is_used_twice",
    /// An offer ends with the epoch that made it.
    NoOfferOfAnOldEpochIsHonoured = "no_offer_of_an_old_epoch_is_honoured",
    /// An offer ends when its time is over.
    NoExpiredOfferIsHonoured = "no_expired_offer_is_honoured",
    /// An offer that was rescinded or declined is of no use.
    NoOfferIsHonouredThatIsGone = "no_offer_is_honoured_that_is_gone",
    /// After a decline was answered, what was declined is not outstanding.
    ADeclinedOfferIsNoMore = "a_declined_offer_is_no_more",
    /// A scheduler hears of every offer that ends.
    ASchedulerHoldsNoOfferThatIsGone = "a_scheduler_holds_no_offer_that_is_gone",
    /// Once healed, every outstanding offer is held by its scheduler.
    NoOfferIsHeldByNobody = "no_offer_is_outstanding_that_nobody_holds",
    /// A retry of an accept is answered like the first.
    ARetriedAcceptGetsItsFirstAnswer = "a_retried_accept_gets_its_first_answer",
    /// Of an accept of all or nothing, all is done or nothing.
    AGangIsLaunchedWholeOrNotAtAll = "a_gang_is_launched_whole_or_not_at_all",
    /// What an agent has once obeyed is the least that it obeys.
    NoAgentActsOnALowerEpoch = "no_agent_acts_on_a_lower_epoch_after_a_higher",
    /// A task that is over stays so.
    TerminalStatesAreFinal = "terminal_states_are_final",
    /// A scheduler sees the updates of a task in the order in which they were made.
    UpdatesArriveInOrder = "updates_of_a_task_arrive_in_order",
    /// What is reported over does not run.
    ATaskReportedOverDoesNotRun = "a_task_reported_over_does_not_run",
    /// What is reported finished has finished, and what is reported dropped never ran.
    ReportsTellWhatHappened = "reports_tell_what_happened",
    /// The end that an agent has journalled is the end that its scheduler sees.
    TheEndThatWasMadeIsTold = "the_end_that_was_made_is_told",
    /// A master says that it does not know a task only if the task does not run.
    NoRunningTaskIsUnknown = "no_running_task_is_unknown",
    /// What the master answers and says was stored before.
    NothingIsAnsweredBeforeItIsStored = "nothing_is_answered_before_it_is_stored",
    /// What the agent says and does was journalled before.
    NothingIsDoneBeforeItIsJournalled = "nothing_is_done_before_it_is_journalled",
    /// A framework that nobody removed is known.
    AFrameworkThatWasNotRemovedLives = "a_framework_that_was_not_removed_lives",
    /// The id of a removed framework is dead.
    ARemovedFrameworkStaysDead = "a_removed_framework_stays_dead",
    /// What a removed framework had ends.
    ARemovedFrameworksTasksEnd = "a_removed_frameworks_tasks_end",
    /// A scheduler of a lower incarnation is refused.
    ASupersededSchedulerIsRefused = "a_superseded_scheduler_is_refused",
    /// Nobody is offered or launches beyond a limit.
    LimitsAreKept = "limits_are_kept",
    /// Many agents that vanish at once are not marked at once.
    AgentsAreNotRemovedInMasses = "agents_are_not_removed_in_masses",
    /// Who is drained, deactivated or in maintenance is not offered.
    NoAgentOutOfUseIsOffered = "no_agent_out_of_use_is_offered",
    /// Nothing runs on an agent when it is said to be drained.
    ADrainedAgentRunsNothing = "a_drained_agent_runs_nothing",
    /// An agent that an operator gave up is never admitted or offered again.
    AnAgentThatIsGoneStaysGone = "an_agent_that_is_gone_stays_gone",
    /// The data of a volume is removed only once it is stored that the volume is no more.
    AReservedVolumeKeepsItsData = "a_reserved_volume_keeps_its_data",
    /// The master's own books agree.
    TheMastersBooksAgree = "the_masters_books_agree",
    /// The agent's own books agree.
    TheAgentsBooksAgree = "the_agents_books_agree",
    /// A registry that is rebuilt from its own snapshot is the same.
    ASnapshotRebuildsTheRegistry = "a_snapshot_rebuilds_the_registry",
    /// What a leader took for stored is what the next one reads.
    NoAcknowledgedChangeIsLost = "no_acknowledged_change_is_lost",
    /// An epoch has one leader.
    NoEpochHasTwoLeaders = "no_epoch_has_two_leaders",
    /// Once an epoch has begun, no leader of a lower one writes.
    ADeposedLeaderWritesNothing = "a_deposed_leader_writes_nothing",
    /// An entry of the log stays as it was written.
    NoEntryIsWrittenOver = "no_entry_of_the_log_is_written_over",
    /// A change is in the log once, and changes are there in the order in which they were made.
    EachChangeIsWrittenOnce = "each_change_is_written_once",
    /// Only what a snapshot replaces is removed from the log, and never the first entry of the newest epoch.
    CompactionKeepsWhatReadersNeed = "compaction_keeps_what_readers_need",
    /// Whatever happened, a candidate can read the log.
    TheLogCanBeRead = "the_log_can_always_be_read",
    /// No master leads another cluster than before.
    AClusterKeepsItsId = "a_cluster_keeps_its_id",
    /// A leader that ZooKeeper does not hear ends its term before its session ends.
    ALeaderThatIsCutOffStepsDown = "a_leader_that_is_cut_off_steps_down",
    /// A new leader of marathon-lite or the batch framework can read what earlier ones stored.
    StoredStateCanBeRead = "stored_state_can_always_be_read",
    /// marathon-lite and the batch framework ask for each task id only once.
    TaskIdsNeverRepeat = "task_ids_never_repeat",
    /// An acknowledged change of an app or pod survives every failover.
    NoAcknowledgedAppIsLost = "no_acknowledged_app_is_lost",
    /// marathon-lite stops a healthy instance only if enough healthy ones remain, or if it is offered no room.
    MinimumHealthCapacityIsKept = "minimum_health_capacity_is_kept",
    /// marathon-lite never gives up a volume that a task has used, unless somebody asks for that.
    AnAppKeepsItsData = "an_app_keeps_its_data",
    /// An older release starts on a volume after a newer one only if a user has asked to go back.
    NoOlderProgramStartsOnNewerData = "no_older_program_starts_on_newer_data",
    /// A restore does not stop a working instance with volumes, unless the backup wants fewer or other instances.
    ARestoreStopsNoInstanceWithVolumes = "a_restore_stops_no_instance_with_volumes",
    /// The Docker front never starts a container that its owner has stopped.
    AStoppedContainerStaysStopped = "a_stopped_container_stays_stopped",
    /// No two containers of the Docker front have the same name, and neither have two at the engines once healed.
    ContainerNamesAreUnique = "container_names_are_unique",
    /// The Docker front only says that a name has no container if that is true. `docker rm -f` takes that for a success.
    NoExistingContainerIsMissing = "no_existing_container_is_missing",
    /// A release is only launched after its migration has really succeeded.
    NoMigrationIsSkipped = "no_migration_is_skipped",
    /// A migration that is older than the last successful one only runs if a user restarts it.
    NoMigrationGoesBackwards = "no_migration_goes_backwards",
    /// In a drain without a deadline that lets jobs finish, only marathon-lite and the batch framework stop their tasks.
    DrainsLeaveTasksToTheirFrameworks = "drains_leave_tasks_to_their_frameworks",
    /// An acknowledged job survives every failover.
    NoAcknowledgedJobIsLost = "no_acknowledged_job_is_lost",
    /// No two jobs get the same number.
    JobNumbersNeverRepeat = "job_numbers_never_repeat",
    /// Every element of a job runs exactly once, unless it is lost, retried, requeued or cancelled.
    EveryElementRunsOnce = "every_element_runs_once",
    /// A script that has succeeded in time is COMPLETED and billed until its end, unless it had lost a machine.
    AJobKeepsItsTrueResult = "a_job_keeps_its_true_result",
    /// A job starts no element while it is held, or before the job that it follows with `afterok` has succeeded.
    NoJobStartsTooEarly = "no_job_starts_too_early",
    /// After a restore, no job starts until an operator releases the queue.
    TheQueueWaitsAfterARestore = "the_queue_waits_after_a_restore",
    /// The batch framework takes no failover for a restore.
    OnlyARestoreHoldsTheQueue = "only_a_restore_holds_the_queue",
    /// The jobs stay within the limits of every user, account, partition and QOS, and within the licences.
    NoLimitOfThePolicyIsExceeded = "no_limit_of_the_policy_is_exceeded",
    /// Only a limited number of later jobs without a higher priority start before a waiting job.
    NoJobStarves = "no_job_starves",
    /// No other framework takes the room of an instance that has exited, and its replacement starts soon.
    AReplacementGetsItsPlace = "a_replacement_gets_its_place",
    /// A task is only stopped for a demand. No other framework takes its room, and the demand starts soon.
    AVictimsRoomReachesTheDemand = "a_victims_room_reaches_the_demand",
    /// A feasible demand within its framework's share starts within three task lengths. So do an old scheduler's tasks.
    NoDemandWithinItsShareStarves = "no_demand_within_its_share_starves",
    /// The master soon frees kept room that its framework does not demand or does not use.
    NoRoomIsKeptForNothing = "no_room_is_kept_for_nothing",
    /// haproxy-gen can read marathon-lite's events and answers, and HAProxy accepts its commands.
    HaproxyGenUnderstandsItsPeers = "haproxy_gen_understands_its_peers",
    /// An instance gets traffic only after it has passed a health check.
    OnlyHealthyInstancesGetTraffic = "only_healthy_instances_get_traffic",
    /// haproxy-gen lets a healthy instance stop only when its server is out of use and has no sessions.
    NoInstanceIsReleasedInUse = "no_instance_is_released_in_use",
    /// HAProxy serves an app at the same port until the app is deleted.
    AnAppKeepsItsPort = "an_app_keeps_its_port",
    /// Once a master has made another scheduler of a named framework active, no call of the earlier one takes effect.
    OneSchedulerActsAtATime = "one_scheduler_acts_at_a_time",
    /// A new active scheduler reads the state after a whole batch, with every write that was answered.
    NoAcknowledgedWriteIsLost = "no_acknowledged_write_is_lost",
    /// A task of a named framework is launched only after the write of its batch is stored.
    NoTaskIsLaunchedThatTheStateLacks = "no_task_is_launched_that_the_state_lacks",
    /// The end of such a task is acknowledged only after the write of its batch is stored.
    NoEndIsAcknowledgedThatTheStateLacks = "no_end_is_acknowledged_that_the_state_lacks",
    /// A scheduler is told that it is reconciled only after it has heard of every task that it has asked about.
    ReconciledFollowsAllAnswers = "reconciled_follows_all_answers",
    /// Once healed, a named framework has one active scheduler, which is reconciled and has done all work.
    EveryNamedFrameworkDoesItsWork = "every_named_framework_does_its_work_once_healed",
    /// Once healed, all deployments end, and exactly the wanted instances of each app's current version run.
    EveryAppHasItsInstances = "every_app_has_its_instances_once_healed",
    /// Once healed, a correct file makes a stack run, whatever was released and rolled back before.
    ACorrectFileRepairsTheStack = "a_correct_file_repairs_the_stack_once_healed",
    /// Once healed, HAProxy's servers are exactly the healthy instances, at their current addresses.
    HaproxyServesTheHealthyInstances = "haproxy_serves_the_healthy_instances_once_healed",
    /// Once healed, the Docker front lists the containers of the engines, and those that run have claims.
    TheFrontKnowsEveryContainer = "the_front_knows_every_container_once_healed",
    /// Once healed, a container with a restart policy runs, unless its owner has stopped it.
    EveryRestartPolicyIsObeyed = "every_restart_policy_is_obeyed_once_healed",
    /// Once healed, every job ends.
    EveryJobEnds = "every_job_ends_once_healed",
    /// Once healed, every completed script has its steps.
    EveryStepIsRecorded = "every_step_is_recorded_once_healed",
    /// Once healed, somebody leads.
    SomebodyLeads = "somebody_leads_once_healed",
    /// Once healed, every agent that lives is connected.
    EveryLivingAgentIsConnected = "every_living_agent_is_connected_once_healed",
    /// Once healed, every scheduler that lives is subscribed.
    EveryLivingSchedulerIsSubscribed = "every_living_scheduler_is_subscribed_once_healed",
    /// Once healed, every update is acknowledged.
    EveryUpdateIsAcknowledged = "every_update_is_acknowledged_once_healed",
    /// Once healed, every task that was accepted has ended, and its scheduler knows, or runs.
    EveryAcceptedTaskEndsOrRuns = "every_accepted_task_ends_or_runs",
    /// Once healed, what was to be killed does not run.
    AKilledTaskEnds = "a_killed_task_ends",
    /// Once healed, what runs is known, and nothing else uses resources.
    TheMasterKnowsWhatRuns = "the_master_knows_what_runs",
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// An invariant that did not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: Invariant,
    /// Of what, with numbers.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn names_are_sentences_of_their_own() {
        let names: BTreeSet<&str> = Invariant::ALL.iter().map(|invariant| invariant.name()).collect();
        assert_eq!(names.len(), Invariant::ALL.len());
        assert!(names.iter().all(|name| name.split('_').count() >= 3), "{names:?}");
    }
}
