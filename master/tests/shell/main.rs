//! A real master in this process, spoken to over the wire.

mod grpc;
mod registry;
mod sizes;
mod web;
mod world;
