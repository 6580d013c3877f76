//! Runs the planner's stages, and applies their changes. No other file of the planner can change the cluster.

use super::{Planner, change::ClusterChange, pass::Pass};
use crate::{Master, agents::Agent, state::cluster::Cluster};
use proto_types::{
    AgentId, Filters, FrameworkId, KillPolicy,
    demand::{Demand, SetDemands},
    scheduling::{Event, Refusal, Reply},
};
use std::{sync::Arc, time::Duration};

impl Master {
    /// Runs one stage of the planner, or one step of a stage, and applies its changes.
    pub(crate) fn plan(&mut self, stage: impl FnOnce(&mut Planner, Cluster<'_>) -> Vec<ClusterChange>) {
        // This code cannot call `as_cluster`, because that method would also borrow `self.planner`.
        let cluster = Cluster {
            config: &self.config,
            now: self.now,
            agents: &self.agents,
            frameworks: &self.frameworks,
            offers: &self.offers,
            roles: &self.roles,
            budgets: &self.budgets,
        };
        for change in stage(&mut self.planner, cluster) {
            self.apply_planned(change);
        }
    }

    /// Runs a pass of the planner if a pass is due. `docs/internals/planner.md` explains the order of the stages.
    pub(crate) fn review_demands(&mut self) {
        if !self.planner.begin_pass(self.now.monotonic) {
            return;
        }
        self.keep_room();
        self.update_planner();
        self.keep_own_room();
        let mut pass = Pass::default();
        self.plan(|planner, cluster| planner.divide_shares(cluster, &mut pass));
        self.make_earmarks(&mut pass);
        self.plan(|planner, cluster| planner.rescind_unanswered(cluster, &pass.shares));
        self.keep_room();
        self.plan(|planner, cluster| planner.take_room_back(cluster, &pass.shares));
        for earmark in self.planner.earmarks_with_deadlines() {
            self.plan(|planner, cluster| planner.lapse(cluster, earmark));
        }
        self.plan(Planner::plan_backfill);
        self.plan(|planner, cluster| planner.show_waits(cluster, &pass.shares));
        self.plan(|planner, _| planner.retry_earmarks());
    }

    /// Updates the parts of the planner's state that can change just because time has passed.
    fn update_planner(&mut self) {
        self.plan(Planner::forget_unrepeated_demands);
        if self.planner.has_period_changed(self.now.wall) {
            self.plan(Planner::reserve_agents);
        }
        self.plan(Planner::find_undeclared);
        self.plan(Planner::place_guarantees);
    }

    /// Keeps the resources of ended and replaced tasks for the frameworks that ran those tasks.
    fn keep_own_room(&mut self) {
        for framework in self.planner.busy_frameworks() {
            for place in self.planner.unassign_places(&framework) {
                self.plan(|planner, cluster| planner.review_place(cluster, place));
            }
            self.plan(|planner, cluster| planner.earmark_replacements(cluster, &framework));
        }
    }

    /// Makes earmarks for the waiting demands, in fair order. Then moves existing earmarks to agents where the
    /// wait is shorter.
    fn make_earmarks(&mut self, pass: &mut Pass) {
        self.plan(|planner, cluster| planner.remove_newly_guaranteed(cluster, &pass.shares));
        for (framework, index) in self.planner.demands_in_fair_order(self.as_cluster(), &pass.shares) {
            self.plan(|planner, cluster| planner.serve(cluster, pass, &framework, index));
        }
        let steps_max = pass.steps + super::moves::STEPS_MAX;
        for (framework, demand) in self.planner.demands_to_compare(self.now.monotonic) {
            self.plan(|planner, cluster| planner.move_earmarks(cluster, pass, steps_max, &framework, &demand));
        }
        self.plan(|planner, cluster| planner.finish_search(cluster, pass));
    }

    /// Gives the free resources of each changed agent to the agent's earmarks. The master calls this after every input,
    /// so no offer or launch can take the resources first.
    pub(crate) fn keep_room(&mut self) {
        while let Some(agent) = self.agents.to_keep.first().cloned() {
            self.fill_earmarks(&agent);
            self.agents.to_keep.remove(&agent);
        }
    }

    fn fill_earmarks(&mut self, agent: &AgentId) {
        let Some(mut room) = self.agents.get(agent).map(Agent::free_and_kept) else { return };
        self.plan(|planner, cluster| planner.remove_closed_earmarks(cluster, agent));
        // The earmarks fill one at a time, because the resources that one earmark takes count in the checks of limits
        // and guarantees for the next earmark.
        for earmark in self.planner.earmarks().ids_on(agent).collect::<Vec<_>>() {
            self.plan(|planner, cluster| planner.fill(cluster, earmark, &mut room));
        }
        if self.agents.get(agent).is_some_and(|agent| !agent.kept.is_empty()) {
            self.planner.offer_room_on(agent);
        }
    }

    pub(crate) fn on_set_demands(&mut self, id: &FrameworkId, call: SetDemands) -> Result<Reply, Refusal> {
        let roles = super::declare::roles_of_demands(self.as_cluster(), id, &call.demands)?;
        if self.planner.has_later_list(id, call.version) {
            return Ok(Reply::Done);
        }
        let released_before = self.planner.releases_tasks(id);
        self.plan(|planner, cluster| planner.set_demands(cluster, id, call, roles));
        self.plan(|planner, cluster| planner.earmark_replacements(cluster, id));
        if !released_before {
            self.plan(|planner, cluster| planner.repeat_release_requests(cluster, id));
        }
        Ok(Reply::Done)
    }

    /// Forgets the demands of a removed framework, and frees the agents that the framework had reserved for a period.
    pub(crate) fn forget_demands(&mut self, id: &FrameworkId) {
        self.plan(|planner, _| planner.forget_framework(id));
        if self.frameworks.with_periods.remove(id) {
            self.plan(Planner::reserve_agents);
        }
    }

    fn apply_planned(&mut self, change: ClusterChange) {
        match change {
            ClusterChange::WatchAgent(agent) => self.agents.set_has_earmarks(&agent, true),
            ClusterChange::UnwatchAgent(agent) => self.agents.set_has_earmarks(&agent, false),
            ClusterChange::FillAgain(agent) => _ = self.agents.to_keep.insert(agent),
            ClusterChange::Keep { agent, framework, role, before, after } => {
                self.account_kept(&agent, &framework, &role, &before, &after);
            }
            ClusterChange::PlaceGuarantees { agent, parts } => {
                if let Some(found) = self.agents.change_unseen(&agent) {
                    found.guarantees = parts;
                }
                self.offer_again(&agent);
            }
            ClusterChange::OfferAgain(agent) => self.offer_again(&agent),
            ClusterChange::SetUnlent(roles) => self.roles.set_unlent(roles),
            ClusterChange::WeighServices(weights) => self.roles.weigh_services(&weights),
            ClusterChange::StorePeriods { framework, periods } => self.store_periods(&framework, periods),
            ClusterChange::Reserve { agent, reserved_for } => self.reserve_for_period(&agent, reserved_for),
            ClusterChange::Rescind(offer) => {
                self.rescind([offer.id.clone()]);
                self.refuse(&offer.agent, &offer.framework, &offer.role, &offer.resources, Filters::default());
            }
            ClusterChange::ExpireOffer { offer, at } => self.on_offer_expired(&offer, at),
            ClusterChange::RequestReleases { framework, requests } => {
                self.send_event(&framework, None, Event::Release(requests));
            }
            ClusterChange::Kill { task, grace } => {
                self.kill(vec![task], KillPolicy { drain: Some(Duration::ZERO), grace: Some(grace) });
            }
            ClusterChange::ShutDownExecutor((agent, framework, executor)) => {
                let reply = self.on_shutdown_executor(&framework, &agent, executor);
                debug_assert!(reply.is_ok(), "the planner only chooses executors that their agent can shut down");
            }
            ClusterChange::ShowOldTasks { agent, amounts } => {
                if let Some(agent) = self.agents.change(&agent) {
                    agent.services.old = amounts;
                }
            }
            ClusterChange::ShowWaits { framework, waits } => {
                if let Some(framework) = self.frameworks.change(&framework) {
                    framework.waits = Arc::new(waits);
                }
            }
        }
    }

    fn offer_again(&mut self, agent: &AgentId) {
        self.forget_refusals(agent);
        self.agents.account(agent);
    }

    fn store_periods(&mut self, id: &FrameworkId, periods: Vec<Demand>) {
        let Some(framework) = self.frameworks.change_unseen(id) else {
            debug_assert!(false, "the planner only stores the periods of a known framework");
            return;
        };
        framework.periods = periods;
        framework.written = Some(self.out.append(&framework.principal, framework.fact()));
        self.frameworks.with_periods.insert(id.clone());
        self.plan(Planner::reserve_agents);
    }

    /// Reserves the agent for one framework, or ends that reservation. Then rescinds the agent's offers to the
    /// frameworks that may no longer use the agent.
    fn reserve_for_period(&mut self, id: &AgentId, reserved_for: Option<(FrameworkId, String)>) {
        let Some(agent) = self.agents.change_unseen(id) else {
            debug_assert!(false, "the planner only reserves known agents");
            return;
        };
        agent.reserved_for = reserved_for;
        let mut foreign = Vec::new();
        for offer in agent.offers.iter().filter_map(|offer| self.offers.get(offer)) {
            if !agent.is_open_to(&offer.framework) {
                foreign.push(offer.id.clone());
            }
        }
        self.rescind(foreign);
        self.offer_again(id);
    }
}
