//! What users saw during a run, and the rules that it has to keep. Times are milliseconds since 1970.

use anyhow::{Result, ensure};
use std::{collections::BTreeMap, ops::Range};

/// `proffer status` has to list a problem when requests have failed for this long.
const STATUS_DELAY_MS: u64 = 15_000;

/// Failures that are closer together belong to one outage.
const OUTAGE_GAP_MS: u64 = 2_000;

pub(crate) type Period = Range<u64>;

#[derive(Default)]
pub(crate) struct Record {
    /// The last answer of each instance of the site.
    pub(crate) answers: BTreeMap<String, u64>,
    pub(crate) requests: usize,
    /// Failed requests, with the error.
    pub(crate) failures: Vec<(Period, String)>,
    /// Long connections that ended although their instance was not stopped: from the last data until the error.
    pub(crate) cuts: Vec<(Period, String)>,
    /// Calls of `proffer status` that listed no critical problem and none of traffic.
    pub(crate) all_clear: Vec<Period>,
    /// Unplanned faults of machines that carry traffic, until the cluster had recovered.
    pub(crate) faults: Vec<Period>,
    /// Times in which the manual lets the elements of a machine run again.
    pub(crate) reruns: Vec<(u8, Period)>,
}

/// One run of an array's element.
pub(crate) struct Run {
    pub(crate) machine: u8,
    pub(crate) start: u64,
    pub(crate) is_finished: bool,
}

fn overlap(one: &Period, other: &Period) -> bool {
    one.start <= other.end && other.start <= one.end
}

impl Record {
    /// Adds a fault that has no end yet, and returns its index.
    pub(crate) fn begin_fault(&mut self, time: u64) -> usize {
        self.faults.push(time..u64::MAX);
        self.faults.len() - 1
    }

    pub(crate) fn check_traffic(&self) -> Result<()> {
        let violations = self.traffic_violations();
        ensure!(violations.is_empty(), "{}", violations.join("\n"));
        Ok(())
    }

    fn traffic_violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for (what, losses) in [("requests failed", &self.failures), ("long connections were cut", &self.cuts)] {
            let is_planned = |(time, _): &&(Period, String)| !self.faults.iter().any(|fault| overlap(fault, time));
            let lost: Vec<_> = losses.iter().filter(is_planned).collect();
            violations.extend(lost.first().map(|first| format!("{} {what} without a fault: {first:?}", lost.len())));
        }
        for outage in self.outages() {
            let is_late = |call: &&Period| call.start > outage.start + STATUS_DELAY_MS && call.end < outage.end;
            let late = self.all_clear.iter().find(is_late);
            violations.extend(late.map(|call| format!("status had no problem at {call:?}, in the outage {outage:?}")));
        }
        violations
    }

    /// From the first to the last of the requests that failed in close succession, by the times when they were sent.
    fn outages(&self) -> Vec<Period> {
        let mut times: Vec<u64> = self.failures.iter().map(|(time, _)| time.start).collect();
        times.sort_unstable();
        let runs = times.chunk_by(|earlier, later| later - earlier <= OUTAGE_GAP_MS);
        runs.map(|times| times[0]..times[times.len() - 1]).collect()
    }

    /// The fault in the runs of one element, which are sorted by their start.
    pub(crate) fn element_violation(&self, runs: &[Run]) -> Option<&'static str> {
        let may_repeat = |pair: &[Run]| {
            let allows = |(machine, time): &(u8, Period)| {
                *machine == pair[0].machine && overlap(time, &(pair[0].start..pair[1].start))
            };
            self.reruns.iter().any(allows)
        };
        if !runs.iter().any(|run| run.is_finished) {
            return Some("never ran to its end");
        }
        (!runs.windows(2).all(may_repeat)).then_some("ran again without a reason")
    }
}

#[harness::test]
fn only_a_fault_excuses_failed_requests_and_status_has_to_show_it() {
    let failures = (10..40).map(|second| (second * 1000..second * 1000 + 5, "503".to_owned())).collect();
    let mut record = Record { failures, ..Record::default() };
    assert!(record.traffic_violations()[0].starts_with("30 requests failed"));
    record.faults.push(9_000..41_000);
    record.all_clear.extend([24_000..24_100, 39_500..39_600]);
    assert_eq!(record.traffic_violations(), [""; 0]);
    record.all_clear.push(26_000..26_100);
    assert!(record.traffic_violations()[0].starts_with("status had no problem"));
}

#[harness::test]
fn an_element_runs_again_only_if_its_own_machine_was_disturbed() {
    let record = Record { reruns: vec![(11, 100..200)], ..Record::default() };
    let check = |runs: &[(u8, u64, bool)]| {
        let runs = runs.iter().map(|&(machine, start, is_finished)| Run { machine, start, is_finished });
        record.element_violation(&runs.collect::<Vec<_>>())
    };
    assert_eq!(check(&[(11, 90, false), (12, 150, true)]), None);
    assert_eq!(check(&[(12, 90, true), (11, 150, true)]), Some("ran again without a reason"));
    assert_eq!(check(&[(11, 210, true), (11, 250, true)]), Some("ran again without a reason"));
    assert_eq!(check(&[(11, 90, false)]), Some("never ran to its end"));
}
