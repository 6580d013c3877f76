//! Shows problems and events as sentences in which every name is a link.

use super::text::{Text, abridged, as_sentence};
use crate::{Cell, Places, clock};
use proffer_proto::v1;
use proto_types::problem::Severity;
use serde::Serialize;
use std::collections::BTreeMap;

/// The most links behind a problem to objects that its text does not name.
const OTHERS_MAX: usize = 8;

const CONSEQUENCES_MAX: usize = 20;

/// A problem as a page shows it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ProblemView {
    is_critical: bool,
    title: Vec<Cell>,
    since: String,
    reason: Vec<Cell>,
    remedy: Text,
    others: Vec<Cell>,
    consequences: Vec<ProblemView>,
    more_consequences: usize,
}

/// An event as a page shows it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct EventView {
    time: String,
    is_failure: bool,
    summary: Vec<Cell>,
    principal: Text,
}

/// Merges the problems with the same title and the same main subject. Each load balancer reports its own copy.
pub(crate) fn merged<'a>(problems: impl IntoIterator<Item = &'a v1::Problem>) -> Vec<v1::Problem> {
    let mut merged: Vec<v1::Problem> = Vec::new();
    let mut positions = BTreeMap::new();
    for problem in problems {
        let key = (&problem.title, problem.subjects.first().map(|subject| (&subject.id, &subject.framework_id)));
        let position = *positions.entry(key).or_insert(merged.len());
        let Some(first) = merged.get_mut(position) else {
            merged.push(problem.clone());
            continue;
        };
        first.consequences.extend_from_slice(&problem.consequences);
        for subject in &problem.subjects {
            if !first.subjects.contains(subject) {
                first.subjects.push(subject.clone());
            }
        }
    }
    merged
}

pub(crate) fn problem_view(problem: &v1::Problem, places: &Places) -> ProblemView {
    // A copy of the cause is among its consequences.
    let cause = v1::Problem { consequences: Vec::new(), ..problem.clone() };
    let mut consequences = merged([&cause].into_iter().chain(&problem.consequences));
    let problem = &consequences.remove(0);
    let (title, others) = linked(&problem.title, &problem.subjects, places);
    let (reason, others) = linked(&problem.reason, others, places);
    ProblemView {
        is_critical: problem.severity == Severity::Critical.name(),
        title,
        since: clock::minute(problem.since_ms),
        reason,
        remedy: Text::sentence(&problem.remedy),
        others: others.into_iter().take(OTHERS_MAX).map(|other| places.link(other.clone())).collect(),
        consequences: consequences.iter().take(CONSEQUENCES_MAX).map(|effect| problem_view(effect, places)).collect(),
        more_consequences: consequences.len().saturating_sub(CONSEQUENCES_MAX),
    }
}

pub(crate) fn event_views(events: &[v1::HistoryEvent], places: &Places) -> Vec<EventView> {
    let event_view = |event: &v1::HistoryEvent| EventView {
        time: clock::second(event.time_ms),
        is_failure: event.is_failure,
        summary: linked(&capitalised(event), &event.subjects, places).0,
        principal: Text::name(if event.summary.contains(&event.principal) { "" } else { &event.principal }),
    };
    events.iter().map(event_view).collect()
}

/// An event's summary with a capital letter, unless it begins with a name.
fn capitalised(event: &v1::HistoryEvent) -> String {
    match event.subjects.iter().any(|subject| find_word(&event.summary, subject.label()) == Some(0)) {
        true => event.summary.clone(),
        false => as_sentence(&event.summary).trim_end_matches('.').to_owned(),
    }
}

/// The sentence in parts, with a link wherever it names an object; and the objects with pages that it does not name.
fn linked<'a>(
    sentence: &str,
    subjects: impl IntoIterator<Item = &'a v1::Subject>,
    places: &Places,
) -> (Vec<Cell>, Vec<&'a v1::Subject>) {
    let sentence = Text::sentence(sentence);
    let sentence = sentence.as_str();
    let mut found = Vec::new();
    let mut others = Vec::new();
    for subject in subjects {
        let Some(href) = places.page(subject) else { continue };
        match [subject.label(), &subject.id].into_iter().find_map(|name| Some((find_word(sentence, name)?, name))) {
            Some((start, name)) => found.push((start, name, href)),
            None => others.push(subject),
        }
    }
    found.sort_by_key(|(start, ..)| *start);
    let mut parts = Vec::new();
    let mut done = 0;
    for (start, name, href) in found {
        if start >= done {
            parts.extend([Cell::words(&sentence[done..start]), Cell::link(abridged(name), href)]);
            done = start + name.len();
        }
    }
    parts.push(Cell::words(&sentence[done..]));
    (parts, others)
}

/// Where a name first stands on its own. A bare number only counts behind "job", so that "exit code 2" is no link.
fn find_word(sentence: &str, name: &str) -> Option<usize> {
    let is_part = |letter: char| letter.is_alphanumeric() || "/-_".contains(letter);
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    let stands_alone = |start: &usize| {
        let before = &sentence[..*start];
        let behind = &sentence[start + name.len()..];
        let is_named = !is_number || before.ends_with("job ") || before.ends_with("Job ");
        is_named && !before.ends_with(is_part) && !behind.starts_with(is_part)
    };
    sentence.match_indices(name).map(|(start, _)| start).filter(|_| !name.is_empty()).find(stands_alone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_a_job_only_behind_that_word() {
        assert_eq!((find_word("code 2 in job 2", "2"), find_word("job 21: code 2", "2")), (Some(14), None));
    }

    #[test]
    fn names_in_a_sentence_become_links() {
        let agent = |id: &str, name: &str| v1::Subject {
            kind: "agent".into(),
            id: id.into(),
            name: name.into(),
            ..v1::Subject::default()
        };
        let subjects = [agent("A1", "n1"), agent("A2", "n2")];
        let (parts, others) = linked("n12 and n1.", &subjects, &Places::at_master(""));
        assert_eq!(parts, [Cell::words("n12 and "), Cell::link("n1", "/ui/agents/A1"), Cell::words(".")]);
        assert_eq!(others, [&subjects[1]]);
    }

    #[test]
    fn the_reports_of_several_load_balancers_are_one_entry() {
        let subject = |id: &str| v1::Subject { id: id.to_owned(), ..v1::Subject::default() };
        let report = |app: &str, balancer: &str| v1::Problem {
            title: "It has no working server".to_owned(),
            subjects: vec![subject(app), subject(balancer)],
            ..v1::Problem::default()
        };
        let reports = [report("/web", "first"), report("/db", "first"), report("/web", "second")];
        let subjects: Vec<_> = merged(&reports).into_iter().map(|problem| problem.subjects).collect();
        assert_eq!(subjects, [["/web", "first", "second"].map(subject).to_vec(), reports[1].subjects.clone()]);
    }
}
