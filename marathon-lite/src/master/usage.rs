//! Asks the master for the CPU use of the apps that scale by it.

use crate::leader::driver::Message;
use framework_durable::Inbox;
use marathon_lite_core::{app::PathId, scheduler::Input};
use proffer_framework::{
    MasterAddress,
    operator::{Operator, OperatorError},
};
use proffer_proto::v1::{self, usage_service_client::UsageServiceClient};
use proto_types::{FrameworkId, TaskId, subject::SubjectKind};
use std::{collections::BTreeMap, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(5);

/// With more apps, the request could exceed the limit on messages, so it asks for all.
const NAMED_APPS_MAX: usize = 1000;

/// The core asks again every second, and `why` says if measurements are missing.
pub(crate) fn list(masters: &[MasterAddress], inbox: &Inbox<Message>, framework: &FrameworkId, apps: &[PathId]) {
    let request = v1::ListUsageRequest {
        kind: SubjectKind::Task.name().to_owned(),
        framework_id: framework.to_string(),
        app_ids: if apps.len() > NAMED_APPS_MAX { Vec::new() } else { apps.iter().map(PathId::to_string).collect() },
        ..Default::default()
    };
    let inbox = inbox.clone();
    let mut operator = Operator::of(masters.to_vec());
    tokio::spawn(async move {
        match tokio::time::timeout(TIMEOUT, cpu_usage(&mut operator, request)).await {
            Ok(Ok(milli)) => {
                inbox.put(Input::CpuUsage(milli)).await;
            }
            Ok(Err(error)) => tracing::warn!(%error, "cannot read the CPU use for autoscaling"),
            Err(_) => tracing::warn!("cannot read the CPU use for autoscaling: the master does not answer"),
        }
    });
}

async fn cpu_usage(
    operator: &mut Operator,
    mut request: v1::ListUsageRequest,
) -> Result<BTreeMap<TaskId, u64>, OperatorError> {
    let mut milli = BTreeMap::new();
    let of_task = |record: v1::UsageRecord| Some((TaskId::new(record.subject?.id).ok()?, record.used?.cpus_milli?));
    loop {
        let asked = &request;
        let call = |channel| async move { UsageServiceClient::new(channel).list_usage(asked.clone()).await };
        let page = Box::pin(operator.call(call)).await?;
        milli.extend(page.records.into_iter().filter_map(of_task));
        if page.next_page_token.is_empty() {
            return Ok(milli);
        }
        request.page_token = page.next_page_token;
    }
}
