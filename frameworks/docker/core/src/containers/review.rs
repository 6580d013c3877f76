//! Compares a container with its claim, and does what is due. It runs after each change of a container, and at the
//! container's next deadline.

use super::{Progress, SETTLE, START_WITHIN, StopNews};
use crate::{Action, Answer, ClaimState, Container, Key, Pool, Refusal, claims::REPEAT_AFTER};
use proto_types::{time::Monotonic, wording::span};
use std::time::Duration;

/// How long a container may run on GPUs without a claim. Unlike CPUs, they may be another task's by now.
fn gpus_unclaimed_max(container: &Container) -> Duration {
    // Without a restart policy, a stop is final. So such a container outlasts an offer that another framework holds.
    Duration::from_secs(if container.has_restart_policy { 10 } else { 60 })
}

/// Whether the container should start again by itself, and has a claim for that.
fn is_ready_to_resume(container: &Container) -> bool {
    container.resumes && container.claim.as_ref().is_some_and(|claim| claim.state == ClaimState::Held)
}

/// Checks deadlines, and remembers the earliest one that is still ahead.
struct Deadlines {
    now: Monotonic,
    next: Option<Monotonic>,
}

impl Deadlines {
    fn has_passed(&mut self, at: Monotonic) -> bool {
        if at > self.now {
            self.next = Some(self.next.map_or(at, |next| next.min(at)));
        }
        at <= self.now
    }

    /// Whether a request is due for the first time, or due again. If so, its next time is set.
    fn repeats(&mut self, at: &mut Option<Monotonic>) -> bool {
        let is_due = at.is_none_or(|at| at <= self.now);
        if is_due {
            *at = Some(self.now + REPEAT_AFTER);
        }
        self.has_passed(at.unwrap_or(self.now));
        is_due
    }
}

impl Pool {
    pub(crate) fn review_containers(&mut self) {
        let containers = &mut self.containers;
        while containers.timers.first().is_some_and(|(at, _)| *at <= self.now.monotonic) {
            containers.to_review.extend(containers.timers.pop_first().map(|(_, key)| key));
        }
        while let Some(key) = self.containers.to_review.pop_first() {
            let Some(container) = self.view.containers.get(&key).cloned() else { continue };
            let mut deadlines = Deadlines { now: self.now.monotonic, next: None };
            self.review(&container, &mut deadlines);
            let Some(progress) = self.containers.progress.get_mut(&key) else { continue };
            if let Some(old) = std::mem::replace(&mut progress.timer, deadlines.next) {
                self.containers.timers.remove(&(old, key.clone()));
            }
            self.containers.timers.extend(deadlines.next.map(|at| (at, key)));
        }
    }

    fn progress(&mut self, key: &Key) -> &mut Progress {
        self.containers.progress.entry(key.clone()).or_default()
    }

    fn review(&mut self, container: &Container, deadlines: &mut Deadlines) {
        let key = &container.key;
        let is_current = self.view.nodes.get(&container.agent).is_some_and(|node| node.is_reporting());
        if is_current && self.progress(key).missing_at.is_some_and(|at| deadlines.has_passed(at)) {
            self.release_claim(key);
            return self.forget(key);
        }
        self.review_starts(container, deadlines);
        let has_starts = !self.progress(key).starts.is_empty();
        if container.is_starting && !has_starts && deadlines.has_passed(self.progress(key).starting_until) {
            self.change(key, |container| container.is_starting = false);
        }
        self.review_kept_place(container, deadlines);
        let needs_adoption = self.review_unclaimed(container, is_current, deadlines);
        if !is_ready_to_resume(container) {
            let progress = self.progress(key);
            progress.start_at = None;
            progress.start_fails_since = None;
        }
        let resumes = is_current && self.review_resumption(container, deadlines);
        let progress = self.progress(key);
        let is_replacing = container.replaces.is_some() && !deadlines.has_passed(progress.hold_until);
        let wants_claim = container.claim.is_none() && (has_starts || needs_adoption || is_replacing || resumes);
        if wants_claim && deadlines.has_passed(self.progress(key).claim_from) {
            if !self.adopt_orphan(container) && self.progress(key).queued.is_none() {
                self.progress(key).queued = Some(self.enqueue_claim(container));
            }
        } else if let Some(order) = self.progress(key).queued.take() {
            self.queue.remove(order);
        }
        if is_current {
            self.review_idle_claim(container, has_starts, deadlines);
            self.review_age(container, deadlines);
            self.review_interruption(container, deadlines);
            self.review_name(container, deadlines);
        }
    }

