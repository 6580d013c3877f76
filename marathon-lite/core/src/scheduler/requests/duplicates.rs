//! Refuses documents that describe the same app, pod or group, because one would undo the other.

use crate::{
    app::PathId,
    group::GroupUpdate,
    json::{Item, Report},
};
use std::collections::{BTreeMap, BTreeSet};

/// Refuses what is described twice, and what lies in a group that is described by itself: a group says all that is in it.
/// Only pods stand beside their groups, which do not make any.
pub(crate) fn refuse_duplicates(groups: &[GroupUpdate], apps: &[Item<'_>], pods: &[Item<'_>], report: &Report) {
    let apps = named(apps);
    let pods = named(pods);
    let mut described = Vec::new();
    groups.iter().for_each(|group| collect(group, &mut described));
    let in_groups = described.iter().flat_map(|group| {
        let apps = group.apps.iter().flatten().filter_map(|(app, at)| Some((app.id()?, at.as_str())));
        apps.chain([(&group.id, group.at.as_str())])
    });
    let mut seen = BTreeSet::new();
    for (id, at) in in_groups.chain(apps.iter().chain(&pods).map(|(id, at)| (id, *at))) {
        if !seen.insert(id) {
            report.refuse(&format!("{at}/id"), format!("{id} is defined twice"));
        }
    }
    let described: BTreeMap<&PathId, &GroupUpdate> = described.into_iter().map(|group| (&group.id, group)).collect();
    let outermost = groups.iter().map(|group| (&group.id, group.at.as_str(), false));
    for (id, at, is_app) in outermost.chain(apps.iter().map(|(id, at)| (id, *at, true))) {
        let nearest = id.ancestors().find_map(|above| described.get(&above));
        if let Some(group) = nearest.filter(|group| replaces(group, id, is_app)) {
            let why =
                format!("{id} is in group {}, whose definition must list all its contents; define it there", group.id);
            report.refuse(&format!("{at}/id"), why);
        }
    }
}

/// Whether the description of a group replaces what lies in it: lists that it leaves out stay as they are.
fn replaces(group: &GroupUpdate, id: &PathId, is_app: bool) -> bool {
    if is_app && id.parent().as_ref() == Some(&group.id) { group.apps.is_some() } else { group.groups.is_some() }
}

/// The ids of apps or pods, with where they stand. What has none is refused when it is read.
fn named<'a>(items: &'a [Item<'_>]) -> Vec<(PathId, &'a str)> {
    let id = |item: &Item<'_>| PathId::resolve(item.value.get("id")?.as_str()?, &PathId::root()).ok();
    items.iter().filter_map(|item| Some((id(item)?, item.path.as_str()))).collect()
}

/// A group with those in it.
fn collect<'a>(group: &'a GroupUpdate, described: &mut Vec<&'a GroupUpdate>) {
    described.push(group);
    group.groups.iter().flatten().for_each(|inner| collect(inner, described));
}
