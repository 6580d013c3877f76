//! The sabotage switches, and the invariants that must notice each of them.

use crate::checker::invariants::Invariant;
use std::{fmt, str::FromStr};

macro_rules! switches {
    ($($(#[$doc:meta])* $variant:ident = $name:literal found by $($invariant:ident)|+,)*) => {
        /// A rule that is broken.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Switch {
            $($(#[$doc])* $variant,)*
        }

        impl Switch {
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// The invariants that it breaks: one of them has to be named.
            #[must_use]
            pub const fn breaks(self) -> &'static [Invariant] {
                match self {
                    $(Self::$variant => &[$(Invariant::$invariant,)+],)*
                }
            }
        }
    };
}

switches! {
    /// A master answers before its write is stored.
    AcknowledgeBeforePersist = "acknowledge-before-persist" found by NothingIsAnsweredBeforeItIsStored,
    /// Agents obey masters of lower epochs than they have seen.
    LowerEpochAccepted = "lower-epoch-accepted" found by NoAgentActsOnALowerEpoch,
    /// An offer that was used is honoured again.
    OfferUsedTwice = "offer-used-twice" found by NoOfferIsUsedTwice,
    /// A scheduler is not told that an offer is taken back.
    RescindLost = "rescind-lost" found by ASchedulerHoldsNoOfferThatIsGone,
    /// A launch is not journalled.
    LaunchRecordForgotten = "launch-record-forgotten" found by NothingIsDoneBeforeItIsJournalled,
    /// A launch that was journalled is not read again after a restart, nor is what was reported since.
    LaunchRecordLost = "launch-record-lost" found by ATaskReportedOverDoesNotRun | NothingIsDoneBeforeItIsJournalled,
    /// Neither master nor agent checks what a launch uses.
    LaunchUnchecked = "launch-unchecked" found by NoResourceIsGivenToTwoTasks,
    /// An agent starts successors without waiting for the tasks before them.
    SuccessorStartsEarly = "successor-starts-early" found by NoResourceIsGivenToTwoTasks,
    /// The end of a task is sent once and not again.
    EndNotSentAgain = "end-not-sent-again" found by EveryAcceptedTaskEndsOrRuns | EveryUpdateIsAcknowledged,
    /// An acknowledgement covers one update more than was seen.
    AcknowledgementSkipsOne = "acknowledgement-skips-one" found by TheEndThatWasMadeIsTold | EveryAcceptedTaskEndsOrRuns,
    /// A registered framework is not read again after a restart.
    RegistryChangeForgotten = "registry-change-forgotten" found by AFrameworkThatWasNotRemovedLives,
    /// Agents are not told that a framework is removed.
    RemovedFrameworkLivesOn = "removed-framework-lives-on" found by ARemovedFrameworksTasksEnd,
    /// A declined offer stays outstanding.
    DeclineLeaks = "decline-leaks" found by ADeclinedOfferIsNoMore,
    /// Of a gang, those are launched that can be.
    GangLaunchedPartly = "gang-launched-partly" found by AGangIsLaunchedWholeOrNotAtAll,
    /// Offers do not expire.
    ExpiredOfferHonoured = "expired-offer-honoured" found by NoExpiredOfferIsHonoured,
    /// An executor that was started again starts its tasks again instead of adopting them.
    TaskLaunchedAgain = "task-launched-again" found by NoTaskRunsTwice,
    /// An agent sends updates before they are journalled.
    UpdateBeforeJournal = "update-before-journal" found by NothingIsDoneBeforeItIsJournalled,
    /// An agent tells the end of a task that a crash of the machine would undo.
    EndBeforeSync = "end-before-sync" found by NothingIsDoneBeforeItIsJournalled,
    /// A role's limit is not heeded.
    LimitIgnored = "limit-ignored" found by LimitsAreKept,
    /// A scheduler that was superseded is let in again.
    SupersededLetIn = "superseded-let-in" found by ASupersededSchedulerIsRefused,
    /// Agents are not told to kill tasks.
    KillForgotten = "kill-forgotten" found by AKilledTaskEnds,
    /// Agents are told to remove the data of volumes before it is stored that these are no more.
    WipedBeforePersist = "wiped-before-persist" found by AReservedVolumeKeepsItsData,
    /// A new leader does not know which agents are gone.
    GoneForgotten = "gone-forgotten" found by AnAgentThatIsGoneStaysGone | EveryAcceptedTaskEndsOrRuns,
    /// A new leader does not know which agents are drained or deactivated, and offers them.
    OfferedWhileDraining = "offered-while-draining" found by NoAgentOutOfUseIsOffered,
    /// ZooKeeper is not asked whether an entry is there already.
    CreatedUnchecked = "created-unchecked" found by NoEntryIsWrittenOver,
    /// A leader that finds a higher epoch in the log goes on as if what it writes were written.
    HigherEpochIgnored = "higher-epoch-ignored" found by NoAcknowledgedChangeIsLost | EveryLivingAgentIsConnected,
    /// A new leader trusts what it has read before its own epoch stands.
    LogTrustedTooSoon = "log-trusted-too-soon" found by NoAcknowledgedChangeIsLost,
    /// Compaction removes the first entry of the epoch.
    FenceRemoved = "fence-removed" found by CompactionKeepsWhatReadersNeed,
    /// A leader that ZooKeeper does not answer goes on leading.
    LeaseIgnored = "lease-ignored" found by ALeaderThatIsCutOffStepsDown,
    /// A write whose answer is lost is taken for not done, and done again.
    LostAnswerTakenForNo = "lost-answer-taken-for-no" found by EachChangeIsWrittenOnce,
    /// A standby that connects again does not look again who is before it.
    WatchNotSetAgain = "watch-not-set-again" found by SomebodyLeads,
    /// marathon-lite answers before the change is stored.
    AppAcknowledgedBeforePersist = "app-acknowledged-before-persist" found by NoAcknowledgedAppIsLost,
    /// Every leader of marathon-lite makes the same sequence of ids.
    InstanceIdsRepeat = "instance-ids-repeat" found by TaskIdsNeverRepeat,
    /// marathon-lite takes the `minimumHealthCapacity` of updated apps for 0.
    MinimumHealthIgnored = "minimum-health-ignored" found by MinimumHealthCapacityIsKept,
    /// marathon-lite never learns that a database that crashes has started.
    StartOnVolumeUnreported = "start-on-volume-unreported" found by NoOlderProgramStartsOnNewerData,
    /// marathon-lite takes a failed migration for a successful one.
    FailedMigrationTakenForSuccess = "failed-migration-taken-for-success" found by NoMigrationIsSkipped,
    /// A new value of a secret runs the migration as it is defined, also after a rollback.
    SecretRestartsMigration = "secret-restarts-migration" found by NoMigrationGoesBackwards,
    /// marathon-lite never learns that an instance has ended.
    InstanceEndIgnored = "instance-end-ignored" found by EveryAppHasItsInstances,
    /// The master stops the instances on a draining agent itself.
    DrainPolicyIgnored = "drain-policy-ignored" found by DrainsLeaveTasksToTheirFrameworks,
    /// marathon-lite takes the deadline of every drain for reached.
    DrainHurried = "drain-hurried" found by MinimumHealthCapacityIsKept,
    /// marathon-lite does not learn that an agent has a new address.
    NewAddressIgnored = "new-address-ignored" found by EveryAppHasItsInstances | HaproxyServesTheHealthyInstances,
    /// The batch framework answers before the job is stored.
    JobAcknowledgedBeforePersist = "job-acknowledged-before-persist" found by NoAcknowledgedJobIsLost,
    /// The batch framework launches an attempt before it is stored.
    JobLaunchedBeforePersist = "job-launched-before-persist"
        found by TaskIdsNeverRepeat | OnlyARestoreHoldsTheQueue,
    /// A new leader of the batch framework does not read the last job number.
    JobNumberForgotten = "job-number-forgotten" found by JobNumbersNeverRepeat | NoAcknowledgedJobIsLost,
    /// The batch framework takes some finished tasks for lost.
    FinishedTakenForLost = "finished-taken-for-lost" found by EveryElementRunsOnce,
    /// The batch framework never learns that a task has finished.
    JobEndIgnored = "job-end-ignored" found by EveryJobEnds,
    /// The batch framework takes the arrival of a task's last update for the time of its end.
    EndTimedByArrival = "end-timed-by-arrival" found by AJobKeepsItsTrueResult,
    /// Every script claims that the job's other agents have outlived it.
    ReleaseAlwaysReported = "release-always-reported" found by AJobKeepsItsTrueResult,
    /// The batch framework takes a hold for a release.
    HoldIgnored = "hold-ignored" found by NoJobStartsTooEarly,
    /// The batch framework finds no steps in sandboxes.
    StepFileIgnored = "step-file-ignored" found by EveryStepIsRecorded,
    /// The batch framework is not told that its store was restored.
    RestoreUnnoticed = "restore-unnoticed"
        found by TheQueueWaitsAfterARestore | JobNumbersNeverRepeat | TaskIdsNeverRepeat | EveryElementRunsOnce,
    /// After a restore, the batch framework does not learn which tasks have run since the backup.
    RestoreEvidenceLost = "restore-evidence-lost" found by EveryElementRunsOnce,
    /// The batch framework does not get the limits of an account that has others below it.
    JobLimitsForgotten = "job-limits-forgotten" found by NoLimitOfThePolicyIsExceeded,
    /// The batch framework believes in more licences than there are.
    LicencesMiscounted = "licences-miscounted" found by NoLimitOfThePolicyIsExceeded,
    /// The batch framework finds no agent for wide jobs, while later jobs keep starting.
    WideJobsOverlooked = "wide-jobs-overlooked" found by NoJobStarves,
    /// haproxy-gen ignores health checks.
    UnhealthyInstanceServed = "unhealthy-instance-served" found by OnlyHealthyInstancesGetTraffic,
    /// haproxy-gen lets instances stop without waiting for their sessions.
    InstanceReleasedInUse = "instance-released-in-use" found by NoInstanceIsReleasedInUse,
    /// haproxy-gen leaves the servers of ended instances in HAProxy.
    ServerNotRemoved = "server-not-removed" found by HaproxyServesTheHealthyInstances,
    /// haproxy-gen does not remember which app had a port first.
    PortOwnerForgotten = "port-owner-forgotten" found by AnAppKeepsItsPort,
    /// The master does not learn that instances keep their places.
    PlaceNotKept = "place-not-kept" found by AReplacementGetsItsPlace,
    /// The master does not learn which jobs are preempted for a demand.
    VictimsNotNamed = "victims-not-named" found by AVictimsRoomReachesTheDemand,
    /// The master keeps no room for waiting jobs.
    DemandsIgnored = "demands-ignored" found by NoDemandWithinItsShareStarves,
    /// The master keeps the place of an instance that needs no replacement.
    PlaceNeverFreed = "place-never-freed" found by NoRoomIsKeptForNothing,
    /// The master takes the call of a fenced scheduler for one of the active scheduler.
    FencedCallObeyed = "fenced-call-obeyed" found by OneSchedulerActsAtATime,
    /// A fenced scheduler becomes a standby, and takes over again.
    FencedSchedulerReturns = "fenced-scheduler-returns" found by OneSchedulerActsAtATime,
    /// A new leader does not read the last write of a named framework.
    LastWriteForgotten = "last-write-forgotten" found by NoAcknowledgedWriteIsLost,
    /// The master does not store one key of a batch.
    BatchWrittenPartly = "batch-written-partly" found by NoAcknowledgedWriteIsLost,
    /// The launches of a batch do not wait for its write.
    LaunchBeforeWrite = "launch-before-write" found by NoTaskIsLaunchedThatTheStateLacks,
    /// The acknowledgements of a batch do not wait for its write.
    EndAcknowledgedBeforeWrite = "end-acknowledged-before-write" found by NoEndIsAcknowledgedThatTheStateLacks,
    /// marathon-lite does not learn the notes beside the data of volumes.
    VolumeNoteLost = "volume-note-lost" found by ARestoreStopsNoInstanceWithVolumes | NoOlderProgramStartsOnNewerData,
    /// The Docker front does not learn which containers their machines have recorded as interrupted.
    InterruptionUnreported = "interruption-unreported"
        found by EveryRestartPolicyIsObeyed | AStoppedContainerStaysStopped,
    /// Machines report every stopped container as interrupted.
    EveryStopTakenForInterruption = "every-stop-taken-for-interruption" found by AStoppedContainerStaysStopped,
    /// A node executor's first report leaves out the containers that do not run.
    ContainerUnreported = "container-unreported" found by TheFrontKnowsEveryContainer | NoExistingContainerIsMissing,
}

impl fmt::Display for Switch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The text names no switch.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no switch; there are {names}", names = Switch::ALL.iter().map(|switch| switch.name()).collect::<Vec<_>>().join(", "))]
pub struct UnknownSwitch(String);

impl FromStr for Switch {
    type Err = UnknownSwitch;

    fn from_str(text: &str) -> Result<Self, UnknownSwitch> {
        Self::ALL.iter().copied().find(|switch| switch.name() == text).ok_or_else(|| UnknownSwitch(text.to_owned()))
    }
}
