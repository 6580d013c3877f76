//! Asks the leading master whose a credential is, and remembers the answers until it announces a change.

use crate::{Member, wire};
use access::Kind;
use futures::{FutureExt, future::BoxFuture};
use proffer_client::datetime;
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{FindResponsibleUserRequest, IdentifyRequest, IdentifyResponse, identify_request::Credential},
};
use proffer_server::gate::{Denial, Proof, Verified, Verifier};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::timeout};
use tonic::Status;

/// How long an answer about a task counts. The master does not announce the ends of tasks.
const TASK_FRESHNESS: Duration = Duration::from_secs(1);

/// The same for other answers. The master announces their changes, but it also records when a token was last used.
const FRESHNESS: Duration = Duration::from_secs(3600);

/// How long an answer about a task counts if no master can be asked.
const TASK_STALENESS_MAX: Duration = Duration::from_secs(600);

/// How long the master may take for a credential that is new here, and for one whose last answer can stand in.
const TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT_IF_KNOWN: Duration = Duration::from_secs(1);

/// With so many answers, those about tasks and expired tokens are forgotten.
const ANSWERS_MAX: usize = 50_000;

/// The master's answers about credentials that are valid.
#[derive(Default)]
pub(crate) struct Answers {
    known: Mutex<Known>,
    /// Counts the master's announcements.
    generation: watch::Sender<u64>,
}

#[derive(Default)]
struct Known {
    /// By the hash of a token, or by principal.
    answers: HashMap<String, Answer>,
    /// Whether the master's announcements arrive.
    is_following: bool,
    failed: Option<Instant>,
}

#[derive(Clone)]
struct Answer {
    verified: Verified,
    generation: u64,
    given: Instant,
}

impl Answers {
    /// The master has announced a change. Says whether it was followed before.
    pub(crate) fn renew(&self) -> bool {
        let was_following = std::mem::replace(&mut self.known().is_following, true);
        self.known().failed = None;
        self.generation.send_modify(|generation| *generation += 1);
        was_following
    }

