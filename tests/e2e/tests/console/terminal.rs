//! `proffer exec` and `proffer cp`, in processes and in containers.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::ManualCluster,
    external::image,
    process::Process,
    wait::{WAIT_TIMEOUT, until},
};
use nix::{
    fcntl::OFlag,
    pty::{PtyMaster, grantpt, posix_openpt, ptsname_r, unlockpt},
    sys::{
        signal::{Signal, kill},
        termios::tcgetattr,
    },
    unistd::{Pid, User},
};
use std::{
    fs::{self, File, Permissions},
    io::{Read, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, symlink},
    path::Path,
    process::{Output, Stdio},
    sync::Mutex,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{Child, Command},
    time::timeout,
};

/// A secured cluster with one task called `t`, which the user alice has started. It runs as `daemon`.
struct Scene {
    run: Process,
    agent: Process,
    _master: Process,
    alice: String,
    site: ManualCluster,
}

impl Scene {
    async fn start(flags: &str) -> Result<Self> {
        harness::require!(Root);
        let site = ManualCluster::new()?;
        let master = site.found("").await?;
        let agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
        let alice = site.run("user add alice --may framework:* --unix-user daemon --quiet").await?;
        let line = format!("run --name t --mem 64 --env COLOUR=green {flags} -- sleep 1000");
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let mut environment = site.environment();
        environment.push(("PROFFER_TOKEN".to_owned(), alice.clone()));
        let run = Process::start_with("run", site.home(), site.binary(), &arguments, &environment)?;
        site.eventually("tasks", |tasks| tasks.contains("RUNNING")).await.with_context(|| run.printed())?;
        Ok(Self { run, agent, _master: master, alice, site })
    }

    /// A command of alice.
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.site.binary());
        command.args(arguments).envs(self.site.environment()).env("PROFFER_TOKEN", &self.alice);
        command.current_dir(self.site.home()).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    async fn exec(&self, command: &[&str], input: &[u8]) -> Result<Output> {
        let mut client = self.command(&["exec", "t", "--"]).args(command).spawn()?;
        let mut pipe = client.stdin.take().context("standard input")?;
        let writing = async move { pipe.write_all(input).await };
        Ok(timeout(WAIT_TIMEOUT, async { tokio::join!(writing, client.wait_with_output()).1 }).await??)
    }

    /// The output of a script that succeeds in the task.
    async fn says(&self, script: &str) -> Result<String> {
        let ran = self.site.run_as(&self.alice, &format!("exec t -- {script}")).await?;
        ensure!(ran.code == Some(0), "{script}: {ran:?}");
        Ok(ran.output)
    }

    async fn copy(&self, sides: &str) -> Result<()> {
        let ran = self.site.run_as(&self.alice, &format!("cp {sides}")).await?;
        ensure!(ran.code == Some(0) && ran.errors.is_empty(), "cp {sides}: {ran:?}");
        Ok(())
    }

    /// Starts a command that ignores polite signals and leaves an orphan. Its processes are known by the returned text.
    async fn linger(&self) -> Result<(Child, String)> {
        let client = self.command(&["exec", "t", "--", "sh"]).spawn();
        let mut client = client?;
        let mark = format!("9{:09}", client.id().context("the client's pid")?);
        let script = format!("trap '' HUP TERM; (sleep {mark} &); echo ready; exec env -i sleep {mark}\n");
        client.stdin.as_mut().context("standard input")?.write_all(script.as_bytes()).await?;
        let mut output = BufReader::new(client.stdout.as_mut().context("standard output")?);
        timeout(WAIT_TIMEOUT, output.read_line(&mut String::new())).await??;
        sleepers(&mark, 2).await?;
        Ok((client, mark))
    }
}

/// Waits until exactly so many processes of the machine sleep for this time.
async fn sleepers(mark: &str, count: usize) -> Result<()> {
    let line = format!("sleep\0{mark}\0");
    let is_one =
        |process: &fs::DirEntry| fs::read(process.path().join("cmdline")).is_ok_and(|is| is == line.as_bytes());
    let found = async || (fs::read_dir("/proc").ok()?.flatten().filter(is_one).count() == count).then_some(());
    until(&format!("{count} processes are left"), found).await
}

/// Bytes of all values, several times as many as may be on their way.
fn noise() -> Vec<u8> {
    (0..3_000_000_u32).map(|number| (number.wrapping_mul(2_654_435_761) >> 13) as u8).collect()
}

async fn streams_and_exit_codes_are_passed_on(scene: &Scene) -> Result<()> {
    let ended = scene.exec(&["sh", "-c", "cat; echo trouble >&2; exit 7"], &noise()).await?;
    assert_eq!((ended.status.code(), &*String::from_utf8_lossy(&ended.stderr)), (Some(7), "trouble\n"));
    assert!(ended.stdout == noise(), "{} bytes came back", ended.stdout.len());
    let failures: [(&[&str], _); 3] = [(&["no-such"], 127), (&["/dev/null"], 126), (&["sh", "-c", "kill -9 $$"], 137)];
    for (command, code) in failures {
        let ended = scene.exec(command, &[]).await?;
        assert_eq!((ended.status.code(), ended.stdout.len()), (Some(code), 0), "{command:?}: {ended:?}");
    }
    let user = User::from_name("daemon")?.context("the user daemon")?.uid;
    assert_eq!(scene.says("echo $(id -u) $COLOUR").await?, format!("{user} green"));
    Ok(())
}

