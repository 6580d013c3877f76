//! The records as text, so that a server that restarts can answer before its sources do.
//!
//! Each line is `ORIGIN NAME ADDRESS` or `ORIGIN NAME PORT TARGET`.

use super::{
    Name, Record, Zone,
    table::{Entry, Owner},
};
use std::{collections::BTreeMap, fmt::Write};

/// Who tells of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    Marathon,
    Master,
    /// The master too, in its list of tasks. That is complete later than its other lists.
    Tasks,
}

impl Origin {
    const ALL: [Self; 3] = [Self::Marathon, Self::Master, Self::Tasks];

    fn word(self) -> &'static str {
        match self {
            Self::Marathon => "marathon",
            Self::Master => "master",
            Self::Tasks => "tasks",
        }
    }

    fn of(owner: &Owner) -> Option<Self> {
        match owner {
            Owner::Server => None,
            Owner::Masters | Owner::Agents | Owner::Schedulers | Owner::UserSchedulers => Some(Self::Master),
            Owner::App(_) | Owner::Plain(_) | Owner::Shortened(_) | Owner::Stable(_) => Some(Self::Marathon),
            Owner::Discovered(_) => Some(Self::Tasks),
            Owner::Saved(origin) => Some(*origin),
        }
    }
}

impl Zone {
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for ((name, records), owners) in self.iter().zip(self.table.entries.values()) {
            let Some(origin) = owners.first().and_then(|(owner, _)| Origin::of(owner)).map(Origin::word) else {
                continue;
            };
            for record in records {
                let _ = match record {
                    Record::A(address) => writeln!(text, "{origin} {name} {address}"),
                    Record::Aaaa(address) => writeln!(text, "{origin} {name} {address}"),
                    Record::Srv { port, target } => writeln!(text, "{origin} {name} {port} {target}"),
                };
            }
        }
        text
    }

    /// Serves the records of [`Zone::to_text`] until [`Zone::forget_saved`]. Damaged lines are left out.
    pub fn restore(&mut self, text: &str) {
        for origin in Origin::ALL {
            let mut names: BTreeMap<Name, Vec<Record>> = BTreeMap::new();
            for (name, record) in text.lines().filter_map(|line| read(line.strip_prefix(origin.word())?)) {
                names.entry(name).or_default().push(record);
            }
            let entries = names.into_iter().map(|(name, records)| (name, Entry::Records(records)));
            self.table.replace(Owner::Saved(origin), entries.collect());
        }
    }

    pub fn forget_saved(&mut self, origin: Origin) {
        if self.table.replace(Owner::Saved(origin), BTreeMap::new()) {
            self.count_change();
        }
    }
}

fn read(line: &str) -> Option<(Name, Record)> {
    let (name, record) = match line.split_whitespace().collect::<Vec<_>>()[..] {
        [name, address] => (name, Record::address(address.parse().ok()?)),
        [name, port, target] => (name, Record::Srv { port: port.parse().ok()?, target: Name::new(target).ok()? }),
        _ => return None,
    };
    Some((Name::new(name).ok()?, record))
}
