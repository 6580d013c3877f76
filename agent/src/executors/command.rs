//! The command that starts an executor: in a session of its own, with its output in files of its sandbox.

use super::{
    output::pipe_to,
    pre_exec::PreExec,
    process::TOKEN,
    sandbox::{StagingSandbox, append},
    supervisor::Launcher,
};
use agent_core::journal::fact::ExecutorStart;
use agent_executor::host::{
    gpus,
    private_tmp::{self, Confinement},
    rlimits::{self, Limit},
    safe_path, unix_ids,
    users::{self, Account, Owner},
};
use agent_executor::sandbox::user_cache;
use nix::unistd::{fchdir, setsid};
use proffer_os::signals::UsualSignals;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
};
use tokio::process::Command;

#[derive(Debug)]
pub(super) enum StartDirectory {
    /// The built-in executor, in its directory, as the agent.
    BuiltIn(PathBuf),
    /// A custom one, in a sandbox that is being made.
    Custom { draft: StagingSandbox, user: Option<Account> },
}

impl StartDirectory {
    pub(super) fn prepare(launcher: &Launcher, start: &ExecutorStart) -> io::Result<Self> {
        let run = launcher.layout.run(&start.framework, &start.info.id);
        fs::create_dir_all(&run)?;
        if start.info.id.is_built_in() {
            return Ok(Self::BuiltIn(run));
        }
        user_name(start)
            .map_or(Ok(()), |name| unix_ids::admit(&launcher.layout, name, None))
            .map_err(io::Error::other)?;
        let user = other_user(user_name(start))?;
        let draft = StagingSandbox::make(&run, user.as_ref().map(Account::owner))?;
        Ok(Self::Custom { draft, user })
    }

    pub(super) fn directory(&self) -> &Path {
        match self {
            Self::BuiltIn(run) => run,
            Self::Custom { draft, .. } => draft.path(),
        }
    }

    pub(super) fn owner(&self) -> Option<Owner> {
        match self {
            Self::BuiltIn(_) => None,
            Self::Custom { user, .. } => user.as_ref().map(Account::owner),
        }
    }

    /// The command that starts the executor. From here on the sandbox is the executor's.
    pub(super) fn command(self, launcher: &Launcher, start: &ExecutorStart) -> io::Result<Command> {
        match self {
            Self::BuiltIn(run) => {
                let mut command = built_in(launcher, &run)?;
                command.stdout(append(&run.join("stdout"))?).stderr(append(&run.join("stderr"))?);
                let confinement = Confinement::new(None, namespace(launcher, None)?, &run)?;
                finish(command, launcher, start, &run, (None, confinement), None)
            }
            Self::Custom { draft, user } => {
                let sandbox = launcher.layout.executor_sandbox(&start.framework, &start.info.id);
                let mut command = custom(launcher, start, user.as_ref());
                let owner = user.as_ref().map(Account::owner);
                if owner.is_none_or(user_cache::is_personal) {
                    command.env(
                        user_cache::VARIABLE,
                        user_cache::open(&launcher.layout, owner, start.framework.as_str())?,
                    );
                }
                let pipe = |name| pipe_to(draft.output(name)?, launcher, &start.token);
                command.stdout(pipe("stdout")?).stderr(pipe("stderr")?);
                let directory = start.info.command.working_directory.as_deref().unwrap_or_default();
                let relative = draft.working_directory(directory)?;
                // It is opened while nobody else can put a link in its place.
                let directory = safe_path::root(&draft.path().join(&relative).canonicalize()?)?;
                let own_user = user.as_ref().and(user_name(start));
                let namespace = namespace(launcher, own_user.map(|user| (start, user)))?;
                let confinement = Confinement::new(own_user, namespace, &sandbox.join(relative))?;
                draft.hand_over(&sandbox)?;
                finish(command, launcher, start, &sandbox, (user, confinement), Some(directory))
            }
        }
    }
}

fn user_name(start: &ExecutorStart) -> Option<&str> {
    start.info.command.user.as_deref().or(start.user.as_deref())
}

/// A new mount namespace, if the executor gets the agent's resolver, or its user gets a private `/tmp`.
fn namespace(launcher: &Launcher, custom: Option<(&ExecutorStart, &str)>) -> io::Result<Option<Arc<File>>> {
    let layout = &launcher.layout;
    let Some((start, user)) =
        custom.filter(|(_, user)| private_tmp::is_wanted(layout, user) && private_tmp::is_possible())
    else {
        return launcher.resolver.as_ref().map(|resolver| resolver.namespace().map(Arc::new)).transpose();
    };
    let files = private_tmp::directory(&layout.run(&start.framework, &start.info.id), user);
    // The socket lies outside of a work directory whose path is too long.
    let sockets = Path::new(&launcher.socket).parent().filter(|sockets| *sockets != layout.root());
    let create = || private_tmp::create(layout, &files, user, true, sockets.as_slice());
    Ok(Some(Arc::new(launcher.resolver.as_ref().map_or_else(create, |resolver| resolver.within(create))?)))
}

