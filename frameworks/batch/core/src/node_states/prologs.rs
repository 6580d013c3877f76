//! What the agents' prologs and epilogs learn about a job, and what follows when they fail.

use super::{Outage, one_line};
use crate::{Batch, Job};
use batch_api::{RankId, listing::NodeReason};
use proto_types::{JobDetails, TaskStatus};

impl Job {
    /// The details from which the executor makes a prolog's variables. A task's variables are the owner's to choose.
    pub(crate) fn prolog_details(&self, index: u32) -> JobDetails {
        let spec = &self.spec;
        let number = self.number(index);
        JobDetails {
            number: (number != self.id.0).then_some(number),
            index: spec.array.as_ref().map(|_| index.into()),
            partition: spec.partition().map(|name| one_line(name, 128)),
            account: spec.account().map(|name| one_line(name, 128)),
            qos: spec.qos().map(|name| one_line(name, 128)),
        }
    }
}

impl Batch {
    /// Drains the agent if this update says that a prolog or an epilog has failed there. An earlier reason stays.
    pub(crate) fn note_node_failure(&mut self, status: &TaskStatus) {
        let Some(why) = status.node_failure() else { return };
        let Some((agent, host)) = self.place_of(status).filter(|(_, host)| self.view.is_in_service(host)) else {
            return;
        };
        let reason = NodeReason { text: one_line(why, 500), user: "root".to_owned(), since_ms: self.now.wall.0 };
        self.put_outage(&host, Outage { agent, is_down: false, has_failed: true, reason, has_jobs: true });
        self.withdraw_agents();
    }

    /// The id and hostname of a task's agent. Its job may have gone on without it.
    fn place_of(&self, status: &TaskStatus) -> Option<(String, String)> {
        let of_attempt = RankId::of(&status.task).and_then(|id| {
            let element = self.element(id.element).filter(|element| element.attempt == id.attempt)?;
            element.ranks.get(id.rank as usize).map(|rank| (rank.agent.clone(), rank.host.clone()))
        });
        of_attempt.or_else(|| {
            let (agent, info) = self.known_agents.get_key_value(status.agent.as_ref()?)?;
            Some((agent.to_string(), info.hostname.clone()))
        })
    }
}
