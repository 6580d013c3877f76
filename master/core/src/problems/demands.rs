//! Reports demands that wait too long. Also reports a demand or a guarantee that cannot be met because another
//! framework holds the resources.

use super::schedulers::Schedulers;
use crate::effect::{BlockedDemand, LongWait};
use proto_types::{
    FrameworkId,
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::{count, shell_word, span},
};

pub(super) fn problems(schedulers: &Schedulers, now: Wall) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (id, scheduler) in schedulers.iter().filter(|(_, scheduler)| scheduler.view.connected) {
        let name = &scheduler.view.info.name;
        let waits = &scheduler.view.waits;
        let problem = |kind, title, reason, remedy| {
            let subjects = vec![scheduler.subject(id)];
            Problem { kind, severity: Severity::Warning, since: now, subjects, title, reason, remedy }
        };
        for demand in &waits.blocked {
            problems.push(problem(ProblemKind::RoomHeld, title(name, demand), reason(demand), remedy(id, demand)));
        }
        for wait in &waits.long {
            let title = format!("{} of {name} waits long for room", wait.id);
            let remedy = format!("proffer why {}", shell_word(id.as_str()));
            problems.push(problem(ProblemKind::LongWait, title, reason_of_long_wait(wait), remedy));
        }
    }
    problems
}

fn reason_of_long_wait(wait: &LongWait) -> String {
    let waited = span(wait.waited);
    let later = count(wait.passed_by, "later task");
    let holder =
        wait.holder.as_ref().map(|name| format!(" The oldest task in its way belongs to {name}.")).unwrap_or_default();
    let room = match wait.given_up_after {
        Some(limit) => format!(
            " No room is kept for it, because tasks without a time limit have been in the way for over {}. \
             End them, or raise the masters' --keep-room-for.",
            span(limit)
        ),
        None if wait.idle.is_empty() => String::new(),
        None => format!(" Meanwhile, {} are idle for it.", wait.idle),
    };
    format!("It has waited for {waited}, in which {later} started.{holder}{room}")
}

fn title(framework: &str, demand: &BlockedDemand) -> String {
    match &demand.id {
        Some(id) => format!("{id} of {framework} waits for room that others hold"),
        None => format!("Others hold room that is guaranteed to {framework}"),
    }
}

fn reason(demand: &BlockedDemand) -> String {
    let BlockedDemand { role, resources, holder, holder_role, .. } = demand;
    if demand.id.is_none() {
        return format!(
            "The guarantee of role {role} lacks {resources}, and tasks of {holder} in role {holder_role} hold room. \
             The scheduler sets no demands, so the master stops no task for it. It gets the room when tasks end."
        );
    }
    let rule = match (&demand.guarantee_needed, demand.is_reclaimable) {
        _ if holder_role.is_within(role) => {
            "Both are in the same role, so give them separate roles before you set a guarantee.".to_owned()
        }
        (Some(_), _) => {
            format!("The master only stops them if role {role} has a guarantee, and their role is reclaimable.")
        }
        (None, false) => format!("The guarantee of role {role} is not met, because their role is not reclaimable."),
        (None, true) => format!("The guarantee of role {role} is not met until enough of them have stopped."),
    };
    format!("It needs {resources}, and tasks of {holder} in role {holder_role} hold that room. {rule}")
}

fn remedy(framework: &FrameworkId, demand: &BlockedDemand) -> String {
    let [role, holder] = [&demand.role, &demand.holder_role].map(|role| shell_word(role.as_str()));
    let guarantee = demand
        .guarantee_needed
        .iter()
        .map(|needed| format!("proffer role set {role} --guarantee {}", shell_word(&needed.to_string())));
    let reclaim = (!demand.is_reclaimable).then(|| format!("proffer role set {holder} --reclaimable 2m"));
    let commands: Vec<String> = guarantee.chain(reclaim).collect();
    if commands.is_empty() || demand.id.is_none() || demand.holder_role.is_within(&demand.role) {
        return format!("proffer why {}", shell_word(framework.as_str()));
    }
    commands.join(" && ")
}
