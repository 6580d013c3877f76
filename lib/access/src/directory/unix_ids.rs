//! The Unix ids of users and groups.

use super::{
    Account, Addition, Change, Directory, Refusal, removal::principal, require_administrator, users::is_unix_user,
};
use crate::{Identity, NOBODY, OWNER, Owner, Permission};
use proto_types::unix_id::UnixId;
use serde::{Deserialize, Serialize};
use std::{fmt, iter::successors, str::FromStr};

/// As whom tasks run that name no Unix user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskUsers {
    /// Whether each user and group gets its own id. Otherwise they share `nobody`.
    pub is_separate: bool,
    pub uids: UidRange,
}

/// The numbers for new ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UidRange {
    first: u32,
    last: u32,
}

/// The user of an owner's tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnixUser {
    /// An id or an account.
    Known(String),
    /// The owner with this key needs a number first.
    Unnumbered(String),
}

/// Above the ranges that SSSD, FreeIPA, systemd and `/etc/subuid` use by default.
impl Default for UidRange {
    fn default() -> Self {
        Self { first: 2_100_000_000, last: 2_100_999_999 }
    }
}

impl FromStr for UidRange {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        // Docker refuses higher numbers.
        let number = |text: &str| text.trim().parse().ok().filter(|number| (65_536..1_u32 << 31).contains(number));
        let range = text.split_once('-').and_then(|(first, last)| number(first).zip(number(last)));
        range.filter(|(first, last)| first <= last).map(|(first, last)| Self { first, last }).ok_or_else(|| {
            let example = Self::default();
            Refusal::Invalid(format!("the ids must be a range within 65536-2147483647, such as {example}"))
        })
    }
}

impl fmt::Display for UidRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.first, self.last)
    }
}

impl UidRange {
    /// All numbers, beginning with one that follows from the owner. After the restore of a backup, owners then get the
    /// numbers that their files already have. Counting up would give them each other's.
    fn numbers_for(self, owner: &str) -> impl Iterator<Item = u32> {
        let fnv = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(16_777_619);
        let start = self.first + owner.bytes().fold(2_166_136_261, fnv) % (self.last - self.first + 1);
        (start..=self.last).chain(self.first..start)
    }
}

fn unix_id(owner: &str, number: u32) -> UnixId {
    let name = match Owner::user(owner) {
        Some(id) => format!("user-{id}"),
        None if owner == "/" => "apps".to_owned(),
        None => format!("group-{}", owner.trim_start_matches('/').replace('/', ".")),
    };
    UnixId::new(&name, number)
}

impl Directory {
    /// The key of an owner's record. An app belongs to its top-level group, unless a narrower path was granted.
    fn key_of(&self, owner: Owner<'_>) -> String {
        match owner {
            Owner::User(id) => principal(id),
            Owner::App(app) => {
                let group = Owner::top_level_group(app);
                let paths = successors(Some(app), |path| Some(path.rsplit_once('/')?.0));
                let mut narrower = paths.take_while(|path| path.starts_with('/') && path.len() > group.len());
                let is_own = |path: &&str| self.granted_paths.contains_key(*path) || self.owners.contains_key(*path);
                narrower.find(is_own).unwrap_or(group).to_owned()
            }
        }
    }

    /// An owner's number, unless the range has moved away from it.
    fn number_of(&self, key: &str) -> Option<u32> {
        let UidRange { first, last } = self.task_users.uids;
        self.owners.get(key)?.number.filter(|number| (first..=last).contains(number))
    }

    /// What [`OWNER`] stands for in a task of this owner.
    #[must_use]
    pub fn unix_user(&self, owner: Owner<'_>) -> UnixUser {
        let key = self.key_of(owner);
        let record = self.owners.get(&key);
        match (record.and_then(|record| record.unix_user.clone()), self.number_of(&key)) {
            (Some(account), _) => UnixUser::Known(account),
            _ if !self.task_users.is_separate => UnixUser::Known(NOBODY.to_owned()),
            (None, Some(number)) => UnixUser::Known(unix_id(&key, number).to_string()),
            (None, None) => UnixUser::Unnumbered(key),
        }
    }

