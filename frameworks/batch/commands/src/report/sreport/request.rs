//! Reads the words after the options of `sreport`, such as `cluster Utilization start=2030-01-01`.

use crate::{
    Failure,
    report::{arguments::items, sacct::moment},
};
use std::{collections::BTreeSet, ops::Range};

const HOUR_MS: u64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Report {
    AccountsByUser,
    UsersByAccount,
    Utilization,
    TopUsers,
}

const REPORTS: [(&str, &str, Report); 4] = [
    ("cluster", "AccountUtilizationByUser", Report::AccountsByUser),
    ("cluster", "UserUtilizationByAccount", Report::UsersByAccount),
    ("cluster", "Utilization", Report::Utilization),
    ("user", "TopUsage", Report::TopUsers),
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) report: Report,
    /// From one full hour to another, in milliseconds since 1970.
    pub(super) period: Range<u64>,
    /// Empty: all. The same goes for users and partitions.
    pub(super) accounts: BTreeSet<String>,
    pub(super) users: BTreeSet<String>,
    pub(super) partitions: BTreeSet<String>,
    pub(super) format: Option<String>,
    pub(super) is_tree: bool,
    /// Whether the accounts of a user share one line.
    pub(super) is_grouped: bool,
    pub(super) top_count: usize,
}

/// Whether a word is the start of a name, in any letter case.
pub(super) fn abbreviates(word: &str, name: &str) -> bool {
    !word.is_empty() && name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
}

impl Request {
    /// Without times, the period is yesterday.
    pub(super) fn parse(words: &[String], now_ms: u64) -> Result<Self, Failure> {
        let word = |position: usize| words.get(position).map_or("", String::as_str);
        let found = REPORTS.iter().find(|(kind, name, _)| abbreviates(word(0), kind) && abbreviates(word(1), name));
        let Some(&(.., report)) = found else {
            let known = REPORTS.map(|(kind, name, _)| format!("{kind} {name}")).join(", ");
            return Err(Failure::Other(format!("Not a valid report: \"{} {}\"; use {known}", word(0), word(1))));
        };
        let time = |text: &str| moment(text).map(|at| at.unwrap_or(now_ms));
        let today = time("today")?;
        let mut request = Self {
            report,
            period: today.saturating_sub(24 * HOUR_MS)..today,
            accounts: BTreeSet::new(),
            users: BTreeSet::new(),
            partitions: BTreeSet::new(),
            format: None,
            is_tree: false,
            is_grouped: false,
            top_count: 10,
        };
        for word in &words[2..] {
            let (key, value) = word.split_once('=').map_or((word.as_str(), None), |(key, value)| (key, Some(value)));
            let is = |name| abbreviates(key, name);
            let list = |value: &str| items(&[value.to_owned()]);
            match value {
                Some(value) if is("Start") => request.period.start = time(value)?,
                Some(value) if is("End") => request.period.end = time(value)?,
                Some(value) if is("Accounts") => request.accounts.extend(list(value)),
                Some(value) if is("Users") => request.users.extend(list(value)),
                Some(value) if is("Partitions") => request.partitions.extend(list(value)),
                Some(value) if is("Format") => request.format = Some(value.to_owned()),
                Some(value) if is("TopCount") => {
                    let invalid = |_| Failure::Other(format!("TopCount must be a whole number, not \"{value}\""));
                    request.top_count = value.parse().map_err(invalid)?;
                }
                Some(_) if is("Clusters") => {}
                None if is("All_Clusters") => {}
                None if is("Tree") => request.is_tree = true,
                None if is("Group") => request.is_grouped = true,
                _ => {
                    return Err(Failure::Other(format!(
                        "Unknown condition: {word}; use Start=, End=, Accounts=, Users=, Partitions=, Format=, \
                         TopCount=, Tree or Group"
                    )));
                }
            }
        }
        let Range { start, end } = request.period;
        if start >= end {
            return Err(Failure::Other("Start must be before End, which is last midnight by default".to_owned()));
        }
        request.period = start / HOUR_MS * HOUR_MS..end.div_ceil(HOUR_MS).saturating_mul(HOUR_MS);
        Ok(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Request, Failure> {
        Request::parse(&line.split(' ').map(str::to_owned).collect::<Vec<_>>(), 4_000_000_000_001)
    }

    #[test]
    fn names_can_be_abbreviated_and_the_period_covers_whole_hours() {
        let request = parse("USER top start=2030-01-01T10:20 end=now user=ann,bob group topc=3").unwrap();
        assert_eq!((request.report, request.is_grouped, request.top_count), (Report::TopUsers, true, 3));
        assert_eq!((request.period.start % HOUR_MS, request.period.end), (0, 4_000_003_200_000));
        assert_eq!(Vec::from_iter(request.users), ["ann", "bob"]);
        for wrong in ["cluster", "job sizes", "cluster util start=2090-01-01", "user top topcount=x", "user top =1"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn any_conditions_give_an_error_or_a_period() {
        let parts =
            ["start", "e", "=", "now", "-", "2030-01-01", "99999999999999999999", "é", "tree", " ", ",", "days"];
        let mut seed = 1_u64;
        for _ in 0..2000 {
            let mut part = |_| {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                parts[(seed >> 33) as usize % parts.len()]
            };
            let line = format!("cluster util {}", (0..4).map(&mut part).collect::<String>());
            assert!(parse(&line).ok().is_none_or(|request| !request.period.is_empty()), "{line}");
        }
    }
}
