//! Gives the master the policy's limits for users, so that they hold for all frameworks.

use crate::term::Term;
use access::budget::{Budget, Budgets};
use membership::Member;
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, owner_service_client::OwnerServiceClient},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use tonic::Status;

/// The limits are repeated this often, because the masters may have been upgraded or restored from a backup.
const REPEAT: Duration = Duration::from_secs(30);

/// Sends the limits in the background until the term ends.
pub(crate) fn publish(term: &Arc<Term>, member: &Member, framework: &str) {
    let publishing = keep_publishing(Arc::clone(term), member.clone(), framework.to_owned());
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(publishing)));
}

async fn keep_publishing(term: Arc<Term>, member: Member, framework: String) {
    let mut views = term.views();
    while views.wait_for(|view| view.subscribed).await.is_ok() {
        let (version, budgets) = {
            let view = term.view();
            (view.policy_version, view.policy.budgets())
        };
        let has_limits = !budgets.is_empty();
        if let Err(status) = Box::pin(send(&member, &framework, budgets)).await
            && has_limits
            && !is_unknown_call(&status)
        {
            tracing::warn!(
                why = status.message(),
                "the master has not taken the users' limits, so they only hold for jobs"
            );
        }
        term.budgets_sent.send_replace(version);
        drop(timeout(REPEAT, views.wait_for(|view| view.policy_version != version || !view.subscribed)).await);
    }
}

async fn send(member: &Member, framework: &str, budgets: Budgets) -> Result<v1::SetBudgetsResponse, Status> {
    let wire = |Budget([cpus_milli, mem_milli, gpus_milli])| v1::Budget { cpus_milli, mem_milli, gpus_milli };
    let request = &v1::SetBudgetsRequest {
        framework: framework.to_owned(),
        others: Some(wire(budgets.others)),
        users: budgets.users.into_iter().map(|(user, budget)| (user, wire(budget))).collect(),
    };
    member.ask(|channel| async move { OwnerServiceClient::new(channel).set_budgets(request.clone()).await }).await
}
