//! The part of marathon-lite's API that the server and its clients share.

pub mod documents;
