//! Which roles apps and pods name.

use imbl::OrdMap;

/// How many apps and pods name each role. A clone shares everything with its original.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct RoleUses(OrdMap<String, u32>);

impl RoleUses {
    /// The roles that are named, by name.
    pub(super) fn roles(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Counts one use more.
    pub(super) fn add<'a>(&mut self, roles: impl IntoIterator<Item = &'a String>) {
        for role in roles {
            *self.0.entry(role.clone()).or_insert(0) += 1;
        }
    }

    /// Counts one use less.
    pub(super) fn remove<'a>(&mut self, roles: impl IntoIterator<Item = &'a String>) {
        for role in roles {
            let uses = self.0.get(role).copied().unwrap_or(0);
            if uses > 1 {
                self.0.insert(role.clone(), uses - 1)
            } else {
                self.0.remove(role)
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_are_there_as_long_as_somebody_names_them() {
        let mut uses = RoleUses::default();
        let dev = "dev".to_owned();
        let ops = "ops".to_owned();
        for role in [Some(&dev), Some(&ops), None, Some(&dev)] {
            uses.add(role);
        }
        uses.remove(Some(&dev));
        uses.remove(None);
        assert_eq!(uses.roles().collect::<Vec<_>>(), ["dev", "ops"]);
        uses.remove(Some(&dev));
        assert_eq!(uses.roles().collect::<Vec<_>>(), ["ops"]);
    }
}
