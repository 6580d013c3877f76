//! The problems of a load balancer or a name server: wrong labels, a rejected configuration, an unreachable source.

mod certificates;
mod dns;
mod ports;
mod servers;

pub use dns::{Unnamed, UpstreamFault};

use crate::{
    apply::Process,
    availability::{self, Outage},
    certificates::Certificate,
    labels::{Effect, Remedy},
    model::Report,
    source::{AppId, SkippedPart},
};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{count, shell_word, span},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long the source may be unreachable before that is a problem. A restart or an election takes less.
pub const SOURCE_GRACE_PERIOD: Duration = Duration::from_secs(15);

/// How long a certificate file may be broken before that is a problem. It may just be being written.
const FILE_GRACE_PERIOD: Duration = Duration::from_secs(3);

const SUBJECTS_MAX: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reporter {
    /// `haproxy-gen` or `dns`.
    pub role: &'static str,
    /// The address of the server's pages, as `host:port`.
    pub address: String,
    /// The addresses of the source, without credentials. It is empty if the server finds the source through the
    /// masters.
    pub source: String,
    pub directory: String,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Findings<'a> {
    /// Why HAProxy does not have the wanted configuration.
    pub error: Option<&'a str>,
    /// Why the source is unreachable.
    pub away: Option<&'a str>,
    /// The number of known apps, once the source has answered.
    pub apps: Option<usize>,
    /// The parts of the source's answers that cannot be read.
    pub unread: &'a [SkippedPart],
    pub reports: &'a [Report],
    /// The apps and agents without a DNS name.
    pub unnamed: &'a [Unnamed],
    /// The services with servers that do not work.
    pub outages: &'a [Outage],
    pub certificates: &'a [Certificate],
    /// A certificate is a problem if it expires within this time.
    pub expiry_warning: Duration,
    /// HAProxy's workers from before a reload.
    pub old_workers: &'a [Process],
    /// HAProxy's ports on which another program listens too.
    pub shared_ports: &'a [u16],
    /// Why external names are not forwarded as configured.
    pub upstreams: Option<&'a UpstreamFault>,
}

/// Identifies a problem for as long as it lasts, also when its reason changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Configuration,
    Source,
    Unread,
    App(AppId),
    AgentNames,
    Servers(AppId),
    OldWorkers,
    SharedPorts,
    CertificateFile(String),
    CertificateExpiry(String),
    Loop,
    SilentUpstreams,
}

impl Cause {
    /// How long a finding must last before it is a problem.
    fn grace_period(&self, findings: Findings<'_>) -> Duration {
        match self {
            // Without any answer of the source, no server is watched, so an outage would go unreported.
            Self::Source if findings.apps.is_none() => availability::GRACE_PERIOD,
            Self::Source | Self::SilentUpstreams => SOURCE_GRACE_PERIOD,
            Self::CertificateFile(_) => FILE_GRACE_PERIOD,
            _ => Duration::ZERO,
        }
    }
}

/// A problem without its start time.
struct PendingProblem {
    cause: Cause,
    severity: Severity,
    title: String,
    reason: String,
    remedy: String,
}

/// Turns findings into problems, and remembers when each began.
#[derive(Debug)]
pub struct Problems {
    reporter: Reporter,
    since: BTreeMap<Cause, Wall>,
}

impl Problems {
    #[must_use]
    pub fn new(reporter: Reporter) -> Self {
        Self { reporter, since: BTreeMap::new() }
    }

    /// The current problems, the worst first. Some findings only count after a while, such as an unreachable source
    /// after [`SOURCE_GRACE_PERIOD`].
    pub fn update(&mut self, findings: Findings<'_>, now: Wall) -> Vec<Problem> {
        let drafts = self.reporter.drafts(findings, now);
        let began =
            |draft: &PendingProblem| (draft.cause.clone(), self.since.get(&draft.cause).copied().unwrap_or(now));
        self.since = drafts.iter().map(began).collect();
        let age = |since: Wall| Duration::from_millis(now.0.saturating_sub(since.0));
        let mut problems: Vec<Problem> = drafts
            .into_iter()
            .map(|draft| (self.since[&draft.cause], draft))
            .filter(|(since, draft)| age(*since) >= draft.cause.grace_period(findings))
            .map(|(since, draft)| self.reporter.problem(draft, since, findings.outages))
            .collect();
        problems.sort_by_key(|problem| problem.severity);
        problems
    }

    /// The problem of a load balancer whose update of HAProxy began at `since` and has not ended within `limit`.
    #[must_use]
    pub fn stuck(&self, since: Wall, limit: Duration) -> Problem {
        let draft = self.reporter.configuration(&format!("an update has not finished within {}", span(limit)));
        self.reporter.problem(PendingProblem { severity: Severity::Warning, ..draft }, since, &[])
    }
}

