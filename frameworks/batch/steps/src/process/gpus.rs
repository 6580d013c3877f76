//! The GPUs of one task of a step. The tasks of a job on one agent have their GPUs together, and each takes its part.

use std::collections::BTreeMap;

/// The variables from which programs, and programs that start containers, learn their GPUs.
pub(crate) const VARIABLES: [&str; 3] = ["CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES"];

/// The numbers of the GPUs among all of the machine, which Slurm's variables have. Agents before 0.3 don't set it.
pub(crate) const INDEXES: &str = "PROFFER_GPU_INDEXES";

/// How many tasks of the job run on the same agent. The client says it; servers know the rest.
pub(crate) const LOCAL_TASKS: &str = "PROFFER_LOCAL_TASKS";
/// Which of them it is.
const LOCAL_ID: &str = "PROFFER_LOCALID";

/// Hold the values of [`VARIABLES`] for the job's first task where MPICH was started without them.
const KEPT: [&str; 3] = ["PROFFER_GPU_DEVICES", "PROFFER_NVIDIA_DEVICES", "PROFFER_ROCR_DEVICES"];

/// The variables by which a process beside the job's first task finds the GPUs of that task, if they are missing.
pub(crate) fn kept(variable: impl Fn(&str) -> Option<String>) -> BTreeMap<String, String> {
    let missing = VARIABLES.into_iter().zip(KEPT).filter(|(name, _)| variable(name).is_none());
    let kept = missing.filter_map(|(name, kept)| Some((name.to_owned(), variable(kept)?)));
    kept.filter(|(_, gpus)| !gpus.is_empty()).collect()
}

/// The variables by which a task finds its part of the GPUs that this process has. None if they cannot be divided, or if it is
/// not said which task it is: then it finds all of them.
pub(crate) fn own(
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
        assert_eq!(of(&KEPT).into_keys().collect::<Vec<_>>(), VARIABLES);
        assert!(of(&[KEPT, VARIABLES].concat()).is_empty() && of(&[]).is_empty());
        assert!(kept(|name| KEPT.contains(&name).then(String::new)).is_empty(), "an empty list would hide all GPUs");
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
