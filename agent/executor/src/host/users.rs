//! Looks up Unix users and their groups, and switches to them.

pub use proffer_os::owner::Owner;

use super::unix_ids;
use access::NOBODY;
use nix::{
    errno::Errno,
    unistd::{Gid, Uid, User, getgrouplist, setgid, setgroups, setuid},
};
use proto_types::unix_id::{OWNER, UnixId};
use std::{
    collections::BTreeMap,
    ffi::CString,
    io,
    path::{Path, PathBuf},
    sync::LazyLock,
};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("there is no user {0:?} on this agent")]
    Unknown(String),
    #[error("cannot look up {what} {name:?} on this agent: {}", describe(.errno))]
    Lookup { what: &'static str, name: String, errno: Errno },
    #[error(
        "the Unix id {} of {} {other} on this agent; free it there, or move the ids with `proffer task-users --uids RANGE`",
        .id.number(), .id.name()
    )]
    Clash { id: UnixId, other: String },
    #[error(
        "this agent is not root, so it cannot keep the tasks of {refused} apart from those of {first}, which it has run; \
         run it as root, or with --shared-user if these owners trust each other. To hand it to another owner, \
         remove sole-owner in its directory"
    )]
    OtherOwner { first: String, refused: String },
    #[error("cannot note whose tasks this agent runs")]
    SoleOwner(#[source] io::Error),
    #[error("the leading master is too old to run tasks as {OWNER}; upgrade it")]
    OldMaster,
    #[error(transparent)]
    Interrupted(#[from] tokio::task::JoinError),
}

impl Error {
    /// Whether the machine does not know the user, or cannot ask.
    #[must_use]
    pub const fn is_failed_lookup(&self) -> bool {
        matches!(self, Self::Unknown(_) | Self::Lookup { .. })
    }
}

fn describe(errno: &Errno) -> &'static str {
    // This is how the modules for LDAP and SSSD say that their daemon does not run.
    if *errno == Errno::ENOENT { "a service in /etc/nsswitch.conf is not available" } else { errno.desc() }
}

/// A user with all groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub user: Uid,
    pub group: Gid,
    /// All groups, the own one among them.
    pub groups: Vec<Gid>,
    /// What a login sets besides the home: `USER`, `LOGNAME` and `SHELL`. Empty: only the numbers are known.
    pub variables: BTreeMap<String, String>,
    /// None: it is no account of this machine, or only its numbers are known.
    pub home: Option<PathBuf>,
}

impl Account {
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner { uid: self.user.as_raw(), gid: self.group.as_raw() }
    }

    /// Makes the calling process this user's. Between fork and exec this only makes system calls.
    ///
    /// # Errors
    /// Those of the system calls; without being root there is no becoming another.
    pub fn assume(&self) -> io::Result<()> {
        setgroups(&self.groups)?;
        setgid(self.group)?;
        setuid(self.user)?;
        Ok(())
    }
}

#[must_use]
pub fn own() -> u32 {
    Uid::effective().as_raw()
}

/// The account of this process, if that takes the place of the named user.
pub(crate) fn substitute(name: &str) -> Option<Account> {
    substitute_of(Uid::effective(), Gid::effective(), name)
}

/// Only root can become `nobody` or an owner's id, so any other agent runs such tasks as itself.
fn substitute_of(user: Uid, group: Gid, name: &str) -> Option<Account> {
    (!user.is_root() && (name == NOBODY || UnixId::parse(name).is_some())).then(|| Account {
        user,
        group,
        groups: vec![group],
        variables: BTreeMap::new(),
        home: None,
    })
}

/// The user of this name or number. For a process that is not root, `nobody` is its own user.
pub fn find(name: &str) -> Result<Account, Error> {
    if let Some(own) = substitute(name) {
        return Ok(own);
    }
    if let Some(account) = owner_account(name)? {
        return Ok(account);
    }
    let number = name.parse().ok().map(Uid::from_raw);
    let found = match (User::from_name(name), number) {
        (Ok(None) | Err(_), Some(uid)) => User::from_uid(uid),
        (found, _) => found,
    };
    account(name, found)?.ok_or_else(|| Error::Unknown(name.to_owned()))
}

/// The account for an owner's id. None: `name` is something else.
fn owner_account(name: &str) -> Result<Option<Account>, Error> {
    if name == OWNER {
        return Err(Error::OldMaster);
    }
    UnixId::parse(name).as_ref().map(unix_ids::account).transpose()
}

/// The account that a lookup of `name` has found.
fn account(name: &str, found: nix::Result<Option<User>>) -> Result<Option<Account>, Error> {
    let failed = |what, errno| Error::Lookup { what, name: name.to_owned(), errno };
    let Some(user) = found.map_err(|error| failed("the user", error))? else { return Ok(None) };
    let text = CString::new(user.name.as_str()).unwrap_or_default();
    let groups = getgrouplist(&text, user.gid).map_err(|error| failed("the groups of the user", error))?;
    Ok(Some(Account { user: user.uid, group: user.gid, groups, variables: variables_of(&user), home: Some(user.dir) }))
}

