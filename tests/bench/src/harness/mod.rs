//! The parts from which benchmarks are built: clusters, simulated agents, schedulers and the output of figures.

pub(crate) mod agents;
pub(crate) mod clusters;
pub(crate) mod enrolment;
pub(crate) mod environment;
pub(crate) mod feeder;
pub(crate) mod figures;
pub(crate) mod stopwatch;
pub(crate) mod watcher;
