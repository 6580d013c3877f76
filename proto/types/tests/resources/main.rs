//! Resources: their arithmetic, their ranges and their text format.

mod algebra;
mod ranges;
mod text;