    /// Starts a container that the front or a drain has stopped, once it has a claim. Returns whether it still needs one.
    ///
    /// A request can be lost, so `resumes` stays set until the container runs or [`Self::on_start_answered`] ends the attempts.
    fn review_resumption(&mut self, container: &Container, deadlines: &mut Deadlines) -> bool {
        let key = &container.key;
        if !is_ready_to_resume(container) {
            return container.resumes && !container.state.runs();
        }
        let can_start = container.has_restart_policy
            && self.check_networks_exist(container).is_ok()
            && self.taken_port(container).is_none();
        if container.state.runs() {
            self.set_resumes(key, false);
        } else if !can_start {
            self.stay_stopped(key);
        } else if deadlines.repeats(&mut self.progress(key).start_at) {
            let until = self.now.monotonic + START_WITHIN;
            let progress = self.progress(key);
            progress.starting_until = until;
            progress.hold_until = until;
            self.change(key, |container| container.is_starting = true);
            self.outbox.push(Action::StartContainer(container.agent.clone(), container.id.clone()));
        }
        false
    }

    /// A success ends the attempts, because the container may run and end between two reports. An error may pass, as
    /// when the engine restarts or its disk is full.
    pub(crate) fn on_start_answered(&mut self, id: &str, error: Option<&str>) {
        let Some(container) = self.view.container_by_id(id).cloned() else { return };
        let key = &container.key;
        // After another drain, no start is under way, and the answer is an old one.
        if self.progress(key).start_at.is_none() {
            return;
        }
        let Some(error) = error else { return self.set_resumes(key, false) };
        let now = self.now.monotonic;
        let since = *self.progress(key).start_fails_since.get_or_insert(now);
        if now < since + START_WITHIN {
            return;
        }
        let name = &container.name;
        let limit = span(START_WITHIN);
        let summary = format!("container {name} stays stopped, because its starts have failed for {limit}: {error}");
        self.record_event("container_stopped", &container, summary);
        self.stay_stopped(key);
    }

    /// Ends the attempts to start a container again, and frees the ports and the claim that they have held.
    pub(crate) fn stay_stopped(&mut self, key: &Key) {
        if self.containers.progress.get(key).is_some_and(|progress| progress.start_at.is_some()) {
            self.start_failed(key);
        }
        self.note_stop(key, StopNews::StaysStopped);
        // The machine's record of an interruption is older than this decision.
        self.change(key, |container| container.is_restored = false);
        self.set_resumes(key, false);
    }

    /// Keeps the machine's record of an interruption equal to `resumes`. That is only final once the claim has ended.
    fn review_interruption(&mut self, container: &Container, deadlines: &mut Deadlines) {
        let is_final = container.claim.is_none() && !container.state.runs();
        let progress = self.progress(&container.key);
        if !is_final || progress.is_interrupted.is_none_or(|is_interrupted| is_interrupted == container.resumes) {
            progress.correct_at = None;
        } else if deadlines.repeats(&mut progress.correct_at) {
            let agent = container.agent.clone();
            let key = container.key.clone();
            self.outbox.push(Action::CorrectInterruption { agent, key, is_interrupted: container.resumes });
        }
    }

    fn review_name(&mut self, container: &Container, deadlines: &mut Deadlines) {
        if container.needs_rename && deadlines.repeats(&mut self.progress(&container.key).rename_at) {
            let Container { agent, id, name, .. } = container.clone();
            self.outbox.push(Action::RenameContainer { agent, id, name });
        }
    }

    fn review_kept_place(&mut self, container: &Container, deadlines: &mut Deadlines) {
        let progress = self.progress(&container.key);
        progress.ended_claim.take_if(|(_, until)| container.claim.is_some() || deadlines.has_passed(*until));
        let will_claim_again = container.has_restart_policy && container.state.runs() && container.claim.is_none();
        if will_claim_again || progress.ended_claim.is_some() {
            self.containers.keeping_place.insert(container.key.clone());
        } else {
            self.containers.keeping_place.remove(&container.key);
        }
    }

