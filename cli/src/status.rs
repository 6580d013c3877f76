//! `proffer status`: the cluster in a few lines, and what an operator should do something about.

use crate::{
    master_option::MasterOption,
    output::{self, Output},
    security::{call, overview},
};
use access::{Permission, Permissions};
use anyhow::{Result, ensure};
use clap::Args;
use proffer_framework::operator::v1;
use serde_json::json;
use std::process::ExitCode;

/// What `status` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Ends with 1 if there is a warning.
pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let cluster = operator.cluster().await?;
    let caller = call!(operator, who_am_i, v1::WhoAmIRequest {})?.identity.unwrap_or_default();
    // The master would show an empty cluster.
    let may_view = caller.permissions.parse::<Permissions>().is_ok_and(|all| all.include(&Permission::View));
    ensure!(
        may_view,
        "{} lacks the permission view; an administrator ({}) can grant it",
        caller.principal,
        caller.administrators.join(", ")
    );
    let access = overview(&mut operator, false).await?;
    if options.json {
        let warnings = access.warnings.iter().map(|one| json!({ "message": one.message, "remedy": one.remedy }));
        let (cluster, problems) = (proffer_proto::json::cluster(&cluster), warnings.collect::<Vec<_>>());
        Output::new(true).value(&json!({ "cluster": cluster, "secured": access.is_secured, "problems": problems }))?;
    } else {
        output::text(&text(&cluster, &access))?;
    }
    Ok(if access.warnings.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(kit::exit::FAILED) })
}

fn text(cluster: &v1::Cluster, access: &v1::Access) -> String {
    let security = match (access.is_secured, access.authorities.last()) {
        (true, Some(authority)) => {
            format!("every caller needs a credential; certificate authority {}", authority.fingerprint)
        }
        _ => "callers need no credential".to_owned(),
    };
    let away = cluster.agents_disconnected + cluster.agents_unreachable;
    let lines = [
        format!("cluster     {}, version {}", cluster.cluster_id, cluster.version),
        format!("leader      {} for {}, epoch {}", cluster.leader, output::ago(cluster.elected_ms), cluster.epoch),
        format!("agents      {} connected, {away} away", cluster.agents_connected),
        format!("frameworks  {} connected, {} away", cluster.frameworks_connected, cluster.frameworks_disconnected),
        format!("tasks       {} active", cluster.tasks_active),
        format!("security    {security}"),
    ];
    let warnings = access.warnings.iter().map(|one| format!("\nwarning: {}\n  remedy: {}", one.message, one.remedy));
    lines.into_iter().chain(warnings).collect::<Vec<_>>().join("\n")
}
