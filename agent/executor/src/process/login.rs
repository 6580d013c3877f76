//! Gives the process of an account the group, umask and home that its submitter has in a login.

use super::Error;
use crate::host::users::Account;
use access::NOBODY;
use nix::unistd::Gid;
use proto_types::Login;
use std::{io::ErrorKind, path::Path};

/// Applies the login to the account. Returns the umask, or None if the account is not a person's.
///
/// # Errors
/// The account is not in the login's group. With its own group, other people could read the task's files.
pub(super) async fn apply(
    login: Login,
    (name, needs_home): (&str, bool),
    account: &mut Account,
) -> Result<Option<u32>, Error> {
    let Some(home) = account.home.clone().filter(|_| name != NOBODY) else { return Ok(None) };
    // On a machine with other accounts, the number of a group means something else.
    if let Some(gid) = login.gid.filter(|_| login.uid == account.user.as_raw()) {
        if !account.groups.contains(&Gid::from_raw(gid)) {
            return Err(Error::NotInGroup { user: name.to_owned(), gid });
        }
        account.group = Gid::from_raw(gid);
    }
    if needs_home && may_exist(&home).await {
        account.variables.insert("HOME".to_owned(), home.display().to_string());
    }
    Ok(Some(login.umask))
}

/// Whether a home may exist for its user. With NFS's `root_squash`, the agent may not look where the user may.
async fn may_exist(home: &Path) -> bool {
    match tokio::fs::metadata(home).await {
        Ok(found) => found.is_dir(),
        Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::unistd::{Uid, setfsuid};
    use std::{fs, os::unix::fs::PermissionsExt};

    async fn applied(uid: u32, gid: u32, home: Option<&str>) -> Result<(u32, Option<String>, Option<u32>), Error> {
        let groups = [100, 200].map(Gid::from_raw).to_vec();
        let user = Uid::from_raw(1000);
        let home = home.map(Into::into);
        let mut ann = Account { user, group: groups[0], groups, variables: [].into(), home };
        let umask = apply(Login::new(uid, Some(gid), 0o027), ("ann", true), &mut ann).await?;
        Ok((ann.group.as_raw(), ann.variables.remove("HOME"), umask))
    }

    #[tokio::test]
    async fn an_account_gets_the_group_the_umask_and_a_home_that_exists() {
        assert_eq!(applied(1000, 200, Some("/")).await.unwrap(), (200, Some("/".to_owned()), Some(0o027)));
        assert_eq!(applied(1000, 200, Some("/nonexistent")).await.unwrap(), (200, None, Some(0o027)));
        assert_eq!(applied(1000, 200, None).await.unwrap(), (100, None, None));
    }

    #[test]
    fn an_account_gets_a_home_that_the_agent_may_not_see() {
        let homes = tempfile::tempdir().unwrap();
        let home = format!("{}/ann", homes.path().display());
        fs::set_permissions(&homes, fs::Permissions::from_mode(0o600)).unwrap();
        // The threads that look at files are no longer root, as on a file server with `root_squash`.
        let squash = || _ = setfsuid(Uid::from_raw(65534));
        let runtime = tokio::runtime::Builder::new_current_thread().on_thread_start(squash).build().unwrap();
        assert_eq!(runtime.block_on(applied(1000, 200, Some(&home))).unwrap().1, Some(home));
    }

    #[tokio::test]
    async fn a_login_gives_no_further_group() {
        let refusal = applied(1000, 0, Some("/")).await.unwrap_err().to_string();
        assert!(refusal.contains("ann is not in the group 0"), "{refusal}");
        assert_eq!(applied(501, 200, Some("/")).await.unwrap().0, 100);
    }
}
