//! The DNS records of apps, agents and masters, as in Mesos-DNS: `web.marathon.proffer` has the addresses of the app `/web`,
//! `_web._tcp.marathon.proffer` also its ports; groups come reversed, as in `web.shop.marathon.proffer`.

mod agents;
mod apps;
mod discovered;
mod machines;
mod options;
mod records;
mod saved;
mod stable;
mod table;
mod tasks;
mod upstreams;
mod zone;

pub use agents::Agent;
pub use discovered::{DiscoveredPort, DiscoveredTask};
pub use dns_names::{Name, NameError};
pub use haproxy_gen_core::problems::{Unnamed, UpstreamFault};
pub use machines::{Master, Scheduler};
pub use options::DnsOptions;
pub use records::{Kind, Record};
pub use saved::Origin;
pub use upstreams::{Probe, Upstreams};
pub use zone::{Answer, Zone};

#[cfg(test)]
mod tests;
