//! The state that handlers share during one term of leadership.

use super::{
    backup::{BackupRequest, REQUEST_KEY},
    driver::{CALLBACKS_KEY, Message, Notice},
};
use crate::{
    api::Failure,
    balancers::{Balancers, Reader},
    events::{
        Events,
        callbacks::{Callbacks, Refusal},
    },
};
use access::Identity;
use framework_durable::{backup::Release, proxy::RequestError};
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Answer, Command, Config, Refused, View},
};
use proto_types::problem::Problem;
use serde_json::Value;
use std::{ops::Deref, sync::Arc};

pub(crate) struct Term {
    common: framework_durable::Term<View, Message>,
    /// The flags together with the stored settings.
    pub(crate) config: Arc<Config>,
    pub(crate) settings: crate::Settings,
    events: Arc<Events>,
    callbacks: Callbacks,
    pub(crate) balancers: Balancers,
    pub(crate) certificates: crate::acme::Certificates,
    pub(crate) network: crate::api::network::NetworkCache,
    /// None: there is no cluster around it.
    pub(crate) cluster_secrets: Option<crate::master::secrets::ClusterSecrets>,
    /// Empty: there is no cluster around it.
    pub(crate) masters: Vec<proffer_framework::MasterAddress>,
    /// One change of the callbacks at a time.
    changing_callbacks: tokio::sync::Mutex<()>,
}

impl Deref for Term {
    type Target = framework_durable::Term<View, Message>;

    fn deref(&self) -> &Self::Target {
        &self.common
    }
}

impl Term {
    /// Adds events and callbacks to a term.
    pub(crate) fn new(
        common: framework_durable::Term<View, Message>,
        config: Config,
        settings: crate::Settings,
        events: Arc<Events>,
        callbacks: Callbacks,
    ) -> Self {
        Self {
            common,
            config: Arc::new(config),
            settings,
            events,
            callbacks,
            balancers: Balancers::new(crate::clock::timestamp()),
            certificates: crate::acme::Certificates::default(),
            network: crate::api::network::NetworkCache::default(),
            cluster_secrets: None,
            masters: Vec::new(),
            changing_callbacks: tokio::sync::Mutex::new(()),
        }
    }

    pub(crate) fn problems(&self, now: Timestamp) -> Vec<Problem> {
        let view = self.view();
        let unrouted = view.unrouted(self.balancers.absent_from(Reader::Balancer), now);
        let unproxied = view.without_vip_proxy(self.balancers.absent_from(Reader::VipProxy), now);
        let of_traffic = unrouted.into_iter().chain(unproxied).chain(self.certificates.problems(&view, now));
        view.problems(now).into_iter().chain(of_traffic).collect()
    }

    /// The events of this term.
    pub(crate) const fn events(&self) -> &Arc<Events> {
        &self.events
    }

    /// The addresses that events are posted to.
    pub(crate) const fn callbacks(&self) -> &Callbacks {
        &self.callbacks
    }

    /// Puts a command to the core and waits until what came of it is stored. `notice` is told if it is done.
    ///
    /// # Errors
    /// Nobody knows yet what came of it.
    pub(crate) async fn ask(
        &self,
        caller: Arc<Identity>,
        command: Command,
        notice: Option<Notice>,
    ) -> Result<Result<Answer, Refused>, Failure> {
        Ok(self.request(|answer| Message::Command { caller, command: Box::new(command), notice, answer }).await?)
    }

    /// Posts events to this address from now on, also after the next election.
    pub(crate) async fn subscribe(&self, url: &str) -> Result<(), Refusal> {
        let _turn = self.changing_callbacks.lock().await;
        let urls = self.callbacks.with(url)?;
        self.keep(CALLBACKS_KEY, urls.into()).await.then_some(()).ok_or(Refusal::NotStored)?;
        self.callbacks.add(url);
        Ok(())
    }

    /// Posts no more events to this address.
    pub(crate) async fn unsubscribe(&self, url: &str) -> Result<(), Refusal> {
        let _turn = self.changing_callbacks.lock().await;
        let mut urls = self.callbacks.urls();
        urls.retain(|known| known != url);
        self.keep(CALLBACKS_KEY, urls.into()).await.then_some(()).ok_or(Refusal::NotStored)?;
        self.callbacks.remove(url);
        Ok(())
    }

    /// Has the next leader write or restore a backup.
    pub(crate) async fn request_backup(&self, orders: &BackupRequest) -> Result<(), Failure> {
        let kept = self.keep(REQUEST_KEY, serde_json::json!(orders)).await;
        kept.then_some(()).ok_or_else(|| Failure::unavailable("cannot store the request for the next leader"))
    }

    /// Stores something for the next leader; says whether that is done.
    async fn keep(&self, key: &'static str, value: Value) -> bool {
        self.request(|done| Message::Keep { key, value, done }).await.is_ok()
    }
}

impl Release for Term {
    async fn release(&self) -> Result<Option<Problem>, RequestError> {
        let problem = self.view().restore.problem(framework_durable::now().wall);
        self.request(Message::ConfirmRestore).await?;
        Ok(problem)
    }
}
