//! Starts the roles that run beside a cluster: marathon-lite, the batch framework, haproxy-gen and the DNS server.

pub mod balancer;
pub mod batch;
pub mod dns;
pub mod marathon;
pub mod vip_proxy;
