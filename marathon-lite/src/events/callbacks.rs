//! Posts events to the subscribed callback URLs.

use crate::events::{Events, Reader};
use reqwest::{Client, Url, header};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::task::AbortHandle;

/// Addresses at most: each costs a request for each event.
const CALLBACKS_MAX: usize = 100;

/// How long an address may take to accept an event.
const TIMEOUT: Duration = Duration::from_secs(10);

/// After so many failures in a row events are skipped, so that an address that is dead delays nothing for ever.
const TRIES_MAX: u32 = 3;

/// Between tries.
const PAUSE: Duration = Duration::from_secs(1);

/// Why an address was not taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It cannot be one.
    Wrong(String),
    NotStored,
}

/// The addresses, each with a task that posts to it.
pub(crate) struct Callbacks {
    client: Client,
    events: Arc<Events>,
    running: Mutex<BTreeMap<String, AbortHandle>>,
}

impl Callbacks {
    /// With the addresses that were stored.
    pub(crate) fn new(client: Client, events: Arc<Events>, stored: &[String]) -> Self {
        let callbacks = Self { client, events, running: Mutex::default() };
        for url in stored {
            callbacks.add(url);
        }
        callbacks
    }

    pub(crate) fn urls(&self) -> Vec<String> {
        self.lock().keys().cloned().collect()
    }

    /// All addresses and this one.
    pub(crate) fn with(&self, url: &str) -> Result<Vec<String>, Refusal> {
        let parsed = Url::parse(url).map_err(|error| Refusal::Wrong(format!("callbackUrl: {url:?}: {error}")))?;
        if !matches!(parsed.scheme(), "http" | "https") {
            return Err(Refusal::Wrong(format!("callbackUrl: {url:?} must begin with http:// or https://")));
        }
        let mut urls = self.urls();
        if !urls.iter().any(|known| known == url) {
            urls.push(url.to_owned());
        }
        if urls.len() > CALLBACKS_MAX {
            let message =
                format!("callbackUrl: the limit of {CALLBACKS_MAX} subscriptions is reached; remove some first");
            return Err(Refusal::Wrong(message));
        }
        Ok(urls)
    }

    /// Posts to this address from the next event on.
    pub(crate) fn add(&self, url: &str) {
        let mut running = self.lock();
        if running.contains_key(url) {
            return;
        }
        let posting = post_all(self.client.clone(), self.events.reader(), url.to_owned());
        running.insert(url.to_owned(), tokio::spawn(posting).abort_handle());
    }

    /// Posts to this address no more.
    pub(crate) fn remove(&self, url: &str) {
        if let Some(task) = self.lock().remove(url) {
            task.abort();
        }
    }

    /// Posts to nobody any more.
    pub(crate) fn stop(&self) {
        for task in self.lock().values() {
            task.abort();
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, AbortHandle>> {
        // A map is whole between two calls.
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Callbacks {
    fn drop(&mut self) {
        self.stop();
    }
}

async fn post_all(client: Client, mut events: Reader, url: String) {
    let mut failures = 0;
    loop {
        let Ok(logged) = events.next().await else {
            tracing::warn!(url, "a subscriber is too slow and misses events");
            continue;
        };
        for event in logged {
            post(&client, &url, event.frame.json(), &mut failures).await;
        }
    }
}

/// Posts one event, several times if it fails; after failures before, once.
async fn post(client: &Client, url: &str, data: &str, failures: &mut u32) {
    for _ in (*failures).min(TRIES_MAX - 1)..TRIES_MAX {
        let request = client.post(url).header(header::CONTENT_TYPE, "application/json").body(data.to_owned());
        let why = match request.timeout(TIMEOUT).send().await {
            Ok(response) if response.status().is_success() => {
                *failures = 0;
                return;
            }
            Ok(response) => response.status().to_string(),
            Err(error) => proffer_client::exit::chain(&error),
        };
        *failures = failures.saturating_add(1);
        tracing::debug!(url, why, "a subscriber did not accept an event");
        tokio::time::sleep(PAUSE).await;
    }
    if *failures == TRIES_MAX {
        tracing::warn!(url, "a subscriber does not accept events, so it misses some");
    }
}
