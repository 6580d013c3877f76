//! Sets of permissions, and the four that have names.

use crate::{InvalidPermission, Permission};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, str::FromStr};

/// The sets that have names, the largest first.
const SETS: [(&str, &str); 4] = [
    ("administrator", "operate,framework:*,deploy:/,jobs:all,docker,run-as:*,privileged"),
    ("operator", "operate,framework:*,deploy:/,jobs:all,docker"),
    ("developer", "view,framework:*,deploy:/,jobs,docker"),
    ("viewer", "view"),
];

/// What a principal may do. None of its permissions includes another.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permissions(BTreeSet<Permission>);

impl Permissions {
    #[must_use]
    pub fn all() -> Self {
        Self::named("administrator").unwrap_or_default()
    }

    /// What marathon-lite, the batch framework and the Docker front need to run anybody's work.
    #[must_use]
    pub fn of_service() -> Self {
        let all = || "*".to_owned();
        [Permission::View, Permission::Framework(all()), Permission::RunAs(all()), Permission::Privileged]
            .into_iter()
            .collect()
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let (_, list) = SETS.iter().find(|(set, _)| set.eq_ignore_ascii_case(name))?;
        Some(list.split(',').filter_map(|permission| permission.parse().ok()).collect())
    }

    #[must_use]
    pub fn include(&self, wanted: &Permission) -> bool {
        self.0.iter().any(|held| held.includes(wanted))
    }

    /// The first of the wanted permissions that these do not include.
    #[must_use]
    pub fn lack<'a>(&self, wanted: &'a Self) -> Option<&'a Permission> {
        wanted.0.iter().find(|permission| !self.include(permission))
    }

    #[must_use]
    pub fn are_all(&self) -> bool {
        self.lack(&Self::all()).is_none()
    }

    #[must_use]
    pub fn include_a_framework(&self) -> bool {
        self.0.iter().any(|held| matches!(held, Permission::Framework(_)))
    }

    pub fn iter(&self) -> impl Iterator<Item = &Permission> {
        self.0.iter()
    }

    #[must_use]
    pub fn with(&self, others: &Self) -> Self {
        self.0.iter().chain(&others.0).cloned().collect()
    }

    /// These, without what the others include. Who loses `operate` keeps `view`, and who loses `jobs:all` keeps `jobs`.
    #[must_use]
    pub fn without(&self, others: &Self) -> Self {
        let lesser = [Permission::View, Permission::Jobs].into_iter().filter(|lesser| self.include(lesser));
        let lesser = lesser.filter(|lesser| !others.0.contains(lesser));
        let is_kept =
            |held: &&Permission| !matches!(held, Permission::View | Permission::Jobs) && !others.include(held);
        self.0.iter().filter(is_kept).cloned().chain(lesser).collect()
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(permissions: I) -> Self {
        let all: BTreeSet<Permission> = permissions.into_iter().collect();
        let is_needed = |one: &&Permission| !all.iter().any(|other| other != *one && other.includes(one));
        Self(all.iter().filter(is_needed).cloned().collect())
    }
}

/// Reads permissions and names of sets, separated by commas, semicolons or white space.
impl FromStr for Permissions {
    type Err = InvalidPermission;

    fn from_str(text: &str) -> Result<Self, InvalidPermission> {
        let mut all = Vec::new();
        for word in text.split(|one: char| ",;".contains(one) || one.is_whitespace()).filter(|word| !word.is_empty()) {
            match Self::named(word) {
                Some(set) => all.extend(set.0),
                None => all.push(word.parse()?),
            }
        }
        Ok(all.into_iter().collect())
    }
}

/// Writes the largest set that is included by its name, and then the rest.
impl fmt::Display for Permissions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sets = SETS[..3].iter().filter_map(|(name, _)| Some((*name, Self::named(name)?)));
        let (name, set) = sets.into_iter().find(|(_, set)| self.lack(set).is_none()).unzip();
        let rest = self.0.iter().filter(|one| !set.as_ref().is_some_and(|set| set.include(one)));
        let words: Vec<String> = name.map(str::to_owned).into_iter().chain(rest.map(ToString::to_string)).collect();
        f.write_str(&words.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Permissions {
        text.parse().unwrap()
    }

    #[test]
    fn each_set_includes_the_smaller_ones() {
        for pair in SETS.windows(2) {
            let larger = read(pair[0].0);
            let smaller = read(pair[1].0);
            assert_eq!(larger.iter().count(), pair[0].1.split(',').count());
            assert!(larger.lack(&smaller).is_none() && smaller.lack(&larger).is_some(), "{pair:?}");
        }
    }

    #[test]
    fn lists_are_read_as_people_write_them() {
        assert_eq!(read("jobs, deploy:/shop;\r\nDEPLOY:/shop/web,").to_string(), "deploy:/shop,jobs");
        assert_eq!(read("Developer run-as:joe view").to_string(), "developer,run-as:joe");
    }

    #[test]
    fn taking_the_larger_permission_leaves_the_smaller() {
        assert_eq!(read("operator").without(&read("operate,jobs:all")), read("developer"));
        assert_eq!(read("view,jobs,deploy:/a/b").without(&read("view,deploy:/a")), read("jobs"));
    }
}
