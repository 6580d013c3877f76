//! What an operator should do something about.

use super::{AccessStore, task_users::LimitedAgents};
use access::{
    Kind,
    directory::{Directory, Machine, StoredToken},
};
use master_core::{effect::AgentState, problems::names};
use proffer_client::datetime;
use proffer_proto::v1::Warning;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
};
use std::{collections::BTreeSet, sync::PoisonError};

const DAY_MS: u64 = 24 * 3600 * 1000;

/// How long before they expire it is warned: of an authority, of an operator's certificate, and of a user's token.
const AUTHORITY_NOTICE_MS: u64 = 365 * DAY_MS;
const CERTIFICATE_NOTICE_MS: u64 = 14 * DAY_MS;
const TOKEN_NOTICE_MS: u64 = 7 * DAY_MS;

/// The fixed words of one kind of warning.
struct WarningKind {
    kind: ProblemKind,
    severity: Severity,
    title: &'static str,
    /// Stands before the names.
    what: &'static str,
    /// What to do, in words. Empty: the command says it all.
    advice: &'static str,
    command: &'static str,
}

const INSECURE: WarningKind = WarningKind {
    kind: ProblemKind::Security,
    severity: Severity::Warning,
    title: "Servers accept every caller",
    what: "with --insecure, anyone who can reach these servers has full access",
    advice: "secure the cluster as docs/reference/operate/security.md describes, and restart them without --insecure",
    command: "proffer token create agent",
};

const ANONYMOUS: WarningKind = WarningKind {
    title: "Agents or frameworks have not joined",
    what: "these have no credential",
    advice: "restart them with --join, or with a user's token",
    ..INSECURE
};

const AUDIT_BEHIND: WarningKind = WarningKind {
    kind: ProblemKind::Storage,
    severity: Severity::Warning,
    title: "The audit log is behind",
    what: "the audit log is behind",
    advice: "make room on the master's disk, or check --history",
    command: "df -h",
};

const OPERATOR_CERTIFICATE: WarningKind = WarningKind {
    kind: ProblemKind::CertificateExpiring,
    severity: Severity::Warning,
    title: "Your own certificates expire soon",
    what: "the --certificate of these machines expires soon",
    advice: "replace the file; no restart is needed",
    command: "proffer token list --machines",
};

const EXPIRED: WarningKind = WarningKind {
    kind: ProblemKind::CertificateExpiring,
    severity: Severity::Critical,
    title: "Certificates of machines have expired",
    what: "certificates have expired",
    advice: "run proffer ca recover; if a machine is gone, run proffer token withdraw NAME",
    command: "proffer ca recover",
};

const NOT_RENEWED: WarningKind = WarningKind {
    title: "Certificates of machines expire soon",
    what: "these certificates were not renewed and expire soon",
    advice: "start these machines, or read their logs; if a machine is gone, run proffer token withdraw NAME",
    ..OPERATOR_CERTIFICATE
};

const AUTHORITY: WarningKind = WarningKind {
    title: "The certificate authority expires within a year",
    what: "the certificate authority expires",
    advice: "",
    command: "proffer ca replace",
    ..OPERATOR_CERTIFICATE
};

const EXPIRED_AUTHORITY: WarningKind = WarningKind {
    title: "The certificate authority has expired",
    what: "browsers, curl and Python refuse the servers, because the certificate authority has expired",
    advice: "run proffer ca replace; then give these clients a new token, or the new output of proffer ca show",
    command: "proffer ca replace",
    ..EXPIRED
};

const PREVIOUS_AUTHORITY: WarningKind = WarningKind {
    title: "The replacement of the certificate authority is not finished",
    what: "the previous certificate authority is still trusted",
    advice: "",
    command: "proffer ca retire",
    ..INSECURE
};

const TOKENS: WarningKind = WarningKind {
    title: "Tokens of users expire within a week",
    what: "these tokens expire soon",
    advice: "",
    command: "proffer token create user NAME",
    ..OPERATOR_CERTIFICATE
};

const SHARED_USER: WarningKind = WarningKind {
    title: "Different owners' tasks can read each other's secrets",
    what: "the tasks of these users all run as nobody, so they can read each other's secrets and files",
    advice: "run proffer task-users separate",
    command: "proffer task-users separate --dry-run",
    ..INSECURE
};

