//! Tests of `proffer_framework::testing`.

mod demands;
mod faults;
mod manual;
mod queue;
mod steps;
mod task_queue;
