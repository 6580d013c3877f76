//! The names of the invariants. `docs/internals/releases.md` has the numbered rules.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    /// Rule 1.
    OnlyTheUserDeploysAFailedReleaseAgain,
    /// Rule 2.
    NoOlderProgramStartsOnNewerData,
    /// Rule 2.
    NoPredecessorReturnsAcrossAMigrationOrAnOutage,
    /// Rule 3.
    AFailedDeploymentStaysListed,
    /// Rule 3.
    AFailedMigrationBlocksNoChange,
    /// Rule 4.
    WorkingInstancesStayUntilTheyAreReplaced,
    /// Rule 4.
    RoutesLeadToServingInstances,
    /// Rule 5.
    NoMigrationIsSkipped,
    /// Rule 5.
    NoMigrationRunsUnasked,
    CommandsWaitForAMigration,
    AFailedMigrationKeepsNoPasswordAway,
    TheWorkingReleaseServes,
    StatusNamesWhatDoesNotRun,
    ACorrectFileRepairsEverything,
}