    /// The master's announcements no longer arrive. If that is because it refuses this member, no answer counts any more.
    pub(crate) fn disconnected(&self, is_refused: bool) {
        self.known().is_following = false;
        if is_refused {
            self.generation.send_modify(|generation| *generation += 1);
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The last answer, if it may stand in for a new one, and whether there is no need to ask.
    fn cached(&self, key: &str, now: Instant) -> Option<(Verified, bool)> {
        let known = self.known();
        let Answer { verified, generation, given } = known.answers.get(key)?.clone();
        let is_task = verified.identity.kind == Kind::Task;
        let is_expired = verified.expires_ms.is_some_and(|expires| expires <= datetime::now());
        // The change that was announced since may have been its withdrawal.
        if is_expired || generation != *self.generation.borrow() || is_task && now - given > TASK_STALENESS_MAX {
            return None;
        }
        let is_fresh = known.is_following && now - given < if is_task { TASK_FRESHNESS } else { FRESHNESS };
        // While no master answers, not every request should wait for one.
        Some((verified, is_fresh || known.failed.is_some_and(|failed| now - failed < TIMEOUT)))
    }

    fn keep(&self, key: String, answer: Option<Answer>) {
        let answers = &mut self.known().answers;
        let Some(answer) = answer else { return drop(answers.remove(&key)) };
        if answers.len() >= ANSWERS_MAX {
            let now_ms = datetime::now();
            answers.retain(|_, Answer { verified, .. }| {
                verified.identity.kind != Kind::Task && verified.expires_ms.is_none_or(|expires| expires > now_ms)
            });
        }
        answers.insert(key, answer);
    }
}

impl Member {
    /// The user who is responsible for the stored work of the user with this id.
    pub async fn responsible_user(&self, id: &str) -> Result<Verified, Denial> {
        let old_form = format!("{}{id}", wire::RESPONSIBLE_FOR);
        let asking = async {
            let request = FindResponsibleUserRequest { user_id: id.to_owned() };
            let answer = self.0.leader.call(|mut client| {
                let request = request.clone();
                async move { client.find_responsible_user(request).await }
            });
            match answer.await {
                Err(status) if is_unknown_call(&status) => {
                    self.identify_at_leader(Credential::Certified(old_form.clone())).await
                }
                answer => read_answer(answer),
            }
        };
        self.cached_or_asked(old_form.clone(), false, asking).await
    }

    async fn identify(&self, proof: &Proof) -> Result<Verified, Denial> {
        let (key, credential) = match proof {
            Proof::Token(token) => (proffer_client::secrets::hash(token.reveal()), Credential::Token(token.reveal())),
            Proof::Certified(principal) => (principal.clone(), Credential::Certified(principal.clone())),
        };
        let is_task = matches!(proof, Proof::Token(token) if token.kind == Kind::Task);
        self.cached_or_asked(key, is_task, self.identify_at_leader(credential)).await
    }

    async fn cached_or_asked(
        &self,
        key: String,
        is_task: bool,
        asking: impl Future<Output = Result<Verified, Denial>>,
    ) -> Result<Verified, Denial> {
        let answers = &self.0.answers;
        let cached = match answers.cached(&key, Instant::now()) {
            Some((verified, true)) => return Ok(verified),
            cached => cached.map(|(verified, _)| verified),
        };
        let generation = *answers.generation.borrow();
        let time_limit = if cached.is_some() { TIMEOUT_IF_KNOWN } else { TIMEOUT };
        let asked = timeout(time_limit, asking).await;
        match asked.unwrap_or_else(|_| Err(Denial::Unavailable("no answer in time".to_owned()))) {
            Err(Denial::Unavailable(why)) => {
                // A task of an agent that has not returned to a new leader says nothing about the leader.
                if !is_task {
                    answers.known().failed = Some(Instant::now());
                }
                cached.ok_or_else(|| Denial::Unavailable(format!("no master can check the credential now: {why}")))
            }
            answered => {
                let verified = answered.as_ref().ok().cloned();
                answers.keep(key, verified.map(|verified| Answer { verified, generation, given: Instant::now() }));
                answered
            }
        }
    }

    async fn identify_at_leader(&self, credential: Credential) -> Result<Verified, Denial> {
        let request = IdentifyRequest { credential: Some(credential) };
        let answer = self.0.leader.call(|mut client| {
            let request = request.clone();
            async move { client.identify(request).await }
        });
        read_answer(answer.await)
    }
}

fn read_answer(answer: Result<IdentifyResponse, Status>) -> Result<Verified, Denial> {
    let answer = answer.map_err(|status| Denial::Unavailable(status.message().to_owned()))?;
    let identity = answer.identity.ok_or(match answer.holder.is_empty() {
        true => Denial::Unauthenticated(answer.refusal),
        false => Denial::ExpiredOrWithdrawn { holder: answer.holder, why: answer.refusal },
    })?;
    let identity = wire::read_identity(identity).map_err(|error| Denial::Unavailable(error.to_string()))?;
    Ok(Verified { identity: Arc::new(identity), expires_ms: answer.expires_ms })
}

impl Verifier for Member {
    fn verify<'a>(&'a self, proof: &'a Proof, _: bool) -> BoxFuture<'a, Result<Verified, Denial>> {
        self.identify(proof).boxed()
    }

    fn is_open(&self) -> bool {
        Self::is_open(self)
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.0.answers.generation.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::Identity;

    #[test]
    fn without_a_master_only_answers_about_tasks_go_stale() {
        let answers = Answers::default();
        let given = Instant::now();
        for (key, kind) in [("user", Kind::User), ("task", Kind::Task)] {
            let verified = Verified { identity: Arc::new(Identity::new(kind, key)), expires_ms: None };
            answers.keep(key.to_owned(), Some(Answer { verified, generation: 0, given }));
        }
        let known_after = |time| ["user", "task"].map(|key| answers.cached(key, given + time).is_some());
        assert_eq!(known_after(TASK_STALENESS_MAX), [true, true]);
        assert_eq!(known_after(2 * TASK_STALENESS_MAX), [true, false]);
    }
}
