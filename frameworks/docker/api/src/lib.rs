//! What the Docker front shares with its clients: Proffer's own routes, the labels, and the names of copies and images.
//!
//! **Architecture invariant:** nothing here waits, reads a clock or draws a number, and no server's code is needed.

pub mod cluster;
pub mod copies;
pub mod error;
pub mod image_name;
pub mod labels;
pub mod mounts;
pub mod path_stat;
