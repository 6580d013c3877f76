//! The cluster's secrets, which the masters keep.
//!
//! marathon-lite takes a name when an app first uses it, because a new value must then be deployed. It has the values in
//! memory, and stores a change only until the masters have it and its rollout is over. Masters without a key, and those of
//! 0.3, keep nothing. All values then stay in marathon-lite's store.

use crate::{api::Failure, cipher::Cipher, leader::term::Term};
use access::Identity;
use axum::http::StatusCode;
use futures::future::join_all;
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Command, Force, SecretChange, View},
    secrets::{Catalog, Content, Entry, Kind, Name, Version},
};
use membership::Member;
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, change_secret_request::Change, secret_service_client::SecretServiceClient},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Mutex,
    time::{sleep, timeout},
};
use tonic::{Code, Response, Status, transport::Channel};

/// The longest wait for the leading master. Clients wait longer for their answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// How often all names are compared. The masters may have been restored from a backup, or upgraded.
const COMPARE_EVERY: Duration = Duration::from_secs(30);

const RETRY_PAUSE: Duration = Duration::from_secs(2);

const TAKEN_AT_ONCE: usize = 16;

type Client = SecretServiceClient<Channel>;

pub(crate) struct ClusterSecrets {
    member: Member,
    cipher: Cipher,
    /// Held while a name is published, so that no earlier state overtakes a later one.
    publishing: Mutex<()>,
}

pub(crate) fn entry_of(record: &v1::SecretRecord) -> Entry {
    let versions = record.versions.iter().map(|version| {
        let principal = Some(version.principal.clone()).filter(|principal| !principal.is_empty());
        (
            version.number,
            Version { created: Timestamp::from_millis(version.created_ms), principal, replaced: version.replaced },
        )
    });
    Entry::new(record.current, record.last, versions.collect())
}

/// A name's state here. None: it was never here, or the framework has no id yet.
fn record_of(view: &View, name: &Name) -> Option<v1::SecretRecord> {
    let entry = view.secrets.entries().get(name)?;
    let versions = entry.versions.iter().map(|(&number, Version { created, principal, replaced })| {
        let principal = principal.clone().unwrap_or_default();
        v1::SecretVersion { number, created_ms: created.millis(), principal, replaced: *replaced }
    });
    let name = name.to_string();
    let taken_by = view.framework.as_ref()?.to_string();
    Some(v1::SecretRecord { name, current: entry.current, last: entry.last, versions: versions.collect(), taken_by })
}

/// A new marathon-lite answers requests before its first subscription has given it an id.
async fn framework_id(term: &Term) -> Result<String, Failure> {
    let mut views = term.views();
    let _ = timeout(TIMEOUT, views.wait_for(|view| view.framework.is_some())).await.map(drop);
    let id = term.view().framework.as_ref().map(ToString::to_string);
    id.ok_or_else(|| Failure::unavailable("cannot reach the cluster's secrets: marathon-lite has not subscribed yet"))
}

fn failure(status: &Status) -> Failure {
    match status.code() {
        Code::NotFound => Failure::not_found(status.message()),
        Code::PermissionDenied => Failure::new(StatusCode::FORBIDDEN, status.message()),
        Code::InvalidArgument => Failure::argument(status.message()),
        Code::FailedPrecondition => Failure::new(StatusCode::CONFLICT, status.message()),
        _ => Failure::unavailable(format!("cannot reach the cluster's secrets: {}", status.message())),
    }
}

/// Tells the core that the masters have a name as it is in this view.
async fn note_published(term: &Term, view: &View, name: &Name) -> Result<(), Failure> {
    let stored = view.secrets.entries().get(name).filter(|_| view.secrets.is_stored(name));
    let Some(entry) = stored.filter(|entry| !entry.versions.is_empty()) else { return Ok(()) };
    let command =
        Command::Secret { name: name.clone(), change: SecretChange::Published(Arc::clone(entry)), force: Force::Never };
    Ok(term.ask(Arc::new(Identity::unchecked()), command, None).await?.map(drop)?)
}

impl ClusterSecrets {
    pub(crate) fn new(member: Member, cipher: Cipher) -> Self {
        Self { member, cipher, publishing: Mutex::new(()) }
    }