/// The user of this machine with a container's user name. None: the image may know it.
pub(crate) fn container_account(user: &str) -> Result<Option<Account>, Error> {
    if user.contains(':') || user.parse::<u32>().is_ok() {
        return Ok(None);
    }
    if let Some(account) = owner_account(user)? {
        return Ok(Some(account));
    }
    match User::from_name(user) {
        // Many machines list a service that they never run, and their images' users must keep working.
        Err(Errno::ENOENT) => Ok(None),
        found => account(user, found),
    }
}

/// Whose the files are that a container makes as this user; none: only its image knows.
pub(crate) fn container_owner(user: &str) -> Result<Option<Owner>, Error> {
    // Without a group the engine takes root's.
    let (uid, gid) = user.split_once(':').unwrap_or((user, "0"));
    let numbered = uid.parse().ok().zip(gid.parse().ok()).map(|(uid, gid)| Owner { uid, gid });
    Ok(container_account(user)?.as_ref().map(Account::owner).or(numbered))
}

fn variables_of(user: &User) -> BTreeMap<String, String> {
    // Programs run commands with `SHELL`, so one that only refuses logins would break them.
    let shell = user
        .shell
        .to_str()
        .filter(|shell| !(shell.is_empty() || shell.ends_with("/nologin") || shell.ends_with("/false")));
    let all = [("USER", user.name.as_str()), ("LOGNAME", user.name.as_str())]
        .into_iter()
        .chain(shell.map(|shell| ("SHELL", shell)));
    all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The account of this process, if it has one.
static OWN: LazyLock<Option<User>> = LazyLock::new(|| User::from_uid(Uid::effective()).ok().flatten());

/// The home in this user's account, whether it exists or not. None stands for the user of this process.
pub(crate) fn home(user: Option<&Account>) -> Option<&Path> {
    match user {
        Some(user) => user.home.as_deref(),
        None => OWN.as_ref().map(|own| own.dir.as_path()),
    }
}

/// The variables that a login of this user sets. None stands for the user of this process.
#[must_use]
pub fn variables(user: Option<&Account>) -> BTreeMap<String, String> {
    user.map_or_else(|| OWN.as_ref().map(variables_of).unwrap_or_default(), |user| user.variables.clone())
}

/// The same, if it is another than that of this process.
pub fn find_other(name: &str) -> Result<Option<Account>, Error> {
    Ok(Some(find(name)?).filter(|account| account.user.as_raw() != own()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_have_names_and_numbers() {
        assert_eq!(find_other(&own().to_string()).unwrap(), None, "its own user is no other");
        let error = find("nobody-of-this-name").unwrap_err().to_string();
        assert!(error.contains("nobody-of-this-name"), "{error}");
        let named = find("root").unwrap();
        let numbered = find("0").unwrap();
        assert_eq!(named, numbered);
        assert!(named.groups.contains(&named.group));
    }

    #[test]
    fn nobody_is_the_own_user_of_an_agent_that_is_not_root() {
        let substitute = |own, name| Some(substitute_of(Uid::from_raw(own), Gid::from_raw(7), name)?.owner());
        assert_eq!(substitute(1000, "nobody"), Some(Owner { uid: 1000, gid: 7 }));
        assert_eq!((substitute(1000, "daemon"), substitute(0, "nobody")), (None, None));
        assert_eq!(find_other("nobody").unwrap().is_some(), own() == 0);
    }

    #[test]
    fn a_failed_lookup_is_not_a_missing_user() {
        assert_eq!(account("ann", Ok(None)).unwrap(), None);
        for (error, why) in [(Errno::ETIMEDOUT, "timed out"), (Errno::ENOENT, "nsswitch.conf")] {
            let message = account("ann", Err(error)).unwrap_err().to_string();
            assert!(message.starts_with("cannot look up the user \"ann\"") && message.contains(why), "{message}");
        }
    }

    #[test]
    fn users_of_this_machine_and_numbers_own_what_they_make() {
        let owner = |user| container_owner(user).unwrap();
        let nobody = User::from_name("nobody").unwrap().unwrap();
        let expected = Owner { uid: nobody.uid.as_raw(), gid: nobody.gid.as_raw() };
        assert_eq!(owner("nobody"), Some(expected));
        assert_eq!(owner("1234"), Some(Owner { uid: 1234, gid: 0 }));
        assert_eq!(owner("1234:56"), Some(Owner { uid: 1234, gid: 56 }));
        assert_eq!(owner("known-to-its-image"), None);
    }
}
