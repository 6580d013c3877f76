//! Checks what a server says about itself, and limits its size.

use access::Kind;
use master_core::problems::{SUBJECTS_MAX, ServerKey, ServerReport};
use proffer_client::printable;
use proffer_proto::v1;
use proffer_server::gate::Caller;
use proto_types::{
    FrameworkId,
    problem::Severity,
    server::{LOGIN_NODE_ROLE, ServerState},
    time::Wall,
};
use tonic::Status;

pub(super) const MASTER: &str = "master";

const PROBLEMS_MAX: usize = 200;

/// Limits in characters. Titles and reasons are cut. Ids and commands are left out, since a part of one is wrong.
const WORD_MAX: usize = 40;
const NAME_MAX: usize = 300;
const TEXT_MAX: usize = 2000;

#[derive(Debug)]
pub(super) struct Checked {
    pub(super) key: ServerKey,
    pub(super) report: ServerReport,
    pub(super) announcement: v1::Announcement,
}

pub(super) fn check(caller: &Caller, mut announcement: v1::Announcement) -> Result<Checked, Status> {
    authorise(caller, &announcement)?;
    let v1::Announcement { role, address, url, framework_id, server_id, .. } = &announcement;
    require(is_word(role), "role: must be a short word in lower case")?;
    require(!address.is_empty() && is_plain(address), "address: must be HOST:PORT")?;
    require(announcement.framework_name.len() <= TEXT_MAX, "framework_name: is too long")?;
    require(announcement.zookeeper_path.len() <= TEXT_MAX, "zookeeper_path: is too long")?;
    for (field, url) in [("url", url), ("console_url", &announcement.console_url)] {
        let is_web = ["http://", "https://"].iter().any(|scheme| url.starts_with(scheme)) && is_plain(url);
        require(
            url.is_empty() || is_web,
            &format!("{field}: must be a short address that begins with http:// or https://"),
        )?;
    }
    require(server_id.is_empty() || is_word(server_id), "server_id: must be a short word in lower case")?;
    let framework = Some(framework_id).filter(|id| !id.is_empty()).map(|id| id.parse::<FrameworkId>()).transpose();
    let framework = framework.map_err(|error| Status::invalid_argument(format!("framework_id: {error}")))?;
    let principal = caller.principal.to_string();
    let machine = caller.address().to_owned();
    let key = ServerKey { role: role.clone(), address: address.clone(), principal, machine };
    announcement.version = printable::line(&announcement.version, WORD_MAX).into_owned();
    let report = report(&announcement, framework);
    let problems = announcement.problems.into_iter().filter(|problem| is_word(&problem.kind));
    announcement.problems = problems.take(PROBLEMS_MAX).map(limited).collect();
    Ok(Checked { key, report, announcement })
}

pub(super) fn report(announcement: &v1::Announcement, framework: Option<FrameworkId>) -> ServerReport {
    let v1::Announcement { server_id, url, version, is_standby, now_ms, started_ms, .. } = announcement;
    let [id, url, version] = [server_id, url, version].map(String::clone);
    let state = ServerState { id, url, version, framework, is_standby: *is_standby, silent_since: None };
    ServerReport {
        state,
        clock: Wall(*now_ms),
        behind_ms: announcement.behind_ms,
        started: (*started_ms > 0).then_some(Wall(*started_ms)),
    }
}

/// Stands in for the announcement of a server that has not reported to this leader.
pub(super) fn stored(key: &ServerKey, state: &ServerState) -> v1::Announcement {
    v1::Announcement {
        role: key.role.clone(),
        address: key.address.clone(),
        url: state.url.clone(),
        version: state.version.clone(),
        is_standby: state.is_standby,
        framework_id: state.framework.as_ref().map(ToString::to_string).unwrap_or_default(),
        ..v1::Announcement::default()
    }
}

/// The announcement without its clock, which differs each time.
pub(super) fn without_clock(announcement: v1::Announcement) -> v1::Announcement {
    v1::Announcement { now_ms: 0, behind_ms: None, ..announcement }
}

fn authorise(caller: &Caller, announcement: &v1::Announcement) -> Result<(), Status> {
    let names_framework = !announcement.framework_id.is_empty() || !announcement.framework_name.is_empty();
    let refusal = match caller.kind {
        _ if caller.is_unchecked() => return Ok(()),
        Kind::Master => return Ok(()),
        Kind::Service if announcement.role == MASTER => "only masters may announce a master",
        // Users send their tokens to the addresses of frameworks.
        Kind::Service if names_framework && !caller.permissions.include_a_framework() => {
            "only services with permission to run a framework may announce a framework id or name"
        }
        Kind::Service => return Ok(()),
        _ if caller.is_login_node() && is_of_login_node(announcement) => return Ok(()),
        _ => "only masters and services may announce themselves",
    };
    Err(Status::permission_denied(format!("{} is refused: {refusal}", caller.principal)))
}

