//! Answers queries for names in the cluster's domain.

use super::names::{Names, PublishedNames};
use haproxy_gen_dns_core::{self as dns, Answer, DnsOptions, Kind};
use hickory_server::proto::{
    op::{Query, ResponseCode},
    rr::{
        Name, RData, Record, RecordType,
        rdata::{NS, SOA, SRV},
    },
};
use rand::seq::SliceRandom;
use std::time::SystemTime;

/// How often a copy of the zone would have to be looked at, how soon again if that failed, and how long it would be good
/// for, in seconds. There are no such copies; the record must say something.
const SOA_TIMERS_S: (i32, i32, i32) = (60, 600, 86_400);

/// An answer, before it is fitted into a message.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) code: ResponseCode,
    /// Whether it comes from the one who must know.
    pub(crate) authoritative: bool,
    /// Whether signatures were checked on the way.
    pub(crate) authentic: bool,
    pub(crate) answers: Vec<Record>,
    pub(crate) authorities: Vec<Record>,
    pub(crate) additionals: Vec<Record>,
}

impl Reply {
    pub(crate) fn bare(code: ResponseCode) -> Self {
        Self { code, ..Self::default() }
    }
}

/// Who must know the names here.
#[derive(Debug)]
pub(crate) struct Authority {
    domain: Name,
    server: Name,
    /// Whom to write to, as names say it.
    mailbox: Name,
    ttl_s: u32,
    /// Serial numbers grow over restarts as long as there is less than one change a second.
    serial_base: u32,
    published: PublishedNames,
}

impl Authority {
    pub(crate) fn new(options: &DnsOptions, ttl_s: u32, published: PublishedNames) -> Self {
        let started = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |age| age.as_secs());
        let serial_base = u32::try_from(started).unwrap_or_default();
        let domain = name(options.domain());
        let server = name(options.server());
        let mailbox = domain.prepend_label("hostmaster").unwrap_or_else(|_| domain.clone());
        Self { domain, server, mailbox, ttl_s, serial_base, published }
    }

    pub(crate) fn serial_base(&self) -> u32 {
        self.serial_base
    }

    /// Whether a name is in the domain that is answered for here.
    pub(crate) fn holds(&self, name: &Name) -> bool {
        self.domain.zone_of(name)
    }

    pub(crate) fn answer(&self, query: &Query) -> Reply {
        let names = self.published.read();
        let whole = Reply { authoritative: true, ..Reply::default() };
        let kind = match query.query_type {
            // Nobody has to copy the zone, and nothing would keep strangers from it.
            RecordType::AXFR | RecordType::IXFR => return Reply::bare(ResponseCode::Refused),
            RecordType::A => Kind::A,
            RecordType::AAAA => Kind::Aaaa,
            RecordType::SRV => Kind::Srv,
            RecordType::ANY => Kind::Any,
            _ => Kind::Other,
        };
        let about_domain = self.about_domain(query, &names);
        if !about_domain.is_empty() {
            let additionals = self.addresses(&names, &[]);
            return Reply { answers: about_domain, additionals, ..whole };
        }
        let asked = plain(&query.name);
        let answer = asked.as_ref().map_or(Answer::NoSuchName, |name| names.zone.lookup(name, kind));
        let is_certain = || {
            asked.as_ref().is_none_or(|name| {
                names.knows(name) || matches!(names.zone.lookup(name, Kind::Any), Answer::Records(_))
            })
        };
        match answer {
            Answer::Records(mut records) => {
                let additionals = self.addresses(&names, &records);
                // Most of those who ask take the first.
                records.shuffle(&mut rand::rng());
                let answers = records.iter().map(|record| self.record(query.name.clone(), record));
                Reply { answers: answers.collect(), additionals, ..whole }
            }
            // It may be there all the same: another name server is to be asked, or this one again.
            _ if !is_certain() => Reply::bare(ResponseCode::ServFail),
            Answer::NoData => Reply { authorities: vec![self.soa(&names)], ..whole },
            Answer::NoSuchName | Answer::NotOurs => {
                Reply { code: ResponseCode::NXDomain, authorities: vec![self.soa(&names)], ..whole }
            }
        }
    }

    /// The records that the domain itself has.
    fn about_domain(&self, query: &Query, names: &Names) -> Vec<Record> {
        if query.name != self.domain {
            return Vec::new();
        }
        let server = || self.with_ttl(self.domain.clone(), RData::NS(NS(self.server.clone())));
        match query.query_type {
            RecordType::SOA => vec![self.soa(names)],
            RecordType::NS => vec![server()],
            RecordType::ANY => vec![self.soa(names), server()],
            _ => Vec::new(),
        }
    }

    /// The record that begins the zone; in answers without records it says how long these are good for.
    fn soa(&self, names: &Names) -> Record {
        let (refresh, retry, expire) = SOA_TIMERS_S;
        let serial = self.serial_base.wrapping_add(names.zone.serial());
        let server = self.server.clone();
        let mailbox = self.mailbox.clone();
        let soa = SOA::new(server, mailbox, serial, refresh, retry, expire, self.ttl_s);
        self.with_ttl(self.domain.clone(), RData::SOA(soa))
    }

    /// The addresses of those whom records name, or of the name server if there are none.
    fn addresses(&self, names: &Names, records: &[dns::Record]) -> Vec<Record> {
        let found = match records {
            [] => {
                let server = names.zone.options().server();
                let Answer::Records(own) = names.zone.lookup(server, Kind::Any) else { return Vec::new() };
                own.into_iter().map(|record| (server.clone(), record)).collect()
            }
            _ => names.zone.additional(records),
        };
        found.iter().map(|(owner, record)| self.record(name(owner), record)).collect()
    }

    fn record(&self, owner: Name, record: &dns::Record) -> Record {
        let data = match record {
            dns::Record::A(address) => RData::A((*address).into()),
            dns::Record::Aaaa(address) => RData::AAAA((*address).into()),
            dns::Record::Srv { port, target } => RData::SRV(SRV::new(0, 1, *port, name(target))),
        };
        self.with_ttl(owner, data)
    }

    fn with_ttl(&self, owner: Name, data: RData) -> Record {
        Record::from_rdata(owner, self.ttl_s, data)
    }
}

fn name(name: &dns::Name) -> Name {
    // What the core takes for a name is one; the root is where nothing is.
    Name::from_labels(name.to_string().split('.').map(str::as_bytes)).unwrap_or_else(|_| Name::root())
}

/// A name as it came; none if no name here can look like that.
fn plain(name: &Name) -> Option<dns::Name> {
    let mut text = String::with_capacity(name.len());
    for label in name.iter() {
        // A dot within a label is no end of one.
        let label = std::str::from_utf8(label).ok().filter(|label| !label.contains('.'))?;
        text.push_str(label);
        text.push('.');
    }
    dns::Name::new(&text).ok()
}
