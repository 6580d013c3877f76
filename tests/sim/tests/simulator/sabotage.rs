//! A simulator that cannot find a planted fault proves nothing: every switch must be found, by an invariant that it is
//! declared to break, and the same world without it must be sound.

use sim::{Record, World, sabotage::Switch};

/// So many seeds are tried at most, from the first on.
const SEEDS: u64 = 200;

/// Tries the recorded seed first. A change to a core can make that seed miss, which only costs the search.
fn assert_found(switch: Switch, recorded: &[u64]) {
    let seeds = recorded.iter().copied().chain((1..=SEEDS).filter(|seed| !recorded.contains(seed)));
    let found = switch.find(seeds).unwrap_or_else(|| panic!("{switch} is not found within {SEEDS} seeds"));
    let named = found.violation.invariant;
    assert!(switch.breaks().contains(&named), "{switch} at seed {} is named wrongly: {}", found.seed, found.violation);

    let mut settings = switch.settings(found.seed);
    settings.sabotage = None;
    let mut sound = World::new(settings, Record::new(None));
    sound.run(None);
    assert!(sound.is_sound(), "seed {} without {switch}: {:?}", found.seed, sound.checker.violations);
}

/// A test for each switch, so that they run side by side, and one that none is missing. `sim sabotage` prints the seeds.
macro_rules! each_is_found {
    ($($test:ident: $switch:ident $(at $seed:literal)?,)*) => {
        $(
            #[test]
            fn $test() {
                assert_found(Switch::$switch, &[$($seed)?]);
            }
        )*

        #[test]
        fn every_switch_has_a_test() {
            assert_eq!([$(Switch::$switch,)*].as_slice(), Switch::ALL);
        }
    };
}

each_is_found! {
    acknowledge_before_persist: AcknowledgeBeforePersist,
    lower_epoch_accepted: LowerEpochAccepted at 29,
    offer_used_twice: OfferUsedTwice,
    rescind_lost: RescindLost,
    launch_record_forgotten: LaunchRecordForgotten,
    launch_record_lost: LaunchRecordLost,
    launch_unchecked: LaunchUnchecked,
    successor_starts_early: SuccessorStartsEarly,
    end_not_sent_again: EndNotSentAgain,
    acknowledgement_skips_one: AcknowledgementSkipsOne at 11,
    registry_change_forgotten: RegistryChangeForgotten,
    removed_framework_lives_on: RemovedFrameworkLivesOn,
    decline_leaks: DeclineLeaks,
    gang_launched_partly: GangLaunchedPartly,
    expired_offer_honoured: ExpiredOfferHonoured,
    task_launched_again: TaskLaunchedAgain,
    update_before_journal: UpdateBeforeJournal,
    end_before_sync: EndBeforeSync,
    limit_ignored: LimitIgnored,
    superseded_let_in: SupersededLetIn,
    kill_forgotten: KillForgotten,
    wiped_before_persist: WipedBeforePersist,
    gone_forgotten: GoneForgotten at 9,
    offered_while_draining: OfferedWhileDraining at 5,
    created_unchecked: CreatedUnchecked,
    higher_epoch_ignored: HigherEpochIgnored,
    log_trusted_too_soon: LogTrustedTooSoon,
    fence_removed: FenceRemoved,
    lease_ignored: LeaseIgnored,
    lost_answer_taken_for_no: LostAnswerTakenForNo,
    watch_not_set_again: WatchNotSetAgain,
    app_acknowledged_before_persist: AppAcknowledgedBeforePersist at 2,
    instance_ids_repeat: InstanceIdsRepeat at 2,
    minimum_health_ignored: MinimumHealthIgnored,
    start_on_volume_unreported: StartOnVolumeUnreported,
    failed_migration_taken_for_success: FailedMigrationTakenForSuccess,
    secret_restarts_migration: SecretRestartsMigration,
    instance_end_ignored: InstanceEndIgnored,
    drain_policy_ignored: DrainPolicyIgnored,
    drain_hurried: DrainHurried,
    new_address_ignored: NewAddressIgnored at 2,
    job_acknowledged_before_persist: JobAcknowledgedBeforePersist at 2,
    job_launched_before_persist: JobLaunchedBeforePersist at 3,
    job_number_forgotten: JobNumberForgotten,
    finished_taken_for_lost: FinishedTakenForLost,
    job_end_ignored: JobEndIgnored,
    end_timed_by_arrival: EndTimedByArrival,
    release_always_reported: ReleaseAlwaysReported,
    hold_ignored: HoldIgnored,
    step_file_ignored: StepFileIgnored,
    restore_unnoticed: RestoreUnnoticed at 2,
    restore_evidence_lost: RestoreEvidenceLost at 2,
    job_limits_forgotten: JobLimitsForgotten at 2,
    licences_miscounted: LicencesMiscounted,
    wide_jobs_overlooked: WideJobsOverlooked,
    unhealthy_instance_served: UnhealthyInstanceServed,
    instance_released_in_use: InstanceReleasedInUse,
    server_not_removed: ServerNotRemoved,
    port_owner_forgotten: PortOwnerForgotten,
    place_not_kept: PlaceNotKept at 2,
    victims_not_named: VictimsNotNamed,
    demands_ignored: DemandsIgnored at 6,
    place_never_freed: PlaceNeverFreed,
    fenced_call_obeyed: FencedCallObeyed,
    fenced_scheduler_returns: FencedSchedulerReturns,
    last_write_forgotten: LastWriteForgotten,
    batch_written_partly: BatchWrittenPartly,
    launch_before_write: LaunchBeforeWrite,
    end_acknowledged_before_write: EndAcknowledgedBeforeWrite,
    volume_note_lost: VolumeNoteLost,
    interruption_unreported: InterruptionUnreported,
    every_stop_taken_for_interruption: EveryStopTakenForInterruption,
    container_unreported: ContainerUnreported,
}
