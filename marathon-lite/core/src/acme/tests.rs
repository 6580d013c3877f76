use super::{Issued, Renewals, labels};
use crate::{
    app::{AppDefinition, PathId, Timestamp},
    capabilities::Capabilities,
    group::Root,
    json::Report,
};
use proptest::prelude::*;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
};
use std::{sync::Arc, time::Duration};

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds * 1000)
}

fn app(hosts: &str, acme: &str) -> AppDefinition {
    let mut app = AppDefinition::new(PathId::parse("/shop/web").unwrap());
    app.labels.insert("HAPROXY_0_VHOST".into(), hosts.into());
    app.labels.insert("HAPROXY_0_ACME".into(), acme.into());
    app
}

/// A tree with one app, which last changed at this second.
fn root(hosts: &str, changed: u64) -> Root {
    let mut root = Root::new(at(0));
    let mut app = app(hosts, "true");
    app.version_info.last_config_change_at = at(changed);
    root.put_app(Arc::new(app), at(changed));
    root
}

fn wanting(hosts: &str) -> Renewals {
    let mut renewals = Renewals::default();
    renewals.follow(&root(hosts, 0), at(0));
    renewals
}

fn issued(begins: u64, expires: u64) -> Issued {
    Issued { begins: at(begins), expires: at(expires), is_of_other_server: false }
}

/// Whether a.org is ordered at this second, while a load balancer answers.
fn is_ordered(renewals: &mut Renewals, second: u64) -> bool {
    renewals.on_answered("a.org", at(second));
    renewals.next(true, at(second)) == Some("a.org")
}

fn problems(renewals: &Renewals, second: u64) -> Vec<Problem> {
    renewals.problems(|app| Subject::new(SubjectKind::App, app.to_owned()), at(second))
}

fn refusal(app: &AppDefinition, acme: bool) -> Option<String> {
    let report = Report::default();
    labels::check(app, "", &Capabilities { acme, ..Capabilities::default() }, &report);
    report.finish().err().map(|refusal| format!("{refusal:?}"))
}

#[test]
fn labels_that_can_never_work_are_refused_by_name() {
    for (hosts, value, why) in [
        ("a.org", "maybe", "true or false"),
        (" ", "true", "HAPROXY_0_VHOST"),
        ("a.org,*.a.org", "true", "wildcards"),
        ("10.0.0.5", "true", "an address"),
        ("shop", "true", "not a full host name"),
        ("../a.org", "true", "not a full host name"),
    ] {
        let refusal = refusal(&app(hosts, value), true).unwrap();
        assert!(refusal.contains("/labels/HAPROXY_0_ACME") && refusal.contains(why), "{refusal}");
    }
    assert!(refusal(&app("a.org", "true"), false).unwrap().contains("--acme-server"));
    assert_eq!(refusal(&app("*.a.org", "false"), false), None);
    let loose = app("A.org., www.a.org:443 b.org", " Yes ");
    assert_eq!(refusal(&loose, true), None);
    assert_eq!(labels::hosts(&loose).collect::<Vec<_>>(), ["a.org", "www.a.org", "b.org"]);
}

#[test]
fn an_order_waits_for_the_load_balancers() {
    let mut renewals = wanting("a.org");
    assert_eq!((renewals.next(false, at(0)), renewals.next(true, at(10))), (Some("a.org"), None));
    assert_eq!(problems(&renewals, 59), []);
    assert!(problems(&renewals, 60)[0].reason.starts_with("No load balancer answers"));
    assert_eq!([61, 63, 64].map(|second| is_ordered(&mut renewals, second)), [false, false, true]);
    assert_eq!(problems(&renewals, 64), []);
    assert_eq!(renewals.next(true, at(100)), None, "the load balancer has gone");
}

#[test]
fn a_certificate_is_renewed_in_its_last_third_or_for_another_server() {
    let mut renewals = wanting("a.org");
    renewals.on_issued("a.org", issued(0, 900));
    assert_eq!((0..900).find(|second| is_ordered(&mut renewals, *second)), Some(600));
    renewals.on_issued("a.org", Issued { is_of_other_server: true, ..issued(600, 1500) });
    assert!(is_ordered(&mut renewals, 601));
}

#[test]
fn failures_are_repeated_ever_more_rarely_until_the_app_changes() {
    let mut renewals = wanting("a.org");
    let mut attempts = Vec::new();
    for second in 0..9000 {
        if is_ordered(&mut renewals, second) {
            attempts.push(second);
            renewals.on_failed("a.org", "no".into(), None, at(second));
        }
    }
    assert_eq!(attempts, [3, 8, 38, 158, 758, 4358, 7958]);
    renewals.follow(&root("a.org", 0), at(9000));
    assert!(!is_ordered(&mut renewals, 9000));
    renewals.follow(&root("a.org", 9001), at(9001));
    assert!(is_ordered(&mut renewals, 9001));
}

#[test]
fn a_failing_name_does_not_hold_up_another() {
    let mut renewals = wanting("a.org,b.org");
    renewals.on_failed("a.org", "no".into(), None, at(0));
    assert_eq!(renewals.next(false, at(100)), Some("b.org"));
}

