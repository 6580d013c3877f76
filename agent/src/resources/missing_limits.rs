//! The limits that tasks lack on this machine, as problems for `proffer status`.

use agent_executor::cgroup::Hierarchy;
use proffer_proto::v1::AgentProblem;

/// An agent without any cgroups has no such problems: it says `posix` as its isolation.
pub(crate) fn problems(hierarchy: Option<&Hierarchy>) -> Vec<AgentProblem> {
    let Some(hierarchy) = hierarchy else { return Vec::new() };
    let mut problems: Vec<_> = hierarchy.missing().into_iter().map(|name| missing(hierarchy, name)).collect();
    if hierarchy.has_unlimited_swap() {
        problems.push(AgentProblem {
            state: "has no swap limits".to_owned(),
            reason: "The kernel does not count swap, so tasks can exceed their memory by swapping. Boot with \
                     swapaccount=1, or turn swap off."
                .to_owned(),
            command: "swapon --show".to_owned(),
            affects_apps: false,
        });
    }
    for problem in &problems {
        tracing::warn!("the agent {}. {}", problem.state, problem.reason);
    }
    problems
}

fn missing(hierarchy: &Hierarchy, controller: &str) -> AgentProblem {
    let (cause, fix, command) = match hierarchy {
        Hierarchy::V1 { mounts, .. } => (
            format!("is not mounted at {}, or the agent may not write there", mounts.join(controller).display()),
            "Mount it".to_owned(),
            "findmnt -t cgroup".to_owned(),
        ),
        Hierarchy::V2 { root, .. } => {
            let above = root.parent().unwrap_or(root);
            let file = above.join("cgroup.controllers").display().to_string();
            (
                format!("is not delegated to {}, or the kernel has it turned off", above.display()),
                format!("Add Delegate={controller} to that unit"),
                format!("cat {}", proto_types::wording::shell_word(&file)),
            )
        }
    };
    let reason = format!(
        "The cgroup controller {controller} {cause}. Tasks still get the other limits. {fix}, and restart the agent."
    );
    AgentProblem { state: format!("has no {controller} limits"), reason, command, affects_apps: false }
}
