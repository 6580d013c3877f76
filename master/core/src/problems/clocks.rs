//! Machines whose clock differs from the leader's.

use super::{SINGLE_MAX, SUBJECTS_MAX, names, on_machine};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
    wording::span,
};
use std::time::Duration;

/// A clock that differs from the leader's by more than two seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Clock {
    /// The agent or server, with its name.
    pub subject: Subject,
    pub host: String,
    /// How far the clock is ahead, in milliseconds. The number is negative if the clock is behind.
    pub ahead_ms: i64,
    /// When the difference was noticed.
    pub since: Wall,
}

const SYNCHRONISE: &str = "sudo timedatectl set-ntp true";

const CONSEQUENCE: &str = "Times in logs and in the history are wrong, and certificates may be refused.";

/// The longest time that a report can plausibly spend in the network.
///
/// If a report's timestamp is older than this on arrival, the sender's clock counts as behind. The master only uses
/// this rule for a sender that does not report `behind_ms`.
const DELAY_MAX_MS: u64 = 30_000;

/// Estimates how far a sender's clock is ahead of the master's clock, in milliseconds. The number is negative if the
/// sender's clock is behind.
///
/// `sent` is the timestamp of a report, and `received` is the master's time at its arrival. If `sent` is earlier, the
/// cause may be a clock that is behind, or a delay in the network. So the sender also compares its clock with the time
/// in the master's previous response, and reports the result as `behind_ms`. A delay makes the first difference larger,
/// and the second one smaller. This function uses the smaller one, so that a delay does not make a correct clock look
/// wrong.
#[must_use]
pub fn clock_ahead_ms(sent: Wall, received: Wall, behind_ms: Option<u64>) -> i64 {
    let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    match (received.0.checked_sub(sent.0), behind_ms) {
        (None, _) => signed(sent.0 - received.0),
        (Some(late_ms), Some(behind_ms)) => -signed(late_ms.min(behind_ms)),
        (Some(late_ms), None) if late_ms > DELAY_MAX_MS => -signed(late_ms),
        (Some(_), None) => 0,
    }
}

pub(super) fn problems(clocks: &[Clock]) -> Vec<Problem> {
    if clocks.len() > SINGLE_MAX { vec![of_many(clocks)] } else { clocks.iter().map(of_one).collect() }
}

fn of_one(clock: &Clock) -> Problem {
    let direction = if clock.ahead_ms > 0 { "ahead of" } else { "behind" };
    Problem {
        kind: ProblemKind::ClockDifference,
        severity: Severity::Warning,
        since: clock.since,
        subjects: vec![clock.subject.clone()],
        title: format!("The clock of {} is wrong", clock.subject.name),
        reason: format!("It is {} {direction} the leading master's clock. {CONSEQUENCE}", difference(clock.ahead_ms)),
        remedy: on_machine(&clock.host, SYNCHRONISE),
    }
}

fn of_many(clocks: &[Clock]) -> Problem {
    let largest = difference(clocks.iter().map(|clock| clock.ahead_ms.saturating_abs()).max().unwrap_or(0));
    let machines = names(clocks.iter().map(|clock| clock.subject.name.as_str()));
    Problem {
        kind: ProblemKind::ClockDifference,
        severity: Severity::Warning,
        since: clocks.iter().map(|clock| clock.since).min().unwrap_or_default(),
        subjects: clocks.iter().take(SUBJECTS_MAX).map(|clock| clock.subject.clone()).collect(),
        title: format!("{} clocks differ from the leader's", clocks.len()),
        reason: format!(
            "The clocks of {machines} differ by up to {largest}. {CONSEQUENCE} Turn on NTP on each machine, \
             starting with the leader's."
        ),
        remedy: SYNCHRONISE.to_owned(),
    }
}

/// Formats a difference between clocks. Rounds to seconds, so that varying network delays do not change the text.
fn difference(milliseconds: i64) -> String {
    span(Duration::from_secs((milliseconds.unsigned_abs() + 500) / 1000))
}
