//! Explains an agent's state, and which frameworks have its resources.

use super::{Audience, explanation, line};
use crate::{Master, agents::Agent, effect::AgentState};
use proto_types::{
    AgentId, FrameworkId, Resources,
    agent::AdminState,
    scheduling::{Explanation, ReasonLine, Refusal},
    wording::{count, span},
};
use std::{collections::BTreeMap, time::Duration};

/// The resources of one agent that a framework uses or is offered.
#[derive(Default)]
struct Share {
    tasks: u32,
    used: Resources,
    offered: Resources,
}

impl Master {
    pub(crate) fn explain_agent(&self, id: &AgentId) -> Result<Explanation, Refusal> {
        let agent = self.agents.get(id).ok_or_else(|| Refusal::NotFound(format!("there is no agent {id}")))?;
        let since = Duration::from_millis(self.now.wall.0.saturating_sub(agent.since.0));
        let name = &agent.info.hostname;
        let state = agent.state.name();
        let mut reasons = vec![line("state", format!("agent {id} ({name}) has been {state} for {}", span(since)), 1)];
        match agent.duty {
            AdminState::Active => {}
            AdminState::Deactivated => reasons.push(line(
                "duty",
                "an operator deactivated it, so its tasks keep running but nothing is offered; undo this with \
                 `proffer agent reactivate`"
                    .to_owned(),
                1,
            )),
            duty => reasons.push(line("duty", format!("it is {}, so nothing is offered", duty.name()), 1)),
        }
        for condition in agent.conditions.present.iter().filter(|_| agent.state == AgentState::Connected) {
            reasons.push(line(
                condition.kind.name(),
                format!("it {}. {}", condition.kind.title(), condition.reason().trim_end_matches('.')),
                1,
            ));
        }
        if let Some(planned) = agent.unavailability {
            let begins = Duration::from_millis(planned.start.0.saturating_sub(self.now.wall.0));
            let message = if begins.is_zero() {
                "it is in maintenance".to_owned()
            } else {
                format!("its maintenance begins in {}", span(begins))
            };
            reasons.push(line("maintenance", message, 1));
        }
        if agent.state != AgentState::Gone {
            let free = if agent.free.is_empty() { "nothing".to_owned() } else { agent.free.to_string() };
            reasons.push(line("resources", format!("it has {}, of which {free} is free", agent.total), 1));
        }
        reasons.extend(
            self.explain_period(agent, &Audience::Viewer)
                .map(|by| line("reserved", format!("it is reserved by {by}"), 1)),
        );
        reasons
            .extend(self.explain_kept(self.planner.earmarks().on(id).map(|(_, earmark)| earmark), &Audience::Viewer));
        reasons.extend(self.explain_shares(agent));
        Ok(explanation(reasons))
    }

    /// Describes each framework's share of an agent, in the order of the frameworks' ids.
    fn explain_shares(&self, agent: &Agent) -> Vec<ReasonLine> {
        let mut shares: BTreeMap<&FrameworkId, Share> = BTreeMap::new();
        for key in &agent.tasks {
            let Some(task) = self.frameworks.task(key).filter(|task| !task.state().is_terminal()) else { continue };
            let share = shares.entry(&key.framework).or_default();
            share.tasks += 1;
            if !task.waits {
                share.used.add(&task.resources());
            }
        }
        for offer in agent.offers.iter().filter_map(|offer| self.offers.get(offer)) {
            shares.entry(&offer.framework).or_default().offered.add(&offer.resources);
        }
        let text = |(id, share): (&FrameworkId, Share)| {
            let name = self.frameworks.get(id).map_or("", |framework| &framework.info.name);
            let mut parts = Vec::new();
            if share.tasks > 0 {
                parts.push(format!("uses {} there for {}", share.used, count(share.tasks.into(), "task")));
            }
            if !share.offered.is_empty() {
                parts.push(format!("is offered {}", share.offered));
            }
            line("framework", format!("framework {name} ({id}) {}", parts.join(" and ")), 0)
        };
        shares.into_iter().map(text).collect()
    }
}
