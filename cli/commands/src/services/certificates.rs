//! `proffer certificate`: the certificates that marathon-lite orders by ACME.

use super::client::{Marathon, MarathonOption, Request};
use crate::{
    output::{self, Listed, Output},
    usage,
};
use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use marathon_lite_api::{
    WithJson,
    certificates::{Certificate, CertificateState},
};
use reqwest::Method;
use serde_json::Value;
use std::{process::ExitCode, time::Duration};
use tokio::time::{sleep, timeout};

const POLL: Duration = Duration::from_millis(500);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the host names with certificates by ACME.
    List {
        #[command(flatten)]
        marathon: MarathonOption,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Replace a certificate and its key now, and wait for the new one. ACME servers limit how often you may do this.
    Renew {
        /// The host name.
        host: String,
        #[command(flatten)]
        marathon: MarathonOption,
    },
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List { marathon, json } => Output::new(json).list(&list(&marathon.client()?).await?)?,
        Action::Renew { host, marathon } => {
            renew(&marathon.client()?, &host.trim_end_matches('.').to_ascii_lowercase()).await?
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn list(marathon: &Marathon) -> Result<Vec<WithJson<Certificate>>> {
    Ok(marathon.get("certificates").await?)
}

async fn renew(marathon: &Marathon, host: &str) -> Result<()> {
    let find = async || {
        let mut certificates = list(marathon).await?.into_iter().map(|listed| listed.value);
        anyhow::Ok(certificates.find(|certificate| certificate.host == host))
    };
    let unknown =
        || usage(format!("no app asks for a certificate for {host}; `proffer certificate list` shows the names"));
    let old = find().await?.ok_or_else(unknown)?;
    marathon.ask(Request::new(Method::POST, format!("certificates/{host}/renew"))).await?;
    let settled = async {
        loop {
            match find().await?.ok_or_else(unknown)? {
                waiting if waiting.state == CertificateState::Ordering => sleep(POLL).await,
                settled => return anyhow::Ok(settled),
            }
        }
    };
    let new =
        timeout(RENEWAL_TIMEOUT, settled).await.context("the order goes on; `proffer certificate list` shows it")??;
    if new.state != CertificateState::Valid {
        bail!("{}; the next attempt is at {}", new.error.unwrap_or_default(), new.next_order_at);
    }
    if new.expires_at == old.expires_at {
        bail!("marathon-lite has changed its leader; try again");
    }
    Ok(output::text(&format!("{host} has a new certificate, which expires at {}", new.expires_at.unwrap_or_default()))?)
}

impl Listed for WithJson<Certificate> {
    const COLUMNS: &'static [&'static str] = &["host", "app", "state", "expires", "next order", "error"];

    fn cells(&self) -> Vec<String> {
        let Certificate { host, app_id, state, expires_at, next_order_at, error } = self.value.clone();
        vec![
            host,
            app_id,
            state.name().to_owned(),
            expires_at.unwrap_or_default(),
            next_order_at,
            error.unwrap_or_default(),
        ]
    }

    fn json(&self) -> Value {
        self.json.clone()
    }
}
