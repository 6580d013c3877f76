//! The `stdout` and `stderr` files of tasks: their size limit, their rotation, and reading them across rotations.

pub mod retention;
pub(crate) mod rotation;
pub mod segments;
