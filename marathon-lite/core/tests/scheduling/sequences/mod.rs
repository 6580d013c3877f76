//! Runs every short sequence of commands and events, and seeded longer ones, with the rules of releases as invariants.
//!
//! `PROFFER_TEST_SEQUENCE_STEPS` sets the length up to which every sequence runs, and `PROFFER_TEST_SEQUENCES` the number
//! of longer ones for each variant. `PROFFER_TEST_SEQUENCE` names one for [`known_sequences`], as a report prints it.
//! `docs/internals/releases.md` has the rules.

mod evidence;
mod file;
mod migrations;
mod program;
mod routes;
mod rule;
mod rules;
mod shop;
mod steps;

use file::Variant;
use proptest::{
    prelude::Rng,
    test_runner::{RngAlgorithm, TestRng},
};
use rule::Rule;
use shop::Shop;
use std::{collections::BTreeMap, fmt::Write};
use steps::{STEPS, Step};

/// The seconds between two steps. A release is then in its trial, and a migration still runs.
const PAUSE: u64 = 6;

/// After these seconds, every release has succeeded or been given up.
const SETTLING_TIME: u64 = 240;

/// The most seconds that a good release of all apps takes.
const REPAIR_TIME: u64 = 120;

/// The results of many sequences.
#[derive(Default)]
struct Findings {
    /// Whether the sequences print what happens.
    traces: bool,
    sequences: usize,
    /// For each rule: how many sequences violate it, and the first ones with their details.
    violations: BTreeMap<Rule, (usize, Vec<String>)>,
}

impl Findings {
    /// Runs a sequence. Returns false if its last step did nothing, because a shorter sequence is then the same.
    fn run(&mut self, variant: Variant, steps: &[Step], pauses: &[u64]) -> bool {
        let mut shop = Shop::new(variant);
        shop.traces = self.traces;
        let mut has_effect = true;
        for (step, pause) in steps.iter().zip(pauses.iter().cycle()) {
            shop.trace(format_args!("{step:?}"));
            has_effect = shop.take(*step);
            shop.wait(*pause);
        }
        if !has_effect {
            return false;
        }
        shop.wait(SETTLING_TIME);
        shop.rules.check_settled(&shop.world);
        shop.check_awaited_password();
        repair(&mut shop);
        self.sequences += 1;
        for (rule, detail) in shop.rules.violations {
            let (count, examples) = self.violations.entry(rule).or_default();
            *count += 1;
            examples.push(format!("{}: {detail}", describe(variant, steps, pauses)));
            examples.sort_by_key(String::len);
            examples.truncate(setting("PROFFER_TEST_SEQUENCES_SHOWN", 5));
        }
        true
    }

    /// Runs all sequences that add up to `left` steps to this one.
    fn extend(&mut self, variant: Variant, sequence: &mut Vec<Step>, left: usize) {
        for step in STEPS.into_iter().filter(|step| left > 0 && step.fits(variant)) {
            sequence.push(step);
            if self.run(variant, sequence, &[PAUSE]) {
                self.extend(variant, sequence, left - 1);
            }
            sequence.pop();
        }
    }

    fn assert_none(&self) {
        let mut report = format!("{} sequences", self.sequences);
        for (rule, (count, examples)) in &self.violations {
            write!(report, "\n{count} violate {rule:?}:\n  {}", examples.join("\n  ")).unwrap();
        }
        println!("{report}");
        assert!(self.sequences > 0 && self.violations.is_empty(), "{report}");
    }
}

/// Whatever has happened, a correct file makes everything run.
fn repair(shop: &mut Shop) {
    shop.trace(format_args!("Repair"));
    shop.repair();
    for _ in 0..REPAIR_TIME / 10 {
        shop.wait(10);
        if !shop.promote() && shop.world.deployments() == 0 {
            break;
        }
    }
    shop.wait(2);
    shop.rules.check_repaired(&shop.world, &shop.file);
}

/// Such as `Plain ReleaseWeb(Good) 6 Wait 6`. Each step is followed by its pause.
fn describe(variant: Variant, steps: &[Step], pauses: &[u64]) -> String {
    let mut text = format!("{variant:?}");
    for (step, pause) in steps.iter().zip(pauses.iter().cycle()) {
        write!(text, " {} {pause}", step.name()).unwrap();
    }
    text
}

#[expect(clippy::disallowed_methods, reason = "a test has no arguments")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

fn setting(name: &str, default: usize) -> usize {
    variable(name).map_or(default, |text| text.parse().expect("a whole number"))
}

fn check_all_short_sequences(variant: Variant, default_steps: usize) {
    let mut findings = Findings::default();
    findings.extend(variant, &mut Vec::new(), setting("PROFFER_TEST_SEQUENCE_STEPS", default_steps));
    findings.assert_none();
}

