//! The commands of the command line.

mod help;
mod lazy;

pub(crate) use lazy::Lazy;

use crate::{
    admin::{backup, maintenance, role, server, teardown},
    control_machine, daemons, demo,
    generate::{self, completions},
    inspect::{history, lists, status, top, why},
    job::{self, slurm},
    security, services, settings_check,
    task::{cp, exec, files, kill, logs, map, run},
    up, volume,
};
use clap::{CommandFactory, Parser, Subcommand};
use std::ffi::OsString;

/// A cluster manager for services, batch jobs and your own schedulers.
#[derive(Debug, Parser)]
#[command(name = "proffer", version, max_term_width = 120, propagate_version = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a demo cluster, run example workloads and check their results.
    Demo(Lazy<demo::Options>),
    /// Run a whole cluster on this machine until Ctrl-C.
    Up(Lazy<up::Options>),
    /// Make this machine a control machine, an agent or a load balancer of a cluster.
    #[command(subcommand)]
    Setup(Lazy<Box<setup::Action>>),
    /// Check this machine's settings before a restart, and wait for its servers afterwards.
    #[command(subcommand)]
    Machine(Lazy<setup::machine::Action>),
    /// Run a command on the cluster and show its output.
    Run(Lazy<Box<run::Options>>),
    /// Run a command once per input, in parallel.
    Map(Lazy<map::Options>),
    /// Submit and manage batch jobs.
    Job(Lazy<Box<job::Options>>),
    /// Set up Slurm's commands: sbatch, srun, squeue and others.
    #[command(subcommand)]
    Slurm(Lazy<slurm::Action>),
    /// Run agents as jobs of a real Slurm while jobs wait.
    Pilot(Lazy<Box<batch_pilot::Options>>),
    /// Make running services match the files.
    Apply(Lazy<services::apply::Options>),
    /// Deploy and manage services.
    App(Lazy<Box<services::app::Options>>),
    /// Manage groups of services.
    Group(Lazy<Box<services::group::Options>>),
    /// Manage pods: containers that run together.
    Pod(Lazy<services::pod::Options>),
    /// Store secrets for apps, pods and jobs.
    Secret(Lazy<Box<services::secrets::SecretOptions>>),
    /// Store configuration files for apps, pods and jobs.
    Config(Lazy<Box<services::secrets::ConfigOptions>>),
    /// List and renew the certificates of sites.
    Certificate(Lazy<Box<services::certificates::Options>>),
    /// List, move and remove persistent volumes.
    #[command(subcommand)]
    Volume(Lazy<Box<volume::Action>>),
    /// List, follow and roll back deployments.
    Deployment(Lazy<services::deployment::Options>),
    /// Spread the instances of services evenly over the agents again.
    Rebalance(Lazy<services::rebalance::Options>),
    /// Show the state of the cluster and its current problems.
    Status(Lazy<status::Options>),
    /// Show the measured resource usage of tasks and agents.
    Top(Lazy<top::Options>),
    /// Show what happened to a task, app, agent or job.
    History(Lazy<history::Options>),
    /// List the tasks.
    #[command(subcommand)]
    Task(Lazy<lists::tasks::Action>),
    /// List the frameworks, or hand one over.
    #[command(subcommand)]
    Framework(Lazy<lists::frameworks::Action>),
    /// List the offers that frameworks have not answered yet.
    #[command(subcommand)]
    Offer(Lazy<lists::offers::Action>),
    /// The same as `agent list`.
    Agents(Lazy<lists::ListOptions>),
    /// The same as `framework list`.
    Frameworks(Lazy<lists::frameworks::Options>),
    /// The same as `task list`.
    Tasks(Lazy<lists::tasks::Options>),
    /// The same as `task list`.
    #[command(hide = true)]
    Ls(Lazy<lists::tasks::Options>),
    /// The same as `--version`.
    #[command(hide = true)]
    Version,
    /// The same as `offer list`.
    Offers(Lazy<lists::ListOptions>),
    /// The same as `role list`.
    Roles(Lazy<lists::ListOptions>),
    /// Print a task's output.
    Logs(Lazy<logs::Options>),
    /// List the files in a task's sandbox, or print one.
    Files(Lazy<files::Options>),
    /// Run a command or open a terminal inside a running task.
    Exec(Lazy<exec::Options>),
    /// Copy files to or from a running task.
    Cp(Lazy<cp::Options>),
    /// Kill a task.
    Kill(Lazy<kill::Options>),
    /// Explain the state of an agent, framework, task, role, app or job.
    Why(Lazy<why::Options>),
    /// List roles, and set their weights, limits and guarantees.
    Role(Lazy<role::Options>),
    /// Plan maintenance of agents.
    Maintenance(Lazy<maintenance::Options>),
    /// Back up the cluster, and restore it.
    #[command(subcommand)]
    Backup(Lazy<Box<backup::Action>>),
    /// Remove a framework permanently and kill its tasks.
    Teardown(Lazy<teardown::Options>),
    /// List the cluster's servers, or remove those that will not return.
    #[command(subcommand)]
    Server(Lazy<server::Action>),
    /// Create and withdraw tokens for agents, masters, services and users.
    #[command(subcommand)]
    Token(Lazy<security::token::Action>),
    /// Manage users and their permissions.
    #[command(subcommand)]
    User(Lazy<Box<security::user::Action>>),
    /// Show or change whether each user and group gets its own Unix id.
    TaskUsers(Lazy<Box<security::task_users::Options>>),
    /// Log in to a cluster: store your token for later commands.
    Login(Lazy<security::login::Options>),
    /// Remove your latest login.
    Logout,
    /// Show your user name and permissions.
    Whoami(Lazy<security::login::WhoAmI>),
    /// Show, replace or recover the cluster's certificate authority.
    #[command(subcommand)]
    Ca(Lazy<security::ca::Action>),
    /// Show the audit log of changes and refused requests.
    Audit(Lazy<security::audit::Options>),
    /// Run a master, the frameworks and ZooKeeper together, or manage such control machines.
    Control(Lazy<Box<control_machine::Options>>),
    /// Run a master.
    Master(Lazy<Box<daemons::MasterRole>>),
    /// Run an agent, or manage agents: list, drain, reactivate, reserve and more.
    Agent(Lazy<Box<daemons::AgentRole>>),
    /// Run marathon-lite, which keeps services running (Marathon's REST API).
    Marathon(Lazy<Box<daemons::MarathonRole>>),
    /// Run the batch framework, which runs jobs.
    Batch(Lazy<Box<daemons::BatchRole>>),
    /// Serve Docker's API for the whole cluster, or connect Docker's clients to it.
    Docker(Lazy<Box<daemons::DockerRole>>),
    /// Route traffic to services through HAProxy.
    #[command(after_long_help = haproxy_gen::LABELS)]
    HaproxyGen(Lazy<Box<daemons::HaproxyGenRole>>),
    /// Serve DNS names for services, agents and masters.
    Dns(Lazy<Box<daemons::DnsRole>>),
    /// Let the Unix users of this machine act as themselves, without `proffer login`.
    LoginNode(Lazy<security::login_node::Options>),
    /// Run tasks for an agent; agents start this.
    #[command(hide = true)]
    Executor(Lazy<daemons::ExecutorRole>),
    /// Link an agent's Docker engine to `proffer docker`; agents start this.
    #[command(hide = true)]
    DockerNode(Lazy<daemons::ExecutorRole>),
    /// Serve names and stable addresses to an agent's tasks; agents start this.
    #[command(hide = true)]
    AgentNetwork(Lazy<Box<daemons::AgentNetworkRole>>),
    /// Start processes for an executor; executors start this.
    #[command(hide = true)]
    Launcher(Lazy<daemons::LauncherRole>),
    /// Run a job of sbatch, srun or salloc on one agent; agents start this.
    #[command(hide = true)]
    JobSupervisor,
    /// Run an agent inside a job of a real Slurm; pilots start this.
    #[command(hide = true)]
    PilotAgent(Lazy<batch_pilot::agent::Options>),
    /// Print the long script of the current job; jobs start this.
    #[command(hide = true)]
    JobScript,
    /// Run the command of a job and copy its output to the job's files; jobs start this.
    #[command(hide = true)]
    JobOutput {
        /// The command.
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Stand in for one rank of an Open MPI program; srun starts this.
    #[command(hide = true)]
    StepPlaceholder {
        /// The step's number.
        step: u32,
        /// The position of each rank's agent in the job.
        nodes: Vec<usize>,
    },
    /// Start processes for the script of a job on another agent; jobs start this.
    #[command(hide = true)]
    StepServer,
    /// Start a process on another agent of a job; `mpirun` starts this.
    #[command(hide = true)]
    StepShell(Lazy<daemons::StepShell>),
    /// Serve the demonstration's web pages; its instances run this.
    #[command(hide = true)]
    DemoService,
    /// Serve simulated clusters on standard input and output; Python's `proffer.testing` starts this.
    #[command(hide = true)]
    TestWorld,
    /// Print shell completions.
    Completions(Lazy<completions::Options>),
    /// Generate configuration files, protos, man pages or the command reference.
    #[command(subcommand)]
    Generate(Lazy<generate::Action>),
}

