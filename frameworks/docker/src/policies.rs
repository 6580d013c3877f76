//! Asks the master for the job policies, so that containers are not placed in closed partitions.

use crate::{driver::Message, term::Term};
use docker_front_core::Input;
use proffer_proto::v1::{ListBudgetsRequest, owner_service_client::OwnerServiceClient};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// In between, the master rejects the claim of a container in a partition that has just been closed.
const INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn watch(term: Arc<Term>) {
    let mut known = Vec::new();
    loop {
        let asked = term
            .member
            .ask(|channel| async move { OwnerServiceClient::new(channel).list_budgets(ListBudgetsRequest {}).await });
        if let Ok(Ok(answer)) = timeout(INTERVAL, Box::pin(asked)).await
            && answer.policies != known
        {
            known = answer.policies;
            let policies = known.iter().cloned().map(membership::budgets::from_wire).collect();
            term.inbox().put(Message::Input(Box::new(Input::Policies(policies)))).await;
        }
        sleep(INTERVAL).await;
    }
}