/// A login node has no certificate, so it gets no links and no texts into the status.
fn is_of_login_node(announcement: &v1::Announcement) -> bool {
    let v1::Announcement { address, version, now_ms, started_ms, .. } = announcement.clone();
    let role = LOGIN_NODE_ROLE.to_owned();
    *announcement == v1::Announcement { role, address, version, now_ms, started_ms, ..v1::Announcement::default() }
}

fn require(is_valid: bool, message: &str) -> Result<(), Status> {
    if is_valid { Ok(()) } else { Err(Status::invalid_argument(message)) }
}

fn is_word(text: &str) -> bool {
    (1..=WORD_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte))
}

fn is_plain(text: &str) -> bool {
    text.len() <= NAME_MAX && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>`\\".contains(&byte))
}

fn limited(problem: v1::Problem) -> v1::Problem {
    let severity = if problem.severity == Severity::Critical.name() { Severity::Critical } else { Severity::Warning };
    let fits =
        |subject: &v1::Subject| is_word(&subject.kind) && subject.id.len() + subject.framework_id.len() <= TEXT_MAX;
    let named =
        |subject: v1::Subject| v1::Subject { name: printable::line(&subject.name, NAME_MAX).into_owned(), ..subject };
    let is_command = printable::line(&problem.remedy, TEXT_MAX) == problem.remedy;
    v1::Problem {
        severity: severity.name().to_owned(),
        subjects: problem.subjects.into_iter().filter(fits).take(SUBJECTS_MAX).map(named).collect(),
        title: printable::line(&problem.title, NAME_MAX).into_owned(),
        reason: printable::line(&problem.reason, TEXT_MAX).into_owned(),
        remedy: if is_command { problem.remedy } else { String::new() },
        consequences: Vec::new(),
        ..problem
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::Identity;
    use tonic::Code;

    fn valid() -> v1::Announcement {
        let [role, address, url] = ["dns", "a:53", "https://a:8123"].map(str::to_owned);
        v1::Announcement { role, address, url, ..v1::Announcement::default() }
    }

    fn code(kind: Kind, announcement: v1::Announcement) -> Code {
        check(&Identity::new(kind, "a").into(), announcement).map_or_else(|status| status.code(), |_| Code::Ok)
    }

    #[test]
    fn a_login_node_announces_only_itself() {
        let node: Caller = Identity::new(Kind::User, access::LOGIN_NODE_USER).into();
        let own = v1::Announcement { role: LOGIN_NODE_ROLE.to_owned(), url: String::new(), ..valid() };
        assert!(check(&node, own.clone()).is_ok());
        assert!(check(&node, valid()).is_err());
        assert!(check(&node, v1::Announcement { url: valid().url, ..own.clone() }).is_err());
        assert_eq!(code(Kind::User, own), Code::PermissionDenied);
    }

    #[test]
    fn only_services_and_masters_announce_and_only_what_they_are() {
        let master = || v1::Announcement { role: MASTER.to_owned(), ..valid() };
        assert_eq!([code(Kind::Service, valid()), code(Kind::Master, master())], [Code::Ok; 2]);
        let refused = [code(Kind::Agent, valid()), code(Kind::User, valid()), code(Kind::Service, master())];
        assert_eq!(refused, [Code::PermissionDenied; 3]);
        let framework = v1::Announcement { framework_name: "marathon".to_owned(), ..valid() };
        assert_eq!(code(Kind::Service, framework), Code::PermissionDenied);
    }

    #[test]
    fn links_and_names_must_be_harmless() {
        let with_url = |url: &str| v1::Announcement { url: url.to_owned(), ..valid() };
        let others = [v1::Announcement { role: "A b".to_owned(), ..valid() }, v1::Announcement::default()];
        for wrong in ["javascript:alert(1)", "http://a/\"><b>", "//a"].map(with_url).into_iter().chain(others) {
            assert_eq!(code(Kind::Service, wrong.clone()), Code::InvalidArgument, "{wrong:?}");
        }
    }

    #[test]
    fn problems_are_limited() {
        let long = "\x1b".repeat(3000);
        let [title, reason, remedy, severity] = [(); 4].map(|()| long.clone());
        let problem = v1::Problem { kind: "traffic".to_owned(), title, reason, remedy, severity, ..Default::default() };
        let checked = check(&Caller::unchecked(), v1::Announcement { problems: vec![problem; 201], ..valid() });
        let problems = checked.unwrap().announcement.problems;
        assert_eq!((problems.len(), &*problems[0].severity, &*problems[0].remedy), (200, "warning", ""));
        assert_eq!(problems[0].title, format!("{}…", "␛".repeat(300)));
    }
}
