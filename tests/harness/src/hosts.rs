//! Host names for agents on loopback, so that nothing works only because an agent's name is an address.
//!
//! Each test gets its own `/etc/hosts`, in which `machine-1` is 127.0.0.1, and so on. Without the permission to mount,
//! these names cannot be resolved, so agents are named by their addresses.

use crate::process::own_files::bind_privately;
use std::{
    env, fs, io,
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::Path,
    process::Command,
};

const HOSTS: &str = "/etc/hosts";

/// Both prefixes are equally long, so that tables have the same columns.
const NAME: &str = "machine-";
const ADDRESS: &str = "127.0.0.";

const HEADING: &str = "# The agents of a test";

/// What comes before the number in a host name.
#[must_use]
pub fn prefix() -> &'static str {
    if fs::read_to_string(HOSTS).is_ok_and(|text| text.contains(HEADING)) { NAME } else { ADDRESS }
}

/// The host name of the agent at 127.0.0.1 to 127.0.0.9.
#[must_use]
pub fn name(number: usize) -> String {
    format!("{}{number}", prefix())
}

/// A text with names such as `machine-1`, for the names that agents have in this test.
#[must_use]
pub fn adapt(text: &str) -> String {
    text.replace(NAME, prefix())
}

/// Gives the process of a test the names.
pub(crate) fn add_names(directory: &Path, command: &mut Command) -> io::Result<()> {
    let Ok(original) = fs::read_to_string(HOSTS) else { return Ok(()) };
    let lines: Vec<String> = (1..=9).map(|number| format!("{ADDRESS}{number} {NAME}{number}\n")).collect();
    let file = directory.join("etc-hosts");
    fs::write(&file, format!("{original}\n{HEADING}\n{}", lines.concat()))?;
    fs::set_permissions(&file, PermissionsExt::from_mode(0o644))?;
    let binds = [(file, HOSTS.into())];
    let current = env::current_dir()?;
    // SAFETY: this only makes system calls. Paths of this length need no allocation.
    unsafe {
        command.pre_exec(move || Ok(bind_privately(&binds, &current)?));
    }
    Ok(())
}
