//! Translates an app's constraints for the master.

use super::{
    Rules,
    rules::{Rule, Test},
};
use proto_types::constraints::{Constraint, Predicate, Selector};

impl Rules {
    /// The required constraints as conditions of a demand. None if the master cannot check all of them.
    pub(crate) fn conditions(&self) -> Option<Vec<Constraint>> {
        self.required().map(condition).collect()
    }

    /// The most instances on one agent. None: unlimited.
    pub(crate) fn per_agent(&self) -> Option<u32> {
        self.required().filter_map(|rule| if let Test::AtMost(most) = rule.test { Some(most) } else { None }).min()
    }

    fn required(&self) -> impl Iterator<Item = &Rule> {
        self.0.iter().filter(|rule| !rule.constraint.preferred)
    }
}

fn condition(rule: &Rule) -> Option<Constraint> {
    let predicate = match &rule.test {
        // The master only compares texts, not numbers, ranges or sets.
        Test::Equals(text, None) if !text.starts_with(['[', '{']) => Predicate::Equals(text.clone()),
        Test::Spread(None) => Predicate::Exists,
        Test::Equals(..)
        | Test::Spread(_)
        | Test::AtMost(_)
        | Test::Same
        | Test::Matches(_)
        | Test::Differs(_)
        | Test::Never => return None,
    };
    let selector = match rule.constraint.field.as_str() {
        "hostname" | "@hostname" => Selector::Hostname,
        "@region" => Selector::Region,
        "@zone" => Selector::Zone,
        "" => return None,
        name => Selector::Attribute(name.to_owned()),
    };
    Some(Constraint { selector, predicate })
}
