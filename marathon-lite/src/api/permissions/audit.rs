//! Describes a command for the audit log.

use marathon_lite_core::{
    app::PathId,
    instances::app_of,
    scheduler::{Command, Named, VolumeCommand},
};
use proffer_server::gate::Caller;
use std::collections::BTreeSet;

/// The most ids that one entry names.
const IDS_MAX: usize = 20;

/// Names the object of a command, and its action where the route does not tell it.
pub(crate) fn describe(caller: &Caller, command: &Command) {
    match command {
        Command::Edit { edit, dry_run, .. } => {
            let Named { specs, groups } = edit.named();
            concern(caller, groups.into_iter().chain(specs).collect());
            if *dry_run {
                caller.changes_nothing();
            }
        }
        Command::KillInstances { instances, wipe, .. } => {
            concern(caller, instances.iter().filter_map(app_of).collect());
            if *wipe {
                caller.set_audit_action("kill tasks and wipe their data");
            }
        }
        Command::TakenOut { task, .. } => caller.set_audit_object(task),
        Command::EndDeployment { id, revert } => {
            caller.set_audit_object(id);
            if !revert {
                caller.set_audit_action("cancel deployment");
            }
        }
        Command::Promote(id) => caller.set_audit_object(id),
        Command::HoldSecrets { framework, .. } => caller.set_audit_object(framework),
        Command::Secret { name, .. } => caller.set_audit_object(&name.path),
        Command::ReportTraffic { balancer, .. }
        | Command::ReportObjections { balancer, .. }
        | Command::ReportUnserved { balancer, .. } => {
            caller.set_audit_object(balancer);
        }
        Command::Rebalance { path, .. } => caller.set_audit_object(path),
        Command::Volume(VolumeCommand::Create { app, .. }) => caller.set_audit_object(app),
        Command::Volume(VolumeCommand::Attach { name, app, .. }) => caller.set_audit_object(format!("{name} to {app}")),
        Command::Volume(
            VolumeCommand::Detach(name) | VolumeCommand::Keep(name) | VolumeCommand::Remove { name, .. },
        ) => {
            caller.set_audit_object(name);
        }
        Command::ResetDelay(id) => caller.set_audit_object(id),
    }
}

/// Names these apps, pods and groups as the object.
pub(crate) fn concern(caller: &Caller, ids: BTreeSet<PathId>) {
    let listed = ids.iter().take(IDS_MAX).map(PathId::as_str).collect::<Vec<_>>().join(", ");
    match ids.len() {
        0 => {}
        1..=IDS_MAX => caller.set_audit_object(listed),
        count => caller.set_audit_object(format!("{listed} and {} more", count - IDS_MAX)),
    }
}
