//! On a secured cluster, keeps the container of an ordinary user from gaining more privileges than that user has.

use crate::host::{
    rlimits::{self, Limit},
    users::container_owner,
};
use bollard::models::{HostConfig, ResourcesUlimits};
use proto_types::task::Rlimit;

/// Confines a container that runs as `user`, unless that is root or the container is privileged.
pub(crate) fn confine(host: &mut HostConfig, user: &str) {
    if host.privileged == Some(true) || container_owner(user).ok().flatten().is_some_and(|owner| owner.uid == 0) {
        return;
    }
    // A setuid program of the image could leave one in the sandbox, which is a directory of the machine.
    let options = host.security_opt.get_or_insert_default();
    if !options.iter().any(|option| option.starts_with("no-new-privileges")) {
        options.push("no-new-privileges".to_owned());
    }
    host.ulimits.iter_mut().flatten().for_each(cap);
}

/// The engine refuses names that it does not know, and takes a negative number as unlimited.
fn cap(limit: &mut ResourcesUlimits) {
    let amount = |amount: Option<i64>| amount.and_then(|amount| u64::try_from(amount).ok());
    let name = limit.name.as_deref().unwrap_or_default().to_ascii_uppercase();
    let wanted = rlimits::resolve(&Rlimit { name, soft: amount(limit.soft), hard: amount(limit.hard) });
    if let Ok(Limit { soft, hard, .. }) = wanted.map(Limit::capped) {
        [limit.soft, limit.hard] = [soft, hard].map(|amount| Some(i64::try_from(amount).unwrap_or(-1)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::resource::{Resource, getrlimit};

    #[test]
    fn only_ordinary_users_are_confined() {
        let unlimited = ResourcesUlimits { name: Some("nofile".to_owned()), soft: Some(64), hard: Some(-1) };
        let wanted = HostConfig { ulimits: Some(vec![unlimited]), ..HostConfig::default() };
        let confined = |mut host: HostConfig, user| {
            confine(&mut host, user);
            host
        };
        let privileged = HostConfig { privileged: Some(true), ..wanted.clone() };
        assert_eq!(confined(privileged.clone(), "nobody"), privileged);
        assert_eq!(confined(wanted.clone(), "root"), wanted);
        let host = confined(wanted, "nobody");
        assert_eq!(host.security_opt.unwrap(), ["no-new-privileges"]);
        let limit = &host.ulimits.unwrap()[0];
        let most = getrlimit(Resource::RLIMIT_NOFILE).unwrap().1;
        assert_eq!((limit.soft, limit.hard), (Some(64), i64::try_from(most).ok()));
    }
}
