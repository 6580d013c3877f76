//! The rules of the tree as a whole. They are checked where it changed, which is enough: it obeyed them before.

use crate::{
    app::PathId,
    group::{Changed, Group, Milestone, Root},
    json::Report,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Checks the root after a change.
pub fn root(before: &Root, after: &Root, report: &Report) {
    let apps = after.changed_apps(before);
    let pods = after.changed_pods(before);
    let groups = after.changed_groups(before);
    let apps = apps.iter().filter(|change| change.after.is_some()).map(|change| &change.id);
    let pods = pods.iter().filter(|change| change.after.is_some()).map(|change| &change.id);
    let groups =
        groups.iter().filter(|change| change.after.is_some() && has_new_dependencies(change)).map(|change| &change.id);
    let put: BTreeSet<PathId> = apps.chain(pods).chain(groups).cloned().collect();
    for id in &put {
        one_thing_at(id, after, report);
    }
    if let Some(cycle) = Search::new(after).cycle_from(&put) {
        let path = cycle.iter().map(PathId::as_str).collect::<Vec<_>>().join(" -> ");
        report.refuse("/dependencies", format!("Dependency graph has cyclic dependencies. {path}"));
    }
}

/// Groups change whenever something in them does; most of the time only their versions do.
fn has_new_dependencies(change: &Changed<Group>) -> bool {
    let dependencies = |group: &Option<Arc<Group>>| group.as_ref().map(|group| group.dependencies.clone());
    dependencies(&change.before) != dependencies(&change.after)
}

/// An app with something below it would be a group as well, since groups are made for what is in them.
fn one_thing_at(id: &PathId, root: &Root, report: &Report) {
    let things = [root.app(id).is_some(), root.pod(id).is_some(), root.group(id).is_some()];
    if things.into_iter().filter(|there| *there).count() > 1 {
        let why = format!(
            "Groups and Applications may not have the same identifier, and apps and pods may not be below one another: {id}"
        );
        report.refuse("/id", why);
    }
}

/// Looks for circles in who waits for whom.
struct Search<'a> {
    root: &'a Root,
    /// False while a moment is on the way that is being followed, true after.
    seen: BTreeMap<Milestone, bool>,
    way: Vec<Milestone>,
}

impl<'a> Search<'a> {
    fn new(root: &'a Root) -> Self {
        Self { root, seen: BTreeMap::new(), way: Vec::new() }
    }

    /// The apps on a circle that one of these is on or leads to.
    fn cycle_from(&mut self, ids: &BTreeSet<PathId>) -> Option<Vec<PathId>> {
        ids.iter().find_map(|id| {
            // Of a group only its own dependencies matter, not all that is in it.
            let is_group = self.root.group(id).is_some();
            self.follow(if is_group { Milestone::MayStart(id.clone()) } else { Milestone::Done(id.clone()) })
        })
    }

    /// Follows everything that `start` waits for, without recursion: the tree may be deep.
    fn follow(&mut self, start: Milestone) -> Option<Vec<PathId>> {
        let mut open: Vec<(Milestone, bool)> = vec![(start, false)];
        while let Some((milestone, leaving)) = open.pop() {
            if leaving {
                self.seen.insert(milestone, true);
                self.way.pop();
                continue;
            }
            match self.seen.get(&milestone) {
                Some(true) => continue,
                Some(false) => return Some(self.circle(&milestone)),
                None => {}
            }
            self.seen.insert(milestone.clone(), false);
            self.way.push(milestone.clone());
            open.push((milestone.clone(), true));
            open.extend(milestone.waits_for(self.root).into_iter().map(|next| (next, false)));
        }
        None
    }

    /// The apps between the two times that the way comes to `milestone`.
    fn circle(&self, milestone: &Milestone) -> Vec<PathId> {
        let from = self.way.iter().position(|passed| passed == milestone).unwrap_or(0);
        let done = |milestone: &Milestone| match milestone {
            Milestone::Done(id) => Some(id.clone()),
            Milestone::MayStart(_) => None,
        };
        let mut circle: Vec<PathId> = self.way[from..].iter().filter_map(done).collect();
        circle.extend(circle.first().cloned());
        circle
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::{AppDefinition, Timestamp};

    fn path(text: &str) -> PathId {
        PathId::parse(text).unwrap()
    }

    /// A root of apps (`/a: /b`) and groups (`/g/: /h`) with what they depend on.
    fn tree(lines: &[&str]) -> Root {
        let mut root = Root::new(Timestamp::default());
        for line in lines {
            let (id, dependencies) = line.split_once(':').unwrap();
            let dependencies = dependencies.split_whitespace().map(path).collect();
            if id.ends_with('/') {
                root.put_group(Group { dependencies, ..Group::new(path(id), Timestamp::default()) });
            } else {
                let app = AppDefinition { dependencies, ..AppDefinition::new(path(id)) };
                root.put_app(Arc::new(app), Timestamp::default());
            }
        }
        root
    }

    fn errors(before: &[&str], after: &[&str]) -> String {
        let report = Report::default();
        root(&tree(before), &tree(after), &report);
        report.finish().err().map(|refusal| refusal.to_string()).unwrap_or_default()
    }

    #[test]
    fn well_formed_trees() {
        for lines in [
            &["/a:", "/b: /a", "/c: /a /b"][..],
            &["/g/: /h", "/h/:", "/g/a:", "/h/a:"],
            &["/g/a: /g/b", "/g/b:"],
            &["/a-b:", "/a/c:"],
        ] {
            assert_eq!(errors(&[], lines), "", "{lines:?}");
        }
    }

    #[test]
    fn circles_through_apps_and_groups() {
        for lines in [
            &["/a: /a"][..],
            &["/a: /b", "/b: /c", "/c: /a"],
            &["/g/: /h", "/h/: /g", "/g/a:", "/h/a:"],
            &["/g/a: /h", "/h/b/c: /g/a"],
            &["/g/: /x", "/x: /g/a", "/g/a:"],
            &["/g/a: /g"],
        ] {
            assert!(errors(&[], lines).contains("cyclic"), "{lines:?}: {}", errors(&[], lines));
        }
        assert_eq!(
            errors(&[], &["/a: /b", "/b: /a"]),
            "/dependencies: Dependency graph has cyclic dependencies. /a -> /b -> /a"
        );
    }

    #[test]
    fn what_is_depended_on_may_be_missing() {
        for (before, after) in [
            (&[][..], &["/a: /b"][..]),
            (&["/a: /b", "/b:", "/c:"], &["/a: /b", "/c:"]),
            (&["/g/: /x"], &["/g/: /x", "/x: /g/none"]),
        ] {
            assert_eq!(errors(before, after), "", "{after:?}");
        }
        assert!(errors(&["/a: /g"], &["/a: /g", "/g/b: /a"]).contains("cyclic"), "now it is there");
    }

    #[test]
    fn one_path_names_one_thing() {
        for lines in [&["/a:", "/a/b:"][..], &["/a/:", "/a:"], &["/a:", "/a/b/c:"]] {
            assert!(errors(&[], lines).contains("same identifier"), "{lines:?}");
        }
    }
}
