//! Asks the master on a user's behalf why tasks wait for room, or would wait.

use access::{Identity, Permission};
use proffer_client::dry_run::explain_old_master;
use proffer_framework::operator::Operator;
use proffer_proto::v1::{self, dry_run_service_client::DryRunServiceClient};
use proto_types::{FrameworkId, demand::Demand};
use std::time::Duration;
use tokio::time::timeout;

/// An answer goes without the master's part after this time.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);

/// The questions of one user. An answer is None if the master is away or too old, or does not know the demand.
#[derive(Debug)]
pub struct DemandExplainer {
    operator: Operator,
    framework: FrameworkId,
    may_view: bool,
}

impl DemandExplainer {
    #[must_use]
    pub fn new(operator: Operator, framework: FrameworkId, user: &Identity) -> Self {
        Self { operator, framework, may_view: user.may(&Permission::View) }
    }

    /// For the framework's own questions. Their answers name no other framework.
    #[must_use]
    pub const fn for_framework(operator: Operator, framework: FrameworkId) -> Self {
        Self { operator, framework, may_view: false }
    }

    pub async fn waiting(&mut self, id: &str) -> Option<v1::DemandExplanation> {
        Box::pin(self.ask(id.to_owned(), None)).await
    }

    pub async fn planned(&mut self, demand: &Demand) -> Option<v1::DemandExplanation> {
        Box::pin(self.ask(String::new(), Some(demand.into()))).await
    }

    async fn ask(&mut self, demand_id: String, planned: Option<v1::Demand>) -> Option<v1::DemandExplanation> {
        let framework_id = self.framework.to_string();
        let request = &v1::ExplainDemandRequest { framework_id, demand_id, planned, name_others: self.may_view };
        let call = |channel| async move {
            DryRunServiceClient::new(channel).explain_demand(request.clone()).await.map_err(explain_old_master)
        };
        timeout(MASTER_TIMEOUT, Box::pin(self.operator.call(call))).await.ok()?.ok()
    }
}
