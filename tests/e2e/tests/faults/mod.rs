//! Faults of processes, links, clocks and disks under real clusters; in the end the history of each is checked.

mod agents;
mod backups;
mod clocks;
mod directories;
mod engines;
mod groups;
mod images;
mod links;
mod machines;
mod masters;
mod plans;
mod sabotage;
mod schedulers;
mod streams;
mod upgrades;
#[cfg(feature = "past-releases")]
mod versions;
