//! Dry runs, which Marathon does not have: `/v2/dry-run`, and the placements of `/v2/apply`.

use super::{
    Api, Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
    },
};
use crate::{Options, clock};
use access::Identity;
use framework_durable::{
    dry_run::{self, Permit},
    explain::DemandExplainer,
};
use marathon_lite_api::{
    WithJson,
    plans::{self, AgentPlacement, ApplyPlan},
};
use marathon_lite_core::{
    deployment::Deployment,
    scheduler::{DryRun, Placement},
};
use proffer_framework::{MasterAddress, operator::Operator};
use std::{collections::BTreeSet, sync::Arc};

/// What dry runs need besides the term. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct DryRunContext {
    masters: Arc<[MasterAddress]>,
}

impl DryRunContext {
    pub(crate) fn new(options: &Options) -> Self {
        // The framework says what is wrong with the address.
        let masters = MasterAddress::list(&options.instance.master).unwrap_or_default();
        Self { masters: masters.into() }
    }

    pub(super) fn operator(&self) -> Operator {
        Operator::of(self.masters.to_vec())
    }

    /// None without a master, and until the framework has an id.
    pub(crate) fn explainer(&self, term: &Term, user: &Identity) -> Option<DemandExplainer> {
        let framework = term.view().framework.clone().filter(|_| !self.masters.is_empty())?;
        Some(DemandExplainer::new(self.operator(), framework, user))
    }

    /// Where the new instances of a plan would run, or why the master cannot tell.
    pub(crate) async fn placements(
        &self,
        term: &Term,
        user: &Identity,
        plan: Box<Deployment>,
    ) -> Result<Vec<Placement>, String> {
        let permit = Permit::acquire().await;
        let view = term.view();
        let config = Arc::clone(&term.config);
        let now = clock::timestamp();
        let roles = DryRun { view: &view, config: &config, now }.roles(&plan);
        let scenario = dry_run::cluster_without(&mut self.operator(), BTreeSet::new(), &roles).await;
        let scenario = scenario.map_err(|why| why.to_string())?;
        let place = move || permit.run(|| DryRun { view: &view, config: &config, now }.deploy(&plan, scenario));
        let mut placements = tokio::task::spawn_blocking(place).await.map_err(|error| error.to_string())?;
        if let Some(explainer) = self.explainer(term, user) {
            explain_room(explainer, &mut placements).await;
        }
        Ok(placements)
    }
}

/// Adds the master's explanation if instances have no place, or if the master keeps their place for others.
async fn explain_room(mut explainer: DemandExplainer, placements: &mut [Placement]) {
    for one in placements {
        let Some(demand) = &one.demand else { continue };
        let Some(why) = explainer.planned(demand).await else { return };
        if why.room.is_empty() {
            continue;
        }
        if one.unplaced > 0 {
            one.reason = format!("{}; {}", one.reason, why.room);
        } else if why.withheld {
            one.reason = why.room;
        }
    }
}

/// Answers `POST /v2/dry-run`.
pub(crate) async fn answer(api: &Api, term: &Term, call: &Call) -> Answered {
    if call.method != "POST" || call.segments.len() > 2 {
        return Err(Failure::method("POST"));
    }
    let permit = Permit::acquire().await;
    let scenario = dry_run::scenario(&mut api.dry_runs.operator(), &call.body).await;
    let scenario = scenario.map_err(|why| Failure::new(why.status(), why.to_string()))?;
    let view = term.view();
    let config = Arc::clone(&term.config);
    api.write(move || {
        let task_outcomes =
            permit.run(|| DryRun { view: &view, config: &config, now: clock::timestamp() }.drain(scenario));
        ok(&dry_run::answer(&task_outcomes))
    })
    .await
}

/// Answers with `body` and the `placements` of a plan that the caller may deploy. They show no more of agents than the
/// queue would. If the master cannot be asked, `placementsError` says why.
pub(super) async fn with_placements(
    api: &Api,
    term: &Term,
    call: &Call,
    plan: Box<Deployment>,
    mut body: ApplyPlan,
) -> Answered {
    let placements = api.dry_runs.placements(term, &call.caller, plan).await;
    api.write(move || {
        match placements {
            Ok(placements) => body.placements = Some(placements.into_iter().map(render).collect()),
            Err(why) => body.placements_error = Some(why),
        }
        ok(&body)
    })
    .await
}

fn render(Placement { id, agents, unplaced, reason, .. }: Placement) -> WithJson<plans::Placement> {
    let agents = agents.into_iter().map(|(agent, (host, instances))| AgentPlacement {
        agent_id: agent.to_string(),
        host,
        instances,
    });
    WithJson::new(plans::Placement { id: id.to_string(), agents: agents.collect(), unplaced, reason })
}
