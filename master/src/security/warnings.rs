//! What an operator should do something about.

use super::Keeper;
use access::{Kind, directory::Directory};
use kit::moment;
use master_core::effect::AgentStanding;
use proffer_proto::v1::Warning;
use std::sync::PoisonError;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// How long before they expire it is warned: of an authority, of an operator's certificate, and of a user's token.
const AUTHORITY_NOTICE_MS: u64 = 365 * DAY_MS;
const CERTIFICATE_NOTICE_MS: u64 = 14 * DAY_MS;
const TOKEN_NOTICE_MS: u64 = 7 * DAY_MS;

/// So many of a kind are named in one warning.
const NAMED_MAX: usize = 5;

/// One warning about all of these, if there are any.
fn about(what: &str, names: impl Iterator<Item = String>, remedy: &str) -> Option<Warning> {
    let names: Vec<String> = names.collect();
    let more = names.len().checked_sub(NAMED_MAX).filter(|more| *more > 0).map(|more| format!(" and {more} more"));
    let message = format!("{what}: {}{}", names[..names.len().min(NAMED_MAX)].join(", "), more.unwrap_or_default());
    (!names.is_empty()).then(|| Warning { message, remedy: remedy.to_owned() })
}

fn dated(name: &str, expires_ms: u64) -> String {
    format!("{name} ({})", moment::show(expires_ms))
}

impl Keeper {
    /// What an operator should do something about.
    pub(crate) fn warnings(&self) -> Vec<Warning> {
        let trouble = self.member.history().trouble().into_iter();
        let history = about("the audit log is behind", trouble, "make room on the master's disk, or check --history");
        let all = self.of_openness().into_iter().chain(of_expiry(&self.directory(), moment::now()));
        all.chain([self.of_operator_certificates(), history]).flatten().collect()
    }

    fn of_openness(&self) -> [Option<Warning>; 2] {
        let leader = self.policy.is_insecure.then(|| format!("the master at {}", self.model.leader));
        let followers = self.followers.lock().unwrap_or_else(PoisonError::into_inner);
        let insecure = followers.iter().filter(|(_, follower)| follower.is_insecure).map(|(name, _)| name.clone());
        let snapshot = self.model.snapshot();
        let agents = snapshot
            .agents
            .values()
            .filter(|agent| agent.standing != AgentStanding::Gone && !agent.principal.is_verified());
        let frameworks =
            snapshot.frameworks.values().filter(|framework| !framework.removed && !framework.principal.is_verified());
        let anonymous = agents.map(|agent| format!("agent {}", agent.info.hostname));
        let anonymous = anonymous.chain(frameworks.map(|framework| format!("framework {}", framework.info.name)));
        let is_securing = !self.directory().is_open();
        [
            about(
                "with --insecure, everybody who can reach these may do everything",
                leader.into_iter().chain(insecure),
                "secure the cluster as docs/security.md describes, and restart them without --insecure",
            ),
            about(
                "these have no credential",
                anonymous.filter(|_| is_securing),
                "restart them with --join, or with a user's token",
            ),
        ]
    }

    fn of_operator_certificates(&self) -> Option<Warning> {
        let followers = self.followers.lock().unwrap_or_else(PoisonError::into_inner);
        let others =
            followers.iter().filter_map(|(name, follower)| Some((name.clone(), follower.certificate_expires_ms?)));
        let own =
            self.member.operator_certificate().map(|certificate| (self.member.principal(), certificate.expires_ms));
        let soon =
            own.into_iter().chain(others).filter(|(_, expires)| *expires < moment::now() + CERTIFICATE_NOTICE_MS);
        about(
            "--certificate expires",
            soon.map(|(name, expires)| dated(&name, expires)),
            "replace the file; no restart is needed",
        )
    }
}

fn of_expiry(directory: &Directory, now_ms: u64) -> [Option<Warning>; 5] {
    let working = || directory.machines.iter().filter(|(_, machine)| machine.revoked.is_none());
    let expired = working().filter(|(_, machine)| machine.expires_ms <= now_ms);
    // They are renewed after half of their time.
    let overdue = working().filter(|(_, machine)| {
        now_ms < machine.expires_ms
            && machine.expires_ms - now_ms < machine.expires_ms.saturating_sub(machine.issued_ms) / 3
    });
    let authorities = directory.settings.iter().flat_map(|settings| &settings.authorities);
    let signer = authorities.clone().last().filter(|signer| signer.expires_ms < now_ms + AUTHORITY_NOTICE_MS);
    let earlier = authorities.rev().skip(1).filter(|authority| !authority.is_retired);
    let tokens = directory.tokens.iter().filter(|(_, token)| token.kind == Kind::User).filter_map(|(id, token)| {
        let expires = token.expires_ms.filter(|expires| (now_ms..now_ms + TOKEN_NOTICE_MS).contains(expires))?;
        Some(dated(&format!("{id} of {}", token.name), expires))
    });
    let waiting = directory.outdated_machines().count();
    [
        about(
            "certificates have expired",
            expired.map(|(name, machine)| dated(name, machine.expires_ms)),
            "proffer ca recover; for a machine that is gone: proffer token withdraw NAME",
        ),
        about(
            "certificates were not renewed and expire",
            overdue.map(|(name, machine)| dated(name, machine.expires_ms)),
            "start these machines, or read their logs; for a machine that is gone: proffer token withdraw NAME",
        ),
        about(
            "the certificate authority expires",
            signer.into_iter().map(|one| dated(&one.fingerprint, one.expires_ms)),
            "proffer ca replace",
        ),
        about(
            "the previous certificate authority is still trusted",
            earlier.map(|authority| format!("{}, with {waiting} machines left", authority.fingerprint)),
            "proffer ca retire",
        ),
        about("tokens expire", tokens, "proffer token create user NAME"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::directory::Admission;

    #[test]
    fn a_certificate_is_named_when_its_renewal_is_overdue() {
        let mut admission = Admission::without_token(Kind::Agent, "a".to_owned(), Vec::new());
        admission.machine.expires_ms = 30 * DAY_MS;
        let mut directory = Directory::default();
        admission.changes().into_iter().for_each(|change| directory.apply(change));
        let on_day =
            |day| of_expiry(&directory, day * DAY_MS).into_iter().flatten().map(|one| one.message).collect::<String>();
        assert_eq!(on_day(16), "");
        assert!(on_day(21).starts_with("certificates were not renewed and expire: agent:a"));
        assert!(on_day(30).starts_with("certificates have expired: agent:a"));
    }
}
