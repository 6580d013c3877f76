//! Decides which frameworks have their labels in DNS.

use crate::read_model::Snapshot;
use dns_names::{Name, is_reserved_label, sanitize};
use master_core::effect::FrameworkView;
use proto_types::{FrameworkId, Principal};
use std::collections::BTreeMap;

/// Why the tasks of a framework have no names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    Invalid,
    Reserved,
    /// Another owner has this label, which is the framework's own or lies above it.
    Taken(String),
    /// Another owner has this label below the framework's own.
    Encloses(String),
}

/// The label of each framework that is not removed.
#[derive(Debug, Default)]
pub(in crate::rpc) struct Labels<'a> {
    by_framework: BTreeMap<&'a FrameworkId, Result<String, Refusal>>,
    owners: BTreeMap<String, &'a str>,
    /// For `prod`: the owners of labels such as `spark.prod`, each with one of these labels.
    below: BTreeMap<String, BTreeMap<&'a str, String>>,
}

impl<'a> Labels<'a> {
    /// Services choose first, then the others in the order in which their owners took the names.
    pub(in crate::rpc) fn of(snapshot: &'a Snapshot) -> Self {
        let mut frameworks: Vec<_> = snapshot.frameworks.iter().filter(|(_, view)| !view.removed).collect();
        frameworks.sort_by_key(|(_, view)| (!view.principal.is_service(), view.name_rank));
        let mut labels = Self::default();
        for (id, view) in frameworks {
            let label = labels.claim(view);
            labels.by_framework.insert(id, label);
        }
        labels
    }

    pub(super) fn get(&self, id: &FrameworkId) -> Option<&Result<String, Refusal>> {
        self.by_framework.get(id)
    }

    /// Whether the name of this framework's scheduler is among another owner's names.
    pub(in crate::rpc) fn is_taken(&self, id: &FrameworkId) -> bool {
        matches!(self.get(id), Some(Err(Refusal::Taken(_))))
    }

    fn claim(&mut self, framework: &'a FrameworkView) -> Result<String, Refusal> {
        let label = sanitize(&framework.info.name);
        let owner = owner(&framework.principal);
        self.check(&label, owner)?;
        for above in with_parents(&label).skip(1) {
            self.below.entry(above.to_owned()).or_default().insert(owner, label.clone());
        }
        self.owners.insert(label.clone(), owner);
        Ok(label)
    }

    /// Labels may have dots, and the task `spark` of `prod` would have the name of the framework `spark.prod`.
    fn check(&self, label: &str, owner: &str) -> Result<(), Refusal> {
        if Name::new(label).is_err() {
            return Err(Refusal::Invalid);
        }
        if is_reserved_label(label) {
            return Err(Refusal::Reserved);
        }
        let is_foreign = |name: &&str| self.owners.get(*name).is_some_and(|other| *other != owner);
        if let Some(taken) = with_parents(label).find(is_foreign) {
            return Err(Refusal::Taken(taken.to_owned()));
        }
        match self.below.get(label).into_iter().flatten().find(|(other, _)| **other != owner) {
            Some((_, enclosed)) => Err(Refusal::Encloses(enclosed.clone())),
            None => Ok(()),
        }
    }
}

/// All services count as one owner, and so do all callers without a credential.
pub(super) fn owner(principal: &Principal) -> &str {
    if principal.is_service() || !principal.is_verified() { principal.kind().name() } else { principal.as_str() }
}

/// `a.b.c`, `b.c` and `c`.
fn with_parents(label: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(label), |label| Some(label.split_once('.')?.1))
}
