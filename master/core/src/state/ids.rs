//! Generates ids. Each id contains the epoch, so the cluster never uses an id twice.

use proto_types::{AgentId, Epoch, FrameworkId, OfferId, SessionId};

#[derive(Debug)]
pub(crate) struct IdGenerator {
    epoch: Epoch,
    agents: Counter,
    frameworks: Counter,
    sessions: Counter,
    offers: Counter,
}

/// Generates the ids of one kind. The counter stores the last id as text, because the next id usually differs from it
/// in only the last digit.
#[derive(Debug)]
struct Counter {
    count: u64,
    text: String,
}

impl Counter {
    fn new(letter: char, epoch: Epoch) -> Self {
        Self { count: 0, text: format!("{letter}{epoch}-0") }
    }

    fn next(&mut self) -> &str {
        self.count += 1;
        match (self.count % 10) as u8 {
            0 => {
                self.text.truncate(self.text.trim_end_matches(|letter| letter != '-').len());
                self.text.push_str(&self.count.to_string());
            }
            digit => {
                self.text.pop();
                self.text.push(char::from(b'0' + digit));
            }
        }
        &self.text
    }
}

macro_rules! generator {
    ($name:ident, $counter:ident, $kind:ident) => {
        pub(crate) fn $name(&mut self) -> $kind {
            $kind::new(self.$counter.next()).unwrap_or_else(|_| unreachable!("letters, digits and a dash make an id"))
        }
    };
}

impl IdGenerator {
    pub(crate) fn new(epoch: Epoch) -> Self {
        let [agents, frameworks, sessions, offers] = ['A', 'F', 'S', 'O'].map(|letter| Counter::new(letter, epoch));
        Self { epoch, agents, frameworks, sessions, offers }
    }

    generator!(agent, agents, AgentId);
    generator!(framework, frameworks, FrameworkId);
    generator!(session, sessions, SessionId);
    generator!(offer, offers, OfferId);
}

impl IdGenerator {
    /// The number in the latest offer's id.
    pub(crate) fn offers_made(&self) -> u64 {
        self.offers.count
    }

    /// Whether another master has issued this agent id with the same epoch as this master's. Such an id has a higher
    /// number than any agent id that this master has issued.
    pub(crate) fn has_not_issued(&self, id: &AgentId) -> bool {
        let number = id.as_str().rsplit_once('-').and_then(|(_, number)| number.parse::<u64>().ok());
        epoch_of(id.as_str()) == Some(self.epoch) && number.is_some_and(|number| number > self.agents.count)
    }
}

/// Returns the epoch in which a master issued this id, or `None` if the id has another form.
pub(crate) fn epoch_of(id: &str) -> Option<Epoch> {
    let (epoch, _) = id.get(1..)?.split_once('-')?;
    epoch.parse().ok().map(Epoch)
}

/// Returns the epoch and the number in an id that a master issued, or `None` if the id has another form.
pub(crate) fn number_of(id: &str) -> Option<(Epoch, u64)> {
    let (_, number) = id.split_once('-')?;
    Some((epoch_of(id)?, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_count_up_from_one() {
        let mut ids = IdGenerator::new(Epoch(19));
        for number in 1..=1100 {
            assert_eq!(ids.offer().as_str(), format!("O19-{number}"));
        }
    }
}
