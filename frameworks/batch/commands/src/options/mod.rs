//! The options of a job or step, from the command line, from variables and from lines in a script.

pub(crate) mod begin;
pub(crate) mod directives;
mod parser;
mod table;
pub(crate) mod values;
mod variables;

pub(crate) use parser::Tool;
pub use table::OptionName;

use crate::Failure;
use batch_api::slurm::{CLUSTER, Variables};
use std::{fmt::Display, num::NonZeroU32, str::FromStr};

/// Options in the order of their precedence: the last one counts.
#[derive(Debug, Clone, Default)]
pub struct JobOptions(Vec<Given>);

#[derive(Debug, Clone)]
pub(crate) struct Given {
    pub(crate) name: OptionName,
    /// Empty for a flag.
    pub(crate) value: String,
    pub(crate) origin: Origin,
}

/// Where an option was written. `--mem`, `--gpus` and `--gres` mean other things to Slurm than to `proffer job submit`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// One of Slurm's commands, a variable of theirs, or an `#SBATCH` line.
    Slurm,
    ProfferCommand,
    ProfferLine,
}

impl Given {
    pub(crate) fn parse<T: FromStr<Err: Display>>(&self) -> Result<T, Failure> {
        self.value.parse().map_err(|why| self.invalid(why))
    }

    /// The error for a wrong value.
    pub(crate) fn invalid(&self, why: impl Display) -> Failure {
        Failure::Usage(format!("Invalid --{} specification '{:.100}': {why}", self.name, self.value))
    }
}

impl JobOptions {
    /// The options that a tool takes from variables.
    pub(crate) fn of_variables(tool: Tool, variables: &Variables) -> Self {
        let (prefix, names) = match tool {
            Tool::Sbatch | Tool::Submit => ("SBATCH_", variables::JOB_VARIABLES),
            Tool::Salloc => ("SALLOC_", variables::JOB_VARIABLES),
            Tool::Srun => ("", variables::STEP_VARIABLES),
        };
        Self::of_table(prefix, names, variables)
    }

    /// The same for a new job. `srun` then also reads the variables that would otherwise describe its job.
    pub(crate) fn of_job_variables(tool: Tool, variables: &Variables) -> Self {
        let is_new = tool == Tool::Srun && !variables.contains_key("SLURM_JOB_ID");
        let names = if is_new { variables::NEW_JOB_VARIABLES } else { &[] };
        Self::of_table("SLURM_", names, variables).overridden_by(Self::of_variables(tool, variables))
    }

    fn of_table(prefix: &str, names: &[(&str, OptionName)], variables: &Variables) -> Self {
        let given = names.iter().filter_map(|(variable, name)| {
            let value = variables.get(&format!("{prefix}{variable}")).filter(|value| !value.is_empty())?;
            Some(Given { name: *name, value: value.clone(), origin: Origin::Slurm })
        });
        Self(given.collect())
    }

    /// These options, overridden by others.
    pub(crate) fn overridden_by(mut self, others: Self) -> Self {
        self.0.extend(others.0);
        self
    }

    #[must_use]
    pub fn in_sandbox(mut self) -> Self {
        self.0.push(Given { name: OptionName::Sandbox, value: String::new(), origin: Origin::ProfferCommand });
        self
    }

    /// Sets one of Slurm's options.
    pub(crate) fn set(&mut self, name: OptionName, value: String) {
        self.0.push(Given { name, value, origin: Origin::Slurm });
    }

    /// All occurrences of an option.
    pub(crate) fn all(&self, name: OptionName) -> impl Iterator<Item = &Given> {
        self.0.iter().filter(move |given| given.name == name)
    }

    /// The last of several options that replace each other.
    pub(crate) fn last_of(&self, names: &[OptionName]) -> Option<&Given> {
        self.0.iter().rfind(|given| names.contains(&given.name))
    }

    /// The value of an option as text.
    #[must_use]
    pub fn text(&self, name: OptionName) -> Option<&str> {
        self.last_of(&[name]).map(|given| given.value.as_str())
    }

    /// Whether a flag is set. Variables turn one off with `0` or `no`.
    #[must_use]
    pub fn has(&self, name: OptionName) -> bool {
        self.text(name).is_some_and(|value| value != "0" && !value.eq_ignore_ascii_case("no"))
    }

    /// The value of an option.
    pub(crate) fn get<T: FromStr<Err: Display>>(&self, name: OptionName) -> Result<Option<T>, Failure> {
        self.last_of(&[name]).map(Given::parse).transpose()
    }

    /// The value of an option that counts something.
    pub(crate) fn count(&self, name: OptionName) -> Result<Option<u32>, Failure> {
        let count = |given: &Given| {
            given.value.parse().map(NonZeroU32::get).map_err(|_| given.invalid("write a whole number of at least 1"))
        };
        self.last_of(&[name]).map(count).transpose()
    }

    /// Rejects options that Proffer cannot honour and that would change the result.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        let is_valid = |given: &&Given| {
            ["", "0", "1", "yes", "no", "true", "user", "mcs", "exclusive"].contains(&&*given.value.to_lowercase())
        };
        if let Some(given) = self.last_of(&[OptionName::Exclusive]).filter(|given| !is_valid(given)) {
            return Err(given.invalid("write --exclusive or --exclusive=user"));
        }
        let Some(name) = table::REJECTED.iter().find(|name| self.text(**name).is_some()) else { return Ok(()) };
        Err(Failure::Usage(format!("--{name} is not supported; {}", name.description())))
    }

    /// Rejects options that exclude each other. Those of `proffer job submit` still override those of its script.
    pub(crate) fn check_conflicts(&self) -> Result<(), Failure> {
        for (names, message) in table::CONFLICTS {
            let given: Vec<&Given> = self.0.iter().filter(|given| names.contains(&given.name)).collect();
            if given.iter().any(|one| given.iter().any(|other| one.name != other.name && one.origin == other.origin)) {
                return Err(Failure::Other(format!("{message} are mutually exclusive.")));
            }
        }
        Ok(())
    }

    /// The names of the options that have no effect.
    pub(crate) fn ignored(&self) -> impl Iterator<Item = &'static str> {
        let is_true_anyway =
            |option| [(OptionName::Clusters, CLUSTER), (OptionName::Clusters, "all")].contains(&option);
        let is_ignored = move |name: &OptionName| self.text(*name).is_some_and(|value| !is_true_anyway((*name, value)));
        let within_agents = self.text(OptionName::Distribution).filter(|text| text.contains(':'));
        let names = table::IGNORED.iter().copied().filter(is_ignored).map(OptionName::long);
        names.chain(within_agents.map(|_| "distribution for sockets and cores"))
    }
}
