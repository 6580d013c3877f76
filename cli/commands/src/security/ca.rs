//! `proffer ca`: the cluster's certificate authority.

use super::{call, validity};
use crate::{master_option::MasterOption, output};
use anyhow::{Result, ensure};
use clap::Subcommand;
use proffer_framework::operator::v1::{self, change_authority_request::Step};
use std::process::ExitCode;

/// What `ca` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Print the authority's certificate as PEM, for browsers, Prometheus and other clients.
    Show {
        #[command(flatten)]
        master: MasterOption,
    },
    /// Create a new authority. All machines get new certificates from it, without downtime.
    Replace {
        #[command(flatten)]
        master: MasterOption,
    },
    /// Stop trusting the authority that was replaced.
    Retire {
        /// Retire the authority even if some machines have not renewed their certificates. Those machines must join
        /// again.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        master: MasterOption,
    },
    /// Let machines renew certificates that have expired. Revoked certificates stay revoked.
    Recover {
        /// How long machines may renew expired certificates.
        #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = validity)]
        time: u64,
        #[command(flatten)]
        master: MasterOption,
    },
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    let (master, step, done) = match action {
        Action::Show { master } => return show(&master).await,
        Action::Replace { master } => {
            let next = "machines are renewing their certificates; when `proffer status` shows that all have done so, \
                 run `proffer ca retire`";
            (master, Step::Replace(true), format!("created a new authority; {next}"))
        }
        Action::Retire { force, master } => (
            master,
            Step::RetireByForce(force),
            "only the latest authority is trusted; `proffer ca show` prints it".to_owned(),
        ),
        Action::Recover { time: 0, .. } => return Err(crate::usage("--for: give a duration, such as 1h")),
        Action::Recover { time, master } => {
            let until = proffer_client::datetime::show(proffer_client::datetime::now() + time);
            (
                master,
                Step::RecoverMs(time),
                format!("machines renew their expired certificates automatically until {until}"),
            )
        }
    };
    call!(master.operator(), change_authority, v1::ChangeAuthorityRequest { step: Some(step) })?;
    output::text(&done)?;
    Ok(ExitCode::SUCCESS)
}

async fn show(master: &MasterOption) -> Result<ExitCode> {
    let standing = call!(master.operator(), who_am_i, v1::WhoAmIRequest {})?.standing.unwrap_or_default();
    ensure!(
        !standing.authorities.is_empty(),
        "this cluster has no certificate authority; `proffer token create` creates one"
    );
    output::text(standing.authorities.trim_end())?;
    Ok(ExitCode::SUCCESS)
}
