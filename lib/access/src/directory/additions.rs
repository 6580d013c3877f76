//! The kinds of records that version 0.3 does not know.

use super::{
    Change, Directory, TaskUsers,
    secrets::{Holds, Secret, Value},
    set,
};
use crate::budget::Budgets;
use serde::{Deserialize, Serialize};

/// A record that is stored, or removed if it is none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Addition {
    TaskUsers(TaskUsers),
    /// By a user's principal or a group's path. It is never removed, so that no id is used twice.
    Owner(String, OwnerRecord),
    /// By the name of a framework.
    Budgets(String, Option<Budgets>),
    Secret(String, Secret),
    SecretValue(String, u32, Option<Value>),
    /// By the name of a framework.
    SecretHolds(String, Option<Holds>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OwnerRecord {
    /// Its Unix id. None: no task has needed one yet.
    pub number: Option<u32>,
    /// Its ids from earlier ranges. Files may still have them.
    pub former_numbers: Vec<u32>,
    /// For a group: the account that its apps run as instead.
    pub unix_user: Option<String>,
    pub is_removed: bool,
    /// For a removed user: the id of the user who has got their work.
    pub successor: Option<String>,
    /// Whether a restore has lost the user with this id, and no operator has said yet whether that user returns.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_lost: bool,
}

impl Addition {
    pub(super) fn key(&self) -> String {
        match self {
            Self::TaskUsers(_) => "task-users".to_owned(),
            Self::Owner(owner, _) => format!("owner/{owner}"),
            Self::Budgets(framework, _) => format!("budgets/{framework}"),
            Self::Secret(name, _) => format!("secret/{name}"),
            Self::SecretValue(name, version, _) => format!("value/{name}@{version}"),
            Self::SecretHolds(framework, _) => format!("holds/{framework}"),
        }
    }

    pub(super) const fn is_removal(&self) -> bool {
        matches!(self, Self::Budgets(_, None) | Self::SecretValue(.., None) | Self::SecretHolds(_, None))
    }
}

impl From<Addition> for Change {
    fn from(addition: Addition) -> Self {
        Self::Addition(addition)
    }
}

impl Directory {
    pub(super) fn apply_addition(&mut self, addition: Addition) {
        match addition {
            Addition::TaskUsers(task_users) => self.task_users = task_users,
            Addition::Owner(owner, record) => {
                let numbers = record.former_numbers.iter().copied().chain(record.number);
                self.numbers.extend(numbers.map(|number| (number, owner.clone())));
                self.owners.insert(owner, record);
            }
            Addition::Budgets(framework, budgets) => set(&mut self.budgets, framework, budgets),
            Addition::Secret(name, secret) => drop(self.secrets.entries.insert(name, secret)),
            Addition::SecretValue(name, version, value) => self.secrets.set_value(name, version, value),
            Addition::SecretHolds(framework, holds) => set(&mut self.secrets.holds, framework, holds),
        }
    }

    /// The change of one owner's record.
    pub(super) fn change_owner(&self, owner: &str, change: impl FnOnce(&mut OwnerRecord)) -> Change {
        let mut record = self.owners.get(owner).cloned().unwrap_or_default();
        change(&mut record);
        Addition::Owner(owner.to_owned(), record).into()
    }
}
