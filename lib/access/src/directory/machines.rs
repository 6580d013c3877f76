//! Admitting machines, renewing their certificates, and revoking them.

use super::{Account, Change, Directory, Machine, Refusal, Revocation, StoredToken, token_id};
use crate::{Identity, Kind, Permission, token::Token};
use std::collections::BTreeSet;

/// The most host names and addresses in one certificate.
const HOSTS_MAX: usize = 64;

/// What every machine calls itself.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// A certificate whose chain leads to an authority that is trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certified {
    pub kind: Kind,
    /// Whether it says that its holder is a service that only reads.
    pub is_observer: bool,
    pub name: String,
    pub authority: String,
    /// When it expires, in milliseconds since 1970.
    pub expires_ms: u64,
}

impl Certified {
    #[must_use]
    pub fn principal(&self) -> String {
        self.kind.join(&self.name)
    }
}

#[derive(Debug, Clone)]
pub struct CertificateRequester<'a> {
    pub kind: Kind,
    /// Its token, and the SHA-256 of the token's secret.
    pub token: Option<(&'a Token, &'a str)>,
    pub certified: Option<&'a Certified>,
    pub hosts: &'a [String],
    pub address: &'a str,
    /// Random text that makes its name unique, if it needs one.
    pub suffix: &'a str,
}

/// A machine that gets a certificate. The issuer notes the authority and the times in the record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    pub name: String,
    pub machine: Machine,
    /// The change of the token that it used.
    pub spent: Option<Change>,
}

impl Admission {
    /// A machine that needs no token: the first master.
    #[must_use]
    pub fn without_token(kind: Kind, name: String, hosts: Vec<String>) -> Self {
        Self { name, machine: Machine { hosts, ..Machine::new(kind, Account::usual_for(kind)) }, spent: None }
    }

    #[must_use]
    pub fn changes(self) -> Vec<Change> {
        let principal = self.machine.kind.join(&self.name);
        self.spent.into_iter().chain([Change::Machine(principal, Some(self.machine))]).collect()
    }
}

impl Machine {
    fn new(kind: Kind, account: Account) -> Self {
        let (token, hosts, authority) = Default::default();
        Self { kind, account, token, hosts, authority, issued_ms: 0, expires_ms: 0, revoked: None }
    }

    pub(super) fn revoke(&self, principal: &str, why: Revocation) -> Change {
        Change::Machine(principal.to_owned(), Some(Self { revoked: Some(why), ..self.clone() }))
    }
}

impl Directory {
    /// The machine of this principal, whose certificate was checked.
    ///
    /// # Errors
    /// It is not known, or was revoked.
    pub fn identify_machine(&self, principal: &str) -> Result<Identity, Refusal> {
        let machine = self.working_machine(principal)?;
        Ok(self.identity(machine.kind, Kind::split(principal).1, &machine.account))
    }

    fn working_machine(&self, principal: &str) -> Result<&Machine, Refusal> {
        let kind = principal.split(':').next().unwrap_or_default();
        let other = if kind == "master" { "; a control machine needs `proffer token create control`" } else { "" };
        let remedy = format!("start it with --join and a token from `proffer token create {kind}`{other}");
        let Some(machine) = self.machines.get(principal) else {
            return Err(Refusal::Unauthenticated(format!("this cluster does not know {principal}; {remedy}")));
        };
        let Some(why) = machine.revoked else { return Ok(machine) };
        let message = format!("the certificate of {principal} was revoked, because {why}; {remedy}");
        Err(if why == Revocation::Gone { Refusal::Gone(message) } else { Refusal::Unauthenticated(message) })
    }

    /// Decides whether a machine gets a certificate: by its token, or else by the certificate that it has.
    pub fn admit(&self, applicant: &CertificateRequester<'_>, now_ms: u64) -> Result<Admission, Refusal> {
        let certified = applicant.certified.filter(|certified| certified.kind == applicant.kind);
        let mut admission = match (applicant.token, certified) {
            _ if !applicant.kind.is_machine() => {
                return Err(Refusal::Invalid("only agents, masters and services get certificates".to_owned()));
            }
            (Some((token, hash)), _) => self.join(applicant, self.valid_token(token, hash, now_ms)?, certified)?,
            (None, Some(certified)) => self.renew(certified, now_ms)?,
            (None, None) => {
                return Err(Refusal::Unauthenticated(format!(
                    "the caller has no certificate of this cluster; start with --join and a token from `proffer token \
                     create {}`",
                    applicant.kind
                )));
            }
        };
        admission.machine.hosts = self.hosts_for(applicant.kind, applicant.hosts, applicant.address);
        Ok(admission)
    }

