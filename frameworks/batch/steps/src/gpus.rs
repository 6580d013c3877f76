//! The GPUs of one task of a step. The tasks of a job on one agent have their GPUs together, and each takes its part.

use std::collections::BTreeMap;

/// The variables from which programs, and programs that start containers, learn their GPUs.
pub(crate) const VARIABLES: [&str; 2] = ["CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES"];

/// How many tasks of the job run on the same agent. The client says it; servers know the rest.
pub(super) const LOCAL_TASKS: &str = "PROFFER_LOCAL_TASKS";
/// Which of them it is.
const LOCAL_ID: &str = "PROFFER_LOCALID";

/// Holds the GPUs of the job's first task where MPICH was started without the usual variables.
const KEPT: &str = "PROFFER_GPU_DEVICES";

/// The variables by which a process beside the job's first task finds the GPUs of that task, if they are missing.
pub(super) fn kept(variable: impl Fn(&str) -> Option<String>) -> BTreeMap<String, String> {
    let Some(gpus) = variable(KEPT) else { return BTreeMap::new() };
    let missing = VARIABLES.iter().filter(|name| variable(name).is_none());
    missing.map(|name| ((*name).to_owned(), gpus.clone())).collect()
}

/// The variables by which a task finds its part of the GPUs that this process has. None if they cannot be divided, or if it is
/// not said which task it is: then it finds all of them.
pub(super) fn own(
    environment: &BTreeMap<String, String>,
    variable: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, String> {
    let number = |name: &str| environment.get(name)?.parse::<usize>().ok();
    let (Some(tasks), Some(position)) = (number(LOCAL_TASKS), number(LOCAL_ID)) else { return BTreeMap::new() };
    let part = |name: &&str| {
        let all = variable(name)?;
        let gpus: Vec<&str> = all.split(',').filter(|gpu| !gpu.is_empty()).collect();
        let size = gpus.len().checked_div(tasks).filter(|size| *size > 0 && size * tasks == gpus.len())?;
        Some(((*name).to_owned(), gpus.chunks(size).nth(position)?.join(",")))
    };
    VARIABLES.iter().filter_map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The GPUs of one task, by its position among the tasks on its agent.
    fn finds(tasks: &str, position: &str, gpus: &str) -> Option<String> {
        let said = [(LOCAL_TASKS, tasks), (LOCAL_ID, position)];
        let environment = said.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        own(&environment, |name| (name == VARIABLES[0]).then(|| gpus.to_owned())).remove(VARIABLES[0])
    }

    #[test]
    fn variables_that_were_taken_away_come_back() {
        let of = |present: &[&str]| kept(|name| present.contains(&name).then(|| "GPU-a".to_owned()));
        assert_eq!(of(&[KEPT]).into_keys().collect::<Vec<_>>(), VARIABLES);
        assert!(of(&[KEPT, VARIABLES[0], VARIABLES[1]]).is_empty() && of(&[]).is_empty());
    }

    #[test]
    fn tasks_of_a_step_divide_the_gpus_of_their_agent() {
        let parts = ["0", "1"].map(|position| finds("2", position, "GPU-a,GPU-b,GPU-c,GPU-d"));
        assert_eq!(parts, ["GPU-a,GPU-b", "GPU-c,GPU-d"].map(|part| Some(part.to_owned())));
        assert_eq!(finds("1", "0", "GPU-a"), Some("GPU-a".to_owned()));
        for (tasks, gpus) in [("2", "GPU-a"), ("2", ""), ("0", "GPU-a"), ("", "GPU-a"), ("2", "void")] {
            assert_eq!(finds(tasks, "0", gpus), None, "{tasks} {gpus}");
        }
    }
}
