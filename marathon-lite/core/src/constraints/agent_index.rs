//! Applies constraints to many agents at once, through an index of their attributes.

use super::{AgentView, Placed, Rules, placed::ValueCounts, rules::Test};
use fixedbitset::FixedBitSet;
use proto_types::AgentInfo;
use regex::Regex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A list of agents. Sets contain positions in this list. Each field is indexed when a constraint first names it.
#[derive(Debug)]
pub(crate) struct AgentIndex {
    agents: Vec<Arc<AgentInfo>>,
    fields: BTreeMap<String, Field>,
}

/// The values of one field.
#[derive(Debug)]
struct Field {
    /// The agents that have the field.
    present: FixedBitSet,
    by_text: BTreeMap<String, Vec<usize>>,
    by_pattern: BTreeMap<String, FixedBitSet>,
}

impl AgentIndex {
    pub(crate) const fn new(agents: Vec<Arc<AgentInfo>>) -> Self {
        Self { agents, fields: BTreeMap::new() }
    }

    /// The agents on which [`Rules::evaluate`] finds no broken rule.
    pub(crate) fn allowed(&mut self, rules: &Rules, placed: &Placed) -> FixedBitSet {
        let mut allowed = self.all();
        for (rule, tally) in rules.0.iter().zip(&placed.tallies).filter(|(rule, _)| !rule.constraint.preferred) {
            allowed &= self.field(&rule.constraint.field).passing(&rule.test, tally);
        }
        allowed
    }

    /// The agents that always get the same penalty as `place`, wherever instances are put.
    pub(crate) fn alike(&mut self, rules: &Rules, place: &AgentView<'_>) -> FixedBitSet {
        let mut alike = self.all();
        for rule in rules.0.iter().filter(|rule| rule.ranks_agents()) {
            let field = self.field(&rule.constraint.field);
            alike &= match place.text(&rule.constraint.field) {
                Some(text) => field.having([&*text]),
                None => complement(field.present.clone()),
            };
        }
        alike
    }

    fn all(&self) -> FixedBitSet {
        complement(FixedBitSet::with_capacity(self.agents.len()))
    }

    fn field(&mut self, name: &str) -> &mut Field {
        self.fields.entry(name.to_owned()).or_insert_with(|| Field::new(name, &self.agents))
    }
}

impl Field {
    fn new(name: &str, agents: &[Arc<AgentInfo>]) -> Self {
        let mut present = FixedBitSet::with_capacity(agents.len());
        let mut by_text: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, agent) in agents.iter().enumerate() {
            if let Some(text) = AgentView::from(&**agent).text(name) {
                present.insert(index);
                by_text.entry(text.into_owned()).or_default().push(index);
            }
        }
        Self { present, by_text, by_pattern: BTreeMap::new() }
    }

    fn passing(&mut self, test: &Test, tally: &ValueCounts) -> FixedBitSet {
        match test {
            Test::Equals(text, number) => self.having(number.iter().chain([text]).map(String::as_str)),
            Test::Matches(pattern) => self.matching(pattern),
            Test::Differs(pattern) => complement(self.matching(pattern)),
            Test::AtMost(_) | Test::Same | Test::Spread(_) | Test::Never => self.passing_by_count(test, tally),
        }
    }

    /// For tests that count instances. They treat all values without instances alike, so one of these values is tested.
    fn passing_by_count(&self, test: &Test, tally: &ValueCounts) -> FixedBitSet {
        let holds = |text: &&str| test.holds(Some(text), tally);
        let mut texts = self.by_text.keys().map(String::as_str);
        if self.by_text.len() <= tally.own.len() + tally.others.len() {
            return self.having(texts.filter(holds));
        }
        let counted: BTreeSet<&str> = tally.own.keys().chain(tally.others.keys()).map(String::as_str).collect();
        if texts.find(|text| !counted.contains(text)).as_ref().is_some_and(holds) {
            &self.present ^ &self.having(counted.into_iter().filter(|text| !holds(text)))
        } else {
            self.having(counted.into_iter().filter(holds))
        }
    }

    fn matching(&mut self, pattern: &Regex) -> FixedBitSet {
        if let Some(known) = self.by_pattern.get(pattern.as_str()) {
            return known.clone();
        }
        let found = self.having(self.by_text.keys().map(String::as_str).filter(|text| pattern.is_match(text)));
        self.by_pattern.insert(pattern.as_str().to_owned(), found.clone());
        found
    }

    fn having<'a>(&self, texts: impl IntoIterator<Item = &'a str>) -> FixedBitSet {
        let mut agents = FixedBitSet::with_capacity(self.present.len());
        agents.extend(texts.into_iter().filter_map(|text| self.by_text.get(text)).flatten().copied());
        agents
    }
}

fn complement(mut set: FixedBitSet) -> FixedBitSet {
    set.toggle_range(..);
    set
}
