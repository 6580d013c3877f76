//! What was found wrong while a body was read.

use super::{Detail, Refusal};
use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
};

/// So many errors of one place are told: nobody reads more, and each is compared with those before it.
const ERRORS_MAX: usize = 100;

/// The most places that are reported. A list may have millions of wrong elements, each with a long message.
const PLACES_MAX: usize = 1000;

/// What is wrong, by place.
type Findings = BTreeMap<String, Finding>;

/// The mistakes at one place.
#[derive(Debug, Default)]
struct Finding {
    errors: Vec<String>,
    /// The allowed values, if only certain words are.
    allowed: Vec<String>,
}

/// Errors of two kinds, gathered so that a client hears of all of them at once.
#[derive(Debug, Default)]
pub struct Report {
    shape: RefCell<Findings>,
    rules: RefCell<Findings>,
    /// Whether one of the broken rules is a field that no reader knows.
    has_unknown_field: Cell<bool>,
    /// Of each object, by its place: the fields that nobody has asked for. None: they may be there.
    unread: Option<RefCell<BTreeMap<String, BTreeSet<String>>>>,
    /// The place and the name of each field that was asked for. None: they are not recorded.
    asked: Option<RefCell<Vec<(String, String)>>>,
}

impl Report {
    /// One that also refuses fields which mean nothing here. Marathon's clients send such; people mistype.
    #[must_use]
    pub fn strict() -> Self {
        Self { unread: Some(RefCell::default()), ..Self::default() }
    }

    /// One that records which fields a reader knows, so that tests can compare them with the API's description.
    #[must_use]
    pub fn recording() -> Self {
        Self { asked: Some(RefCell::default()), ..Self::default() }
    }

    /// Takes the record, and returns the fields that were asked of the object at `path`.
    #[must_use]
    pub fn asked_at(&self, path: &str) -> Vec<String> {
        self.asked.iter().flat_map(RefCell::take).filter(|(at, _)| at == path).map(|(_, key)| key).collect()
    }

    /// An object is read, which may be done in several places.
    pub(super) fn on_object<'a>(&self, path: &str, keys: impl Iterator<Item = &'a String>) {
        if let Some(unread) = &self.unread {
            unread.borrow_mut().entry(path.to_owned()).or_insert_with(|| keys.cloned().collect());
        }
    }

    /// Somebody asks for a field.
    pub(super) fn on_field(&self, path: &str, key: &str) {
        if let Some(asked) = &self.asked {
            asked.borrow_mut().push((path.to_owned(), key.to_owned()));
        }
        if let Some(unread) = &self.unread
            && let Some(keys) = unread.borrow_mut().get_mut(path)
        {
            keys.remove(key);
        }
    }

    /// Something is missing or of the wrong type.
    pub fn wrong_shape(&self, path: &str, error: impl Into<String>) {
        push(&mut self.shape.borrow_mut(), path, error.into());
    }

    /// Something is none of the words that a field takes.
    pub fn not_allowed(&self, path: &str, allowed: impl IntoIterator<Item = impl Into<String>>) {
        let allowed = allowed.into_iter().map(Into::into).collect();
        note(&mut self.shape.borrow_mut(), path, "error.unknown.enum.literal".to_owned(), allowed);
    }

    /// Something breaks a rule.
    pub fn refuse(&self, path: &str, error: impl Into<String>) {
        push(&mut self.rules.borrow_mut(), path, error.into());
    }

    /// Takes in what was found wrong with a part, seen from the whole in which it stands at `path`.
    pub fn include(&self, path: &str, refusal: &Refusal) {
        if matches!(refusal, Refusal::UnknownField(_)) {
            self.has_unknown_field.set(true);
        }
        let findings = if matches!(refusal, Refusal::Shape(_)) { &self.shape } else { &self.rules };
        for Detail { path: inner, errors, allowed } in refusal.details() {
            let whole = if inner == "/" { path.to_owned() } else { format!("{path}{inner}") };
            errors.iter().for_each(|error| note(&mut findings.borrow_mut(), &whole, error.clone(), allowed.clone()));
        }
    }

    /// The refusal that the findings make, if there are any. What has the wrong shape comes first: rules mean little
    /// while a part is missing.
    pub fn finish(&self) -> Result<(), Refusal> {
        for (path, keys) in self.unread.iter().flat_map(RefCell::take) {
            for key in keys {
                self.refuse(&format!("{path}/{key}"), "there is no such field");
                self.has_unknown_field.set(true);
            }
        }
        if !self.shape.borrow().is_empty() {
            return Err(Refusal::Shape(details(&self.shape.borrow())));
        }
        let broken_rules = details(&self.rules.borrow());
        if broken_rules.is_empty() {
            Ok(())
        } else if self.has_unknown_field.get() {
            Err(Refusal::UnknownField(broken_rules))
        } else {
            Err(Refusal::Invalid(broken_rules))
        }
    }
}

/// Adds an error to its place.
fn push(findings: &mut Findings, path: &str, error: String) {
    note(findings, path, error, Vec::new());
}

/// Adds an error to its place, with the values that are allowed there.
fn note(findings: &mut Findings, path: &str, error: String, allowed: Vec<String>) {
    let path = if path.is_empty() { "/" } else { path };
    if findings.len() >= PLACES_MAX && !findings.contains_key(path) {
        return;
    }
    let finding = findings.entry(path.to_owned()).or_default();
    if finding.errors.len() < ERRORS_MAX && !finding.errors.contains(&error) {
        finding.errors.push(error);
    }
    if !allowed.is_empty() {
        finding.allowed = allowed;
    }
}

fn details(findings: &Findings) -> Vec<Detail> {
    let detail = |(path, found): (&String, &Finding)| Detail {
        path: path.clone(),
        errors: found.errors.clone(),
        allowed: found.allowed.clone(),
    };
    findings.iter().map(detail).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::Item;

    #[test]
    fn an_unknown_field_is_told_from_other_mistakes_also_in_a_part() {
        let report = Report::strict();
        let body = serde_json::json!({"instance": 2});
        assert!(Item::body(&body, &report).object().is_some());
        let unknown = report.finish().unwrap_err();
        assert!(matches!(unknown, Refusal::UnknownField(_)), "{unknown:?}");

        let whole = Report::strict();
        whole.refuse("/cpus", "must be more");
        assert!(matches!(whole.finish(), Err(Refusal::Invalid(_))));
        whole.include("/pods(0)", &unknown);
        assert!(matches!(whole.finish(), Err(Refusal::UnknownField(_))));
    }

    #[test]
    fn only_the_first_wrong_places_are_reported() {
        let body = vec![0; 2 * PLACES_MAX].into();
        let report = Report::default();
        assert_eq!(Item::body(&body, &report).each(Item::flag), Some(Vec::new()));
        assert_eq!(report.finish().unwrap_err().details().len(), PLACES_MAX);
    }
}
