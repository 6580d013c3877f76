//! Carries out requests to rebalance: one move at a time, and an instance stops when its replacement serves.
//!
//! Only the request is stored. A new leader finds one instance too many, stops it as usual, and plans again.

use super::moves::Move;
use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Answer, DryRun, Marathon, Refused, stored::Key},
    stored::{Read, Stored, bytes, moment, number, parse},
};
use durable_core::dry_run::Scenario;
use proto_types::{
    time::Monotonic,
    wording::{count, span},
};
use serde_json::json;
use std::{collections::BTreeSet, num::NonZeroU32, time::Duration};

/// A move fails if its replacement is not launched after this time.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(60);

/// A move fails if its replacement does not serve after this time.
const SERVE_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// A request to spread the apps and pods at or below a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rebalancing {
    pub max_per_hour: NonZeroU32,
    pub moved: u32,
    /// When the latest move began.
    last_move: Option<Timestamp>,
    /// The apps and pods that it leaves alone, because one of their moves failed.
    failed: BTreeSet<PathId>,
}

/// A move that has begun.
#[derive(Debug)]
pub(super) struct Moving {
    request: PathId,
    planned: Move,
    spec: RunSpec,
    since: Timestamp,
    is_launched: bool,
}

impl Rebalancing {
    fn wait(&self, now: Timestamp) -> Duration {
        let pause = Duration::from_secs(3600) / self.max_per_hour.get();
        self.last_move.map_or(Duration::ZERO, |last| pause.saturating_sub(now.since(last)))
    }

    pub(super) fn describe(&self, path: &PathId, now: Timestamp) -> String {
        let moved = count(self.moved.into(), "instance");
        let limit = self.max_per_hour;
        let next = match self.wait(now) {
            Duration::ZERO => "the next one moves when all instances of its app serve".to_owned(),
            wait => format!("the next one moves in {} at the earliest", span(wait)),
        };
        format!("{path} is being rebalanced: {moved} moved, at most {limit} per hour; {next}")
    }

    pub(crate) fn read(bytes: &[u8]) -> Read<Self> {
        let value = parse(bytes)?;
        let stored = Stored::of(&value)?;
        Ok(Self {
            max_per_hour: stored.need("maxPerHour", |value| NonZeroU32::new(number(value)?))?,
            moved: stored.need("moved", number)?,
            last_move: stored.may("lastMove", moment)?,
            failed: BTreeSet::new(),
        })
    }
}

impl Marathon {
    /// Begins to rebalance, or changes the limit. Without a limit, it cancels.
    pub(crate) fn rebalance(&mut self, path: &PathId, max_per_hour: Option<NonZeroU32>) -> Result<Answer, Refused> {
        let known = self.view.rebalancing.get(path).cloned();
        match max_per_hour {
            None if known.is_none() => return Err(Refused::Conflict(format!("{path} is not being rebalanced"))),
            None => self.end_rebalancing(path),
            Some(_) if !self.view.has_path(path) => {
                return Err(Refused::NotFound(format!("there is no app, pod or group {path}")));
            }
            Some(max_per_hour) => {
                let (moved, last_move) = known.map_or((0, None), |known| (known.moved, known.last_move));
                self.put_rebalancing(path, Rebalancing { max_per_hour, moved, last_move, failed: BTreeSet::new() });
                self.scaling.agents_due = Monotonic::default();
            }
        }
        Ok(Answer::Done)
    }

    fn put_rebalancing(&mut self, path: &PathId, request: Rebalancing) {
        let limit = request.max_per_hour.get();
        let last_move = request.last_move.map(Timestamp::millis);
        let value = json!({"maxPerHour": limit, "moved": request.moved, "lastMove": last_move});
        self.outbox.put(&Key::Rebalancing(path.clone()), bytes(&value));
        self.view.rebalancing.insert(path.clone(), request);
    }

    fn end_rebalancing(&mut self, path: &PathId) {
        self.view.rebalancing.remove(path);
        self.outbox.remove(&Key::Rebalancing(path.clone()));
    }

    fn is_moving_for(&self, path: &PathId) -> bool {
        self.scaling.moving.values().any(|moving| moving.request == *path)
    }

    pub(super) fn is_rebalancing_due(&self) -> bool {
        self.view.rebalancing.keys().any(|path| !self.is_moving_for(path))
    }

