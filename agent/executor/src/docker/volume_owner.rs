//! Gives new persistent volumes to the user of their container.
//!
//! Everybody may write to a volume whose user the agent does not know. But PostgreSQL and others insist on owning their
//! directory, and only the container's own files tell the number of its user.

use super::{
    Spec,
    engine::{SHORT_TIMEOUT, call},
    user_name,
};
use crate::{
    host::users::{self, Owner},
    sandbox::volumes,
};
use bollard::Docker;
use proto_types::task::DirectorySource;
use std::{
    os::unix::fs::{MetadataExt, chown},
    path::PathBuf,
};

/// The volumes of a container that belong to nobody yet.
#[derive(Debug, Clone)]
pub(super) struct Unowned {
    user: String,
    directories: Vec<PathBuf>,
}

impl Unowned {
    /// None: there is nothing to hand over to `user`, or this process may not do that.
    pub(super) fn of(spec: &Spec, user: Option<&str>) -> Option<Self> {
        let user = user.filter(|user| !user.is_empty() && users::own() == 0)?.to_owned();
        let all = spec.task.command.directories.iter();
        let written = all.filter(|one| matches!(one.source, DirectorySource::Volume(_)) && !one.read_only);
        let is_unowned = |path: &PathBuf| {
            path.metadata().is_ok_and(|found| found.uid() == 0 && found.mode() & 0o777 == volumes::EVERYBODY)
        };
        let directories: Vec<_> = written.map(|one| volumes::source(&spec.sandbox, one)).filter(is_unowned).collect();
        (!directories.is_empty()).then_some(Self { user, directories })
    }

    /// Most programs only need to write, so the container starts even if this fails.
    pub(super) async fn hand_over(&self, docker: &Docker, container: &str) {
        let passwd = call(SHORT_TIMEOUT, Box::pin(user_name::download(docker, container, "passwd"))).await;
        let passwd = passwd.ok().and_then(Result::ok).flatten().unwrap_or_default();
        let Some(owner) = owner_of(&self.user, &String::from_utf8_lossy(&passwd)) else { return };
        for directory in &self.directories {
            if let Err(error) = chown(directory, Some(owner.uid), Some(owner.gid)) {
                tracing::warn!(container, %error, "cannot give a volume to the container's user");
            }
        }
    }
}

/// The ids of `USER[:GROUP]` according to a container's `/etc/passwd`. A group's name stands for the user's own group.
fn owner_of(user: &str, passwd: &str) -> Option<Owner> {
    let (user, group) = user.split_once(':').unwrap_or((user, ""));
    let mut entries = passwd.lines().filter_map(|line| {
        let [name, _, uid, gid, ..] = line.split(':').collect::<Vec<_>>()[..] else { return None };
        ([name, uid].contains(&user)).then_some(Owner { uid: uid.parse().ok()?, gid: gid.parse().ok()? })
    });
    let owner = entries.next().or_else(|| Some(Owner { uid: user.parse().ok()?, gid: 0 }))?;
    Some(Owner { gid: group.parse().unwrap_or(owner.gid), ..owner })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_named_as_the_engine_takes_them() {
        let passwd = "root:x:0:0::/root:/bin/sh\nbroken\n\npostgres:x:999:998::/var/lib/postgresql:/bin/sh\n";
        let ids = |user| owner_of(user, passwd).map(|owner| (owner.uid, owner.gid));
        for user in ["postgres", "postgres:postgres", "999"] {
            assert_eq!(ids(user), Some((999, 998)), "{user}");
        }
        assert_eq!(
            [ids("postgres:5"), ids("7"), ids("7:8"), ids("redis")],
            [Some((999, 5)), Some((7, 0)), Some((7, 8)), None]
        );
    }
}
