//! What a principal needs to launch a task, or to control one.

use crate::{Forbidden, Identity, Kind, Owner, Permission};
use proto_types::{
    TaskInfo, TaskOptions,
    container::{Container, Docker, EngineOption, Network, OF_TASK},
    task::{Command, DirectorySource},
};

/// Options of the engine that give a container nothing beyond its own processes, files and resources.
const HARMLESS_OPTIONS: [&str; 21] = [
    "add-host",
    "blkio-weight",
    "cap-drop",
    "cpu-period",
    "cpu-quota",
    "cpus",
    "cpuset-cpus",
    "cpuset-mems",
    "dns",
    "dns-option",
    "dns-search",
    "domainname",
    "init",
    "memory-reservation",
    "memory-swappiness",
    "pids-limit",
    "read-only",
    "shm-size",
    "stop-signal",
    "tmpfs",
    "ulimit",
];

/// Checks that a caller may launch a task. A task that names no user needs no permission for that: the caller has to
/// give it [`Identity::unix_user`].
pub fn authorise(caller: &Identity, task: &TaskInfo) -> Result<(), Forbidden> {
    authorise_in(caller, &task.command, task.container.is_some())?;
    match &task.container {
        Some(Container::Docker(docker)) if !caller.may(&Permission::Privileged) => {
            privilege_of_container(docker).map_or(Ok(()), |part| Err(unprivileged(caller, &part)))
        }
        _ => Ok(()),
    }
}

/// The same for the command of an executor.
pub fn authorise_command(caller: &Identity, command: &Command) -> Result<(), Forbidden> {
    authorise_in(caller, command, false)
}

fn authorise_in(caller: &Identity, command: &Command, is_container: bool) -> Result<(), Forbidden> {
    if let Some(user) = &command.user {
        caller.require(&Permission::RunAs(user.clone()))?;
    }
    if caller.may(&Permission::Privileged) {
        return Ok(());
    }
    privilege_of_command(command, is_container).map_or(Ok(()), |part| Err(unprivileged(caller, part)))
}

/// Whether the caller may kill a task that `principal` has launched, and read its files, short of `operate`.
#[must_use]
pub fn controls(caller: &Identity, principal: &str, options: &TaskOptions) -> bool {
    let needed = to_control(principal, options);
    let is_own = caller.kind == Kind::User && Owner::of_task(principal, options) == Some(Owner::User(caller.id()));
    is_own && !caller.is_for_leftovers || needed != Permission::Operate && caller.may(&needed)
}

/// The smallest permission with which somebody else may do that.
#[must_use]
pub fn to_control(principal: &str, options: &TaskOptions) -> Permission {
    match Owner::of_task(principal, options) {
        Some(Owner::App(path)) if path.starts_with('/') => Permission::to_deploy(path),
        Some(Owner::User(_)) if Owner::user(principal).is_none() => Permission::AllJobs,
        _ => Permission::Operate,
    }
}

#[must_use]
pub fn is_privileged(task: &TaskInfo) -> bool {
    let of_container = |Container::Docker(docker): &Container| privilege_of_container(docker).is_some();
    privilege_of_command(&task.command, task.container.is_some()).is_some()
        || task.container.as_ref().is_some_and(of_container)
}

fn unprivileged(caller: &Identity, part: &str) -> Forbidden {
    Forbidden(format!("{part} gives access to the agent's machine: {}", caller.lacks(&Permission::Privileged)))
}

fn privilege_of_command(command: &Command, is_container: bool) -> Option<&'static str> {
    // The agent reads them with its own rights.
    let mut fetched = command.uris.iter().filter(|uri| !uri.is_secret());
    if fetched.any(|uri| !uri.value.starts_with("http://") && !uri.value.starts_with("https://")) {
        return Some("fetching a local file");
    }
    if command.directories.iter().any(|directory| matches!(directory.source, DirectorySource::Host(_))) {
        return Some("mounting a directory of the host");
    }
    // A mount over /etc would deceive programs such as su.
    let hides_system = |path: &str| !is_container && path.starts_with('/') && !is_place_for_data(path);
    let directories = command.directories.iter().map(|one| one.path.as_str());
    let mut mounted = directories.chain(command.secret_files().map(|(path, _)| path));
    mounted.any(hides_system).then_some("mounting over a directory of the system")
}

fn is_place_for_data(path: &str) -> bool {
    const SYSTEM: [&str; 9] = ["bin", "boot", "dev", "etc", "proc", "run", "sbin", "sys", "usr"];
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty() && *name != ".").collect();
    let is_system = |first: &&str| SYSTEM.contains(first) || first.starts_with("lib");
    !names.contains(&"..")
        && names.first().is_some_and(|first| !is_system(first))
        && !names.starts_with(&["var", "run"])
}