impl Reporter {
    fn drafts(&self, findings: Findings<'_>, now: Wall) -> Vec<PendingProblem> {
        let mut by_app: BTreeMap<&AppId, Vec<&Report>> = BTreeMap::new();
        for report in findings.reports {
            by_app.entry(&report.app).or_default().push(report);
        }
        let mut drafts = Vec::new();
        drafts.extend(findings.error.map(|error| self.configuration(error)));
        drafts.extend(findings.away.map(|why| self.unreachable(why, findings.apps)));
        drafts.extend(self.unread(findings.unread));
        drafts.extend(self.outages(findings.outages));
        drafts.extend(self.certificates(findings, now));
        drafts.extend(self.old_workers(findings.old_workers));
        drafts.extend(self.shared_ports(findings.shared_ports));
        drafts.extend(findings.upstreams.map(|fault| self.forwarding(fault)));
        drafts.extend(by_app.into_values().filter_map(|reports| misrouted(&reports)));
        drafts.extend(findings.unnamed.iter().filter_map(dns::unnamed_app));
        drafts.extend(dns::unnamed_agents(findings.unnamed));
        drafts
    }

    fn problem(&self, draft: PendingProblem, since: Wall, outages: &[Outage]) -> Problem {
        let PendingProblem { cause, severity, title, reason, remedy } = draft;
        let server = Subject::new(SubjectKind::Server, &self.address).named(&self.name());
        let kind = match cause {
            Cause::CertificateExpiry(_) => ProblemKind::CertificateExpiring,
            Cause::Servers(_) | Cause::Source => ProblemKind::TrafficSymptom,
            _ => ProblemKind::Traffic,
        };
        let subjects = match cause {
            Cause::Servers(app) => {
                let agents: BTreeSet<&Subject> =
                    outages.iter().filter(|outage| outage.app == app).flat_map(|outage| &outage.agents).collect();
                [&Subject::new(SubjectKind::App, app), &server]
                    .into_iter()
                    .chain(agents)
                    .take(SUBJECTS_MAX)
                    .cloned()
                    .collect()
            }
            Cause::App(app) => vec![Subject::new(SubjectKind::App, app), server],
            _ => vec![server],
        };
        Problem { kind, severity, since, subjects, title, reason, remedy }
    }

    fn name(&self) -> String {
        format!("{} {}", self.role, self.address)
    }

    fn configuration(&self, error: &str) -> PendingProblem {
        PendingProblem {
            cause: Cause::Configuration,
            severity: Severity::Critical,
            title: format!("{} cannot update HAProxy", self.name()),
            reason: format!(
                "{}. App changes may not reach HAProxy. To check the configuration, do a dry run with the same flags \
                 as the running haproxy-gen.",
                sentence(error)
            ),
            remedy: format!(
                "proffer haproxy-gen --dry-run{} --dir {}",
                self.source_flag(),
                shell_word(&self.directory)
            ),
        }
    }

    fn unreachable(&self, why: &str, apps: Option<usize>) -> PendingProblem {
        let effect = match apps {
            Some(apps) => format!("It serves the last known state of {}.", count(apps as u64, "app")),
            None => "It has not received any apps since it started.".to_owned(),
        };
        PendingProblem {
            cause: Cause::Source,
            severity: if apps.is_some() { Severity::Warning } else { Severity::Critical },
            title: format!("{} cannot reach Marathon", self.name()),
            reason: format!("The last request failed: {}. {effect}", why.trim_end_matches('.')),
            remedy: self.list_apps(),
        }
    }

    fn unread(&self, unread: &[SkippedPart]) -> Option<PendingProblem> {
        let first = &unread.first()?.malformed;
        Some(PendingProblem {
            cause: Cause::Unread,
            severity: Severity::Warning,
            title: format!("{} cannot read {} of Marathon's answers", self.name(), count(unread.len() as u64, "part")),
            reason: format!("The affected apps and tasks keep their last known state. The first error is: {first}."),
            remedy: self.list_apps(),
        })
    }

    fn list_apps(&self) -> String {
        format!("proffer app list{}", self.source_flag())
    }

    fn source_flag(&self) -> String {
        if self.source.is_empty() { String::new() } else { format!(" --marathon {}", shell_word(&self.source)) }
    }
}

