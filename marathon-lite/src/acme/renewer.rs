//! The task that orders certificates, one step at a time, for as long as the term lasts.

use super::{
    order::{self, Progress},
    server::{Error, Server},
    stored::{self, ACCOUNT_KEY, CERTIFICATE_KEY, Certificate, ORDER_KEY, Order},
};
use crate::{
    cipher::Cipher,
    clock,
    leader::{backup::Stored, driver::Message, term::Term},
};
use instant_acme::Account;
use marathon_lite_core::app::Timestamp;
use proffer_client::tls::certificate;
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::sleep;

/// How often the apps and the dates are looked at, and how often while an order is under way.
const INTERVAL: Duration = Duration::from_secs(1);
const ORDER_INTERVAL: Duration = Duration::from_millis(250);

/// How often the server is asked for its advice on a renewal, unless it names a time.
const ADVICE_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// An order whose certificate looks unusable is kept this long, in case the clock is set right.
const UNUSABLE_ORDER_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// Loads what earlier leaders have stored, and keeps it renewed. Without a server, it is still handed out.
pub(crate) fn start(term: &Arc<Term>, server: Option<Server>, cipher: Cipher, stored: &Stored) {
    if server.is_none() && stored.is_empty() {
        return;
    }
    let mut state = term.certificates.lock();
    let mut orders = BTreeMap::new();
    let now = clock::timestamp();
    let url = server.as_ref().map(|server| server.url.as_str());
    state.renewals.follow(&term.view().root, now);
    for (key, sealed) in stored {
        if key == ACCOUNT_KEY {
            let account = stored::open(&cipher, key, sealed);
            state.account =
                account.filter(|account| server.as_ref().is_none_or(|server| !server.needs_other_key(account)));
        } else if let Some(host) = key.strip_prefix(ORDER_KEY) {
            orders.extend(stored::open::<Order>(&cipher, key, sealed).map(|order| (host.to_owned(), order)));
        } else if let Some(host) = key.strip_prefix(CERTIFICATE_KEY)
            && let Some(certificate) = stored::open::<Certificate>(&cipher, key, sealed)
            && let Some(issued) = certificate.issued(url)
        {
            state.renewals.on_issued(host, issued);
            state.add(host, certificate.pem);
        }
    }
    // A leader may have ended between storing a certificate and removing its order.
    let is_open = |host: &String, order: &Order| state.files.get(host).is_none_or(|(_, pem)| !pem.contains(&order.key));
    orders.retain(|host, order| is_open(host, order));
    orders.keys().for_each(|host| state.renewals.on_pending(host, None, now));
    let renewer = Renewer { term: Arc::clone(term), server, cipher, account: None, orders };
    tokio::spawn(term.over().run_until_cancelled_owned(renewer.run()));
}

struct Renewer {
    term: Arc<Term>,
    server: Option<Server>,
    cipher: Cipher,
    account: Option<Account>,
    orders: BTreeMap<String, Order>,
}

impl Renewer {
    async fn run(mut self) {
        let mut views = self.term.views();
        loop {
            let view = Arc::clone(&views.borrow_and_update());
            let now = clock::timestamp();
            let (unused, due, for_advice, is_idle) = {
                let mut state = self.term.certificates.lock();
                state.renewals.follow(&view.root, now);
                let unused = state.renewals.remove_unused(now);
                state.files.retain(|host, _| !unused.contains(host));
                let due = state.renewals.next(state.account.is_some(), now).map(str::to_owned);
                (unused, due, state.renewals.next_for_advice(now).map(str::to_owned), state.renewals.is_idle())
            };
            drop(view);
            for host in unused {
                self.remove(format!("{CERTIFICATE_KEY}{host}")).await;
            }
            self.remove_unwanted_orders().await;
            match (due, for_advice) {
                (Some(host), _) => Box::pin(self.work_on(&host)).await,
                (None, Some(host)) => Box::pin(self.ask_for_advice(&host)).await,
                _ if is_idle && views.changed().await.is_err() => return,
                _ => sleep(if self.orders.is_empty() { INTERVAL } else { ORDER_INTERVAL }).await,
            }
        }
    }

    /// An order stays for a day, because its app may come back.
    async fn remove_unwanted_orders(&mut self) {
        let is_unwanted = |host: &str| !self.term.certificates.lock().renewals.is_wanted(host);
        let unwanted = self.orders.iter().find(|(host, order)| is_old(order) && is_unwanted(host));
        if let Some(host) = unwanted.map(|(host, _)| host.clone()) {
            self.close_order(&host).await;
        }
    }

    async fn work_on(&mut self, host: &str) {
        let Err(error) = self.take_step(host).await else { return };
        let why = proffer_client::exit::chain(&error);
        tracing::warn!(host, why, "cannot get a certificate");
        // The server may have forgotten the account.
        self.account = None;
        let wait = self.server.as_ref().and_then(|server| server.latest().wait);
        self.term.certificates.lock().renewals.on_failed(host, why, wait, clock::timestamp());
    }