    fn join(
        &self,
        new: &CertificateRequester<'_>,
        token: &StoredToken,
        old: Option<&Certified>,
    ) -> Result<Admission, Refusal> {
        if token.kind != new.kind {
            let given = token.kind;
            let needed = new.kind;
            let why = format!(
                "this token's kind is {given}, not {needed}; create the right one with `proffer token create {needed}`"
            );
            return Err(Refusal::Unauthenticated(why));
        }
        let earlier = old.and_then(|old| self.machines.get(&old.principal()));
        if earlier.is_some_and(|one| one.revoked == Some(Revocation::Withdrawn) && one.token == token_id(&token.hash)) {
            return Err(Refusal::Unauthenticated("an operator withdrew this machine; it needs a new token".to_owned()));
        }
        // An agent that comes back after months keeps its name, and with it its id and its tasks.
        let kept = old.filter(|old| self.working_machine(&old.principal()).is_ok()).map(|old| old.name.clone());
        let name = kept.unwrap_or_else(|| match token.name.as_str() {
            "" => new.suffix.to_owned(),
            name => format!("{name}-{}", new.suffix),
        });
        let id = token_id(&token.hash).to_owned();
        let spend =
            |left: u32| Change::Token(id.clone(), Some(StoredToken { uses_left: Some(left - 1), ..token.clone() }));
        let spent = token.uses_left.map(spend);
        Ok(Admission { name, machine: Machine { token: id, ..Machine::new(token.kind, token.account.clone()) }, spent })
    }

    fn renew(&self, certified: &Certified, now_ms: u64) -> Result<Admission, Refusal> {
        let principal = certified.principal();
        let kind = certified.kind;
        let settings = self.settings.as_ref();
        let is_operators =
            settings.is_some_and(|settings| settings.operator_fingerprints.contains(&certified.authority));
        // A master holds the key to the authority, so refusing it would protect nothing.
        let is_recovered = kind == Kind::Master
            || self.is_open()
            || settings.is_some_and(|settings| now_ms < settings.recover_until_ms);
        if certified.expires_ms <= now_ms && (is_operators || !is_recovered) {
            return Err(Refusal::Unauthenticated(format!(
                "the certificate of {principal} has expired; start it with --join and a token from \
                 `proffer token create {kind}`, or let all machines renew theirs with `proffer ca recover`"
            )));
        }
        if is_operators && !self.machines.contains_key(&principal) {
            let mut admission = Admission::without_token(kind, certified.name.clone(), Vec::new());
            if certified.is_observer {
                admission.machine.account.permissions = [Permission::View].into_iter().collect();
            }
            return Ok(admission);
        }
        Ok(Admission { name: certified.name.clone(), machine: self.working_machine(&principal)?.clone(), spent: None })
    }

    /// Other people's clients recognise servers by host name only. So an agent gets no name of a master or a service,
    /// unless it asks from their `address`, and so shares their machine.
    #[must_use]
    pub fn hosts_for(&self, kind: Kind, wanted: &[String], address: &str) -> Vec<String> {
        let servers = [Kind::Master, Kind::Service].into_iter().filter(|_| kind == Kind::Agent).flat_map(|server| {
            self.machines.range(server.join("")..).take_while(move |(principal, _)| Kind::of(principal) == server)
        });
        let working = servers
            .filter(|(_, machine)| machine.revoked.is_none() && !machine.hosts.iter().any(|host| host == address));
        let taken: BTreeSet<&str> = working.flat_map(|(_, machine)| &machine.hosts).map(String::as_str).collect();
        let is_host = |host: &String| {
            (1..=253).contains(&host.len())
                && host.bytes().all(|one| one.is_ascii_alphanumeric() || b"-._:".contains(&one))
        };
        let wanted = wanted.iter().take(HOSTS_MAX).map(|host| host.trim_end_matches('.').to_ascii_lowercase());
        let free = wanted.filter(|host| is_host(host) && !taken.contains(host.as_str()));
        free.chain(LOOPBACK.map(str::to_owned)).collect::<BTreeSet<String>>().into_iter().collect()
    }

    /// Revokes the certificate of an agent that was marked gone. None: there is nothing to revoke.
    #[must_use]
    pub fn revoke_gone(&self, principal: &str) -> Option<Change> {
        let machine = self.working_machine(principal).ok().filter(|machine| machine.kind == Kind::Agent)?;
        Some(machine.revoke(principal, Revocation::Gone))
    }

    /// Forgets revoked machines whose certificates have expired anyway. Those with the operator's certificates stay,
    /// because a new certificate would admit them again.
    #[must_use]
    pub fn forget_machines(&self, now_ms: u64) -> Vec<Change> {
        let is_over = |machine: &Machine| {
            // An agent that was away when it was marked gone may need long to hear of it.
            let kept = if machine.revoked == Some(Revocation::Gone) { 365 * 24 * 3600 * 1000 } else { 0 };
            machine.revoked.is_some() && !machine.token.is_empty() && machine.expires_ms.saturating_add(kept) < now_ms
        };
        let over = self.machines.iter().filter(|(_, machine)| is_over(machine));
        over.map(|(principal, _)| Change::Machine(principal.clone(), None)).collect()
    }
}