const OLD_AGENTS: WarningKind = WarningKind {
    title: "Agents are too old for the Unix ids of owners",
    what: "tasks with their owner's Unix id fail on these agents, because they are too old",
    advice: "upgrade them",
    command: "proffer agents",
    ..INSECURE
};

const WITHOUT_ROOT: WarningKind = WarningKind {
    title: "Agents without root cannot keep owners apart",
    what: "these agents are not root, so each serves only one owner, or with --shared-user runs all tasks as one user",
    advice: "run them as root",
    ..OLD_AGENTS
};

const SHARED_TMP: WarningKind = WarningKind {
    title: "Owners share /tmp on some agents",
    what: "these agents cannot create mount namespaces, so owners share /tmp there and their ids have no names",
    advice: "give the agents CAP_SYS_ADMIN",
    ..OLD_AGENTS
};

/// One topic, and everybody whom it concerns.
struct Finding {
    topic: &'static WarningKind,
    message: String,
}

impl WarningKind {
    /// One finding about all of these, if there are any.
    fn about(&'static self, concerned: impl Iterator<Item = String>) -> Option<Finding> {
        let concerned: Vec<String> = concerned.collect();
        let message = || format!("{}: {}", self.what, names(concerned.iter().map(String::as_str)));
        (!concerned.is_empty()).then(|| Finding { topic: self, message: message() })
    }
}

impl Finding {
    fn warning(self) -> Warning {
        let remedy = if self.topic.advice.is_empty() { self.topic.command } else { self.topic.advice };
        Warning { message: self.message, remedy: remedy.to_owned() }
    }

    fn problem(self, since: Wall) -> Problem {
        let WarningKind { kind, severity, title, advice, command, .. } = *self.topic;
        let reason = if advice.is_empty() { self.message } else { format!("{}. To fix it: {advice}.", self.message) };
        let title = title.to_owned();
        let remedy = command.to_owned();
        Problem { kind, severity, since, subjects: Vec::new(), title, reason, remedy }
    }
}

fn dated(name: &str, expires_ms: u64) -> String {
    format!("{name} ({})", datetime::show(expires_ms))
}

impl AccessStore {
    pub(crate) fn warnings(&self) -> Vec<Warning> {
        self.findings().map(Finding::warning).collect()
    }

    /// The same as problems that begin now.
    pub(crate) fn problems(&self, now: Wall) -> Vec<Problem> {
        self.findings().map(|finding| finding.problem(now)).collect()
    }

    fn findings(&self) -> impl Iterator<Item = Finding> {
        let history = AUDIT_BEHIND.about(self.member.audit_log().outage().into_iter());
        let mut servers = self.listed_servers.lock().unwrap_or_else(PoisonError::into_inner).clone();
        servers.insert(self.member.principal());
        let all = self.of_open_access().into_iter().chain(of_expiry(&self.directory(), &servers, datetime::now()));
        all.chain(self.of_task_users()).chain([self.of_operator_certificates(), history]).flatten()
    }

    /// What keeps agents from separating owners, as sentences.
    pub(crate) fn obstacles(&self) -> Vec<String> {
        obstacles(self.limited_agents())
    }

    /// The warnings about owners whose tasks are not kept apart, each with its remedy.
    pub(crate) fn task_user_warnings(&self) -> impl Iterator<Item = String> {
        self.of_task_users()
            .into_iter()
            .flatten()
            .map(|finding| format!("{}; {}", finding.message, finding.topic.advice))
    }

    fn of_task_users(&self) -> [Option<Finding>; 3] {
        let directory = self.directory();
        if directory.task_users.is_separate {
            return of_limited_agents(self.limited_agents(), directory.unix_users().nth(1).is_some());
        }
        let sharing = directory.sharing_nobody();
        [SHARED_USER.about(sharing.iter().cloned()).filter(|_| self.is_secured() && sharing.len() > 1), None, None]
    }

