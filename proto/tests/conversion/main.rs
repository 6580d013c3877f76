//! The conversion between the generated messages and the types of the cores.

mod old_forms;
mod refusals;
mod round_trips;
mod samples;
