//! A rolling replacement of four instances, of which three have to serve and five may run.

use anyhow::{Result, ensure};
use e2e::{
    clients::poller::Poller,
    workloads::web::{Extremes, RecordKind, Web},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Such an app.
pub(crate) fn app(web: &Web, id: &str) -> Value {
    let mut app = web.app(id, "one", 4);
    app["upgradeStrategy"] = json!({"minimumHealthCapacity": 0.75, "maximumOverCapacity": 0.25});
    app
}

/// A replacement that is under way, watched from outside.
pub(crate) struct Rolling {
    web: Web,
    app: String,
    /// So much was written down before.
    before: usize,
    poller: Poller,
}

impl Rolling {
    /// Begins to watch an app.
    pub(crate) fn watch(web: &Web, app: &str, poller: Poller) -> Self {
        Self { web: web.clone(), app: app.to_owned(), before: web.wrote(app).len(), poller }
    }

    /// There were never too few instances and never too many, as they wrote it down themselves and as who asked them saw it;
    /// and each was replaced once. Returns those that were started.
    pub(crate) async fn end(self) -> Result<BTreeSet<String>> {
        let wrote = self.web.wrote(&self.app);
        let Extremes { fewest_up, most_running } = self.web.extremes(&self.app, self.before);
        ensure!(fewest_up >= 3 && most_running <= 5, "{fewest_up} served, {most_running} ran: {wrote:#?}");
        for answers in self.poller.stop().await? {
            let own = answers.iter().filter(|answer| wrote.iter().any(|one| one.version == **answer));
            ensure!(own.count() >= 3, "only these answered: {answers:?}");
        }
        let started: Vec<String> = wrote[self.before..]
            .iter()
            .filter(|one| one.what == RecordKind::Start)
            .map(|one| one.task.clone())
            .collect();
        let distinct: BTreeSet<String> = started.iter().cloned().collect();
        ensure!(started.len() == 4 && distinct.len() == 4, "each is replaced once: {wrote:#?}");
        Ok(distinct)
    }
}