    /// Answers the requests that wait for the container's claim.
    fn review_starts(&mut self, container: &Container, deadlines: &mut Deadlines) {
        let key = &container.key;
        let Some((_, deadline)) = self.progress(key).starts.first().copied() else { return };
        let claim = container.claim.as_ref().filter(|claim| !claim.is_killed());
        let is_held = claim.is_some_and(|claim| claim.state == ClaimState::Held && !claim.lacks_ports);
        if let Err(refusal) = self.view.ready(&container.agent) {
            self.refuse_starts(key, &refusal);
        } else if is_held || (container.state.runs() && claim.is_some()) {
            self.note_stop(key, StopNews::StopWithdrawn);
            let until = deadlines.now + START_WITHIN;
            let progress = self.progress(key);
            progress.starting_until = until;
            if !progress.is_build {
                progress.hold_until = until;
            }
            for (request, _) in std::mem::take(&mut progress.starts) {
                self.reply(request, Ok(Answer::Done));
            }
        } else if deadlines.has_passed(deadline) {
            let agent = Some(container.agent.clone());
            let why = self.why_unclaimed(container);
            let refusal = self.refuse_for_room((&container.name, &container.owner), agent, why);
            self.refuse_starts(key, &refusal);
        }
    }

    pub(crate) fn refuse_starts(&mut self, key: &Key, refusal: &Refusal) {
        let now = self.now.monotonic;
        let progress = self.progress(key);
        progress.starting_until = now;
        for (request, _) in std::mem::take(&mut progress.starts) {
            self.reply(request, Err(refusal.clone()));
        }
    }

    /// Whether the container runs without a claim, and should get one. Stops it if that takes too long.
    fn review_unclaimed(&mut self, container: &Container, is_current: bool, deadlines: &mut Deadlines) -> bool {
        let key = &container.key;
        let is_confirmed = container.claim.as_ref().is_some_and(|claim| claim.state != ClaimState::Launched);
        if !is_current || !container.state.runs() || is_confirmed {
            let progress = self.progress(key);
            progress.stop_at = None;
            if progress.unclaimed_since.take().is_some() {
                self.view.unclaimed.remove(key);
            }
            return false;
        }
        let since = *self.progress(key).unclaimed_since.get_or_insert(deadlines.now);
        self.view.unclaimed.entry(key.clone()).or_insert(self.now.wall);
        // Only time with a master counts, because there are no offers without one.
        let counted_from = if self.view.subscribed { since.max(self.subscribed_at) } else { deadlines.now };
        let has_gpus = container.amounts.gpus > 0;
        let limit = self.config.adopt_within.max(SETTLE * 2);
        let limit = if has_gpus { limit.min(gpus_unclaimed_max(container)) } else { limit };
        if container.claim.is_some() || !deadlines.has_passed(counted_from + limit) {
            return deadlines.has_passed(since + SETTLE);
        }
        if self.progress(key).stop_at.is_none() {
            let name = &container.name;
            let why = self.why_unclaimed(container);
            let summary = format!("container {name} is stopped after {} without a claim: {why}", span(limit));
            self.record_event("container_stopped", container, summary);
            if container.has_restart_policy {
                self.set_resumes(key, true);
            }
        }
        if deadlines.repeats(&mut self.progress(key).stop_at) {
            self.outbox.push(Action::StopContainer(container.agent.clone(), container.id.clone()));
        }
        false
    }

    /// Ends the claim of a container that does not run. A kill would stop a running one.
    fn review_idle_claim(&mut self, container: &Container, has_starts: bool, deadlines: &mut Deadlines) {
        let Some(claim) = container.claim.as_ref().filter(|_| !container.state.runs()) else { return };
        let progress = self.progress(&container.key);
        let is_due = match claim.state {
            ClaimState::Ending => deadlines.has_passed(progress.kill_at),
            _ if has_starts => claim.lacks_ports || claim.is_killed(),
            // It starts as soon as the node executor confirms this claim.
            _ if container.resumes => false,
            _ => deadlines.has_passed(progress.hold_until),
        };
        if is_due {
            self.release_claim(&container.key);
        }
    }

    fn review_age(&mut self, container: &Container, deadlines: &mut Deadlines) {
        let applies = !container.has_restart_policy && !container.id.is_empty();
        let Some(limit) = self.config.max_age.filter(|_| applies) else { return };
        let age = Duration::from_millis(self.now.wall.0.saturating_sub(container.created_ms));
        if !deadlines.has_passed(deadlines.now + limit.saturating_sub(age)) {
            return;
        }
        if self.progress(&container.key).remove_at.is_none() {
            let summary = format!("container {} is removed, because it is older than {}", container.name, span(limit));
            self.record_event("container_removed", container, summary);
        }
        if deadlines.repeats(&mut self.progress(&container.key).remove_at) {
            self.outbox.push(Action::RemoveContainer(container.agent.clone(), container.id.clone()));
        }
    }
}
