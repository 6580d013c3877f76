//! Tests of `proffer_framework::testing`.

mod faults;
mod manual;
mod queue;
mod steps;
