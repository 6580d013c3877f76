//! Stores the results of deployments, so that waiting clients get them even after a failover.

use crate::{
    app::{PathId, Timestamp},
    deployment::{Deployment, DeploymentId, Ended, Successor},
    events::Record,
    scheduler::{
        Body, Marathon,
        stored::{self, Key},
    },
    scope::is_within,
};
use std::{cmp::Reverse, sync::Arc};

/// So many deployments are remembered, and as many that had nothing to do. The oldest go first.
const ENDED_MAX: usize = 100;

impl Marathon {
    /// A deployment is over. `failure` says why it did not come to its end.
    pub(crate) fn remember_end(
        &mut self,
        deployment: &Deployment,
        failure: Option<&str>,
        successor: Option<Successor>,
    ) {
        self.put_end(Ended {
            id: deployment.id.clone(),
            version: deployment.version,
            group: common_path(deployment),
            at: self.wall(),
            failure: failure.map(str::to_owned),
            successor,
            outline: Some(deployment.outline()),
        });
        // Requests without a change must not push the results of real deployments out.
        let is_empty = deployment.steps.is_empty();
        let alike = self.view.ended.values().filter(|ended| ended.is_empty() == is_empty);
        let mut alike: Vec<(Timestamp, DeploymentId)> = alike.map(|ended| (ended.at, ended.id.clone())).collect();
        alike.sort_by_key(|(at, id)| (Reverse(*at), *id != deployment.id));
        for (_, oldest) in alike.into_iter().skip(ENDED_MAX) {
            self.view.ended.remove(&oldest);
            self.outbox.remove(&Key::Ended(oldest));
        }
    }

    /// What a deployment that failed had changed is being set back by another one.
    pub(crate) fn remember_rollback(&mut self, failed: &DeploymentId, rollback: DeploymentId) {
        if let Some(ended) = self.view.ended.get(failed) {
            let successor = Some(Successor { id: rollback, is_rollback: true });
            self.put_end(Ended { successor, ..Ended::clone(ended) });
        }
    }

    /// Adds the end of a deployment to the history, once its successor is known.
    pub(crate) fn record_end(&mut self, id: &DeploymentId) {
        if let Some(record) = self.view.ended.get(id).and_then(|ended| Record::ended(ended)) {
            self.record(record);
        }
    }

    /// The previous leader may have died between storing and recording. The history ignores the entries that it has.
    pub(crate) fn record_again(&mut self) {
        let running = self.view.deployments.values().map(|one| Record::started(&one.id, one.version, &one.outline()));
        let started = |ended: &Ended| Some(Record::started(&ended.id, ended.version, ended.outline.as_ref()?));
        let ended = self.view.ended.values().filter(|ended| !ended.is_empty());
        let ended = ended.flat_map(|ended| [started(ended), Record::ended(ended)]).flatten();
        self.outbox.extend(running.chain(ended).map(|record| Body::Record(Box::new(record))));
    }

    pub(crate) fn record(&mut self, record: Record) {
        self.outbox.push(Body::Record(Box::new(record)));
    }

    fn put_end(&mut self, ended: Ended) {
        self.outbox.put(&Key::Ended(ended.id.clone()), stored::ended(&ended));
        self.view.ended.insert(ended.id.clone(), Arc::new(ended));
    }
}

/// The longest path that has all apps and pods of a deployment.
fn common_path(deployment: &Deployment) -> PathId {
    let first = deployment.actions().next().map(|action| action.id.clone());
    let has_all = |path: &PathId| deployment.actions().all(|action| is_within(&action.id, path));
    std::iter::successors(first, PathId::parent).find(has_all).unwrap_or_else(PathId::root)
}