/// The roles, and the prefixes of their variables.
pub(crate) const ROLES: [(&str, &str); 9] = [
    ("control", "PROFFER_CONTROL"),
    ("master", "PROFFER_MASTER"),
    ("agent", "PROFFER_AGENT"),
    ("marathon", "PROFFER_MARATHON"),
    ("batch", "PROFFER_BATCH"),
    ("docker", "PROFFER_DOCKER"),
    ("haproxy-gen", "PROFFER_HAPROXY"),
    ("dns", "PROFFER_DNS"),
    ("login-node", "PROFFER_LOGIN_NODE"),
];

/// The whole command line. Every option of a role can be set by a variable too.
pub(crate) fn command() -> clap::Command {
    let mut command = help::add_to(with_ls(Cli::command()));
    for (role, prefix) in ROLES {
        command = command.mut_subcommand(role, settings_check::add_flag);
        command = proffer_process::configuration::with_variables(command, role, prefix);
    }
    command
}

/// Lets `ls` stand for every `list`, as it does in Docker's commands.
fn with_ls(command: clap::Command) -> clap::Command {
    if command.get_name() == "list" { command.alias("ls") } else { command.mut_subcommands(with_ls) }
}

/// As much of [`command`] as it takes to read these arguments, and to explain what is wrong with them.
pub(crate) fn command_for(arguments: &[OsString]) -> clap::Command {
    lazy::only_named(arguments, command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    /// Every way to call a command or one of its subcommands.
    fn calls(command: &clap::Command, words: &[&str]) -> Vec<Vec<OsString>> {
        let mut all = vec![words.iter().map(OsString::from).collect()];
        for child in command.get_subcommands() {
            for name in child.get_all_aliases().chain([child.get_name()]) {
                all.extend(calls(child, &[words, &[name]].concat()));
            }
        }
        all
    }

    #[test]
    fn rm_and_ls_work_on_every_noun() {
        let calls = calls(&command(), &[]);
        let nouns = |verb: &str| -> Vec<_> {
            calls
                .iter()
                .filter_map(|call| call.split_last())
                .filter(|(last, _)| *last == verb)
                .map(|(_, noun)| noun)
                .collect()
        };
        assert_eq!(nouns("rm"), nouns("remove"));
        assert!(nouns("rm").len() > 10, "{:?}", nouns("rm"));
        assert!(nouns("list").iter().all(|noun| nouns("ls").contains(noun)), "{:?}", nouns("ls"));
    }

    #[test]
    fn help_and_errors_are_those_of_the_whole_command_line() {
        let whole = command();
        for call in calls(&whole, &["proffer"]) {
            for flag in ["--help", "--maste"] {
                let line = [&call[..], &[OsString::from(flag)]].concat();
                let said =
                    |command: clap::Command| command.try_get_matches_from(&line).err().map(|why| why.to_string());
                assert_eq!(said(command_for(&line)), said(whole.clone()), "{line:?}");
            }
        }
    }

    #[test]
    fn commands_that_are_not_named_are_not_defined() {
        let command = command_for(&["proffer", "status"].map(OsString::from));
        let has_content = |child: &&clap::Command| child.has_subcommands() || child.get_arguments().next().is_some();
        let defined: Vec<_> = command.get_subcommands().filter(has_content).map(clap::Command::get_name).collect();
        // The fields of a variant are always defined.
        assert_eq!(defined, ["status", "job-output", "step-placeholder"]);
    }

    #[test]
    fn no_two_options_of_a_role_share_a_variable() {
        for (role, _) in ROLES {
            let command = command();
            let arguments = command.find_subcommand(role).unwrap().get_arguments();
            let mut names: Vec<_> = arguments.filter_map(|argument| argument.get_env()).collect();
            let count = names.len();
            names.sort_unstable();
            names.dedup();
            assert_eq!(names.len(), count, "{role}: {names:?}");
        }
    }
}