/// The outer end of a terminal, and all that was shown on it.
struct Screen(PtyMaster, Mutex<Vec<u8>>);

impl Screen {
    async fn enter(&self, keys: &str, answer: &str) -> Result<()> {
        (&self.0).write_all(keys.as_bytes())?;
        let text = || {
            let mut shown = self.1.lock().unwrap();
            // It ends with an error when nothing more is there yet.
            let _ = (&self.0).read_to_end(&mut shown);
            String::from_utf8_lossy(&shown).into_owned()
        };
        until(answer, async || text().contains(answer).then_some(())).await.with_context(text)
    }
}

async fn a_terminal_has_keys_and_a_size_and_is_restored(scene: &Scene, stty: &str) -> Result<()> {
    let outer = posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC | OFlag::O_NONBLOCK)?;
    grantpt(&outer).and(unlockpt(&outer))?;
    let path = ptsname_r(&outer)?;
    let inner = File::options().read(true).write(true).custom_flags(OFlag::O_NOCTTY.bits()).open(&path)?;
    let screen = Screen(outer, Mutex::default());
    let before = tcgetattr(&inner)?;
    let resize = |rows| Command::new("stty").args(["-F", &path, "rows", rows, "cols", "91"]).status();
    let size_is =
        |rows| format!("until [ \"$({stty} size)\" = '{rows} 91' ]; do :; done; echo $(({rows} + 100))rows\n");
    let open = || -> Result<(Child, Pid)> {
        let client = scene.command(&["exec", "t"]).stdin(inner.try_clone()?).stdout(inner.try_clone()?).spawn()?;
        let pid = Pid::from_raw(client.id().context("the client's pid")?.cast_signed());
        Ok((client, pid))
    };
    let is_raw = async || (tcgetattr(&inner).ok()? != before).then_some(());
    resize("33").await?;
    let (mut client, pid) = open()?;
    until("the terminal is raw", is_raw).await?;
    screen.enter(&size_is(33), "133rows").await?;
    resize("44").await?;
    // This terminal does not control the client, so the kernel does not send it.
    kill(pid, Signal::SIGWINCH)?;
    screen.enter(&size_is(44), "144rows").await?;
    screen.enter("sh -c 'echo $((6 * 7))asleep; exec sleep 1000'\n", "42asleep").await?;
    screen.enter("\x03", "^C").await?;
    screen.enter("exit $?\n", "exit").await?;
    assert_eq!(timeout(WAIT_TIMEOUT, client.wait()).await??.code(), Some(130));
    assert!(tcgetattr(&inner)? == before);

    let (mut client, pid) = open()?;
    until("the terminal is raw again", is_raw).await?;
    kill(pid, Signal::SIGTERM)?;
    assert_eq!(timeout(WAIT_TIMEOUT, client.wait()).await??.code(), Some(143));
    assert!(tcgetattr(&inner)? == before);
    Ok(())
}

async fn a_killed_client_leaves_nothing(scene: &Scene) -> Result<()> {
    let (mut client, mark) = scene.linger().await?;
    // Input that nobody takes must not hide the client's end.
    client.stdin.as_mut().context("standard input")?.write_all(&noise()[..1 << 20]).await?;
    client.kill().await?;
    sleepers(&mark, 0).await
}

/// `place` is a directory of the task that its user may write.
async fn files_make_a_round_trip(scene: &Scene, place: &str) -> Result<()> {
    let at = |path: &str| scene.site.home().join(path);
    fs::create_dir_all(at("sent/inner"))?;
    fs::write(at("sent/inner/large"), noise())?;
    fs::set_permissions(at("sent/inner/large"), Permissions::from_mode(0o710))?;
    symlink("/etc/passwd", at("sent/link"))?;
    scene.copy(&format!("sent t:{place}/renamed")).await?;
    let listed = scene.says(&format!("ls -ln {place}/renamed/inner/large; id -u")).await?;
    let words: Vec<&str> = listed.split_whitespace().collect();
    assert_eq!((words[0], words[2], words[4]), ("-rwx--x---", words[words.len() - 1], "3000000"));

    scene.copy(&format!("t:{place}/renamed .")).await?;
    assert!(fs::read(at("renamed/inner/large"))? == noise());
    assert_eq!(fs::metadata(at("renamed/inner/large"))?.mode() & 0o7777, 0o710);
    assert_eq!(fs::read_link(at("renamed/link"))?, Path::new("/etc/passwd"));
    let mut upload = scene.command(&["cp", "-", &format!("t:{place}/piped")]);
    assert!(upload.stdin(fs::File::open(at("sent/inner/large"))?).status().await?.success());
    let download = scene.command(&["cp", &format!("t:{place}/piped"), "-"]).output().await?;
    assert!(download.status.success() && download.stdout == noise());
    let missing = scene.site.refusal(&scene.alice, "cp t:no-such missing").await?;
    assert!(missing.contains("in the task: cannot read no-such") && !at("missing").exists(), "{missing}");
    let forbidden = scene.site.refusal(&scene.alice, "cp sent/inner/large t:/").await?;
    assert!(forbidden.contains("in the task: cannot write /large: Permission denied"), "{forbidden}");
    Ok(())
}

