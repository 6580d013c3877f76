//! `proffer certificate`: the certificates that marathon-lite orders by ACME.

use super::client::{Marathon, MarathonOption, Request};
use crate::{
    output::{self, Listed, Output},
    usage,
};
use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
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

struct Certificate(Value);

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List { marathon, json } => Output::new(json).list(&list(&marathon.client()?).await?)?,
        Action::Renew { host, marathon } => {
            renew(&marathon.client()?, &host.trim_end_matches('.').to_ascii_lowercase()).await?
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn list(marathon: &Marathon) -> Result<Vec<Certificate>> {
    Ok(marathon.get("certificates").await?.as_array().into_iter().flatten().cloned().map(Certificate).collect())
}

async fn renew(marathon: &Marathon, host: &str) -> Result<()> {
    let find = async || anyhow::Ok(list(marathon).await?.into_iter().find(|one| one.text("host") == host));
    let unknown =
        || usage(format!("no app asks for a certificate for {host}; `proffer certificate list` shows the names"));
    let old = find().await?.ok_or_else(unknown)?;
    marathon.ask(Request::new(Method::POST, format!("certificates/{host}/renew"))).await?;
    let settled = async {
        loop {
            match find().await?.ok_or_else(unknown)? {
                waiting if waiting.text("state") == "ordering" => sleep(POLL).await,
                settled => return anyhow::Ok(settled),
            }
        }
    };
    let new =
        timeout(RENEWAL_TIMEOUT, settled).await.context("the order goes on; `proffer certificate list` shows it")??;
    match new.text("state") {
        "valid" if new.text("expiresAt") == old.text("expiresAt") => {
            bail!("marathon-lite has changed its leader; try again")
        }
        "valid" => {
            Ok(output::text(&format!("{host} has a new certificate, which expires at {}", new.text("expiresAt")))?)
        }
        _ => bail!("{}; the next attempt is at {}", new.text("error"), new.text("nextOrderAt")),
    }
}

impl Certificate {
    fn text(&self, field: &str) -> &str {
        self.0[field].as_str().unwrap_or_default()
    }
}

impl Listed for Certificate {
    const COLUMNS: &'static [&'static str] = &["host", "app", "state", "expires", "next order", "error"];

    fn cells(&self) -> Vec<String> {
        ["host", "appId", "state", "expiresAt", "nextOrderAt", "error"].map(|field| self.text(field).to_owned()).into()
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}
