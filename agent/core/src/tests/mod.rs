//! Tests of the whole core.

mod cores;
mod executors;
mod gpus;
mod launches;
mod random;
mod recovery;
mod session;
mod successors;
mod updates;
mod volumes;
mod world;
