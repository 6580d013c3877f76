//! Names for what runs, in the way of Mesos-DNS: `web.marathon.proffer` has the addresses of the app `/web`,
//! `_web._tcp.marathon.proffer` also its ports; groups come reversed, as in `web.shop.marathon.proffer`.

mod agents;
mod apps;
mod machines;
mod name;
mod options;
mod records;
mod table;
mod tasks;
mod upstreams;
mod zone;

pub use agents::Agent;
pub use machines::{Master, Scheduler};
pub use name::Name;
pub use options::{DnsOptions, Unnamed};
pub use records::{Kind, Record};
pub use upstreams::{Probe, UpstreamFault, Upstreams};
pub use zone::{Answer, Zone};

#[cfg(test)]
mod tests;
