//! Writes the records of membership, which the units' user may only read.

use crate::settings::{self, Settings};
use anyhow::Result;
use control::State;
use proffer_server::membership_record::MembershipRecord;
use std::path::Path;

/// Records a control machine that has joined.
pub(super) fn of_control_machine(settings: &Settings) -> Result<()> {
    let directory = settings.text("dir").unwrap_or_else(|| control::DIRECTORY.to_owned());
    match State::find(Path::new(&directory))? {
        Some(state) if state.is_member() => write(settings, &state.address.to_string()),
        _ => Ok(()),
    }
}

/// Records the `hostname` of an agent's settings, if it leads to this machine. Behind NAT it never does.
pub(super) fn of_agent(settings: &Settings) -> Result<()> {
    match settings.text("hostname") {
        Some(hostname) if agent::conditions::address::leads_here(&hostname) => write(settings, &hostname),
        _ => Ok(()),
    }
}

fn write(settings: &Settings, address: &str) -> Result<()> {
    let record = MembershipRecord::beside(&settings.path);
    if record.read()?.as_deref() == Some(address) {
        return Ok(());
    }
    settings::replace(&record.path, MembershipRecord::text(address).as_bytes())
}
