//! Rules for the routes that HAProxy's maps would get wrong.
//!
//! HAProxy asks the map of exact paths first, and cannot tell the length of a match. So `/api` would take a request for
//! `/api/Orders` from `-i /api/orders`.

use crate::model::{PathRoute, Routes};
use serde::Serialize;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

#[derive(Debug, Serialize)]
pub(super) struct PathRule<'a> {
    /// The host name and the beginning of the path.
    place: &'a str,
    is_wildcard: bool,
    any_case: bool,
    backend: &'a str,
}

/// Routes by their place in lower case.
type ByPlace<'a> = BTreeMap<String, Vec<&'a PathRoute>>;

/// The rules, of which the first match must win.
pub(super) fn of(routes: &Routes) -> Vec<PathRule<'_>> {
    let mut by_place = ByPlace::new();
    for route in &routes.with_paths {
        by_place.entry(route.place.to_ascii_lowercase()).or_default().push(route);
    }
    let winners = winning_places(&by_place);
    // A rule comes before the maps, so all paths below it need one too.
    let needs_rule = |place: &str| (1..=place.len()).any(|end| winners.contains(&place[..end]));
    let needed = by_place.iter().filter(|(place, _)| needs_rule(place));
    let mut needed: Vec<&PathRoute> = needed.flat_map(|(_, routes)| routes).copied().collect();
    needed.sort_by_key(|route| (Reverse((route.weight, route.place.len())), route.any_case));
    needed.into_iter().map(rule).collect()
}

/// The place that must win, wherever a path with `-i` is below another backend's path.
fn winning_places<'a>(by_place: &'a ByPlace<'_>) -> BTreeSet<&'a str> {
    let mut winners = BTreeSet::new();
    for (place, routes) in by_place {
        let Some(route) = routes.iter().find(|route| route.any_case) else { continue };
        for (shorter, others) in (1..place.len()).filter_map(|end| by_place.get_key_value(&place[..end])) {
            let others = others.iter().filter(|other| other.backend != route.backend);
            winners.extend(others.map(|other| if other.weight > route.weight { shorter } else { place }.as_str()));
        }
    }
    winners
}

fn rule(PathRoute { place, any_case, backend, .. }: &PathRoute) -> PathRule<'_> {
    PathRule { place, is_wildcard: place.starts_with('*'), any_case: *any_case, backend }
}
