//! The Go sample is built as the manual says, with Debian's packages only, and runs on a secured cluster.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};
use tokio::process::Command;

const MANUAL: &str = include_str!("../../../../docs/reference/frameworks/protocol.md");

/// The block of shell commands in the manual that contains this text.
fn commands_with(text: &str) -> Result<&'static str> {
    let mut blocks = MANUAL.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.find(|block| block.contains(text)).with_context(|| format!("the manual has no commands with {text}"))
}

/// Builds the sample. Each test names a directory that stays the same, because the keys of Go's cache contain paths.
pub(crate) async fn build(proffer: &Path, directory: &str) -> Result<PathBuf> {
    e2e::require!(Program("/usr/bin/go"), Program("/usr/bin/protoc-gen-go"), Program("/usr/bin/protoc-gen-go-grpc"));
    let home = Path::new(env!("CARGO_TARGET_TMPDIR")).join(directory);
    let project = home.join("src/proffer");
    let programs = home.join("src/bin");
    if home.join("src").exists() {
        fs::remove_dir_all(home.join("src"))?;
    }
    [&project, &programs].into_iter().try_for_each(fs::create_dir_all)?;
    std::os::unix::fs::symlink(proffer, programs.join("proffer"))?;
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../frameworks/samples/go"))? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "go") {
            fs::copy(entry.path(), project.join(entry.file_name()))?;
        }
    }
    let script = format!("gofmt -d *.go\n{}{}", commands_with("--go_out")?, commands_with("GO111MODULE")?);
    let mut shell = Command::new("/bin/sh");
    shell.args(["-ec", &script]).current_dir(&project).env_clear().kill_on_drop(true);
    shell.env("PATH", format!("{}:/usr/bin:/bin", programs.display())).env("GOCACHE", e2e::external::cache("go")?);
    let output = shell.output().await?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success() && !printed.contains("@@"), "{script}\n{printed}");
    Ok(project.join("go-sample"))
}

/// The sample, and the secured cluster on which it runs.
struct Sample<'a> {
    program: PathBuf,
    site: &'a ManualCluster,
}

impl Sample<'_> {
    fn start(&self, name: &str, token: &str, master: &str, tasks: u32, line: &str) -> Result<Process> {
        let arguments = ["-master", master, "-ca", "ca.pem", "-cpus", "1", "-tasks", &tasks.to_string(), line];
        let token = [("PROFFER_TOKEN".to_owned(), token.to_owned())];
        Process::start_with(name, self.site.home(), &self.program, &arguments.map(str::to_owned), &token)
    }

    /// What the sample prints when it fails with one task.
    async fn failure(&self, name: &str, token: &str) -> Result<String> {
        let mut sample = self.start(name, token, &self.site.masters, 1, "exit 3")?;
        ensure!(sample.ended().await?.code() == Some(1), "{}", sample.printed());
        Ok(sample.printed())
    }
}

#[harness::test]
async fn the_go_sample_starts_at_a_standby_and_survives_a_failover() -> Result<()> {
    let site = ManualCluster::new()?;
    let sample = Sample { program: build(site.binary(), "go").await?, site: &site };
    let ensemble = Ensemble::start(1).await?;
    // With a short session, a stall could make a standby the leader before the sample has asked it.
    let zk = format!("--zk {}", ensemble.address("/proffer"));
    let mut leader = site.found(&zk).await?;
    let given = address()?;
    let other = address()?;
    let joining = site.run("token create master --quiet").await?;
    let standby =
        |name, address| site.start(name, &format!("master --secure --listen {address} --join {joining} {zk}"));
    let mut first_standby = standby("given", &given)?;
    let _other_standby = standby("other", &other)?;
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    site.eventually("status --json", |status| status.contains(&given) && status.contains(&other)).await?;
    fs::write(site.home().join("ca.pem"), site.run("ca show").await?)?;
    let token = site.run("user add gopher --may framework:* --quiet").await?;

    let refusal = sample.failure("viewer", &site.run("user add viewer --may view --quiet").await?).await?;
    assert!(refusal.contains("PermissionDenied") && refusal.contains("framework:"), "{refusal}");
    let failure = sample.failure("failing", &token).await?;
    assert!(failure.contains("task-1: TASK_FAILED") && failure.contains("1 of 1 tasks failed"), "{failure}");

    // Inside a task, it needs neither an address nor a file with the CA.
    let copy = site.home().join("go-sample");
    fs::copy(&sample.program, &copy)?;
    let nested = site.run(&format!("run --mem 128 --env PROFFER_TOKEN={token} -- {} true", copy.display())).await?;
    assert!(nested.contains("task-1: TASK_FINISHED"), "{nested}");

    // The tasks run as nobody. Four fit at a time.
    fs::set_permissions(site.home(), PermissionsExt::from_mode(0o777))?;
    let home = site.home().display();
    let line = format!("echo $PROFFER_TASK_ID >> {home}/started; until [ -e {home}/go ]; do sleep 0.05; done");
    let mut scheduler = sample.start("sample", &token, &given, 6, &line)?;
    let started = || fs::read_to_string(site.home().join("started")).unwrap_or_default().lines().count();
    until("four tasks run", || async { (started() == 4).then_some(()) }).await.with_context(|| scheduler.printed())?;
    let redirect = format!("{given}: this master does not lead; ask {0}\nsubscribed at {0}", site.masters);
    assert!(scheduler.printed().contains(&redirect), "{}", scheduler.printed());

    // Only a master that nobody has named to the sample is left.
    for master in [&mut first_standby, &mut leader] {
        master.signal(Signal::SIGKILL)?;
        master.ended().await?;
    }
    fs::write(site.home().join("go"), "")?;
    says(&scheduler, &format!("subscribed at {other}")).await?;
    assert!(scheduler.ended().await?.success(), "{}", scheduler.printed());
    assert_eq!((started(), scheduler.printed().matches("TASK_FINISHED").count()), (6, 6), "{}", scheduler.printed());
    assert!(!site.run("frameworks").await?.contains("go-sample"), "the framework is removed");
    Ok(())
}