async fn others_are_refused_and_all_is_audited(scene: &Scene) -> Result<()> {
    let site = &scene.site;
    let viewer = site.run("user add viewer --may view --quiet").await?;
    let own = scene.says("echo $PROFFER_TASK_TOKEN").await?;
    for (token, line) in [(&viewer, "exec t -- true"), (&viewer, "cp t:stdout stolen"), (&own, "exec t -- true")] {
        let refusal = site.refusal(token, line).await?;
        assert!(refusal.contains("lacks the permission operate"), "{line}: {refusal}");
    }
    let operator = site.run("user add operator --may operate --quiet").await?;
    assert_eq!(site.run_as(&operator, "exec t -- id -un # secret-argument").await?.output, "daemon");
    let audit = site.eventually("audit --by operator --json", |audit| audit.contains("run command in task")).await?;
    assert!(audit.contains(": sh\"") && !audit.contains("secret-argument"), "{audit}");
    Ok(())
}

#[harness::test]
async fn a_process_task_is_entered_by_its_owner() -> Result<()> {
    let scene = Scene::start("").await?;
    streams_and_exit_codes_are_passed_on(&scene).await?;
    let sandbox = scene.says("pwd").await?;
    let task = *e2e::process::descendants::of_task(Path::new(&sandbox)).first().context("a process in that sandbox")?;
    let facts =
        |pid: &str| format!("cd /proc/{pid}; cat cgroup limits; grep -E '^(Uid|Gid|Groups|Cap|NoNew|Umask)' status");
    let own = scene.says(&facts("$$")).await?;
    assert_eq!(own, scene.says(&facts(&task.to_string())).await?);
    assert!(own.contains("/proffer/launcher-"), "{own}");
    assert_eq!(scene.says("ls /proc/$$/fd; true").await?, "0\n1\n2");
    a_terminal_has_keys_and_a_size_and_is_restored(&scene, "stty").await?;
    a_killed_client_leaves_nothing(&scene).await?;
    files_make_a_round_trip(&scene, ".").await?;
    others_are_refused_and_all_is_audited(&scene).await?;

    let (mut client, mark) = scene.linger().await?;
    scene.site.run("user change alice --unix-user nobody").await?;
    assert_eq!(
        timeout(WAIT_TIMEOUT, client.wait()).await??.code(),
        Some(1),
        "a user who loses something loses sessions"
    );
    sleepers(&mark, 0).await?;
    // The framework comes back with the new user, so only the agent knows that the task has another.
    let refusal = async || scene.site.refusal(&scene.alice, "exec t -- true").await.unwrap();
    until("the agent refuses", async || refusal().await.contains("does not run as the Unix user nobody").then_some(()))
        .await
}

#[harness::test]
async fn a_session_ends_with_its_agent_and_with_its_task() -> Result<()> {
    let mut scene = Scene::start("--kill-grace 1h").await?;
    let (mut client, mark) = scene.linger().await?;
    scene.agent.signal(Signal::SIGKILL)?;
    assert_eq!(timeout(WAIT_TIMEOUT, client.wait()).await??.code(), Some(1));
    sleepers(&mark, 0).await?;

    scene.agent.ended().await?;
    scene.agent = scene.site.agent("agent", "")?;
    scene.site.eventually("exec t -- echo back", |said| said == "back").await?;
    let (mut client, mark) = scene.linger().await?;
    scene.site.run("kill t").await?;
    assert_eq!(timeout(WAIT_TIMEOUT, client.wait()).await??.code(), Some(137));
    sleepers(&mark, 0).await?;
    scene.run.ended().await?;
    let refusal = scene.site.refusal("", "exec t -- true").await?;
    assert!(refusal.contains("is not running"), "{refusal}");
    Ok(())
}

#[harness::test]
async fn a_container_without_tar_is_entered_as_its_user() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let scene = Scene::start(&format!("--docker {}", image::BUSYBOX)).await?;
    streams_and_exit_codes_are_passed_on(&scene).await?;
    a_terminal_has_keys_and_a_size_and_is_restored(&scene, "busybox stty").await?;
    a_killed_client_leaves_nothing(&scene).await?;
    files_make_a_round_trip(&scene, "/tmp").await?;

    scene.site.run("user change alice --unix-user nobody").await?;
    let refusal = scene.site.refusal(&scene.alice, "exec t -- true").await?;
    assert!(refusal.contains("lacks the permission run-as:daemon"), "{refusal}");
    Ok(())
}
