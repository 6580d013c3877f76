//! What a test needs from its machine, such as root or a Docker engine.
//!
//! A test or one of its helpers names them with [`require!`](crate::require). If one is missing, the test ends at once
//! and is reported as skipped. Test runners count it as passed, so `tests/run.sh` corrects their count.

use std::{
    env,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::MetadataExt,
    path::Path,
    process::{self, Command, Stdio},
};

/// If this variable is set, a missing requirement fails the test.
const REQUIRE_ALL: &str = "PROFFER_TEST_REQUIRE_ALL";

/// If this variable is set, every test with a requirement is skipped, so that all machines run the same tests.
const BASIC: &str = "PROFFER_TEST_BASIC";

/// Names a file that gets one line for each skipped test.
const SKIP_LIST: &str = "PROFFER_TEST_SKIP_LIST";

const CGROUPS: &str = "/sys/fs/cgroup";

/// Skips the running test unless the machine meets every [`Requirement`].
///
/// ```no_run
/// fn start_engine() {
///     harness::require!(Root, Program("dockerd"));
/// }
/// ```
#[macro_export]
macro_rules! require {
    ($($requirement:ident $(($argument:expr))?),+ $(,)?) => {
        $crate::requirements::require(&[$($crate::requirements::Requirement::$requirement $(($argument))?),+])
    };
}

/// A skipped test unwinds with this description of what it needs.
pub(crate) struct Missing(pub(crate) String);

/// Something that not every machine has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requirement<'a> {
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
    Program(&'a str),
    /// A file or directory exists, such as a library.
    File(&'a str),
    /// `tests/run.sh --all` has created this file.
    Download(&'a Path),
}

impl Requirement<'_> {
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
            Self::File(path) => Path::new(path).exists(),
            Self::Download(path) => path.exists(),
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
            Self::File(path) => path.to_owned(),
            Self::Download(_) => "packages that `tests/run.sh --all` downloads".to_owned(),
        }
    }
}

fn succeeds(line: &str) -> bool {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).stdin(Stdio::null()).output().is_ok_and(|output| output.status.success())
}

fn can_create_in(tree: &Path) -> bool {
    let probe = tree.join(format!("proffer-test-{}", process::id()));
    tree.join("cgroup.procs").exists() && fs::create_dir(&probe).is_ok() && fs::remove_dir(&probe).is_ok()
}

/// Whether version 2 of cgroups has this controller.
fn has_controller(name: &str) -> bool {
    let controllers = fs::read_to_string(Path::new(CGROUPS).join("cgroup.controllers")).unwrap_or_default();
    controllers.split_whitespace().any(|controller| controller == name)
}

/// The function behind [`require!`](crate::require).
///
/// # Panics
/// If a requirement is missing outside a `#[harness::test]`.
pub fn require(requirements: &[Requirement<'_>]) {
    let is_basic = env::var_os(BASIC).is_some();
    let Some(missing) = requirements.iter().find(|requirement| is_basic || !requirement.is_met()) else { return };
    assert!(crate::test_directory().is_some(), "this needs {}", missing.describe());
    std::panic::resume_unwind(Box::new(Missing(missing.describe())));
}

/// Prints and lists a skipped test, or fails it if no test may be skipped.
pub(crate) fn report_skip(test: &str, missing: &str) {
    let message = format!("{test} needs {missing}");
    assert!(env::var_os(REQUIRE_ALL).is_none(), "{message}, and {REQUIRE_ALL} forbids skipping it");
    let written = match env::var_os(SKIP_LIST) {
        Some(list) => {
            let list = File::options().create(true).append(true).open(list);
            list.and_then(|mut list| list.write_all(format!("{message}\n").as_bytes()))
        }
        // Unlike `eprintln!`, this is not hidden by `cargo test`.
        None => io::stderr().write_all(format!("skipped: {message}\n").as_bytes()),
    };
    written.expect("report a skipped test");
}
