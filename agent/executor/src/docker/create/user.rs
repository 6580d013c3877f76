//! Sets the user and groups of a container.

use crate::host::users::{self, Account};
use bollard::models::ContainerCreateBody;

/// Runs the container as this user. Images do not know the names of this machine, so its users are given by number.
pub(crate) fn set(body: &mut ContainerCreateBody, user: &str) -> Result<(), users::Error> {
    match users::container_account(user)? {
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

#[cfg(test)]
mod tests {
    use super::*;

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
