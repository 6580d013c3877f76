//! Agents that cannot start some jobs: by their conditions, or because a user's script could not be started there.
//!
//! A script cannot start if its directory is wrong, and also if one machine has not mounted that directory. Only another
//! agent shows which it is. So the job tries others first, and until then only this user's jobs in that
//! directory avoid the agent.

use crate::{Batch, Element, View, scheduler::placement::Needs};
use batch_api::Spec;
use proto_types::{
    AgentCondition, AgentId,
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
    wording::shell_word,
};
use std::collections::BTreeMap;

/// For so long a user's jobs avoid such an agent.
const AVOID_MS: u64 = 60_000;

/// A job with a wrong directory has failed on the other agents within this time.
const REPORT_AFTER_MS: u64 = 5_000;

/// The most attempts that end in this way before the job fails.
const ATTEMPTS_MAX: u32 = 3;

/// The Unix user of a job, and the owner of that id.
type User = (Option<String>, Option<String>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StartFailure {
    agent: AgentId,
    host: String,
    user: User,
    /// Many owners may share a Unix user.
    directory: Option<String>,
    why: String,
    at_ms: u64,
}

impl StartFailure {
    fn is_of(&self, spec: &Spec) -> bool {
        self.user.0 == spec.run_as && self.user.1 == spec.id_owner && self.directory == spec.directory
    }
}

fn condition_against<'a>(conditions: &'a [AgentCondition], spec: &Spec) -> Option<&'a AgentCondition> {
    conditions.iter().find(|condition| condition.affects(spec.docker.as_deref(), spec.run_as.as_deref()))
}

impl View {
    pub(crate) fn has_unfit_agents(&self) -> bool {
        !self.conditions.is_empty() || !self.start_failures.is_empty()
    }

    /// Names an agent whose condition keeps a job away, for a job that waits for room.
    pub(crate) fn condition_note(&self, spec: &Spec) -> Option<String> {
        let note =
            |(host, all): &(String, Vec<_>)| Some(format!("{host} {}", condition_against(all, spec)?.kind.title()));
        self.conditions.values().find_map(note)
    }

    pub(crate) fn is_fit(&self, agent: &AgentId, spec: &Spec) -> bool {
        self.conditions.get(agent).is_none_or(|(_, all)| condition_against(all, spec).is_none())
            && !self.start_failures.iter().any(|failure| failure.agent == *agent && failure.is_of(spec))
    }

    #[must_use]
    pub fn start_problems(&self, now: Wall) -> Vec<Problem> {
        let problem = |failure: &StartFailure| {
            let user = failure.user.1.as_ref().or(failure.user.0.as_ref()).map_or("a user", String::as_str);
            Problem {
                kind: ProblemKind::AgentCondition,
                severity: Severity::Warning,
                since: Wall(failure.at_ms),
                subjects: vec![Subject::agent(&failure.agent, &failure.host)],
                title: format!("Agent {} cannot start a job of {user}", failure.host),
                reason: format!("{}. For now, these jobs go to other agents. Check the machine's mounts.", failure.why),
                remedy: format!("ssh -- {} findmnt", shell_word(&failure.host)),
            }
        };
        self.start_failures.iter().filter(|failure| failure.at_ms + REPORT_AFTER_MS <= now.0).map(problem).collect()
    }
}

impl Batch {
    /// Takes the conditions that an offer names.
    pub(crate) fn note_conditions(&mut self, agent: &AgentId, host: &str, conditions: Vec<AgentCondition>) {
        if self.view.conditions.get(agent).map_or(&[][..], |(_, all)| all) == conditions {
            return;
        }
        if conditions.is_empty() {
            self.view.conditions.remove(agent);
        } else {
            self.view.conditions.insert(agent.clone(), (host.to_owned(), conditions));
        }
        self.demands.invalidate();
    }

    /// An agent that has left sends no further offer, which would end its conditions.
    pub(crate) fn on_agents_listed(&mut self, agents: BTreeMap<AgentId, crate::ListedAgent>) {
        let conditions = std::mem::take(&mut self.view.conditions).into_iter();
        self.view.conditions = conditions.filter(|(agent, _)| agents.contains_key(agent)).collect();
        self.demands.set_agents(agents);
    }

    /// Notes that an element's script could not be started. Says whether it tries another agent.
    pub(crate) fn note_start_failure(&mut self, spec: &Spec, element: &Element, why: &str) -> bool {
        let Some((rank, agent)) = element.ranks.first().and_then(|rank| Some((rank, AgentId::new(&rank.agent).ok()?)))
        else {
            return false;
        };
        let needs = Needs::of(spec);
        let idle = self.idle_agents.iter().map(|(id, (_, info))| (id, info));
        let usable = self.known_agents.iter().chain(idle).filter(|(id, info)| {
            **id != agent
                && self.view.is_in_service(&info.hostname)
                && self.view.may_use(spec, spec.partition(), id, info, self.now.wall.0)
        });
        let usable: BTreeMap<_, _> = usable.collect();
        let fits: Vec<(usize, u32)> = usable.values().map(|info| needs.fits_empty(info)).enumerate().collect();
        let has_attempts = element.attempt < ATTEMPTS_MAX + element.unstarted + element.failures;
        let tries_again =
            has_attempts && !fits.is_empty() && needs.place(&fits, usable.values().map(|info| &***info)).is_some();
        // If it has failed everywhere, the agents are not at fault.
        self.view.start_failures.retain(|failure| !failure.is_of(spec) || tries_again && failure.agent != agent);
        if tries_again {
            let user = (spec.run_as.clone(), spec.id_owner.clone());
            let why = super::one_line(why, 500);
            self.view.start_failures.push(StartFailure {
                agent,
                host: rank.host.clone(),
                user,
                directory: spec.directory.clone(),
                why,
                at_ms: self.now.wall.0,
            });
        }
        self.needs_revive = true;
        self.demands.invalidate();
        tries_again
    }

    pub(crate) fn forget_start_failures(&mut self) {
        let before = self.view.start_failures.len();
        let now_ms = self.now.wall.0;
        self.view.start_failures.retain(|failure| now_ms < failure.at_ms + AVOID_MS);
        if self.view.start_failures.len() < before {
            self.needs_revive = true;
            self.demands.invalidate();
        }
    }
}