    /// Makes a call. None: the masters keep no secrets, or none for this service.
    async fn ask<T, F>(&self, call: impl Fn(Client) -> F) -> Result<Option<T>, Failure>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let asked = timeout(TIMEOUT, Box::pin(self.member.ask(|channel| call(Client::new(channel))))).await;
        match asked.unwrap_or_else(|_| Err(Status::deadline_exceeded("no master answers"))) {
            Ok(answer) => Ok(Some(answer)),
            Err(status) if is_unknown_call(&status) => Ok(None),
            Err(status) => Err(failure(&status)),
        }
    }

    /// All names of the masters, or only this one.
    pub(crate) async fn list(&self, only: Option<&Name>) -> Result<BTreeMap<Name, v1::SecretRecord>, Failure> {
        let mut request =
            v1::ListSecretsRequest { name: only.map(Name::to_string).unwrap_or_default(), after: String::new() };
        let mut all = BTreeMap::new();
        loop {
            let asked = &request;
            let page = self.ask(|mut client| async move { client.list_secrets(asked.clone()).await }).await?;
            let page = page.unwrap_or_default().secrets;
            let last = page.last().map(|record| record.name.clone()).filter(|_| only.is_none());
            all.extend(page.into_iter().filter_map(|record| Some((Name::in_source(&record.name)?, record))));
            let Some(last) = last else { return Ok(all) };
            request.after = last;
        }
    }

    pub(crate) async fn read(
        &self,
        user: &Identity,
        name: &Name,
        version: Option<u32>,
    ) -> Result<Option<v1::SecretValue>, Failure> {
        let request =
            &v1::ReadSecretRequest { name: name.to_string(), on_behalf_of: user.principal.to_string(), version };
        self.ask(|mut client| async move { client.read_secret(request.clone()).await }).await
    }

    /// Says whether the masters have made the change.
    pub(crate) async fn change(&self, user: &Identity, name: &Name, change: Change) -> Result<bool, Failure> {
        let name = name.to_string();
        let on_behalf_of = user.principal.to_string();
        let request = &v1::ChangeSecretRequest { name, on_behalf_of, change: Some(change) };
        Ok(self.ask(|mut client| async move { client.change_secret(request.clone()).await }).await?.is_some())
    }

    /// Takes a name with all its values, if the masters have it.
    pub(crate) async fn take(&self, term: &Term, user: Arc<Identity>, name: &Name) -> Result<(), Failure> {
        let framework_id = framework_id(term).await?;
        let request =
            &v1::TakeSecretRequest { name: name.to_string(), on_behalf_of: user.principal.to_string(), framework_id };
        let taken = match self.ask(|mut client| async move { client.take_secret(request.clone()).await }).await {
            Err(missing) if missing.status == StatusCode::NOT_FOUND => None,
            taken => taken?,
        };
        let Some(record) = taken else { return Ok(()) };
        let mut contents = Vec::new();
        for version in &record.versions {
            let Some(read) = self.read(&user, name, Some(version.number)).await? else { return Ok(()) };
            let is_secret = name.kind == Kind::Secret;
            let stored = if is_secret { self.cipher.seal(&name.to_string(), &read.value) } else { read.value };
            contents.push((version.number, Content(stored.into())));
        }
        let change = SecretChange::Take(entry_of(&record), contents);
        Ok(term
            .ask(user, Command::Secret { name: name.clone(), change, force: Force::Never }, None)
            .await?
            .map(drop)?)
    }

    /// Takes the names again that an earlier leader had, or only this one. A request may come before the first comparison.
    pub(crate) async fn take_again(&self, term: &Term, only: Option<&Name>) -> Result<(), Failure> {
        match self.list(only).await {
            Err(missing) if missing.status == StatusCode::NOT_FOUND => Ok(()),
            known => self.take_own(term, &known?).await,
        }
    }

    /// Takes those of these names that this framework needs and lacks.
    async fn take_own(&self, term: &Term, known: &BTreeMap<Name, v1::SecretRecord>) -> Result<(), Failure> {
        let view = term.view();
        let own = view.framework.as_ref().map(ToString::to_string);
        let used: BTreeSet<Name> = view.secret_uses().map(|one| one.name).collect();
        let is_own = |name: &Name| used.contains(name) || own.as_ref() == Some(&known[name].taken_by);
        let mut lacking: Vec<&Name> =
            known.keys().filter(|name| is_own(name) && view.secrets.entry(name).is_err()).collect();
        // Instances wait for those in use.
        lacking.sort_by_key(|name| !used.contains(name));
        let mut result = Ok(());
        for names in lacking.chunks(TAKEN_AT_ONCE) {
            let taken = join_all(names.iter().map(|name| self.take(term, Arc::new(Identity::unchecked()), name))).await;
            for why in taken.into_iter().filter_map(Result::err) {
                tracing::warn!(why = why.message(), "cannot read a secret from the masters");
                // Asking again soon does not help if another framework has it.
                result = if why.status == StatusCode::SERVICE_UNAVAILABLE { Err(why) } else { result };
            }
        }
        result
    }

    /// Tells the masters the present state of a name.
    pub(crate) async fn publish(&self, term: &Term, name: &Name) -> Result<(), Failure> {
        let _turn = self.publishing.lock().await;
        let view = term.view();
        let Some(record) = record_of(&view, name) else { return Ok(()) };
        let mut request = v1::PublishSecretRequest { secret: Some(record.clone()), value: None };
        for _ in 0..=record.versions.len() {
            let asked = &request;
            let answer = self.ask(|mut client| async move { client.publish_secret(asked.clone()).await }).await?;
            let Some(answer) = answer else { return Ok(()) };
            if answer.is_outdated && !record.versions.is_empty() {
                return Box::pin(self.take(term, Arc::new(Identity::unchecked()), name)).await;
            }
            let Some(version) = answer.lacks else { return note_published(term, &view, name).await };
            request.value = Some(v1::SecretValue { version, value: self.open(&view, name, version)? });
        }
        Err(Failure::unavailable(format!("the masters do not store {}", name.in_words())))
    }

    fn open(&self, view: &View, name: &Name, version: u32) -> Result<Vec<u8>, Failure> {
        let (_, content) = view.secrets.content(name, Some(version)).map_err(Failure::not_found)?;
        crate::secrets::open(&self.cipher, name, content)
    }

    /// Publishes each change until it is time to compare all names again.
    async fn follow(&self, term: &Term) -> Result<(), Failure> {
        let mut views = term.views();
        let _ = views.wait_for(|view| view.framework.is_some()).await.map(drop);
        let mut known = self.list(None).await?;
        let until = tokio::time::Instant::now() + COMPARE_EVERY;
        self.take_own(term, &known).await?;
        let mut published = Catalog::default();
        loop {
            let view = term.view();
            for name in view.secrets.changed_since(&published) {
                let Some(record) = record_of(&view, &name) else { continue };
                let is_known = match known.get(&name) {
                    Some(other) => *other == record || record.versions.is_empty() && other.last > record.last,
                    // The masters also need the numbers that a removed name has used.
                    None => record.last == 0,
                };
                if !is_known {
                    // A value that cannot be read must not hold up the others.
                    if let Err(why) = self.publish(term, &name).await {
                        tracing::warn!(%name, why = why.message(), "cannot tell the masters the present value");
                        continue;
                    }
                    known.insert(name, record);
                } else {
                    note_published(term, &view, &name).await?;
                }
            }
            published = view.secrets.clone();
            let changed =
                async { views.wait_for(|later| later.secrets.entries() != view.secrets.entries()).await.is_ok() };
            if tokio::time::timeout_at(until, changed).await != Ok(true) {
                return Ok(());
            }
        }
    }
}

/// Keeps the masters up to date until the term ends. Rollbacks change values without a request.
pub(crate) fn keep_publishing(term: &Arc<Term>) {
    let own = Arc::clone(term);
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(async move {
        while let Some(secrets) = &own.cluster_secrets {
            if let Err(why) = secrets.follow(&own).await {
                tracing::debug!(why = why.message(), "cannot compare the secrets with those of the masters");
            }
            sleep(RETRY_PAUSE).await;
        }
    })));
}
