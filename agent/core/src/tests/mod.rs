//! Tests of the whole core.

mod conditions;
mod controls;
mod cores;
mod custom_executors;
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
