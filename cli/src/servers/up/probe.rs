//! Checks whether a framework of the local cluster answers.

use super::{layout::Layout, tokens::credential};
use anyhow::Result;
use cli_commands::usage;
use proffer_client::{
    api_address::ApiAddress,
    framework_api::{Answer, Servers},
};
use reqwest::{Method, Url};

/// A request that can be repeated until the framework has started.
pub(super) struct Probe {
    server: Servers,
    url: Url,
}

impl Probe {
    pub(super) fn new(layout: &Layout, address: &str, path: &str) -> Result<Self> {
        let address: ApiAddress = address.parse().map_err(usage)?;
        let url = address.at(path)?;
        Ok(Self { server: Servers::at(vec![address])?.with(credential(layout)), url })
    }

    pub(super) async fn ask(&self) -> Option<Answer> {
        self.server.ask(&Method::GET, |_| self.url.clone(), None).await.ok()
    }
}