/// One problem for all reports about an app. It describes the report with the worst effect.
fn misrouted(reports: &[&Report]) -> Option<PendingProblem> {
    let is_left_out = |report: &Report| matches!(report.effect, Effect::AppLeftOut | Effect::PortLeftOut);
    let worst = reports.iter().min_by_key(|report| (!is_left_out(report), report.effect == Effect::Ignored))?;
    let Report { app, label, why, remedy, effect, .. } = worst;
    let title = match effect {
        Effect::AppLeftOut => format!("{app} gets no traffic from HAProxy"),
        Effect::PortLeftOut => format!("A port of {app} gets no traffic from HAProxy"),
        Effect::TaskLeftOut => format!("An instance of {app} gets no traffic from HAProxy"),
        Effect::RouteLeftOut | Effect::ListenerLeftOut | Effect::Ipv6LeftOut => {
            format!("HAProxy serves {app} only in part")
        }
        Effect::Ignored => format!("HAProxy ignores a setting of {app}"),
    };
    let more = match reports.len() - 1 {
        0 => String::new(),
        others => format!(" haproxy-gen's page lists {} for this app.", count(others as u64, "more report")),
    };
    let value = match remedy {
        // A label with an empty value counts as removed.
        Remedy::RemoveLabel(_) => "",
        Remedy::Other(_) => "VALUE",
    };
    Some(PendingProblem {
        cause: Cause::App(app.clone()),
        severity: if is_left_out(worst) { Severity::Critical } else { Severity::Warning },
        title,
        reason: format!("{label}: {why}. {}. {}.{more}", sentence(&effect.to_string()), sentence(remedy.as_str())),
        remedy: if label.starts_with("HAPROXY_") && *effect != Effect::Ignored {
            format!("proffer app update {app} {}", shell_word(&format!("labels.{label}={value}")))
        } else {
            format!("proffer app show {app}")
        },
    })
}

