//! Services of real clusters as others find and reach them.

mod acme;
mod deployments;
mod names;
mod protocols;
mod responses;
mod scaling;
mod secrets;
mod stable_addresses;
mod task_names;
