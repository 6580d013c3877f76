//! `scontrol create`, `update` and `delete` for partitions, reservations and licences.

use crate::{
    BatchClient, Failure,
    failure::print,
    outage::Call,
    policy::{
        partition, reservation,
        setting::{Setting, lookup},
    },
    report::{
        arguments::plain_failure,
        entry, nodes,
        partitions::{self, Group},
    },
};
use batch_api::policy::{ALL_AGENTS, Partition, Policy, Reservation};

const PARTITION: &str = "PartitionName";
const RESERVATION: &str = "ReservationName";
const LICENSE: &str = "LicenseName";

/// The most host lists in one command, because each is expanded.
const HOST_LISTS_MAX: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Create,
    Update,
    Delete,
}

/// The thing that a command changes, and the other settings.
#[derive(Debug)]
pub(super) struct Request {
    kind: &'static str,
    /// Empty if the command names none.
    name: String,
    settings: Vec<Setting>,
}

impl Request {
    /// Reads `KIND=NAME` in any place, or `KIND [NAME]` at the start. None if the words have no such kind.
    pub(super) fn read(words: &[String]) -> Result<Option<Self>, Failure> {
        let kind_of = |word: &str| lookup(word.split('=').next().unwrap_or(word), &[PARTITION, RESERVATION, LICENSE]);
        let Some(kind) = words.iter().find_map(|word| kind_of(word)) else { return Ok(None) };
        let mut request = Self { kind, name: String::new(), settings: Vec::new() };
        for (position, word) in words.iter().enumerate() {
            match word.parse::<Setting>() {
                Ok(setting) if kind_of(word) == Some(kind) || setting.is("Name") => request.name = setting.value,
                Ok(setting) => request.settings.push(setting),
                Err(_) if position == 0 && kind_of(word).is_some() => {}
                Err(_) if position == 1 && !words[0].contains('=') => request.name.clone_from(word),
                Err(rejected) => return Err(rejected.into()),
            }
        }
        if request.settings.iter().filter(|one| lookup(&one.name, &["Nodes"]).is_some()).count() > HOST_LISTS_MAX {
            return Err(Failure::Other(format!(
                "a command takes Nodes at most {HOST_LISTS_MAX} times; join the lists"
            )));
        }
        Ok(Some(request))
    }

    /// Changes the policy.
    pub(super) async fn run(&self, client: &BatchClient, verb: Verb) -> Result<i32, Failure> {
        if self.name.is_empty() && (verb, self.kind) != (Verb::Create, RESERVATION) {
            return Err(plain_failure(format!("{} must be given.", self.kind)));
        }
        if self.settings.is_empty() && verb == Verb::Update {
            return Err(Failure::Other("No changes specified".to_owned()));
        }
        if let Some(setting) = self.settings.first().filter(|_| verb == Verb::Delete) {
            return Err(setting.invalid("delete takes only a name").into());
        }
        self.send(client, verb).await.map_err(|failure| failure.during(self.call(verb)))
    }

    fn call(&self, verb: Verb) -> Call {
        match (verb, self.kind) {
            (Verb::Create, PARTITION) => Call::CreatePartition,
            (Verb::Create, RESERVATION) => Call::CreateReservation,
            (Verb::Delete, kind) => Call::Delete(format!("delete_{} {kind}={}", self.noun(), self.name)),
            _ => Call::Update,
        }
    }

    async fn send(&self, client: &BatchClient, verb: Verb) -> Result<i32, Failure> {
        if verb == Verb::Delete && self.kind != LICENSE {
            entry::require_unused(client, &self.noun(), &self.name).await?;
        }
        let listed = if self.kind == PARTITION { partitions::fetch(client).await? } else { Vec::new() };
        let listed = listed.iter().find(|group| group.name == self.name);
        let edit = |policy: &mut Policy| match self.kind {
            PARTITION => self.edit_partition(policy, verb, listed).map(|()| String::new()),
            RESERVATION => self.edit_reservation(policy, verb),
            _ => self.edit_license(policy, verb).map(|()| String::new()),
        };
        print(&client.edit_policy(edit).await?).map(|()| 0)
    }

    fn noun(&self) -> String {
        self.kind.trim_end_matches("Name").to_ascii_lowercase()
    }

