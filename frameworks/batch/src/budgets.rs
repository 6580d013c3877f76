//! Gives the master the policy's limits for users, so that they hold for all frameworks.

use crate::term::Term;
use access::budget::Budgets;
use membership::Member;
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, owner_service_client::OwnerServiceClient},
};
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::timeout};
use tonic::Status;

/// The limits are repeated this often, because the masters may have been upgraded or restored from a backup.
const REPEAT: Duration = Duration::from_secs(30);

/// The latest attempt to send the limits.
#[derive(Default)]
pub(crate) struct Sent {
    /// That of the policy.
    version: u64,
    failure: Option<String>,
}

/// Waits until the limits of this version of the policy were sent. The error says why the master lacks them.
pub(crate) async fn confirmed(mut sent: watch::Receiver<Sent>, version: u64) -> Result<(), String> {
    let sent = sent.wait_for(|sent| sent.version >= version).await.map_err(|error| error.to_string())?;
    sent.failure.clone().map_or(Ok(()), Err)
}

/// Sends the limits in the background until the term ends.
pub(crate) fn publish(term: &Arc<Term>, member: &Member, framework: &str) {
    let publishing = keep_publishing(Arc::clone(term), member.clone(), framework.to_owned());
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(publishing)));
}

async fn keep_publishing(term: Arc<Term>, member: Member, framework: String) {
    let mut views = term.views();
    let mut master_has_limits = false;
    while views.wait_for(|view| view.subscribed).await.is_ok() {
        let (version, budgets) = {
            let view = term.view();
            (view.policy_version, view.policy.budgets())
        };
        let has_limits = !budgets.is_empty();
        let failure = match Box::pin(send(&member, &framework, budgets)).await {
            Ok(_) => {
                master_has_limits = has_limits;
                None
            }
            Err(status) => {
                ((has_limits || master_has_limits) && !is_unknown_call(&status)).then(|| status.message().to_owned())
            }
        };
        if let Some(why) = &failure {
            tracing::warn!(why, "the master has not taken the users' limits, so it keeps the earlier ones");
        }
        term.budgets_sent.send_replace(Sent { version, failure });
        drop(timeout(REPEAT, views.wait_for(|view| view.policy_version != version || !view.subscribed)).await);
    }
}

async fn send(member: &Member, framework: &str, budgets: Budgets) -> Result<v1::SetBudgetsResponse, Status> {
    let request = &membership::budgets::to_wire(framework, budgets);
    member.ask(|channel| async move { OwnerServiceClient::new(channel).set_budgets(request.clone()).await }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_failed_attempt_confirms_nothing() {
        let sent = watch::Sender::new(Sent { version: 1, failure: Some("refused".to_owned()) });
        assert_eq!(confirmed(sent.subscribe(), 1).await, Err("refused".to_owned()));
        sent.send_replace(Sent { version: 2, failure: None });
        assert_eq!(confirmed(sent.subscribe(), 1).await, Ok(()));
    }
}
