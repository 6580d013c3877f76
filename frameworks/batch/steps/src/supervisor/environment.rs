//! The environment of scripts and tasks: that of their submitter, corrected for this agent.

use crate::{
    Allocation, Error,
    mpi::{Launchers, interfaces},
    process::{gpus, inherited::LOCAL},
    symlinks,
};
use batch_api::slurm::{EXPORTED, SCRIPT, SCRIPT_JOB, SUPERVISOR_CONFIG, Variables};
use nix::unistd::{Gid, Uid, User};
use std::{
    io,
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// Variables of the supervisor that apply unless the submitter has them.
const DEFAULTS: [&str; 7] = ["LANG", "LOGNAME", "PATH", "PROFFER_BATCH", "SHELL", "TZ", "USER"];

/// Variables of the job's user that apply unless the submitter has them.
const OF_USER: [&str; 4] = ["HOME", "SHELL", "LOGNAME", "USER"];

/// The home of the job's user. An agent that sets it has also set the other variables of [`OF_USER`] that apply.
const USER_HOME: &str = "PROFFER_USER_HOME";

/// Time that the user's login shell has to print its variables.
const LOGIN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

/// The job's environment on this agent.
#[derive(Debug, Default)]
pub(super) struct NodeEnvironment {
    /// The supervisor's own variables.
    pub(super) own: Variables,
    /// The directory with Slurm's commands.
    tools: PathBuf,
    overrides: Variables,
    defaults: Variables,
    user: OnceLock<Variables>,
    /// Written when the first task needs them, because only tasks bring the list of hosts to the other agents.
    launchers: OnceLock<Launchers>,
}

impl NodeEnvironment {
    /// The environment of a job without Slurm's conventions.
    pub(super) fn bare(own: Variables) -> Self {
        Self { own, ..Self::default() }
    }

    /// Prepares the sandbox of the agent at this position in the job.
    pub(super) fn with_tools(own: Variables, node: u32) -> Result<Self, Error> {
        let bare = Self::bare(own);
        let tools = symlinks::create_for_job(bare.sandbox(), Path::new(bare.variable("PROFFER_PROGRAM")));
        let tools = tools.map_err(Error::here("cannot link Slurm's commands into the sandbox"))?;
        Ok(Self::with_commands(bare.own, node, tools))
    }

    /// The environment of the agent at this position, with Slurm's commands in an existing directory.
    pub(super) fn with_commands(own: Variables, node: u32, tools: PathBuf) -> Self {
        proffer_os::rlimits::raise_open_files();
        let node_env = Self { tools, ..Self::bare(own) };
        let copied = |name: &&'static str| Some((*name, node_env.own.get(*name)?.clone()));
        let mut overrides: Vec<(&str, String)> = LOCAL.iter().filter_map(copied).collect();
        overrides.extend([
            ("SLURMD_NODENAME", node_env.host().to_owned()),
            ("SLURM_TOPOLOGY_ADDR", node_env.host().to_owned()),
            ("SLURM_TOPOLOGY_ADDR_PATTERN", "node".to_owned()),
            ("SLURM_JOB_UID", Uid::current().to_string()),
            ("SLURM_JOB_GID", Gid::current().to_string()),
        ]);
        if let Some(count) = node_env.own.get("PROFFER_GPUS") {
            overrides.extend([("SLURM_GPUS_ON_NODE", count.clone()), ("SLURM_JOB_GPUS", node_env.gpus().join(","))]);
        }
        let mut defaults: Vec<(&str, String)> = DEFAULTS.iter().filter_map(copied).collect();
        defaults.push(("SLURM_NODEID", node.to_string()));
        defaults.extend(node_env.own.get(USER_HOME).map(|home| ("HOME", home.clone())));
        Self { overrides: owned(overrides), defaults: owned(defaults), ..node_env }
    }

    /// The variables of the job's user. They are looked up when they are first missing, because that can be slow.
    fn user(&self) -> &Variables {
        self.user.get_or_init(|| {
            let Ok(Some(User { name, dir, shell, .. })) = User::from_uid(Uid::current()) else {
                return Variables::new();
            };
            let [home, shell] = [dir, shell].map(|path| path.display().to_string());
            owned(OF_USER.into_iter().zip([home, shell, name.clone(), name]))
        })
    }

    /// One of the supervisor's variables, or an empty text.
    pub(super) fn variable(&self, name: &str) -> &str {
        self.own.get(name).map_or("", String::as_str)
    }

    pub(super) fn host(&self) -> &str {
        self.variable("PROFFER_HOSTNAME")
    }

    /// The job's sandbox on this agent.
    pub(super) fn sandbox(&self) -> &Path {
        Path::new(self.variable("PROFFER_SANDBOX"))
    }

    /// The directory with Slurm's commands.
    pub(super) fn tools(&self) -> &Path {
        &self.tools
    }

    fn gpus(&self) -> Vec<&str> {
        self.list(if self.own.contains_key(gpus::INDEXES) { gpus::INDEXES } else { gpus::VARIABLES[0] })
    }

    fn list(&self, name: &str) -> Vec<&str> {
        self.variable(name).split_terminator(',').collect()
    }

    /// The environment of the job's script.
    pub(super) async fn of_script(&self) -> io::Result<Variables> {
        let all = self.of_submitter();
        let login = if Self::needs_login(&all) { self.of_login().await } else { None };
        self.localised(login.into_iter().flatten().chain(all).collect())
    }

    /// Whether a script with these variables also gets those of a login shell.
    pub(super) fn needs_login(variables: &Variables) -> bool {
        variables.contains_key("SLURM_GET_USER_ENV")
    }

    /// The variables that the script gets from its submitter and from the framework.
    pub(super) fn of_submitter(&self) -> Variables {
        let (exported, own): (Vec<_>, Vec<_>) = self.own.iter().partition(|(name, _)| name.starts_with(EXPORTED));
        let exported = exported.into_iter().filter_map(|(_, pair)| pair.split_once('='));
        let describes_job = |name: &str| {
            let is_internal =
                [SUPERVISOR_CONFIG, SCRIPT, SCRIPT_JOB, USER_HOME].contains(&name) || DEFAULTS.contains(&name);
            (name.starts_with("SLURM_") || name.starts_with("PROFFER_")) && !is_internal
        };
        let own = own
            .into_iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .filter(|(name, _)| describes_job(name));
        let ranks =
            ["SLURM_PROCID", "SLURM_LOCALID", "SLURM_GTIDS", "PROFFER_PROCID", "PROFFER_LOCALID", "PROFFER_NODEID"];
        let all = exported.chain(own).chain(ranks.map(|name| (name, "0")));
        let all = all.chain([("ENVIRONMENT", "BATCH"), ("HOSTNAME", self.host())]);
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// The variables that the user has after logging in, such as `module`. None if the login shell fails or hangs.
    async fn of_login(&self) -> Option<Variables> {
        let mut shell = tokio::process::Command::new(self.user().get("SHELL")?);
        // The first NUL ends whatever the profile prints.
        shell
            .args(["-lc", "printf '\\0'; env -0"])
            .env_clear()
            .envs(&self.defaults)
            .envs(self.user())
            .kill_on_drop(true);
        let output = tokio::time::timeout(LOGIN_TIMEOUT, shell.output()).await.ok()?.ok()?.stdout;
        let text = String::from_utf8_lossy(&output);
        let pairs = text.split('\0').skip(1).filter_map(|pair| pair.split_once('='));
        Some(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Whether [`Self::localised`] has to look up the job's user for these variables, as on agents before version 0.6.
    pub(super) fn lacks_user(&self, variables: &Variables) -> bool {
        let is_missing = |name: &&str| !variables.contains_key(*name) && !self.defaults.contains_key(*name);
        !self.own.contains_key(USER_HOME) && OF_USER.iter().any(is_missing)
    }

    /// An environment from elsewhere in the job, corrected for this agent.
    pub(super) fn localised(&self, mut variables: Variables) -> io::Result<Variables> {
        let lacks_user = self.lacks_user(&variables);
        for (name, value) in self.defaults.iter().chain(lacks_user.then(|| self.user()).into_iter().flatten()) {
            variables.entry(name.clone()).or_insert_with(|| value.clone());
        }
        if self.own.contains_key(gpus::INDEXES) {
            // The list for another maker's GPUs would hide those of this agent.
            variables.retain(|name, _| !gpus::VARIABLES.contains(&name.as_str()));
        }
        variables.extend(self.overrides.clone());
        if variables.get("TMPDIR").is_none_or(|path| std::fs::create_dir_all(path).is_err()) {
            variables.insert("TMPDIR".to_owned(), "/tmp".to_owned());
        }
        if self.launchers.get().is_none() {
            let job = Allocation::of(&variables).map_err(io::Error::other)?;
            let _ = self.launchers.set(Launchers::write(
                &symlinks::job_directory(self.sandbox()),
                &self.tools,
                &job.hosts,
            )?);
        }
        self.launchers.get().into_iter().for_each(|launchers| launchers.apply(&mut variables));
        interfaces::localise(&mut variables);
        Ok(variables)
    }

    /// Limits an environment to the GPUs at these positions. Without positions, `proffer job step` divides them evenly.
    pub(super) fn choose_gpus(&self, variables: &mut Variables, positions: Option<&[u32]>) {
        variables.extend(gpus::own(variables, |name| self.own.get(name).cloned()));
        let all = self.gpus();
        let Some(positions) = positions.filter(|_| !all.is_empty()) else { return };
        let chosen = |all: &[&str]| {
            positions.iter().map(|position| all[*position as usize % all.len()]).collect::<Vec<_>>().join(",")
        };
        variables.insert("SLURM_GPUS_ON_NODE".to_owned(), positions.len().to_string());
        variables.insert("SLURM_STEP_GPUS".to_owned(), chosen(&all));
        for name in gpus::VARIABLES {
            let own = self.list(name);
            if own.len() == all.len() && own != ["void"] {
                variables.insert(name.to_owned(), chosen(&own));
            }
        }
    }
}

fn owned<'a>(list: impl IntoIterator<Item = (&'a str, String)>) -> Variables {
    list.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The variables of a task that gets the second of its job's GPUs.
    fn second_of(own: &[(&str, &str)]) -> String {
        let node_env =
            NodeEnvironment::bare(own.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect());
        let mut variables = Variables::new();
        node_env.choose_gpus(&mut variables, Some(&[1]));
        variables.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn each_variable_names_the_gpus_of_a_step_in_its_own_way() {
        let [cuda, nvidia, rocm] = gpus::VARIABLES;
        let of_slurm = "SLURM_GPUS_ON_NODE=1 SLURM_STEP_GPUS=5";
        assert_eq!(
            second_of(&[(gpus::INDEXES, "4,5"), (cuda, "0,1"), (nvidia, "GPU-a,GPU-b")]),
            format!("{cuda}=1 {nvidia}=GPU-b {of_slurm}")
        );
        assert_eq!(
            second_of(&[(gpus::INDEXES, "4,5"), (rocm, "0,1"), (nvidia, "void")]),
            format!("{rocm}=1 {of_slurm}")
        );
    }
}