fn privilege_of_container(docker: &Docker) -> Option<String> {
    if docker.privileged {
        return Some("a privileged container".to_owned());
    }
    // A name without a slash is a volume of the engine, which all users share.
    let is_in_sandbox =
        |source: &str| source.contains('/') && !source.starts_with('/') && source.split('/').all(|name| name != "..");
    if let Some(mount) = docker.volumes.iter().find(|mount| !is_in_sandbox(&mount.source)) {
        let source = &mount.source;
        return Some(if source.contains('/') {
            format!("mounting {source}")
        } else {
            format!("mounting {source} of the engine's volumes instead of ./{source} in the sandbox")
        });
    }
    if matches!(&docker.network, Network::Named(name) if name.starts_with("container:")) {
        return Some("the network of another container".to_owned());
    }
    docker.options.iter().find(|option| !is_harmless(option)).map(|option| format!("the option {}", option.name))
}

/// Whether an option of the engine is allowed without `privileged`.
#[must_use]
pub fn is_harmless(option: &EngineOption) -> bool {
    match option.name.as_str() {
        "ipc" => ["private", "shareable", "none"].contains(&option.value.as_str()) || option.value.starts_with(OF_TASK),
        "security-opt" => {
            ["no-new-privileges", "no-new-privileges:true", "no-new-privileges=true"].contains(&option.value.as_str())
        }
        // The agent limits these, unless the task chooses a driver too.
        "log-opt" => ["max-size=", "max-file="].iter().any(|name| option.value.starts_with(name)),
        name => HARMLESS_OPTIONS.contains(&name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{
        container::Mount,
        task::{Directory, Uri},
    };

    fn mounting(source: &str) -> Docker {
        let mount = Mount { source: source.to_owned(), container_path: "/data".to_owned(), read_only: true };
        Docker { volumes: vec![mount], ..Docker::default() }
    }

    fn with_option(name: &str, value: &str) -> Docker {
        Docker { options: vec![EngineOption { name: name.to_owned(), value: value.to_owned() }], ..Docker::default() }
    }

    #[test]
    fn whatever_reaches_the_machine_is_a_privilege() {
        let privileged = [
            Docker { privileged: true, ..Docker::default() },
            Docker { network: Network::Named("container:other".to_owned()), ..Docker::default() },
            mounting("/var/run/docker.sock"),
            mounting("./../other"),
            mounting("shared"),
            with_option("cap-add", "SYS_ADMIN"),
            with_option("ipc", "host"),
            with_option("group-add", "0"),
            with_option("security-opt", "seccomp=unconfined"),
        ];
        for docker in privileged {
            assert!(privilege_of_container(&docker).is_some(), "{docker:?}");
        }
        for docker in [
            mounting("./data"),
            with_option("log-opt", "max-size=1g"),
            with_option("shm-size", "1g"),
            with_option("ipc", "task:first"),
        ] {
            assert_eq!(privilege_of_container(&docker), None);
        }
        assert!(HARMLESS_OPTIONS.iter().all(|name| EngineOption::NAMES.contains(name)));
    }

    #[test]
    fn local_files_and_other_users_need_permissions() {
        let joe = Identity::new(Kind::User, "joe");
        let why = |command: Command| authorise_command(&joe, &command).err().map(|forbidden| forbidden.0);
        let fetching = |value: &str| {
            let output_file = None;
            let sha256 = None;
            let uri = Uri { value: value.into(), extract: true, executable: false, cache: false, output_file, sha256 };
            Command { uris: vec![uri], ..Command::default() }
        };
        let mounting = |path: &str| {
            let source = DirectorySource::Shared("shared".parse().unwrap());
            Command {
                directories: vec![Directory { source, path: path.into(), read_only: false }],
                ..Command::default()
            }
        };
        assert!(why(fetching("file:///etc/shadow")).unwrap().contains("lacks the permission privileged"));
        assert!(why(Command { user: Some("root".into()), ..Command::default() }).unwrap().contains("run-as:root"));
        assert!(why(mounting("//etc/pam.d")).is_some() && why(mounting("/data/../etc")).is_some());
        assert_eq!((why(fetching("https://example.com/a")), why(mounting("/data"))), (None, None));
        let secret = |path: &str| Command { uris: vec![Uri::secret(path, b"x")], ..Command::default() };
        assert_eq!(["key", "/srv/key", "/etc/passwd"].map(|path| why(secret(path)).is_some()), [false, false, true]);
    }
}
