//! Finds the Unix user, group and umask of this process.

use nix::{
    sys::stat::{Mode, umask},
    unistd::{Gid, Uid, User},
};
use proto_types::Login;
use std::sync::LazyLock;

/// Returns the Unix user id, group and umask of this process. The values are read once, at the first call.
#[must_use]
pub fn own_login() -> Login {
    static OWN: LazyLock<Login> = LazyLock::new(|| {
        let uid = Uid::effective();
        let gid = Gid::effective();
        // Only report the group if the user has switched away from their primary group. In many containers, the user
        // has no account, so there is no primary group to compare with. Report no group in that case either.
        let is_chosen = User::from_uid(uid).ok().flatten().is_some_and(|user| user.gid != gid);
        // Setting the umask is the only portable way to read it. Until the next line restores the old value, other
        // threads see a strict umask.
        let mask = umask(Mode::S_IRWXG | Mode::S_IRWXO);
        umask(mask);
        #[cfg_attr(target_os = "linux", expect(clippy::useless_conversion, reason = "a mode has 16 bits on macOS"))]
        Login::new(uid.as_raw(), is_chosen.then_some(gid.as_raw()), mask.bits().into())
    });
    *OWN
}