#[test]
fn a_failed_renewal_is_a_problem_until_it_succeeds() {
    let mut renewals = wanting("a.org");
    renewals.on_failed("a.org", "the server is away".into(), None, at(1));
    assert_eq!(problems(&renewals, 1)[0].title, "/shop/web has no certificate for a.org");
    renewals.on_issued("a.org", issued(0, 30));
    renewals.on_failed("a.org", "the server is away".into(), None, at(20));
    let problem = problems(&renewals, 20).remove(0);
    assert_eq!((problem.kind, problem.severity), (ProblemKind::CertificateExpiring, Severity::Warning));
    assert!(problem.reason.starts_with("The server is away. The next attempt is in 5 s"), "{problem:?}");
    assert!(problem.reason.ends_with("The old certificate stays, and expires in 10 s."), "{problem:?}");
    assert_eq!(problems(&renewals, 30)[0].severity, Severity::Critical);
    renewals.on_issued("a.org", issued(30, 60));
    assert_eq!(problems(&renewals, 31), []);
}

#[test]
fn a_certificate_outlives_its_app_until_it_expires() {
    let mut renewals = wanting("a.org");
    renewals.on_issued("a.org", issued(0, 30));
    renewals.on_issued("gone.org", issued(0, 30));
    assert!(renewals.remove_unused(at(29)).is_empty());
    assert_eq!(renewals.remove_unused(at(30)), ["gone.org"]);
}

proptest! {
    #[test]
    fn names_from_any_label_are_safe_as_keys(hosts in "[a-cA0-9.,:*/ \\n_é-]{0,30}") {
        let app = app(&hosts, "true");
        let is_accepted = refusal(&app, true).is_none();
        let names: Vec<String> = labels::hosts(&app).collect();
        prop_assert!(!is_accepted || !names.is_empty());
        prop_assert!(names.iter().all(|name| !name.contains(['/', ' ', '*', '\n']) && !name.contains("..")));
    }
}

#[test]
fn the_servers_wait_outlasts_a_restart_and_a_users_wish() {
    let mut renewals = wanting("a.org");
    renewals.on_answered("a.org", at(0));
    renewals.on_failed("a.org", "too many".to_owned(), Some(Duration::from_secs(20)), at(5));
    renewals.follow(&root("a.org", 6), at(6));
    renewals.replace("a.org", at(7));
    assert!(!is_ordered(&mut renewals, 24) && is_ordered(&mut renewals, 25));
}

#[test]
fn a_slow_order_is_polled_when_the_server_says_and_becomes_a_problem() {
    let mut renewals = wanting("a.org");
    renewals.on_pending("a.org", Some(Duration::from_secs(120)), at(0));
    assert_eq!((0..=400).find(|second| is_ordered(&mut renewals, *second)), Some(120));
    renewals.on_answered("a.org", at(299));
    assert_eq!(problems(&renewals, 299), []);
    assert!(problems(&renewals, 300)[0].reason.contains("working on the order"));
}

#[test]
fn the_servers_advice_brings_a_renewal_forward_but_not_into_the_first_hour() {
    let mut renewals = wanting("a.org");
    let day = 86_400;
    renewals.on_received("a.org", issued(0, 90 * day), at(0));
    assert_eq!(renewals.next_for_advice(at(0)), Some("a.org"));
    renewals.on_advice("a.org", Some(at(80 * day)), Duration::from_secs(600), at(0));
    assert_eq!(renewals.list(at(0)).next().unwrap().next_order, at(60 * day));
    assert_eq!((renewals.next_for_advice(at(599)), renewals.next_for_advice(at(600))), (None, Some("a.org")));
    renewals.on_advice("a.org", Some(at(0)), Duration::ZERO, at(600));
    assert_eq!((600..4000).find(|second| is_ordered(&mut renewals, *second)), Some(3600));
}

#[test]
fn a_certificate_that_a_user_replaces_stays_due_until_the_new_one_is_there() {
    let mut renewals = wanting("a.org");
    let state = |renewals: &Renewals| renewals.list(at(14)).next().unwrap().state.name();
    renewals.on_issued("a.org", issued(0, 9000));
    renewals.replace("a.org", at(10));
    renewals.on_advice("a.org", Some(at(5000)), Duration::ZERO, at(11));
    assert_eq!(state(&renewals), "ordering");
    renewals.on_pending("a.org", None, at(12));
    renewals.on_failed("a.org", "no".to_owned(), None, at(13));
    assert_eq!(state(&renewals), "failing");
    renewals.on_received("a.org", issued(14, 9000), at(14));
    assert_eq!(state(&renewals), "valid");
}

#[test]
fn a_user_cannot_repeat_a_failing_order_without_a_pause() {
    let mut renewals = wanting("a.org");
    let mut attempts = 0;
    for second in 0..600 {
        renewals.replace("a.org", at(second));
        if is_ordered(&mut renewals, second) {
            renewals.on_failed("a.org", "no".to_owned(), None, at(second));
            attempts += 1;
        }
    }
    assert_eq!(attempts, 8);
}