    /// Begins the next move of each request that may have one, and ends the requests that have none left.
    pub(super) fn begin_moves(&mut self, scenario: &Scenario) {
        let now = self.wall();
        for (path, request) in self.view.rebalancing.clone() {
            if self.is_moving_for(&path) {
                continue;
            }
            let dry_run = DryRun { view: &self.view, config: &self.config, now };
            let first = |only_settled: bool| {
                let is_chosen =
                    |spec: &RunSpec| !request.failed.contains(spec.id()) && (!only_settled || self.is_settled(spec));
                dry_run.plan_moves(&path, scenario.clone(), 1, is_chosen).moves.pop()
            };
            let Some(any) = first(false) else {
                // A master that has just begun to lead may not know all agents yet.
                if self.queue.knows_all_agents(now) {
                    self.end_rebalancing(&path);
                }
                continue;
            };
            if !request.wait(now).is_zero() {
                continue;
            }
            let is_settled = RunSpec::find(&self.view.root, &any.id).is_some_and(|spec| self.is_settled(&spec));
            let Some(planned) = (if is_settled { Some(any) } else { first(true) }) else { continue };
            let Some(spec) = RunSpec::find(&self.view.root, &planned.id) else { continue };
            self.put_rebalancing(&path, Rebalancing { last_move: Some(now), ..request });
            self.dirty.insert(planned.id.clone());
            let moving = Moving { request: path, planned, spec, since: now, is_launched: false };
            self.scaling.moving.insert(moving.planned.id.clone(), moving);
        }
    }

    /// Whether an app or pod has exactly its instances, all of them serve, and nothing else changes it.
    fn is_settled(&self, spec: &RunSpec) -> bool {
        let id = spec.id();
        let counts = self.instances.counts(spec.id());
        (counts.active, counts.serving, counts.leaving) == (spec.instances(), spec.instances(), 0)
            && !self.view.locks.contains_key(id)
            && !self.must_delay_stops(id)
            && !self.scaling.moving.contains_key(id)
    }

    /// Ends the move of an app or pod if it is done, has failed, or is overtaken by another change.
    pub(super) fn advance_move(&mut self, id: &PathId) {
        let Some(mut moving) = self.scaling.moving.remove(id) else { return };
        let Some(mut request) = self.view.rebalancing.get(&moving.request).cloned() else { return };
        let Move { instance: old, to: (agent, host), .. } = &moving.planned;
        let counts = self.instances.counts(id);
        let waited = self.wall().since(moving.since);
        let new = self.instances.on_agent(agent).filter(|one| one.app == *id && one.staged_at >= moving.since);
        let serves = new.filter(|one| one.is_wanted()).map(|one| one.serves()).max();
        let is_undisturbed = RunSpec::find(&self.view.root, id).is_some_and(|spec| spec.is(&moving.spec))
            && !self.view.locks.contains_key(id)
            && self.instances.get(old).is_some_and(|one| one.serves())
            && counts.leaving == 0
            && counts.wanted() == moving.spec.instances() + u32::from(serves.is_some());
        let failure = match serves {
            _ if !is_undisturbed => return,
            Some(true) => None,
            None if moving.is_launched => Some("its replacement ended"),
            None if waited >= LAUNCH_TIMEOUT => Some("its replacement was not launched within 60 s"),
            Some(false) if waited >= SERVE_TIMEOUT => Some("its replacement did not serve within 15 minutes"),
            Some(false) | None => {
                moving.is_launched = serves.is_some();
                self.scaling.moving.insert(id.clone(), moving);
                return;
            }
        };
        if let Some(why) = failure {
            self.view.failed_moves.insert(id.clone(), format!("rebalancing did not move {old} to {host}: {why}"));
            request.failed.insert(id.clone());
        } else {
            self.view.failed_moves.remove(id);
            self.stop(old);
            request.moved += 1;
        }
        self.put_rebalancing(&moving.request, request);
        self.scaling.agents_due = Monotonic::default();
    }

    /// How many instances an app or pod has beyond its number, because of a move.
    pub(crate) fn moving_count(&self, id: &PathId) -> u32 {
        self.scaling.moving.contains_key(id).into()
    }

    /// Has the replacement of a move launched on its agent, and any other instance anywhere.
    pub(crate) fn pin_replacement(&mut self, id: &PathId) {
        self.queue.pin(id, self.scaling.moving.get(id).map(|moving| &moving.planned.to.0));
    }
}