    /// Fails unless the thing is new for `create`, and exists for the other verbs.
    fn check_presence(&self, verb: Verb, exists: bool) -> Result<(), Failure> {
        let noun = self.noun();
        let name = &self.name;
        match (verb, exists) {
            (Verb::Create, true) => Err(Failure::Other(format!("{noun} {name} exists already; use scontrol update"))),
            (Verb::Update | Verb::Delete, false) => {
                Err(Failure::Other(format!("Invalid {noun} name specified: {name}")))
            }
            _ => Ok(()),
        }
    }

    /// `listed` is the partition as `sinfo` shows it, which the policy may lack.
    fn edit_partition(&self, policy: &mut Policy, verb: Verb, listed: Option<&Group>) -> Result<(), Failure> {
        let name = &self.name;
        let is_stored = policy.partitions.contains_key(&self.name);
        if verb == Verb::Delete && listed.is_some() && !is_stored {
            return Err(Failure::Other(format!(
                "partition {name} is not in the policy; change the agents' attribute `partition`"
            )));
        }
        self.check_presence(verb, is_stored || (listed.is_some() && verb == Verb::Update))?;
        let mut one = match (policy.partitions.remove(name), listed.filter(|_| verb == Verb::Update)) {
            _ if verb == Verb::Delete => return Ok(()),
            // No attribute names the agents of `main`, and it must keep them.
            (None, Some(Group { partition, nodes, .. })) if name == batch_api::slurm::PARTITION => {
                let agents = if partition.default { ALL_AGENTS.to_owned() } else { nodes::host_list(nodes) };
                Partition { agents: Some(agents), default: true, ..Partition::default() }
            }
            (stored, _) => stored.unwrap_or_default(),
        };
        if let Some(rejected) = partition::set_all(&mut one, &self.settings).into_iter().next() {
            return Err(rejected.into());
        }
        if one.default {
            policy.partitions.values_mut().for_each(|other| other.default = false);
        }
        policy.partitions.insert(name.clone(), one);
        Ok(())
    }

    /// Returns the line that Slurm prints.
    fn edit_reservation(&self, policy: &mut Policy, verb: Verb) -> Result<String, Failure> {
        self.check_presence(verb, policy.reservations.contains_key(&self.name))?;
        let mut one = policy.reservations.remove(&self.name).unwrap_or_default();
        if verb == Verb::Delete {
            return Ok(String::new());
        }
        reservation::set_all(&mut one, &self.settings)?;
        if let Some(missing) = missing_setting(&one) {
            return Err(Failure::Other(format!("a reservation needs {missing}")));
        }
        let owner = one.accounts.first().or(one.users.first()).cloned().unwrap_or_default();
        let numbered = (1..).map(|number| format!("{owner}_{number}"));
        let mut names = std::iter::once(self.name.clone()).filter(|name| !name.is_empty()).chain(numbered);
        let name = names.find(|name| !policy.reservations.contains_key(name)).unwrap_or_default();
        policy.reservations.insert(name.clone(), one);
        Ok(if verb == Verb::Create {
            format!("Reservation created: {name}\n")
        } else {
            "Reservation updated.\n".into()
        })
    }

    fn edit_license(&self, policy: &mut Policy, verb: Verb) -> Result<(), Failure> {
        self.check_presence(verb, policy.licenses.remove(&self.name).is_some())?;
        if verb == Verb::Create && self.settings.is_empty() {
            return Err(Failure::Other("a license needs Total=NUMBER".to_owned()));
        }
        for setting in &self.settings {
            setting.key(&["Total", "Count"])?;
            policy.licenses.insert(self.name.clone(), setting.number()?);
        }
        Ok(())
    }
}

fn missing_setting(one: &Reservation) -> Option<&'static str> {
    let gaps = [
        (one.start.0 == 0, "StartTime"),
        (one.end == one.start, "Duration or EndTime"),
        (one.agents.is_empty(), "Nodes"),
        (one.users.is_empty() && one.accounts.is_empty(), "Users or Accounts"),
    ];
    gaps.into_iter().find_map(|(is_missing, names)| is_missing.then_some(names))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_few_host_lists() {
        let words = [vec!["PartitionName=a".to_owned()], vec!["Nodes+=n[1-99999]".to_owned(); 3000]].concat();
        assert!(Request::read(&words).unwrap_err().to_string().contains("at most 10 times"));
    }
}
