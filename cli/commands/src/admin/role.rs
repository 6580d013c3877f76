//! `proffer role list` and `set`.

use crate::{
    inspect::lists::{ListOptions, roles},
    master_option::MasterOption,
    usage,
};
use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use proffer_framework::{ResourceName, Resources, Scalar, operator::v1};
use std::{process::ExitCode, time::Duration};

/// What `role` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the roles with their shares.
    List(ListOptions),
    /// Set a role's weight, limit and guarantee.
    Set(Set),
}

/// What `role set` takes.
#[derive(Debug, Args)]
struct Set {
    #[command(flatten)]
    master: MasterOption,
    /// The role, such as research/physics.
    role: String,
    /// Weight relative to the other roles on its level, such as 2.5.
    #[arg(long, allow_negative_numbers = true)]
    weight: Option<Scalar>,
    /// Resource limit for the role and the roles below it, such as cpus:8;mem:4096.
    #[arg(long, value_name = "RESOURCES")]
    limit: Option<String>,
    /// Remove the limit.
    #[arg(long, conflicts_with = "limit")]
    no_limit: bool,
    /// Resources guaranteed to the role and the roles below it, such as cpus:4;mem:2048. The unused part is kept free.
    #[arg(long, value_name = "RESOURCES")]
    guarantee: Option<String>,
    /// Remove the guarantee.
    #[arg(long, conflicts_with = "guarantee")]
    no_guarantee: bool,
    /// Accept the guarantee even if the cluster has less than the sum of all guarantees.
    #[arg(long, requires = "guarantee")]
    force: bool,
    /// Let the role borrow unused guarantees. When these are needed, its tasks get this time to end, such as 2m.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    reclaimable: Option<Duration>,
    /// Never stop the role's tasks for other roles. This is the default.
    #[arg(long, conflicts_with = "reclaimable")]
    no_reclaimable: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List(list) => roles::run(list).await,
        Action::Set(set) => update(set).await,
    }
}

async fn update(set: Set) -> Result<ExitCode> {
    let set_limit = set.limit.is_some() || set.no_limit;
    let set_guarantee = set.guarantee.is_some() || set.no_guarantee;
    let set_reclaimable = set.reclaimable.is_some() || set.no_reclaimable;
    if set.weight.is_none() && !set_limit && !set_guarantee && !set_reclaimable {
        return Err(usage(
            "role set: add --weight, --limit, --no-limit, --guarantee, --no-guarantee, --reclaimable or --no-reclaimable",
        ));
    }
    if set.weight.is_some_and(|weight| weight.milli() == 0) {
        return Err(usage("--weight: must be at least 0.001"));
    }
    let amounts = |option: &str, text: &Option<String>| match text {
        Some(text) => wire(text).map_err(|error| usage(format!("{option}: {error}"))),
        None => Ok(Vec::new()),
    };
    let request = v1::UpdateRoleRequest {
        role: set.role.clone(),
        weight_milli: set.weight.map(Scalar::milli),
        set_limit,
        limit: amounts("--limit", &set.limit)?,
        set_guarantee,
        guarantee: amounts("--guarantee", &set.guarantee)?,
        force: set.force,
        set_reclaimable,
        reclaimable_ms: set.reclaimable.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
    };
    let mut operator = set.master.operator();
    operator.update_role(request).await.with_context(|| format!("role {}", set.role))?;
    // A master of 0.3 ignores the setting without an error.
    if set.reclaimable.is_some() && operator.roles().await?.iter().all(|role| role.reclaimable_ms.is_none()) {
        anyhow::bail!("role {}: the leading master does not support --reclaimable; upgrade the masters", set.role);
    }
    eprintln!("role {} is set", set.role);
    Ok(ExitCode::SUCCESS)
}

/// Limits name amounts; of `cpus:0` nothing is left as resources, so each part is read by itself.
fn wire(text: &str) -> Result<Vec<v1::Resource>> {
    let parts = text.split(';').map(str::trim).filter(|part| !part.is_empty());
    parts
        .map(|part| {
            part.parse::<Resources>()?;
            let (name, amount) = part.split_once(':').context("an amount such as cpus:8")?;
            let amount: Scalar = amount.trim().parse()?;
            if let Some(usual) = ResourceName::new(name.trim()).probably_meant() {
                eprintln!("proffer: {} is a custom resource; write {usual} if you mean the standard one", name.trim());
            }
            let value = Some(v1::resource::Value::ScalarMilli(amount.milli()));
            Ok(v1::Resource { name: name.trim().to_owned(), value, ..v1::Resource::default() })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_may_be_zero() {
        let limit = wire("cpus:2.5;gpus:0").unwrap();
        assert_eq!(limit.len(), 2);
        assert_eq!(limit[1].value, Some(v1::resource::Value::ScalarMilli(0)));
        assert!(wire("ports:[1-2]").is_err());
        assert!(wire("cpus").is_err());
    }
}
