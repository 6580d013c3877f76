//! Completes and validates a changed root group before it is deployed.

use super::{Root, balancer_labels, balancer_ports, host_names, service_ports, stable_addresses, users, versions};
use crate::{
    app::{AppDefinition, Timestamp},
    capabilities::Capabilities,
    json::{Refusal, Report},
    pods,
    run_spec::RunSpec,
    secrets, validate,
};

/// Checks a tree in which apps and pods have come back with their earlier versions.
pub(crate) fn check_rollback(before: &Root, after: &Root) -> Result<(), Refusal> {
    let report = Report::default();
    validate::root(before, after, &report);
    stable_addresses::check_rollback(before, after, &report);
    host_names::check(before, after, &[], &report);
    report.finish()
}

/// Gives changed apps their service ports, users and versions, and checks the tree. If the server chooses an app's number
/// of instances, that number stays.
pub fn finalize(
    before: &Root,
    mut after: Root,
    version: Timestamp,
    capabilities: &Capabilities,
) -> Result<Root, Refusal> {
    super::instance_counts::keep(before, &mut after, version);
    // Their host names and service ports are still in use.
    let fallbacks: Vec<&AppDefinition> =
        capabilities.fallbacks.iter().filter(|app| after.app(&app.id).is_some()).map(|app| &**app).collect();
    service_ports::assign(before, &mut after, &fallbacks, version, capabilities)?;
    secrets::pin(before, &mut after, version, &capabilities.catalog);
    stable_addresses::assign(before, &mut after, version, capabilities.stable_addresses)?;
    users::assign(before, &mut after, version, capabilities.user.as_deref());
    versions::bump(before, &mut after, version);
    let report = Report::default();
    validate::root(before, &after, &report);
    service_ports::check(before, &after, &fallbacks, &report);
    balancer_ports::check(before, &after, &report);
    host_names::check(before, &after, &fallbacks, &report);
    for change in after.changed_apps(before) {
        let Some(new) = change.after else { continue };
        validate::disks(change.before.as_deref(), &new, "", &report);
        if let Some(old) = &change.before {
            validate::app_change(old, &new, "", &report);
            balancer_labels::check(old, &new, &report);
        }
        let old = change.before.map(RunSpec::App);
        let new = RunSpec::App(new);
        validate::limits(old.as_ref(), &new, &report);
        validate::users(old.as_ref(), &new, &report);
    }
    for change in after.changed_pods(before) {
        let Some(new) = change.after else { continue };
        if let Some(old) = &change.before {
            pods::check_change(old, &new, &report);
        }
        let old = change.before.map(RunSpec::Pod);
        let new = RunSpec::Pod(new);
        validate::limits(old.as_ref(), &new, &report);
        validate::users(old.as_ref(), &new, &report);
    }
    report.finish()?;
    Ok(after)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        app::{PathId, PortDefinition, Protocol},
        group::restarted,
    };
    use std::sync::Arc;

    fn at(millis: u64) -> Timestamp {
        Timestamp::from_millis(millis)
    }

    fn app(id: &str, ports: &[u16]) -> AppDefinition {
        let definition = |port: &u16| PortDefinition { port: *port, ..PortDefinition::default() };
        let port_definitions = ports.iter().map(definition).collect();
        AppDefinition { port_definitions, ..AppDefinition::new(PathId::parse(id).unwrap()) }
    }

    /// The tree after an app was put into it.
    fn put(before: &Root, app: AppDefinition, version: u64) -> Root {
        let mut after = before.clone();
        after.put_app(Arc::new(app), at(version));
        finalize(before, after, at(version), &Capabilities { local_port_max: 10_003, ..Capabilities::default() })
            .unwrap()
    }

    fn get<'a>(root: &'a Root, id: &str) -> &'a AppDefinition {
        root.app(&PathId::parse(id).unwrap()).unwrap()
    }

    #[test]
    fn service_ports_are_the_lowest_free_and_kept() {
        let root = put(&Root::new(at(0)), app("/a", &[0, 10_001]), 1);
        assert_eq!(get(&root, "/a").service_ports(), [10_000, 10_001]);
        let root = put(&root, app("/b", &[0]), 2);
        assert_eq!(get(&root, "/b").service_ports(), [10_002]);
        let root = put(&root, app("/a", &[0, 0, 80]), 3);
        assert_eq!(get(&root, "/a").service_ports(), [10_000, 10_001, 80]);
        let root = put(&root, app("/a", &[10_001, 0]), 4);
        assert_eq!(get(&root, "/a").service_ports(), [10_001, 10_000]);
    }

    #[test]
    fn a_port_keeps_its_number_by_its_name() {
        let named = |names: &[&str]| {
            let mut app = app("/a", &vec![0; names.len()]);
            app.port_definitions.iter_mut().zip(names).for_each(|(port, name)| port.name = Some((*name).to_owned()));
            app
        };
        let root = put(&put(&Root::new(at(0)), named(&["http", "old"]), 1), named(&["admin", "new", "http"]), 2);
        assert_eq!(get(&root, "/a").service_ports(), [10_001, 10_002, 10_000]);
    }

    #[test]
    fn a_new_app_does_not_take_the_port_of_one_that_is_put_with_it() {
        let root = put(&Root::new(at(0)), app("/old", &[0]), 1);
        let mut after = root.clone();
        for id in ["/new", "/old"] {
            after.put_app(Arc::new(app(id, &[0])), at(2));
        }
        let root = finalize(&root, after, at(2), &Capabilities::default()).unwrap();
        assert_eq!(["/old", "/new"].map(|id| get(&root, id).service_ports()), [[10_000], [10_001]]);
        assert_eq!(get(&root, "/old").version_info.last_config_change_at, at(1));
    }

    /// Why these apps are refused; empty if they are accepted.
    fn refusal(before: &Root, apps: impl IntoIterator<Item = AppDefinition>) -> String {
        let mut after = before.clone();
        for app in apps {
            after.put_app(Arc::new(app), at(9));
        }
        finalize(before, after, at(9), &Capabilities::default()).err().map(|why| why.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_service_port_in_use_is_refused_with_its_owner() {
        let root = put(&put(&Root::new(at(0)), app("/web", &[0]), 1), app("/db", &[7]), 2);
        assert_eq!(
            refusal(&root, [app("/blog", &[10_000])]),
            "/portDefinitions: service port 10000 of /blog already belongs to /web; choose another port, or 0 for a \
             free one"
        );
        assert!(refusal(&root, [app("/db", &[7, 10_000])]).contains("of /db already belongs to /web"));
        assert!(refusal(&root, [app("/web", &[0]), app("/blog", &[10_000])]).contains("belongs to /web"));
        assert!(refusal(&root, [app("/a", &[8]), app("/b", &[8])]).contains("of /b already belongs to /a"));
        assert_eq!(refusal(&root, [app("/web", &[7]), app("/db", &[10_000])]), "", "apps may swap their ports");
        for (protocol, is_free) in [(Protocol::Udp, true), (Protocol::UdpTcp, false)] {
            let mut other = app("/other", &[7]);
            other.port_definitions[0].protocol = protocol;
            assert_eq!(refusal(&root, [other]).is_empty(), is_free);
        }
    }

    #[test]
    fn a_port_that_a_label_names_is_in_use() {
        let labelled = |id, port, named: &str| {
            let labels =
                [("HAPROXY_0_PORT", named), ("HAPROXY_0_MODE", "tcp")].into_iter().filter(|(_, text)| !text.is_empty());
            AppDefinition {
                labels: labels.map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
                ..app(id, &[port])
            }
        };
        let root = put(&put(&Root::new(at(0)), labelled("/lab/blue", 7, "10000"), 1), labelled("/shop/web", 0, ""), 2);
        assert_eq!(get(&root, "/shop/web").service_ports(), [10_001]);
        assert!(refusal(&root, [labelled("/blog/web", 10_000, "")]).contains("serve /lab/blue there"));
        assert!(refusal(&root, [labelled("/blog/web", 8, "10001")]).contains("serve /shop/web there"));
        assert_eq!(refusal(&root, [labelled("/lab/green", 8, "10000")]), "");
    }

    #[test]
    fn apps_that_were_stored_with_the_same_port_can_be_changed() {
        let mut root = put(&Root::new(at(0)), app("/a", &[10_000]), 1);
        root.put_app(Arc::new(app("/b", &[10_000])), at(2));
        for ports in [&[10_000][..], &[0], &[10_000, 8], &[9]] {
            assert_eq!(refusal(&root, [AppDefinition { instances: 3, ..app("/b", ports) }]), "");
        }
        assert!(refusal(&root, [app("/c", &[10_000])]).contains("already belongs to"));
    }

    #[test]
    fn an_app_may_have_all_ports_that_there_are() {
        let mut after = Root::new(at(0));
        after.put_app(Arc::new(app("/a", &[0; 2_001])), at(1));
        let root = finalize(
            &Root::new(at(0)),
            after,
            at(1),
            &Capabilities { local_port_max: 12_000, ..Capabilities::default() },
        )
        .unwrap();
        assert_eq!(get(&root, "/a").service_ports(), (10_000..=12_000).collect::<Vec<u16>>());
    }

    #[test]
    fn when_no_port_is_left_the_app_is_refused() {
        let root = put(&Root::new(at(0)), app("/a", &[0, 0, 0]), 1);
        let mut after = root.clone();
        after.put_app(Arc::new(app("/b", &[0, 0])), at(2));
        let capabilities = Capabilities { local_port_max: 10_003, ..Capabilities::default() };
        let refusal = finalize(&root, after, at(2), &capabilities).unwrap_err();
        assert!(refusal.to_string().starts_with("/portDefinitions: no service port from 10000 to 10003"), "{refusal}");
    }

    #[test]
    fn scaling_keeps_the_configuration_version() {
        let root = put(&Root::new(at(0)), app("/a", &[7]), 1);
        let info = |root: &Root| {
            let app = get(root, "/a");
            let info = app.version_info;
            (app.version.millis(), info.last_scaling_at.millis(), info.last_config_change_at.millis())
        };
        assert_eq!(info(&root), (1, 1, 1));
        let same = put(&root, AppDefinition { version: at(0), ..app("/a", &[7]) }, 2);
        assert_eq!(info(&same), (1, 1, 1));
        let scaled = put(&root, AppDefinition { instances: 5, ..app("/a", &[7]) }, 3);
        assert_eq!(info(&scaled), (3, 3, 1));
        let changed = put(&scaled, AppDefinition { cmd: Some("x".into()), ..app("/a", &[7]) }, 4);
        assert_eq!(info(&changed), (4, 4, 4));
        let again = put(&changed, restarted(get(&changed, "/a"), at(5)), 5);
        assert_eq!(info(&again), (5, 5, 5));
    }
}
