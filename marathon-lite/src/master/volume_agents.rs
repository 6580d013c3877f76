//! Asks the master how much room the agents with volumes have, before an edit that may not fit there.

use crate::leader::term::Term;
use access::Identity;
use framework_durable::dry_run;
use marathon_lite_core::scheduler::{Edit, Input};
use proffer_framework::operator::Operator;
use proto_types::Role;
use std::{collections::BTreeSet, time::Duration};

/// A busy master needs seconds. But apps can also be changed while no master leads.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Without an answer, the core keeps what it knows.
pub(crate) async fn describe(term: &Term, caller: &Identity, edit: &Edit) {
    let wanted = term.view().volume_agents_for(caller, edit);
    if wanted.is_empty() || term.masters.is_empty() {
        return;
    }
    let view = term.view();
    let roles = view.root.roles().chain([term.config.launch.role.as_str()]).filter_map(|role| Role::new(role).ok());
    let mut operator = Operator::of(term.masters.clone());
    let roles = roles.collect::<BTreeSet<_>>();
    let asked = tokio::time::timeout(TIMEOUT, dry_run::cluster_without(&mut operator, BTreeSet::new(), &roles));
    if let Ok(Ok(mut scenario)) = asked.await {
        scenario.agents.retain(|id, _| wanted.contains(id));
        term.inbox().put(Input::VolumeAgents(Box::new(scenario))).await;
    }
}
