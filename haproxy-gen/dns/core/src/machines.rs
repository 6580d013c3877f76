//! The records of masters, name servers and schedulers.

use super::{DnsOptions, Name, NameError, Record};
use dns_names::sanitize;
use std::{collections::BTreeMap, net::IpAddr};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Master {
    pub address: IpAddr,
    pub port: u16,
    pub leading: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scheduler {
    pub framework: String,
    pub address: IpAddr,
    /// The port at which people find it; none if that is not known.
    pub port: Option<u16>,
    /// Whether a user has started it, and so has chosen its name.
    pub is_of_user: bool,
}

pub(crate) type Records = BTreeMap<Name, Vec<Record>>;

/// `leader.proffer` has the leading master, `master.proffer` all, `master0.proffer` one.
pub(crate) fn masters(masters: &[Master], options: &DnsOptions) -> Result<Records, NameError> {
    let mut records = Records::new();
    let mut sorted: Vec<&Master> = masters.iter().collect();
    sorted.sort();
    for (number, master) in sorted.into_iter().enumerate() {
        let own = options.machine(&format!("master{number}"))?;
        records.entry(own.clone()).or_default().push(Record::address(master.address));
        for (word, is_one) in [("master", true), ("leader", master.leading)] {
            if is_one {
                records.entry(options.machine(word)?).or_default().push(Record::address(master.address));
                // Tools of Mesos find the leader by both protocols.
                let protocols: &[&str] = if word == "leader" { &["tcp", "udp"] } else { &["tcp"] };
                for protocol in protocols {
                    let ports = options.machine(&format!("_{word}._{protocol}"))?;
                    records.entry(ports).or_default().push(Record::Srv { port: master.port, target: own.clone() });
                }
            }
        }
    }
    Ok(records)
}

/// `marathon.proffer` has the scheduler of the framework `marathon`.
pub(crate) fn schedulers<'a>(schedulers: impl Iterator<Item = &'a Scheduler>, options: &DnsOptions) -> Records {
    let mut records = Records::new();
    for Scheduler { framework, address, port, is_of_user } in schedulers {
        if *is_of_user && options.is_reserved(&sanitize(framework)) {
            continue;
        }
        // What cannot be written as a name has none: nobody would look for it.
        let Ok(own) = options.machine(&sanitize(framework)) else { continue };
        if let (Some(port), Ok(ports)) = (*port, options.machine(&format!("_framework._tcp.{}", sanitize(framework)))) {
            records.entry(ports).or_default().push(Record::Srv { port, target: own.clone() });
        }
        records.entry(own).or_default().push(Record::address(*address));
    }
    records
}

pub(crate) fn server(addresses: &[IpAddr], options: &DnsOptions) -> Records {
    let addresses = addresses.iter().copied().map(Record::address).collect();
    Records::from([(options.server().clone(), addresses)])
}
