//! Reads the options that the user gives for Slurm's `sbatch`.

/// The options that pilots set themselves or cannot work with, their letters, and what to do instead.
const REFUSED: [(&[&str], &str, &str); 7] = [
    (&["time"], "t", "give --time before the --"),
    (&["nodes"], "N", "each pilot has one node; --max-nodes limits their number"),
    (
        &["ntasks", "ntasks-per-node", "cpus-per-task", "cpus-per-gpu"],
        "nc",
        "the waiting jobs decide the number of CPUs; --max-cpus limits it",
    ),
    (&["mem", "mem-per-cpu", "mem-per-gpu"], "", "the waiting jobs decide the memory; --max-mem limits it"),
    (
        &["gres", "gpus", "gpus-per-node", "gpus-per-task"],
        "G",
        "the waiting jobs decide the number of GPUs; see --max-gpus and --gpu-type",
    ),
    (&["output", "error", "chdir"], "oeD", "--dir sets the directory of the logs"),
    (&["job-name", "array", "wrap", "wait", "clusters", "test-only", "requeue"], "JaWM", "pilots cannot work with it"),
];

pub(super) fn check(options: &[String]) -> Result<(), String> {
    for option in options {
        let is_named = |names: &[&str], letters: &str| match option.strip_prefix("--") {
            // Slurm accepts abbreviations.
            Some(long) => names.iter().any(|name| name.starts_with(long.split('=').next().unwrap_or(long))),
            None => option.strip_prefix('-').is_some_and(|short| short.starts_with(|first| letters.contains(first))),
        };
        if let Some((_, _, remedy)) = REFUSED.iter().find(|(names, letters, _)| is_named(names, letters)) {
            return Err(format!("sbatch's option {option:.100} is not allowed: {remedy}"));
        }
    }
    Ok(())
}

/// The last partition, or list of partitions, that the options name.
pub(super) fn partition(options: &[String]) -> Option<&str> {
    options.iter().enumerate().rev().find_map(|(at, option)| {
        let (name, value) = option.split_once('=').map_or((option.as_str(), None), |(name, value)| (name, Some(value)));
        if name == "-p" || (name.starts_with("--part") && "--partition".starts_with(name)) {
            return value.or_else(|| options.get(at + 1).map(String::as_str));
        }
        option.strip_prefix("-p")
    })
}

/// Whether the options ask for whole nodes.
pub(super) fn is_exclusive(options: &[String]) -> bool {
    let by_variable = std::env::var("SBATCH_EXCLUSIVE").is_ok_and(|value| !["user", "mcs"].contains(&value.as_str()));
    by_variable || options.iter().any(|option| option == "--exclusive")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn options_that_pilots_set_are_refused_in_every_spelling() {
        for line in ["-t 5", "-t5", "--time=5", "-A lab --job x", "--mem 1G", "--gres=gpu:1", "-N2"] {
            assert!(check(&words(line)).is_err(), "{line}");
        }
        assert_eq!(check(&words("-p time -A lab --qos=x --exclusive --time-min 5 -C a --nodelist=n1")), Ok(()));
    }

    #[test]
    fn the_last_partition_counts() {
        for line in ["-p a", "-pa", "--partition a", "--part=a", "-p b -A c --partition=a"] {
            assert_eq!(partition(&words(line)), Some("a"), "{line}");
        }
        assert_eq!(partition(&words("--parsable --prefer=a")), None);
    }
}