    /// The owners that have an id or an account, each with that.
    pub fn unix_users(&self) -> impl Iterator<Item = (&str, String)> {
        self.owners.iter().filter_map(|(key, record)| {
            let id = || Some(unix_id(key, record.number?).to_string());
            Some((key.as_str(), record.unix_user.clone().or_else(id)?))
        })
    }

    /// The users who can start tasks, and have no Unix user of their own. Administrators can read everything anyway.
    #[must_use]
    pub fn sharing_nobody(&self) -> Vec<String> {
        let starts_tasks = |one: &Permission| {
            matches!(one, Permission::Framework(_) | Permission::Deploy(_) | Permission::Jobs | Permission::AllJobs)
        };
        let shares = |account: &Account| {
            account.unix_user.is_none()
                && !account.permissions.are_all()
                && account.permissions.iter().any(starts_tasks)
        };
        self.accounts.iter().filter(|(_, account)| shares(account)).map(|(name, _)| name.clone()).collect()
    }

    /// Gives the owner of [`UnixUser::Unnumbered`] a number that nobody has had.
    ///
    /// # Errors
    /// No number is left.
    pub fn number(&self, key: &str) -> Result<Vec<Change>, Refusal> {
        if self.number_of(key).is_some() {
            return Ok(Vec::new());
        }
        let uids = self.task_users.uids;
        let number = uids.numbers_for(key).find(|number| !self.numbers.contains_key(number)).ok_or_else(|| {
            Refusal::Conflict(format!("no Unix id in {uids} is left for {key}; run `proffer task-users --uids RANGE`"))
        })?;
        Ok(vec![self.change_owner(key, |record| record.former_numbers.extend(record.number.replace(number)))])
    }

    /// Whether `user` is the caller's own id, or the id or account of a group that they may deploy to.
    #[must_use]
    pub fn is_own_unix_user(&self, caller: &Identity, user: &str) -> bool {
        let is_own = |key: &str| match Owner::user(key) {
            Some(_) => key == caller.principal.as_str(),
            None => caller.may(&Permission::Deploy(key.to_owned())),
        };
        match UnixId::parse(user) {
            Some(id) => self.numbers.get(&id.number()).is_some_and(|key| is_own(key)),
            None => self.owners.iter().any(|(key, record)| record.unix_user.as_deref() == Some(user) && is_own(key)),
        }
    }

    /// # Errors
    /// The caller is no administrator.
    pub fn set_task_users(&self, caller: &Identity, wanted: TaskUsers) -> Result<Vec<Change>, Refusal> {
        if wanted == self.task_users {
            return Ok(Vec::new());
        }
        require_administrator(caller)?;
        Ok(vec![Addition::TaskUsers(wanted).into()])
    }

    /// Lets everybody who may deploy to a group run its apps as an account. None: as the group's own id again.
    ///
    /// # Errors
    /// The path or the account is wrong, or the caller could not grant `run-as` for the account.
    pub fn set_group_user(&self, caller: &Identity, path: &str, user: Option<&str>) -> Result<Vec<Change>, Refusal> {
        let Ok(Permission::Deploy(path)) = format!("deploy:{path}").parse() else {
            return Err(Refusal::Invalid("the path must name a group, such as /shop".to_owned()));
        };
        let user = user.filter(|user| *user != OWNER);
        if let Some(wrong) = user.filter(|user| !is_unix_user(user)) {
            return Err(Refusal::Invalid(format!("{wrong:?} must be a single Unix user other than root")));
        }
        let needed = [Permission::Operate, Permission::Deploy(path.clone())];
        caller.require_all(&needed.into_iter().chain(user.map(|user| Permission::RunAs(user.to_owned()))).collect())?;
        Ok(vec![self.change_owner(&path, |record| record.unix_user = user.map(str::to_owned))])
    }

    pub(super) fn count_granted_paths(&mut self, before: Option<&Account>, after: Option<&Account>) {
        for (account, step) in [(after, 1), (before, -1)] {
            for permission in account.into_iter().flat_map(|account| account.permissions.iter()) {
                let Permission::Deploy(path) = permission else { continue };
                let count = self.granted_paths.get(path).unwrap_or(&0).saturating_add_signed(step);
                super::set(&mut self.granted_paths, path.clone(), Some(count).filter(|count| *count > 0));
            }
        }
    }
}