    /// If there is no account yet, it only registers one, because the load balancers need that first.
    async fn take_step(&mut self, host: &str) -> Result<(), Error> {
        let server = self.server.clone().ok_or(Error::NoServer)?;
        let known = self.term.certificates.lock().account.clone();
        let Some(key) = known else { return self.register(&server).await };
        let account = match self.account.take() {
            Some(account) => account,
            None => server.account(&key).await?,
        };
        self.account = Some(account.clone());
        let (mut order, stored) = self.resume_or_place(&server, &account, host).await?;
        match order::advance(&mut order, host, &stored.key).await? {
            Progress::Pending => {
                self.term.certificates.lock().renewals.on_pending(host, server.latest().wait, clock::timestamp());
                Ok(())
            }
            Progress::Issued(chain) => self.keep(host, &chain, &stored).await,
            Progress::Failed(error) => {
                self.close_order(host).await;
                Err(error)
            }
        }
    }

    async fn register(&self, server: &Server) -> Result<(), Error> {
        let key = server.register().await?;
        self.store(ACCOUNT_KEY.to_owned(), &key).await;
        tracing::info!(server = server.url, "registered an ACME account");
        let mut state = self.term.certificates.lock();
        state.account = Some(key);
        state.renewals.on_new_account();
        Ok(())
    }

    async fn resume_or_place(
        &mut self,
        server: &Server,
        account: &Account,
        host: &str,
    ) -> Result<(instant_acme::Order, Order), Error> {
        if let Some(stored) = self.orders.get(host).filter(|stored| stored.server == server.url).cloned() {
            match account.order(stored.url.clone()).await {
                Ok(order) => return Ok((order, stored)),
                Err(error) if !server.latest().is_refusal() => return Err(error.into()),
                // It has expired, or belongs to an earlier account.
                Err(_) => self.close_order(host).await,
            }
        }
        let present = self.term.certificates.lock().files.get(host).map(|(_, pem)| pem.clone());
        let key = rcgen::KeyPair::generate()?.serialize_pem();
        let order = order::place(server, account, host, present.as_deref()).await?;
        let stored = Order {
            server: server.url.clone(),
            url: order.url().to_owned(),
            key,
            placed_ms: clock::timestamp().millis(),
        };
        self.store(format!("{ORDER_KEY}{host}"), &stored).await;
        self.orders.insert(host.to_owned(), stored.clone());
        Ok((order, stored))
    }

    async fn keep(&mut self, host: &str, chain: &str, order: &Order) -> Result<(), Error> {
        let certificate =
            Certificate { server: order.server.clone(), pem: format!("{}\n{}", chain.trim_end(), order.key) };
        let has_other_key =
            certificate::read(chain).is_ok_and(|chain| certificate::with_key(chain, &order.key).is_err());
        // One that is due already would be ordered again without a pause.
        let issued = certificate.issued(None).filter(|issued| !has_other_key && !issued.is_due(clock::timestamp()));
        let Some(issued) = issued else {
            if has_other_key || is_old(order) {
                self.close_order(host).await;
            }
            return Err(if has_other_key { Error::WrongKey } else { Error::Unusable });
        };
        self.store(format!("{CERTIFICATE_KEY}{host}"), &certificate).await;
        self.close_order(host).await;
        tracing::info!(host, expires = %issued.expires, "got a certificate");
        let mut state = self.term.certificates.lock();
        state.renewals.on_received(host, issued, clock::timestamp());
        state.add(host, certificate.pem);
        Ok(())
    }

    async fn ask_for_advice(&self, host: &str) {
        let pem = self.term.certificates.lock().files.get(host).map(|(_, pem)| pem.clone());
        let (renew_at, wait) = match self.server.as_ref().zip(pem) {
            Some((server, pem)) => (order::advised_time(server, &pem).await, server.latest().wait),
            None => (None, None),
        };
        self.term.certificates.lock().renewals.on_advice(
            host,
            renew_at,
            wait.unwrap_or(ADVICE_INTERVAL),
            clock::timestamp(),
        );
    }

    async fn close_order(&mut self, host: &str) {
        self.orders.remove(host);
        self.remove(format!("{ORDER_KEY}{host}")).await;
    }

    async fn store(&self, key: String, value: &(impl Serialize + Sync)) {
        let sealed = stored::seal(&self.cipher, &key, value);
        self.write(key, Some(sealed)).await;
    }

    async fn remove(&self, key: String) {
        self.write(key, None).await;
    }

    /// A store that keeps failing ends the term, and with it this task.
    async fn write(&self, key: String, value: Option<Vec<u8>>) {
        while self.term.request(|done| Message::Store { key: key.clone(), value: value.clone(), done }).await.is_err() {
            sleep(INTERVAL).await;
        }
    }
}

fn is_old(order: &Order) -> bool {
    clock::timestamp().since(Timestamp::from_millis(order.placed_ms)) > UNUSABLE_ORDER_LIFETIME
}
