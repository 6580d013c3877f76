//! Services of real clusters as others find and reach them, one binary of tests so that it is linked once.

mod acme;
mod deployments;
mod names;
mod protocols;
mod scaling;
mod secrets;
mod stable_addresses;
