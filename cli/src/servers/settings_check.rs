//! Checks the settings of a server for its flag `--check`.

use super::Command;
use anyhow::{Context, Result};
use cli_commands::Lazy;
use proffer_framework::MasterAddress;
use proffer_server::advertise;

pub(crate) async fn check_role(command: Command) -> Result<()> {
    match command {
        Command::Master(Lazy(role)) => {
            advertise::check(role.options.advertise.as_deref(), role.options.listen)?;
            role.options.membership.check(access::Kind::Master)?;
        }
        Command::Agent(Lazy(role)) => agent::check(&role.options)?,
        Command::Marathon(Lazy(role)) => {
            marathon_lite::check(&role.options)?;
            check_framework(&role.options.instance)?;
        }
        Command::Batch(Lazy(role)) => check_framework(&role.options.instance)?,
        Command::Docker(Lazy(role)) => check_framework(&role.options.instance)?,
        Command::HaproxyGen(Lazy(role)) => haproxy_gen::check(role.options).await?,
        Command::Dns(Lazy(role)) => haproxy_gen_dns::check(&role.options)?,
        _ => unreachable!("only roles have the flag"),
    }
    Ok(())
}

fn check_framework<D: framework_durable::Defaults>(options: &framework_durable::Options<D>) -> Result<()> {
    advertise::check(options.advertise.as_deref(), options.listen)?;
    MasterAddress::list(&options.master).context("--master")?;
    Ok(options.check()?)
}
