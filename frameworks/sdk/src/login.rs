//! Finds the login of this process.

use nix::{
    sys::stat::{Mode, umask},
    unistd::{Gid, Uid, User},
};
use proto_types::Login;
use std::sync::LazyLock;

/// The Unix id, group and umask that this process had at the first call.
#[must_use]
pub fn own_login() -> Login {
    static OWN: LazyLock<Login> = LazyLock::new(|| {
        let uid = Uid::effective();
        let gid = Gid::effective();
        // A user without an entry, as in many containers, has not chosen the group.
        let is_chosen = User::from_uid(uid).ok().flatten().is_some_and(|user| user.gid != gid);
        // Setting the umask is the only portable way to read it. Other threads get a strict one meanwhile.
        let mask = umask(Mode::S_IRWXG | Mode::S_IRWXO);
        umask(mask);
        #[cfg_attr(target_os = "linux", expect(clippy::useless_conversion, reason = "a mode has 16 bits on macOS"))]
        Login::new(uid.as_raw(), is_chosen.then_some(gid.as_raw()), mask.bits().into())
    });
    *OWN
}
