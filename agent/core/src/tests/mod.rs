//! Tests of the whole core.

mod conditions;
mod controls;
mod cores;
mod executors;
mod gpus;
mod launches;
mod link;
mod places;
mod random;
mod recovery;
mod successors;
mod updates;
mod volumes;
mod world;
