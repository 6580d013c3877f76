//! The rules of `autoscale` and `everyAgent`.

use crate::{
    app::{AppDefinition, Constraint, Operator},
    json::Report,
};

pub(super) fn check(app: &AppDefinition, at: &str, report: &Report) {
    if let Some(autoscale) = &app.autoscale {
        let path = format!("{at}/autoscale");
        let min = autoscale.min_instances;
        let max = autoscale.max_instances;
        if min > max {
            let why = format!("must be at most maxInstances, but {min} is more than {max}");
            report.refuse(&format!("{path}/minInstances"), why);
        }
        if autoscale.targets.is_empty() {
            report.refuse(&path, "needs at least one target: cpuPercent, requestsPerSecond or connections");
        }
        if app.every_agent {
            report.refuse(&path, "cannot be combined with everyAgent; remove one of them");
        }
        only_services(app, &path, report);
    }
    if app.every_agent {
        only_services(app, &format!("{at}/everyAgent"), report);
        for (index, _) in app.constraints.iter().enumerate().filter(|(_, one)| !selects_agents(one)) {
            let why = "cannot be combined with everyAgent; select agents with IS, LIKE or UNLIKE";
            report.refuse(&format!("{at}/constraints({index})"), why);
        }
    }
}

fn only_services(app: &AppDefinition, path: &str, report: &Report) {
    for (is_set, what) in [
        (app.run_once.is_some(), "runOnce"),
        (app.is_resident(), "persistent volumes"),
        (app.is_single_instance(), AppDefinition::SINGLE_INSTANCE_LABEL),
    ] {
        if is_set {
            report.refuse(path, format!("is not allowed for apps with {what}"));
        }
    }
}

/// Whether a constraint admits an agent wherever the app's other instances are.
fn selects_agents(constraint: &Constraint) -> bool {
    match constraint.operator {
        Operator::Is | Operator::Like | Operator::Unlike => true,
        Operator::Cluster => constraint.value.is_some(),
        // With it, an update stops each old instance before the new one starts.
        Operator::Unique => ["hostname", "@hostname"].contains(&constraint.field.as_str()),
        Operator::GroupBy | Operator::MaxPer => false,
    }
}