#[test]
fn short_sequences_of_a_plain_app() {
    check_all_short_sequences(Variant::Plain, 2);
}

#[test]
fn short_sequences_with_a_fixed_port() {
    check_all_short_sequences(Variant::FixedPort, 1);
}

#[test]
fn short_sequences_of_a_pod() {
    check_all_short_sequences(Variant::Pod, 1);
}

#[test]
fn short_sequences_with_canaries() {
    check_all_short_sequences(Variant::Canary, 1);
}

#[test]
fn short_sequences_on_every_agent() {
    check_all_short_sequences(Variant::EveryAgent, 1);
}

#[test]
fn short_sequences_with_rollback_on_failure() {
    check_all_short_sequences(Variant::RollbackOnFailure, 1);
}

/// These also vary the pauses, so that steps meet releases in every state.
#[test]
fn seeded_longer_sequences() {
    let mut seed = [0; 32];
    seed[..8].copy_from_slice(&(setting("PROPTEST_RNG_SEED", 1) as u64).to_le_bytes());
    let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed);
    let mut below = |limit: usize| rng.next_u32() as usize % limit;
    let mut findings = Findings::default();
    for _ in 0..setting("PROFFER_TEST_SEQUENCES", 20) {
        for variant in Variant::ALL {
            let choices: Vec<Step> = STEPS.into_iter().filter(|step| step.fits(variant)).collect();
            let mut steps = Vec::new();
            let mut pauses = Vec::new();
            for _ in 0..3 + below(6) {
                steps.push(choices[below(choices.len())]);
                pauses.push([0, 1, 3, PAUSE, 12, 20, 45][below(7)]);
            }
            steps.push(Step::Wait);
            findings.run(variant, &steps, &pauses);
        }
    }
    findings.assert_none();
}

/// Each of these has shown a fault.
const KNOWN: &[&str] = &[
    "Plain ReleaseDatabase(Hanging) 6 ScaleToZero(Database) 6 ScaleBack 6",
    "RollbackOnFailure ReleaseDatabaseAndWeb 6",
    "Plain ScaleGroupToZero 6 ScaleBack 6 ReleaseMigration(Good,Good) 6",
    "Plain ReleaseMigration(Crashing,Good) 6",
    "Plain ReleaseMigration(Crashing,Good) 6 ScaleToZero(Web) 6 ScaleBack 6",
    "Plain ReleaseMigration(Crashing,Good) 6 SetCode 6",
    "Plain ReleaseMigration(Crashing,Good) 6 SetCode 6 SetSecret 6",
    "Plain ReleaseMigration(Hanging,Good) 6 SetCode 6 RollBackGroup 20",
    "Pod ReleaseMigration(Crashing,Good) 20 CancelDeployment 0 SetCode 6 ReleaseMigration(Crashing,Good) 20 RollBackGroup 12",
    "EveryAgent ReleaseWeb(CrashingLate) 6 LeaderChanges 45 Rename(Good) 3 ReleaseDatabase(Unstartable) 0 DatabaseIsAway 45",
    "Plain ReleaseMigration(Crashing,Good) 6 Rename(Good) 6 SetCode 6 RollBackGroup 20",
    "FixedPort ReleaseWeb(Hanging) 6",
    "Plain ReleaseWeb(CrashingLate) 120 SetSecret 6",
    "Plain ReleaseMigration(Good,Good) 60 DatabaseIsAway 6",
    "Plain NewRoute(Hanging) 6",
    "Plain Rename(Crashing) 6",
    "Plain LowerCount(Crashing) 6",
    "Plain ReleaseDatabase(Crashing) 0 SetWrongSecret 6 RollBackSecret 6",
    "FixedPort ReleaseDatabaseAndWeb 6 ReleaseWeb(Hanging) 45 ReleaseDatabase(Unstartable) 20 ReleaseDatabase(Good) 12",
    "FixedPort Rename(Good) 0 ReleaseMigration(Hanging,Good) 45 CancelDeployment 45",
];

#[test]
fn known_sequences() {
    let asked = variable("PROFFER_TEST_SEQUENCE");
    let mut findings = Findings { traces: true, ..Findings::default() };
    for text in asked.as_deref().map_or_else(|| KNOWN.to_vec(), |text| vec![text]) {
        println!("{text}");
        let words: Vec<&str> = text.split_whitespace().collect();
        let variant = Variant::ALL.into_iter().find(|variant| format!("{variant:?}") == words[0]).expect("a variant");
        let mut steps = Vec::new();
        let mut pauses = Vec::new();
        for pair in words[1..].chunks(2) {
            steps.push(STEPS.into_iter().find(|step| step.name() == pair[0]).expect("a step"));
            pauses.push(pair[1].parse().expect("a pause"));
        }
        assert!(findings.run(variant, &steps, &pauses), "the last step does nothing");
    }
    findings.assert_none();
}
