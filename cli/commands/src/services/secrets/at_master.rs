//! Secrets and configuration files on a cluster without marathon-lite. Answers get the form of marathon-lite's.

use crate::services::ids::Id;
use anyhow::Result;
use marathon_lite_api::{
    WithJson,
    secrets::{Entry, Version},
};
use proffer_framework::operator::{Operator, v1};
use v1::{change_secret_request::Change, secret_service_client::SecretServiceClient};

/// The masters' names of one kind: `secret` or `config`.
pub(super) struct Store<'a> {
    pub(super) operator: Operator,
    pub(super) kind: &'a str,
}

impl Store<'_> {
    fn name(&self, path: &Id) -> String {
        format!("{}:{path}", self.kind)
    }

    pub(super) async fn change(&mut self, path: &Id, change: Change) -> Result<()> {
        let request =
            &v1::ChangeSecretRequest { name: self.name(path), on_behalf_of: String::new(), change: Some(change) };
        self.operator
            .call(|channel| async move { SecretServiceClient::new(channel).change_secret(request.clone()).await })
            .await?;
        Ok(())
    }

    pub(super) async fn read(&mut self, path: &Id, version: Option<u32>) -> Result<Vec<u8>> {
        let request = &v1::ReadSecretRequest { name: self.name(path), on_behalf_of: String::new(), version };
        let read = |channel| async move { SecretServiceClient::new(channel).read_secret(request.clone()).await };
        Ok(self.operator.call(read).await?.value)
    }

    /// The entry of one path, or all.
    pub(super) async fn list(&mut self, path: Option<&Id>) -> Result<Vec<WithJson<Entry>>> {
        let name = path.map(|path| self.name(path)).unwrap_or_default();
        let prefix = format!("{}:", self.kind);
        let mut request = v1::ListSecretsRequest { name, after: prefix.clone() };
        let mut all = Vec::new();
        loop {
            let asked = &request;
            let list = |channel| async move { SecretServiceClient::new(channel).list_secrets(asked.clone()).await };
            let page = self.operator.call(list).await?.secrets;
            all.extend(page.iter().filter_map(|record| Some(render(record.name.strip_prefix(&prefix)?, record))));
            match page.last().filter(|last| path.is_none() && last.name.starts_with(&prefix)) {
                Some(last) => request.after.clone_from(&last.name),
                None => return Ok(all),
            }
        }
    }
}

fn render(path: &str, record: &v1::SecretRecord) -> WithJson<Entry> {
    let versions = record.versions.iter().rev().map(|version| {
        let created = jiff::Timestamp::from_millisecond(version.created_ms.cast_signed()).unwrap_or_default();
        WithJson::new(Version {
            version: version.number,
            created_at: format!("{created:.3}"),
            created_by: Some(version.principal.clone()).filter(|principal| !principal.is_empty()),
            encrypted: Some(record.name.starts_with("secret:")),
            used_by: Vec::new(),
        })
    });
    WithJson::new(Entry { path: path.to_owned(), version: record.current, versions: versions.collect() })
}
