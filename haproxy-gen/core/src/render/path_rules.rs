//! Rules for the routes that HAProxy's maps would get wrong.
//!
//! HAProxy asks the map of exact paths first, and cannot tell the length of a match. So `/api` would take a request for
//! `/api/Orders` from `-i /api/orders`.

use crate::model::Routes;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Serialize)]
pub(super) struct PathRule<'a> {
    /// The host name and the beginning of the path.
    place: &'a str,
    any_case: bool,
    backend: &'a str,
}

/// A rule for each `-i` path below another backend's path, and for all paths below it. The first match must win.
pub(super) fn of(routes: &Routes) -> Vec<PathRule<'_>> {
    let mut by_lower: BTreeMap<String, Vec<PathRule<'_>>> = BTreeMap::new();
    for (place, backend) in &routes.paths {
        let lower = place.to_ascii_lowercase();
        if routes.any_case_paths.get(&lower) != Some(backend) {
            by_lower.entry(lower).or_default().push(PathRule { place, any_case: false, backend });
        }
    }
    for (place, backend) in &routes.any_case_paths {
        by_lower.entry(place.clone()).or_default().push(PathRule { place, any_case: true, backend });
    }
    let is_nested = |(place, backend): &(&String, &String)| {
        let mut above = (1..place.len()).filter_map(|end| by_lower.get(&place[..end])).flatten();
        above.any(|rule| rule.backend != backend.as_str())
    };
    let nested: BTreeSet<&str> = routes.any_case_paths.iter().filter(is_nested).map(|(place, _)| &**place).collect();
    let needs_rule = |lower: &str| (1..=lower.len()).any(|end| nested.contains(&lower[..end]));
    // In reverse order, each path comes before those that it begins with.
    by_lower.into_iter().rev().filter(|(lower, _)| needs_rule(lower)).flat_map(|(_, rules)| rules).collect()
}