    fn of_open_access(&self) -> [Option<Finding>; 2] {
        let leader = self.policy.is_insecure.then(|| format!("the master at {}", self.model.leader));
        let followers = self.followers.lock().unwrap_or_else(PoisonError::into_inner);
        let insecure = followers.iter().filter(|(_, follower)| follower.is_insecure).map(|(name, _)| name.clone());
        let snapshot = self.model.snapshot();
        let agents =
            snapshot.agents.values().filter(|agent| agent.state != AgentState::Gone && !agent.principal.is_verified());
        let frameworks =
            snapshot.frameworks.values().filter(|framework| !framework.removed && !framework.principal.is_verified());
        let anonymous = agents.map(|agent| format!("agent {}", agent.info.hostname));
        let anonymous = anonymous.chain(frameworks.map(|framework| format!("framework {}", framework.info.name)));
        let is_securing = !self.directory().is_open();
        [INSECURE.about(leader.into_iter().chain(insecure)), is_securing.then(|| ANONYMOUS.about(anonymous)).flatten()]
    }

    fn of_operator_certificates(&self) -> Option<Finding> {
        let followers = self.followers.lock().unwrap_or_else(PoisonError::into_inner);
        let others =
            followers.iter().filter_map(|(name, follower)| Some((name.clone(), follower.certificate_expires_ms?)));
        let own =
            self.member.operator_certificate().map(|certificate| (self.member.principal(), certificate.expires_ms));
        let soon =
            own.into_iter().chain(others).filter(|(_, expires)| *expires < datetime::now() + CERTIFICATE_NOTICE_MS);
        OPERATOR_CERTIFICATE.about(soon.map(|(name, expires)| dated(&name, expires)))
    }
}

fn obstacles(agents: LimitedAgents) -> Vec<String> {
    of_limited_agents(agents, true).into_iter().flatten().map(|finding| finding.message).collect()
}

fn of_limited_agents(agents: LimitedAgents, has_several_owners: bool) -> [Option<Finding>; 3] {
    [
        OLD_AGENTS.about(agents.old.into_iter()),
        WITHOUT_ROOT.about(agents.without_root.into_iter()).filter(|_| has_several_owners),
        SHARED_TMP.about(agents.without_private_tmp.into_iter()).filter(|_| has_several_owners),
    ]
}

/// Whether a user's token expires soon and has not been replaced. One that is created for a week or less is meant to end.
fn needs_successor(directory: &Directory, token: &StoredToken, now_ms: u64) -> bool {
    let Some(expires) = token.expires_ms.filter(|expires| token.kind == Kind::User && now_ms <= *expires) else {
        return false;
    };
    let lifetime = expires.saturating_sub(token.created_ms);
    let replaces = |(_, other): (_, &StoredToken)| {
        other.created_ms > token.created_ms && other.expires_ms.is_none_or(|end| end > expires)
    };
    lifetime > TOKEN_NOTICE_MS
        && expires - now_ms < TOKEN_NOTICE_MS.min(lifetime / 3)
        && !directory.tokens_of(&token.name).any(replaces)
}

