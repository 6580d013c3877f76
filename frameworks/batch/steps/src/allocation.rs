//! Reads a running job's agents and key from its environment.

use crate::Error;
use batch_api::slurm::{STEP_HOSTS, STEP_KEY, SUPERVISED, Variables, hostlist};

/// The agents of a running job, and the key to them.
#[derive(Debug, Clone)]
pub struct Allocation {
    /// The agents. The first one runs the script and places the steps.
    pub hosts: Vec<Host>,
    /// Whether the job follows Slurm's conventions. Other jobs have no server on their first agent, and only run shell lines.
    pub is_supervised: bool,
    pub(crate) key: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    pub name: String,
    /// Where its task listens.
    pub(crate) port: u16,
    /// How many tasks of the job are meant to run there.
    pub slots: u32,
}

impl Allocation {
    pub fn of(variables: &Variables) -> Result<Self, Error> {
        let text = variables.get(STEP_HOSTS).ok_or(Error::Outside(STEP_HOSTS))?;
        let hosts = parse(text).ok_or_else(|| Error::Usage(format!("{STEP_HOSTS}: {text:?} lists no agents")))?;
        Ok(Self { hosts, is_supervised: variables.contains_key(SUPERVISED), key: key(variables)? })
    }

    pub fn position(&self, host: &str) -> Result<usize, Error> {
        let exact = self.hosts.iter().position(|one| one.name == host);
        // Open MPI and `hostname -s` drop the domain.
        let short = || self.hosts.iter().position(|one| hostlist::matches_host(host, &one.name));
        exact.or_else(short).ok_or_else(|| {
            let names: Vec<&str> = self.hosts.iter().map(|one| one.name.as_str()).collect();
            Error::Usage(format!("{host} is not an agent of this job; its agents are {}", names.join(", ")))
        })
    }
}

/// The key that its tasks have.
pub(crate) fn key(variables: &Variables) -> Result<String, Error> {
    variables.get(STEP_KEY).filter(|key| !key.is_empty()).cloned().ok_or(Error::Outside(STEP_KEY))
}

fn parse(text: &str) -> Option<Vec<Host>> {
    let host = |part: &str| {
        // A name may be an address with colons of its own.
        let mut fields = part.rsplitn(3, ':');
        let slots = fields.next()?;
        let port = fields.next()?;
        let name = fields.next()?;
        Some(Host { name: name.to_owned(), port: port.parse().ok()?, slots: slots.parse().ok()? })
    };
    text.split(',').map(host).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_are_listed() {
        let hosts = parse("n1:31000:2,::1:31001:1").unwrap();
        let fields: Vec<_> = hosts.iter().map(|host| (host.name.as_str(), host.port, host.slots)).collect();
        assert_eq!(fields, [("n1", 31000, 2), ("::1", 31001, 1)]);
        assert_eq!(parse("n1:31000"), None);
        assert_eq!(parse(""), None);
    }
}
