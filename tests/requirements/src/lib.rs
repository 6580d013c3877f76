//! What a test needs from its machine, such as root or a Docker engine.
//!
//! A test names its requirements in its first line, with [`require!`]. If one is missing, the test fails under `.ci/run`.
//! Elsewhere it ends at once and is reported as skipped. Test runners count it as passed, so `tests/run.sh` lists the
//! skipped tests after their summary.

use std::{
    env,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::MetadataExt,
    path::Path,
    process::{self, Command, Stdio},
    thread,
};

/// If this variable is set, a missing requirement fails the test.
const REQUIRE_ALL: &str = "PROFFER_TEST_REQUIRE_ALL";

/// Names a file that gets one line for each skipped test.
const SKIP_LIST: &str = "PROFFER_TEST_SKIP_LIST";

const CGROUPS: &str = "/sys/fs/cgroup";

/// Ends the test as skipped, or fails it under `.ci/run`, unless the machine meets every [`Requirement`].
///
/// ```no_run
/// fn a_container_runs_as_another_user() {
///     requirements::require!(Root, Docker, Program("dockerd"));
/// }
/// ```
#[macro_export]
macro_rules! require {
    ($($requirement:ident $(($argument:expr))?),+ $(,)?) => {
        let requirements = [$($crate::Requirement::$requirement $(($argument))?),+];
        if $crate::must_skip(::std::any::type_name_of_val(&|| ()), &requirements) {
            return $crate::TestResult::skipped();
        }
    };
}

/// Something that not every machine has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requirement {
    /// The test runs as root.
    Root,
    /// A Docker engine answers.
    Docker,
    /// The test may create cgroups with the memory controller, in version 1 or 2.
    Cgroups,
    /// The test may create cgroups of version 2, which may be mounted beside version 1 and have no controllers.
    UnifiedCgroups,
    /// The kernel has the cpuset controller.
    Cpusets,
    /// The test may mount file systems. In a container, even root often may not.
    Mounts,
    /// The test may create network namespaces and link them.
    NetworkNamespaces,
    /// strace is installed, and the test may attach it to running processes.
    Strace,
    /// A program is installed: a name in `PATH` or `/usr/sbin`, or an absolute path.
    Program(&'static str),
}

impl Requirement {
    fn is_met(self) -> bool {
        let cgroups = Path::new(CGROUPS);
        match self {
            Self::Root => fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0),
            Self::Docker => succeeds("docker version"),
            Self::Cgroups => {
                can_create_in(&cgroups.join("memory")) || (has_controller("memory") && can_create_in(cgroups))
            }
            Self::UnifiedCgroups => [cgroups.to_owned(), cgroups.join("unified")]
                .iter()
                .any(|tree| tree.join("cgroup.controllers").exists() && can_create_in(tree)),
            Self::Cpusets => cgroups.join("cpuset/cpuset.cpus").exists() || has_controller("cpuset"),
            Self::Mounts => succeeds("unshare --mount mount -t tmpfs tmpfs /tmp"),
            Self::NetworkNamespaces => succeeds("unshare --net ip link add one type veth peer name other"),
            Self::Strace => Self::Root.is_met() && succeeds("strace -o /dev/null true"),
            Self::Program(name) => {
                let path = env::var_os("PATH").unwrap_or_default();
                env::split_paths(&path).chain(["/usr/sbin".into()]).any(|directory| directory.join(name).is_file())
            }
        }
    }

    fn describe(self) -> String {
        match self {
            Self::Root => "root".to_owned(),
            Self::Docker => "a Docker engine".to_owned(),
            Self::Cgroups => "permission to create cgroups".to_owned(),
            Self::UnifiedCgroups => "permission to create cgroups of version 2".to_owned(),
            Self::Cpusets => "the cpuset controller".to_owned(),
            Self::Mounts => "permission to mount file systems".to_owned(),
            Self::NetworkNamespaces => "permission to create network namespaces".to_owned(),
            Self::Strace => "strace, and permission to trace processes as root".to_owned(),
            Self::Program(name) => format!("the program {name}"),
        }
    }
}

fn succeeds(line: &str) -> bool {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).stdin(Stdio::null()).output().is_ok_and(|output| output.status.success())
}

fn can_create_in(tree: &Path) -> bool {
    let probe = tree.join(format!("proffer-test-{}-{:?}", process::id(), thread::current().id()));
    tree.join("cgroup.procs").exists() && fs::create_dir(&probe).is_ok() && fs::remove_dir(&probe).is_ok()
}

/// Whether version 2 of cgroups has this controller.
fn has_controller(name: &str) -> bool {
    let controllers = fs::read_to_string(Path::new(CGROUPS).join("cgroup.controllers")).unwrap_or_default();
    controllers.split_whitespace().any(|controller| controller == name)
}

/// Checks the requirements of a test for [`require!`], and reports a skip.
///
/// # Panics
/// If a requirement is missing under `.ci/run`.
#[doc(hidden)]
#[must_use]
pub fn must_skip(closure: &str, requirements: &[Requirement]) -> bool {
    let Some(missing) = requirements.iter().find(|requirement| !requirement.is_met()) else { return false };
    let message = format!("{} needs {}", closure.trim_end_matches("::{{closure}}"), missing.describe());
    assert!(env::var_os(REQUIRE_ALL).is_none(), "{message}, and {REQUIRE_ALL} forbids skipping it");
    // Unlike `eprintln!`, this is not hidden by `cargo test`.
    io::stderr().write_all(format!("skipped: {message}\n").as_bytes()).expect("report a skipped test");
    if let Some(list) = env::var_os(SKIP_LIST) {
        let list = File::options().create(true).append(true).open(list);
        list.and_then(|mut list| list.write_all(format!("{message}\n").as_bytes())).expect("list a skipped test");
    }
    true
}

/// What a test function returns.
#[doc(hidden)]
pub trait TestResult {
    /// The result of a skipped test.
    fn skipped() -> Self;
}

impl TestResult for () {
    fn skipped() -> Self {}
}

impl<E> TestResult for Result<(), E> {
    fn skipped() -> Self {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tells a second run of the test to act as a test with a missing requirement.
    const INNER: &str = "PROFFER_TEST_INNER";

    fn needs_a_missing_program() {
        require!(Program("sh"), Program("no-such-program"));
        panic!("the test continued");
    }

    #[test]
    fn a_missing_requirement_is_a_listed_skip_or_a_failure() {
        if env::var_os(INNER).is_some() {
            return needs_a_missing_program();
        }
        let list = env::temp_dir().join(format!("proffer-skipped-{}", process::id()));
        let mut inner = Command::new(env::current_exe().unwrap());
        inner.arg("a_missing_requirement").env(INNER, "1").env(SKIP_LIST, &list);
        let skipped = inner.env_remove(REQUIRE_ALL).output().unwrap();
        let failed = inner.env(REQUIRE_ALL, "1").output().unwrap();
        let listed = fs::read_to_string(&list).unwrap();
        fs::remove_file(list).unwrap();

        let message = "requirements::tests::needs_a_missing_program needs the program no-such-program";
        assert_eq!(listed, format!("{message}\n"));
        assert!(skipped.status.success() && String::from_utf8_lossy(&skipped.stderr).contains(message), "{skipped:?}");
        assert!(!failed.status.success() && String::from_utf8_lossy(&failed.stdout).contains(message), "{failed:?}");
    }
}
