//! Access control: the gate's routes, what a caller may see, and the audit log.

pub(crate) mod audit;
pub(crate) mod redact;
pub(crate) mod routes;
pub(crate) mod visibility;
