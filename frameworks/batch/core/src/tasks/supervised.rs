//! The tasks of jobs that follow Slurm's conventions: one supervisor on each agent.

use super::Attempt;
use crate::Rank;
use batch_api::slurm::{EXPORTED, STEP_KEY, SUPERVISOR_CONFIG, Script, Slurm, SupervisorConfig, Variables};
use proto_types::{old_forms::SUPERVISOR_LINE, task::Command};

/// The command of the supervisor on one agent. The other agents get the job's environment with each step.
pub(super) fn command(attempt: &Attempt<'_>, slurm: &Slurm, node: u32) -> Command {
    let spec = &attempt.job.spec;
    let element = attempt.element;
    let mut config = SupervisorConfig {
        node,
        time_limit_seconds: spec.time_limit_seconds,
        warning: slurm.warning,
        ..SupervisorConfig::default()
    };
    let mut environment = Variables::new();
    if node == 0 {
        config.capacities = element.ranks.iter().map(Rank::capacity).collect();
        config.script = spec.script.as_ref().map(|_| script(attempt, slurm));
        environment = attempt.job.variables(attempt.id.index, element);
        environment.extend([attempt.mpi_default.variable()]);
        let exported = spec.environment.iter().enumerate();
        environment.extend(exported.map(|(at, (name, value))| (format!("{EXPORTED}{at}"), format!("{name}={value}"))));
        environment.extend(attempt.script_variables());
    }
    let own = [
        (
            SUPERVISOR_CONFIG,
            serde_json::to_string(&config).unwrap_or_else(|_| unreachable!("it only has texts and integers")),
        ),
        (STEP_KEY, attempt.key.to_owned()),
        ("PROFFER_BATCH", attempt.address.to_owned()),
        ("SLURM_CPUS_ON_NODE", element.ranks[node as usize].capacity().cpus.to_string()),
    ];
    environment.extend(own.map(|(name, value)| (name.to_owned(), value)));
    Command { value: SUPERVISOR_LINE.to_owned(), shell: true, environment, ..Command::default() }
}

fn script(attempt: &Attempt<'_>, slurm: &Slurm) -> Script {
    let spec = &attempt.job.spec;
    let file =
        |pattern: &Option<String>| Some(attempt.job.file(pattern.as_ref()?, attempt.id.index, Some(attempt.element)));
    Script {
        arguments: spec.command.clone(),
        directory: spec.directory.clone(),
        input: file(&slurm.input),
        output: file(&spec.output),
        error: file(&spec.error),
        append: slurm.append,
        inherited: slurm.inherited.clone(),
    }
}
