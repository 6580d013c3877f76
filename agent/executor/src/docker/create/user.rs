//! Sets the user and groups of a container.

use crate::{
    fetch::Owner,
    host::users::{self, Account},
};
use bollard::models::ContainerCreateBody;
use nix::{errno::Errno, unistd::User};

/// The user of this machine with this name. None: the image may know it.
fn account(user: &str) -> Result<Option<Account>, String> {
    if user.contains(':') || user.parse::<u32>().is_ok() {
        return Ok(None);
    }
    match User::from_name(user) {
        // Many machines list a service that they never run, and their images' users must keep working.
        Err(Errno::ENOENT) => Ok(None),
        found => users::account(user, found),
    }
}

/// Runs the container as this user. Images do not know the names of this machine, so its users are given by number.
pub(crate) fn set(body: &mut ContainerCreateBody, user: &str) -> Result<(), String> {
    match account(user)? {
        Some(account) => set_account(body, &account),
        None => body.user = Some(user.to_owned()),
    }
    Ok(())
}

fn set_account(body: &mut ContainerCreateBody, account: &Account) {
    body.user = Some(format!("{}:{}", account.user, account.group));
    for group in account.groups.iter().filter(|group| **group != account.group) {
        body.host_config.get_or_insert_default().group_add.get_or_insert_default().push(group.to_string());
    }
    let environment = body.env.get_or_insert_default();
    // The image may not have the user's shell.
    for (name, value) in account.variables.iter().filter(|(name, _)| *name != "SHELL") {
        if !environment.iter().any(|present| present.split_once('=').is_some_and(|(present, _)| present == name)) {
            environment.push(format!("{name}={value}"));
        }
    }
}

/// Whose the files are that a container makes as this user; none: only its image knows.
pub(crate) fn owner(user: &str) -> Result<Option<Owner>, String> {
    // Without a group the engine takes root's.
    let (uid, gid) = user.split_once(':').unwrap_or((user, "0"));
    let numbered = uid.parse().ok().zip(gid.parse().ok()).map(|(uid, gid)| Owner { uid, gid });
    Ok(account(user)?.as_ref().map(Account::owner).or(numbered))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_of_this_machine_and_numbers_own_what_they_make() {
        let owner = |user| super::owner(user).unwrap();
        let nobody = User::from_name("nobody").unwrap().unwrap();
        let expected = Owner { uid: nobody.uid.as_raw(), gid: nobody.gid.as_raw() };
        assert_eq!(owner("nobody"), Some(expected));
        assert_eq!(owner("1234"), Some(Owner { uid: 1234, gid: 0 }));
        assert_eq!(owner("1234:56"), Some(Owner { uid: 1234, gid: 56 }));
        assert_eq!(owner("known-to-its-image"), None);
    }

    #[test]
    fn a_user_of_this_machine_keeps_its_groups_and_name() {
        let mut root = users::find("root").unwrap();
        root.groups = [0, 44, 5000].map(nix::unistd::Gid::from_raw).into();
        let mut body = ContainerCreateBody { env: Some(vec!["USER=own".to_owned()]), ..ContainerCreateBody::default() };
        set_account(&mut body, &root);
        assert_eq!(body.user.unwrap(), "0:0");
        assert_eq!(body.host_config.unwrap().group_add.unwrap(), ["44", "5000"]);
        assert_eq!(body.env.unwrap(), ["USER=own", "LOGNAME=root"]);
    }
}
