//! The generated code, and the conversion between its messages and the types of the cores.

mod generated;
mod old_forms;
mod refusals;
mod round_trips;
mod samples;
