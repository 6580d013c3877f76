//! Asks the leading master for the status.

use crate::security::overview;
use access::{Permission, Permissions};
use anyhow::{Result, ensure};
use proffer_framework::operator::{Operator, v1};
use proffer_proto::convert::status::is_unknown_call;
use proto_types::problem::{ProblemKind, Severity};
use tonic::Response;
use v1::status_service_client::StatusServiceClient;

/// The largest status that is accepted, in bytes.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// The status. From a master of an earlier release, it has no registry, no servers and only the security warnings.
pub(crate) async fn status(operator: &mut Operator) -> Result<v1::ClusterStatus> {
    let asked = operator.call(|channel| async move {
        let mut client = StatusServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
        match client.get_status(v1::GetStatusRequest {}).await {
            Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
            answer => answer.map(|response| response.map(Some)),
        }
    });
    match asked.await? {
        Some(status) => Ok(status),
        None => Box::pin(of_earlier_release(operator)).await,
    }
}

async fn of_earlier_release(operator: &mut Operator) -> Result<v1::ClusterStatus> {
    let cluster = operator.cluster().await?;
    let asked = operator.access(|mut client| async move {
        match client.who_am_i(v1::WhoAmIRequest {}).await {
            Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
            answer => answer.map(|response| response.map(|answer| Some(answer.identity.unwrap_or_default()))),
        }
    });
    // Version 0.1 has no security.
    let Some(caller) = asked.await? else {
        return Ok(v1::ClusterStatus { cluster: Some(cluster), ..v1::ClusterStatus::default() });
    };
    // The master would show an empty cluster.
    let may_view = caller.permissions.parse::<Permissions>().is_ok_and(|all| all.include(&Permission::View));
    ensure!(
        may_view,
        "{} lacks the permission view; an administrator ({}) can grant it",
        caller.principal,
        caller.administrators.join(", ")
    );
    let mut access = overview(operator, false).await?;
    let problem = |warning: v1::Warning| v1::Problem {
        kind: ProblemKind::Security.name().to_owned(),
        severity: Severity::Warning.name().to_owned(),
        title: "Security needs attention".to_owned(),
        reason: warning.message,
        remedy: warning.remedy,
        ..v1::Problem::default()
    };
    Ok(v1::ClusterStatus {
        cluster: Some(cluster),
        problems: access.warnings.into_iter().map(problem).collect(),
        is_secured: access.is_secured,
        authority: access.authorities.pop().map(|authority| authority.fingerprint).unwrap_or_default(),
        ..v1::ClusterStatus::default()
    })
}