/// The text with a capital first letter and without a full stop.
fn sentence(text: &str) -> String {
    let mut letters = text.trim_end_matches('.').chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems() -> Problems {
        let address = "lb1:9092".into();
        let source = "http://m1:8080".into();
        let directory = "/var/lib/lb".into();
        Problems::new(Reporter { role: "haproxy-gen", address, source, directory })
    }

    fn report(app: &str, label: &str, effect: Effect) -> Report {
        let why = "is no port".to_owned();
        let remedy = Remedy::from("write a number");
        Report { app: AppId::new(app).unwrap(), port: Some(0), label: label.to_owned(), why, remedy, effect }
    }

    #[test]
    fn an_app_has_one_problem_with_its_worst_label() {
        let reports = [
            report("/api", "HAPROXY_0_TYPO", Effect::Ignored),
            report("/web", "HAPROXY_0_TYPO", Effect::Ignored),
            report("/web", "HAPROXY_0_PORT", Effect::PortLeftOut),
        ];
        let found = problems().update(Findings { reports: &reports, ..Findings::default() }, Wall(7));
        let [web, api] = &found[..] else { panic!("{found:?}") };
        assert_eq!((web.severity, api.severity), (Severity::Critical, Severity::Warning));
        assert_eq!(web.subjects[0], Subject::new(SubjectKind::App, "/web"));
        assert_eq!(
            web.reason,
            "HAPROXY_0_PORT: is no port. The port is left out. Write a number. \
             haproxy-gen's page lists 1 more report for this app."
        );
        assert_eq!(web.remedy, "proffer app update /web labels.HAPROXY_0_PORT=VALUE");
    }

    #[test]
    fn the_command_for_a_label_that_must_go_clears_it() {
        let remedy = Remedy::RemoveLabel("use a template instead".to_owned());
        let reports = [Report { remedy, ..report("/web", "HAPROXY_0_BACKEND_HEAD", Effect::PortLeftOut) }];
        let found = problems().update(Findings { reports: &reports, ..Findings::default() }, Wall(7));
        assert_eq!(found[0].remedy, "proffer app update /web labels.HAPROXY_0_BACKEND_HEAD=");
    }

    #[test]
    fn a_short_absence_of_the_source_is_no_problem() {
        let mut problems = problems();
        let well = Findings { apps: Some(3), ..Findings::default() };
        let away = Findings { away: Some("connection refused"), ..well };
        for (findings, now) in [(away, 0), (well, 10_000), (away, 11_000), (away, 25_999)] {
            assert_eq!(problems.update(findings, Wall(now)), []);
        }
        let found = problems.update(away, Wall(26_000));
        assert_eq!((found[0].since, found[0].severity), (Wall(11_000), Severity::Warning));
        assert!(found[0].reason.ends_with("connection refused. It serves the last known state of 3 apps."));
    }

    #[test]
    fn a_source_that_has_never_answered_is_a_problem_as_early_as_an_outage() {
        let mut problems = problems();
        let away = Findings { away: Some("connection refused"), ..Findings::default() };
        assert_eq!(problems.update(away, Wall(0)), []);
        assert_eq!(problems.update(away, Wall(6000)).len(), 1);
    }

    /// The severities and titles of the problems after the findings have lasted for a minute.
    fn lasting(findings: Findings<'_>, now: u64) -> Vec<String> {
        let mut problems = problems();
        problems.update(findings, Wall(now - 60_000));
        let line = |problem: Problem| format!("{}: {}", problem.severity.name(), problem.title);
        problems.update(findings, Wall(now)).into_iter().map(line).collect()
    }

    #[test]
    fn broken_expiring_and_expired_certificates_are_problems() {
        use crate::certificates::{Validity, Version};
        const DAY: u64 = 86_400_000;
        let on_day = |day: u64, fault: Option<&str>| {
            let validity = Some(Validity { begins_ms: 0, expires_ms: 90 * DAY });
            let served = Some(Version { copy: String::new(), validity });
            let certificates =
                &[Certificate { file: "a.pem".into(), served, fault: fault.map(Into::into), by_acme: false }];
            let expiry_warning = Duration::from_millis(14 * DAY);
            lasting(Findings { certificates, expiry_warning, ..Findings::default() }, day * DAY)
        };
        assert!(on_day(76, None).is_empty());
        assert_eq!(on_day(77, None), ["warning: The site certificate a.pem expires in 13 days"]);
        assert_eq!(on_day(93, None), ["critical: The site certificate a.pem expired 3 days ago"]);
        assert_eq!(on_day(1, Some("empty")), ["warning: haproxy-gen lb1:9092 cannot use the certificate file a.pem"]);
    }

    #[test]
    fn a_short_lived_certificate_by_acme_is_a_problem_only_if_its_successor_is_late() {
        use crate::certificates::{Validity, Version};
        const HOUR: u64 = 3_600_000;
        let validity = Some(Validity { begins_ms: 0, expires_ms: 120 * HOUR });
        let served = Some(Version { copy: String::new(), validity });
        let certificates = &[Certificate { file: "a.pem".into(), served, fault: None, by_acme: true }];
        let expiry_warning = Duration::from_millis(336 * HOUR);
        let at = |hour| lasting(Findings { certificates, expiry_warning, ..Findings::default() }, hour * HOUR);
        assert_eq!((at(99).len(), at(101).len()), (0, 1));
    }

    #[test]
    fn an_app_without_a_working_server_is_critical() {
        let outage = |app, working| Outage {
            app: AppId::new(app).unwrap(),
            port: 1,
            wanted: 2,
            working,
            why: "x".into(),
            agents: [].into(),
        };
        let outages = &[outage("/api", 1), outage("/web", 1), outage("/web", 0)];
        assert_eq!(
            lasting(Findings { outages, ..Findings::default() }, 60_000),
            ["critical: /web has no working server in HAProxy", "warning: Some servers of /api are down in HAProxy"]
        );
    }

    #[test]
    fn many_old_workers_are_a_problem() {
        let worker = |reloads| Process { pid: 100 + reloads, reloads, uptime: String::new(), version: String::new() };
        let workers: Vec<Process> = (1..=20).map(worker).collect();
        let found = |old_workers| problems().update(Findings { old_workers, ..Findings::default() }, Wall(1));
        assert_eq!(found(&workers[1..]), []);
        let problem = &found(&workers)[0];
        assert!(problem.reason.contains("wait up to 16 s") && problem.remedy == "kill 120", "{problem:?}");
    }

    #[test]
    fn a_forwarding_loop_is_critical_without_an_earlier_upstream() {
        let servers = vec![([10, 0, 0, 1], 53).into()];
        for (fallback, severity) in [(Vec::new(), "critical"), (servers.clone(), "warning")] {
            let fault = UpstreamFault { looping: servers.clone(), silent: Vec::new(), fallback };
            let found = lasting(Findings { upstreams: Some(&fault), ..Findings::default() }, 60_000);
            assert_eq!(found, [format!("{severity}: haproxy-gen lb1:9092 is in a forwarding loop")]);
        }
    }

    #[test]
    fn a_problem_keeps_its_start_while_its_reason_changes() {
        let mut problems = problems();
        let mut since = |error, now| {
            problems.update(Findings { error, ..Findings::default() }, Wall(now)).first().map(|found| found.since.0)
        };
        let starts = [since(Some("a"), 1), since(Some("b"), 2), since(None, 3), since(Some("a"), 4)];
        assert_eq!(starts, [Some(1), Some(1), None, Some(4)]);
    }
}
