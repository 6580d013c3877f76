//! The variables that describe a running job. The commands add those that repeat the user's options.

use crate::{Element, Job, Rank};
use batch_api::slurm::{CLUSTER, Memory, PARTITION, STEP_GRACE, STEP_HOSTS, SUPERVISED, Variables, repeated};

impl Job {
    /// The variables of an element's last attempt that are the same on all its agents, without its key.
    #[must_use]
    pub fn variables(&self, index: u32, element: &Element) -> Variables {
        let ranks = &element.ranks;
        let joined = |text: fn(&Rank) -> String| ranks.iter().map(text).collect::<Vec<_>>().join(",");
        let hosts = joined(|rank| rank.host.clone());
        let number = self.number(index).to_string();
        let mut shared = vec![
            ("JOB_NAME", self.spec.title().to_owned()),
            ("JOB_USER", self.user.clone()),
            ("JOB_NUM_NODES", ranks.len().to_string()),
            ("NNODES", ranks.len().to_string()),
            ("NODELIST", hosts.clone()),
        ];
        shared.extend(self.array_variables(index));
        let mut own = vec![
            ("SLURM_JOB_ID", number.clone()),
            ("SLURM_JOBID", number),
            ("SLURM_JOB_NODELIST", hosts),
            ("SLURM_CLUSTER_NAME", CLUSTER.to_owned()),
            ("SLURM_JOB_PARTITION", self.spec.partition().unwrap_or(PARTITION).to_owned()),
            ("SLURM_JOB_CPUS_PER_NODE", repeated(ranks.iter().map(|rank| rank.capacity().cpus))),
            ("SLURM_TASKS_PER_NODE", repeated(ranks.iter().map(|rank| self.tasks_at(rank)))),
            ("SLURM_JOB_START_TIME", (element.begun_ms / 1000).to_string()),
            ("PROFFER_JOB_ID", self.title(index)),
            ("PROFFER_NTASKS", ranks.iter().map(|rank| rank.slots).sum::<u32>().to_string()),
            ("PROFFER_RESTART_COUNT", element.restarts().to_string()),
            (SUPERVISED, "1".to_owned()),
        ];
        let address = |rank: &Rank| format!("{}:{}:{}", rank.host, rank.port.unwrap_or_default(), self.tasks_at(rank));
        own.push((STEP_HOSTS, ranks.iter().map(address).collect::<Vec<_>>().join(",")));
        own.extend(self.policy_variables());
        own.extend(self.spec.kill_grace_seconds.map(|seconds| (STEP_GRACE, seconds.to_string())));
        let end = element.time_limit_seconds(&self.spec).map(|limit| limit.saturating_add(element.begun_ms / 1000));
        own.extend(end.map(|end| ("SLURM_JOB_END_TIME", end.to_string())));
        own.extend((element.restarts() > 0).then(|| ("SLURM_RESTART_COUNT", element.restarts().to_string())));
        own.extend((self.spec.cpus >= 1.0).then(|| ("PROFFER_CPUS_PER_TASK", self.spec.cpus.floor().to_string())));
        if self.spec.slurm.as_ref().is_some_and(|slurm| slurm.memory == Memory::Share) {
            let least = ranks.iter().filter_map(|rank| rank.mem.checked_div(rank.capacity().cpus)).min();
            own.extend(least.filter(|mem| *mem > 0).map(|mem| ("SLURM_MEM_PER_CPU", mem.to_string())));
        }
        let twice =
            |(name, value): (&str, String)| ["PROFFER_", "SLURM_"].map(|one| (format!("{one}{name}"), value.clone()));
        shared
            .into_iter()
            .flat_map(twice)
            .chain(own.into_iter().map(|(name, value)| (name.to_owned(), value)))
            .collect()
    }

    /// The variables with the job's account, QOS, reservation and licences, if it has them.
    fn policy_variables(&self) -> impl Iterator<Item = (&'static str, String)> {
        let spec = &self.spec;
        let licenses: Vec<String> = spec.licenses.iter().map(|(name, count)| format!("{name}:{count}")).collect();
        let all = [
            ("SLURM_JOB_ACCOUNT", spec.account().map(str::to_owned)),
            ("SLURM_JOB_QOS", spec.qos().map(str::to_owned)),
            ("SLURM_JOB_RESERVATION", spec.reservation().map(str::to_owned)),
            ("SLURM_JOB_LICENSES", (!licenses.is_empty()).then(|| licenses.join(","))),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value?)))
    }

    /// The tasks on an agent. An exclusive job that names no number of tasks fills its cpus, as in Slurm.
    fn tasks_at(&self, rank: &Rank) -> u32 {
        let fills = self.spec.exclusive && self.spec.tasks.is_none() && self.spec.tasks_per_node.is_none();
        if fills { (rank.capacity().cpus / (self.spec.cpus as u32).max(1)).max(1) } else { rank.slots }
    }

    /// The variables of an array's element, without a prefix.
    pub(crate) fn array_variables(&self, index: u32) -> Vec<(&'static str, String)> {
        let Some(array) = &self.spec.array else { return Vec::new() };
        let (lowest, highest) = array.bounds();
        vec![
            ("ARRAY_JOB_ID", self.id.to_string()),
            ("ARRAY_TASK_ID", index.to_string()),
            ("ARRAY_TASK_COUNT", self.tally.total.to_string()),
            ("ARRAY_TASK_MIN", lowest.to_string()),
            ("ARRAY_TASK_MAX", highest.to_string()),
            ("ARRAY_TASK_STEP", array.step().to_string()),
        ]
    }
}
