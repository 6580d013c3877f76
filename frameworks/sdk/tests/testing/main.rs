//! Tests of `proffer_framework::testing`.

mod demands;
mod faults;
mod manual;
mod queue;
mod queue_and_service;
mod sequences;
mod steps;
mod suppression;
mod task_queue;
