//! haproxy-gen with a real HAProxy and with sources that break the rules, one binary of tests so that it is linked once.

pub mod api;
mod balancer;
mod certificates;
mod listeners;
mod outages;
mod reloads;
mod source;
mod stable;
mod steering;
mod timeouts;