/// A custom executor's command and user, for messages. None: it is the built-in one.
pub(super) fn command_and_user(start: &ExecutorStart) -> Option<String> {
    let command = &start.info.command;
    let own = || users::variables(None).remove("USER").unwrap_or_else(|| users::own().to_string());
    // An agent that is not root runs everything as itself.
    let user = command.user.clone().or_else(|| start.user.clone()).filter(|_| users::own() == 0).unwrap_or_else(own);
    let program = proto_types::weight::shortened(command.value.clone(), 200);
    (!start.info.id.is_built_in()).then(|| format!("{program:?} as the user {user}"))
}

/// Whether an executor must get nothing that only the agent's user has.
fn is_confined(launcher: &Launcher, user: Option<&Account>) -> bool {
    user.is_some() && launcher.layout.is_secured()
}

fn finish(
    mut command: Command,
    launcher: &Launcher,
    start: &ExecutorStart,
    sandbox: &Path,
    (user, confinement): (Option<Account>, Confinement),
    working_directory: Option<File>,
) -> io::Result<Command> {
    let limits = start.info.command.rlimits.iter().map(rlimits::resolve);
    let mut limits = limits.collect::<Result<Vec<_>, _>>().map_err(io::Error::other)?;
    if is_confined(launcher, user.as_ref()) {
        limits = limits.into_iter().map(Limit::capped).collect();
    }
    let setup = PreExec::prepare(launcher, start)?;
    let gets_groups = launcher.limits.gets_gpu_groups(&start.framework, &start.info.id);
    let user = user.map(|user| if gets_groups { gpus::with_groups(user, &launcher.layout) } else { user });
    command
        .stdin(Stdio::null())
        .env("PROFFER_AGENT_SOCKET", &launcher.socket)
        .env("PROFFER_FRAMEWORK_ID", start.framework.as_str())
        .env("PROFFER_EXECUTOR_ID", start.info.id.as_str())
        .env(TOKEN, &start.token)
        .env("PROFFER_SANDBOX", sandbox)
        .kill_on_drop(false)
        .usual_signals();
    // SAFETY: between fork and exec only system calls that are async-signal-safe are made, and no memory is allocated.
    #[expect(unsafe_code, reason = "the only way to a session and a user of its own")]
    unsafe {
        command.pre_exec(move || {
            // This comes first, so that killing the agent's group no longer affects the executor.
            setup.complete()?;
            setsid()?;
            working_directory.as_ref().map_or(Ok(()), fchdir)?;
            limits.iter().try_for_each(|limit| limit.apply())?;
            confinement.apply(user.as_ref())
        });
    }
    Ok(command)
}

/// The user of this name or number; none: the agent's own.
fn other_user(name: Option<&str>) -> io::Result<Option<Account>> {
    let user = name.map(users::find_other).transpose().map_err(io::Error::other)?.flatten();
    if user.is_some() && users::own() != 0 {
        let name = name.unwrap_or_default();
        return Err(io::Error::other(format!("cannot run as {name:?}: the agent itself does not run as root")));
    }
    Ok(user)
}

fn built_in(launcher: &Launcher, directory: &Path) -> io::Result<Command> {
    let mut command = match launcher.program.split_first() {
        Some((program, arguments)) => {
            let mut command = Command::new(program);
            command.args(arguments);
            command
        }
        None => {
            let mut command = Command::new(proffer_os::program::own()?);
            command.arg("executor");
            command
        }
    };
    hide_settings(&mut command);
    command.current_dir(directory);
    command.envs(launcher.environment.iter().map(|(name, value)| (name, value)));
    Ok(command)
}

fn custom(launcher: &Launcher, start: &ExecutorStart, user: Option<&Account>) -> Command {
    let described = &start.info.command;
    let mut command = if described.shell {
        let mut command = Command::new("/bin/sh");
        command.arg("-c").arg(&described.value);
        command
    } else {
        let mut command = Command::new(&described.value);
        command.args(&described.arguments);
        command
    };
    hide_settings(&mut command);
    if is_confined(launcher, user) {
        // The agent's environment may hold secrets of other programs. Tasks get the same few variables.
        let usual = ["PATH", "LANG", "TZ"].into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
        command.env_clear().envs(usual);
    }
    let engine = launcher.environment.iter().filter(|(name, _)| name == agent_executor::DOCKER_SOCKET);
    command.envs(engine.cloned()).envs(agent_executor::program().map(|program| ("PROFFER_PROGRAM", program)));
    command.envs(users::variables(user)).envs(launcher.cluster.current()).envs(&described.environment);
    command
}

/// The agent's own settings are not for executors: an address may hold a password.
fn hide_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PROFFER_")) {
        command.env_remove(name);
    }
}
