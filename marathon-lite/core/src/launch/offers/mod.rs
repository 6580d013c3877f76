//! Offered resources, and the indexes that make matching fast.

pub(crate) mod agent_list;
pub(crate) mod batch;
pub(crate) mod bit_index;
pub(crate) mod free_ports;
pub(crate) mod kept;
pub(crate) mod known_agents;
pub(crate) mod offer_use;
pub(crate) mod offered_resources;
pub(crate) mod seen_ports;
pub(crate) mod take;
