//! The machine's resources: detecting them, sharing them among tasks, and reporting problems with them.

mod agent_limits;
pub mod cores;
pub(crate) mod cpu_shares;
pub mod detect;
pub(crate) mod disk;
pub mod gpus;
pub(crate) mod missing_limits;

/// The memory that this process and its children may use.
#[must_use]
pub fn memory_bytes() -> u64 {
    let machine = nix::sys::sysinfo::sysinfo().map_or(u64::MAX, |machine| machine.ram_total());
    agent_limits::memory_bytes().map_or(machine, |limit| limit.min(machine))
}
