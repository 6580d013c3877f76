//! An operator takes agents out of service, or returns them.

use super::{Outage, one_line};
use crate::{Answer, Batch, Caller, Refused, commands::invalid, store::Key};
use access::Permission;
use batch_api::{NodeUpdate, WantedState, listing::NodeReason, slurm::hostlist};
use std::collections::BTreeMap;

const REASON_CHARACTERS_MAX: usize = 500;

/// A [`NodeUpdate`] with what the server knows about the request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeChange {
    pub update: NodeUpdate,
    /// The ids of the cluster's agents, by hostname.
    pub agents: BTreeMap<String, String>,
    /// Who asks. The authorisation fills it in.
    pub user: String,
}

impl NodeChange {
    /// Checks that the caller is an operator, and notes the caller's name.
    pub fn authorise(&mut self, caller: &Caller) -> Result<(), Refused> {
        let user = match caller {
            Caller::Unknown => batch_api::ANONYMOUS,
            Caller::Local(local) if local.is_operator => &local.name,
            Caller::Local(local) => {
                return Err(Refused::Forbidden(format!("{} is no operator, and cannot change nodes", local.name)));
            }
            Caller::Checked(identity) => {
                identity.require(&Permission::Operate)?;
                batch_api::owner(identity)
            }
        };
        user.clone_into(&mut self.user);
        Ok(())
    }
}

impl Batch {
    pub(crate) fn update_nodes(&mut self, change: NodeChange) -> Result<Answer, Refused> {
        let NodeChange { update: NodeUpdate { nodes, state, reason }, mut agents, user } = change;
        // An agent may have gone since it was taken out of service.
        for (host, outage) in &self.view.outages {
            agents.entry(host.clone()).or_insert_with(|| outage.agent.clone());
        }
        let named = named(&nodes, &agents)?;
        let answer = Answer::Done(u32::try_from(named.len()).unwrap_or(u32::MAX));
        if state == Some(WantedState::Resume) {
            named.into_keys().for_each(|host| self.resume_node(host));
            return Ok(answer);
        }
        let reason = NodeReason { text: checked_reason(reason.as_deref())?, user, since_ms: self.now.wall.0 };
        if let Some(host) = named.keys().find(|host| state.is_none() && self.view.is_in_service(host)) {
            return Err(Refused::Conflict(format!("node {host} is in service; give it a state with the reason")));
        }
        for (host, agent) in named {
            let was_down = self.view.outages.get(host).is_some_and(|outage| outage.is_down);
            let is_down = state.map_or(was_down, |state| state == WantedState::Down);
            let has_failed = state.is_none() && self.view.outages.get(host).is_some_and(|outage| outage.has_failed);
            self.put_outage(
                host,
                Outage { agent: agent.to_owned(), is_down, has_failed, reason: reason.clone(), has_jobs: false },
            );
        }
        self.withdraw_agents();
        self.follow_outages();
        Ok(answer)
    }

    fn resume_node(&mut self, host: &str) {
        if self.view.outages.remove(host).is_some() {
            self.outbox.remove(&Key::Node(host.to_owned()));
            self.demands.invalidate();
            // An earlier leader may have declined its offers.
            self.needs_revive = true;
            self.has_declined_offers = true;
        }
    }
}

fn checked_reason(reason: Option<&str>) -> Result<String, Refused> {
    let text = one_line(reason.unwrap_or_default(), REASON_CHARACTERS_MAX + 1);
    if text.trim().is_empty() {
        return Err(invalid("reason", "a node that is out of service needs a reason"));
    }
    if text.chars().count() > REASON_CHARACTERS_MAX {
        return Err(invalid("reason", format!("must have at most {REASON_CHARACTERS_MAX} characters")));
    }
    Ok(text)
}

/// The hostnames and ids of the agents in a list.
fn named<'a>(list: &str, agents: &'a BTreeMap<String, String>) -> Result<BTreeMap<&'a str, &'a str>, Refused> {
    let all = agents.iter().map(|(host, id)| (host.as_str(), id.as_str()));
    if list.eq_ignore_ascii_case("all") {
        return Ok(all.collect());
    }
    let mut found = BTreeMap::new();
    let mut names = hostlist::expand(list).map_err(|error| invalid("nodes", error.to_string()))?;
    names.sort_unstable();
    names.dedup();
    for name in &names {
        if let Some((host, id)) = agents.get_key_value(name) {
            found.insert(host.as_str(), id.as_str());
            continue;
        }
        let mut alike = all.clone().filter(|(host, _)| hostlist::matches_host(name, host));
        match (alike.next(), alike.next()) {
            (Some((host, id)), None) => found.insert(host, id),
            (Some((one, _)), Some((other, _))) => {
                return Err(invalid("nodes", format!("{name} could mean {one} or {other}; use the whole name")));
            }
            (None, _) => return Err(invalid("nodes", format!("there is no node {name:.255}; `sinfo -N` lists them"))),
        };
    }
    if found.is_empty() { Err(invalid("nodes", "name at least one node")) } else { Ok(found) }
}
