//! Garbage collection of sandboxes, caches, containers and images.

pub(crate) mod containers;
pub(crate) mod images;
pub(crate) mod sandboxes;