/// `servers` are the principals in the list of servers. Nobody needs the certificate of a server that was removed from it.
fn of_expiry(directory: &Directory, servers: &BTreeSet<String>, now_ms: u64) -> [Option<Finding>; 5] {
    let is_needed = |(name, machine): &(&String, &Machine)| {
        machine.revoked.is_none() && (machine.kind == Kind::Agent || servers.contains(*name))
    };
    let working = || directory.machines.iter().filter(is_needed);
    let expired = working().filter(|(_, machine)| machine.expires_ms <= now_ms);
    // They are renewed after half of their time.
    let overdue = working().filter(|(_, machine)| {
        now_ms < machine.expires_ms
            && machine.expires_ms - now_ms < machine.expires_ms.saturating_sub(machine.issued_ms) / 3
    });
    let authorities = directory.settings.iter().flat_map(|settings| &settings.authorities);
    let signer = authorities.clone().last().filter(|signer| signer.expires_ms < now_ms + AUTHORITY_NOTICE_MS);
    let earlier = authorities.rev().skip(1).filter(|authority| !authority.is_retired);
    let tokens = directory.tokens.iter().filter(|(_, token)| needs_successor(directory, token, now_ms));
    let tokens = tokens.filter_map(|(id, token)| Some(dated(&format!("{id} of {}", token.name), token.expires_ms?)));
    let waiting = || directory.outdated_machines().count();
    [
        EXPIRED.about(expired.map(|(name, machine)| dated(name, machine.expires_ms))),
        NOT_RENEWED.about(overdue.map(|(name, machine)| dated(name, machine.expires_ms))),
        signer.and_then(|one| {
            let kind: &WarningKind = if one.expires_ms <= now_ms { &EXPIRED_AUTHORITY } else { &AUTHORITY };
            kind.about(std::iter::once(dated(&one.fingerprint, one.expires_ms)))
        }),
        PREVIOUS_AUTHORITY.about(
            earlier
                .map(|one| format!("{} (machines that still need a new certificate: {})", one.fingerprint, waiting())),
        ),
        TOKENS.about(tokens),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::directory::{Account, Admission};
    use proto_types::capabilities::{Capabilities, Capability};

    #[test]
    fn a_certificate_is_named_when_its_renewal_is_overdue() {
        let mut admission = Admission::without_token(Kind::Agent, "a".to_owned(), Vec::new());
        admission.machine.expires_ms = 30 * DAY_MS;
        let mut directory = Directory::default();
        admission.changes().into_iter().for_each(|change| directory.apply(change));
        let on_day = |day| {
            of_expiry(&directory, &BTreeSet::new(), day * DAY_MS)
                .into_iter()
                .flatten()
                .map(|one| one.message)
                .collect::<String>()
        };
        assert_eq!(on_day(16), "");
        assert!(on_day(21).starts_with("these certificates were not renewed and expire soon: agent:a"));
        assert!(on_day(30).starts_with("certificates have expired: agent:a"));
    }

    #[test]
    fn the_certificate_of_a_removed_server_may_expire() {
        let admission = Admission::without_token(Kind::Service, "a".to_owned(), Vec::new());
        let mut directory = Directory::default();
        admission.changes().into_iter().for_each(|change| directory.apply(change));
        let count = |servers: BTreeSet<String>| of_expiry(&directory, &servers, DAY_MS).into_iter().flatten().count();
        assert_eq!((count(directory.machines.keys().cloned().collect()), count(BTreeSet::new())), (1, 0));
    }

    #[test]
    fn the_authority_is_named_in_its_last_year_and_after_it() {
        let authority = crate::security::authority::create(None, DAY_MS).unwrap();
        let end = authority.expires_ms;
        let mut directory = Directory::default();
        directory.settings = Some(access::directory::Settings { authorities: vec![authority], ..Default::default() });
        let at = |now_ms| {
            of_expiry(&directory, &BTreeSet::new(), now_ms).into_iter().flatten().next().map(|one| one.topic.title)
        };
        let titles = [end - 366 * DAY_MS, end - 1, end].map(at);
        assert_eq!(titles, [None, Some(AUTHORITY.title), Some(EXPIRED_AUTHORITY.title)]);
    }

    #[test]
    fn a_token_is_only_named_if_it_is_long_lived_and_not_replaced() {
        let token = |from: u64, until: u64| StoredToken {
            label: String::new(),
            last_used_ms: None,
            hash: String::new(),
            kind: Kind::User,
            name: "joe".to_owned(),
            account: Account::default(),
            creator: String::new(),
            created_ms: from * DAY_MS,
            expires_ms: Some(until * DAY_MS),
            uses_left: None,
        };
        let mut directory = Directory::default();
        let cases = [(7, 7), (9, 3), (9, 8), (90, 82), (90, 84), (90, 91)];
        let named = cases.map(|(until, day)| needs_successor(&directory, &token(0, until), day * DAY_MS));
        assert_eq!(named, [false, false, true, false, true, false]);
        directory.tokens.insert("new".to_owned(), token(84, 180));
        assert!(!needs_successor(&directory, &token(0, 90), 85 * DAY_MS));
    }

    #[test]
    fn the_obstacles_to_separate_ids_name_each_limited_agent_once() {
        let mut agents = LimitedAgents::default();
        let root = Capabilities::AGENT.with(Capability::SwitchesUsers);
        agents.note("n1", Capabilities::default());
        agents.note("n2", Capabilities::AGENT);
        agents.note("n3", root);
        agents.note("n4", root.with(Capability::PrivateTmp));
        let expected = [(OLD_AGENTS, "n1"), (WITHOUT_ROOT, "n2"), (SHARED_TMP, "n3")];
        assert_eq!(obstacles(agents), expected.map(|(kind, agent)| format!("{}: {agent}", kind.what)));
    }
}
