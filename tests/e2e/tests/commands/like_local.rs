//! `proffer run` and `proffer map` give the result of a local command, or say why not.

use e2e::{binary::program, cluster::up::LocalCluster, docker::PoolPlan, require_pool};
use nix::sys::signal::{Signal, kill};
use std::{
    fs,
    io::{BufRead, BufReader, Read},
    path::Path,
};

/// Runs a script that must succeed, with `proffer` as a command. Returns its output and its messages.
fn shell(cluster: &LocalCluster, directory: &Path, script: &str) -> (String, String) {
    let script = format!("proffer() {{ '{}' \"$@\"; }}\n{script}", program().display());
    let mut command = cluster.command(Path::new("sh"));
    let assert = command.current_dir(directory).args(["-ec", &script]).assert().success();
    let output = assert.get_output();
    (String::from_utf8_lossy(&output.stdout).into_owned(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[harness::test]
fn input_arrives_with_the_flag_and_stays_unread_without_it() {
    let cluster = LocalCluster::up(1);
    let directory = tempfile::tempdir().unwrap();
    for (line, expected) in [
        ("seq 5 | proffer run -i -- wc -l", "5\n"),
        ("seq 5 | proffer run -i -- sh -c 'cat; cat /dev/stdin' | wc -l", "5\n"),
        ("proffer run -i -- wc -c </dev/null", "0\n"),
        ("printf 'echo a\\0b' | proffer run -i --shell -- 'tr \"\\\\0\" -'", "echo a-b"),
        ("head -c 100000000 /dev/zero | proffer run -i -- wc -c", "100000000\n"),
        ("yes | proffer run -i -- head -n 2", "y\ny\n"),
        ("yes | proffer run -i -- sh -c 'exit 7' || echo $?", "7\n"),
    ] {
        assert_eq!(shell(&cluster, directory.path(), line), (expected.to_owned(), String::new()), "{line}");
    }
    let script = "seq 3 | while read -r number; do proffer run -- echo $number; done";
    let (output, messages) = shell(&cluster, directory.path(), script);
    assert_eq!(output, "1\n2\n3\n");
    assert!(messages.contains("add -i to pass it on"), "{messages}");
    cluster.down();
}

#[harness::test]
fn a_broken_session_is_not_the_end_of_the_input() {
    let cluster = LocalCluster::up(1);
    let directory = tempfile::tempdir().unwrap();
    let pipe = directory.path().join("input");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let input = fs::File::options().read(true).write(true).open(&pipe).unwrap();
    std::io::Write::write_all(&mut &input, b"first\n").unwrap();
    let mut run = cluster.start_with_input(&["run", "-i", "--shell", "--", "cat && echo complete"], input);
    let mut output = BufReader::new(run.stdout.take().unwrap());
    output.read_line(&mut String::new()).unwrap();

    kill(cluster.process("master"), Signal::SIGKILL).unwrap();

    let ended = run.wait_with_output().unwrap();
    let messages = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(1), "{messages}");
    assert!(messages.contains("cannot get the rest of the standard input"), "{messages}");
    let mut rest = String::new();
    output.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "");
    cluster.down();
}

#[harness::test]
fn files_are_written_here_or_the_user_is_told_where() {
    let cluster = LocalCluster::up(1);
    let directory = tempfile::tempdir().unwrap();
    // An output of this size does not come with the task's last update.
    for line in [
        "proffer run -- sh -c 'echo a >out'",
        "proffer map -- sh -c 'echo $0 >out' ::: a b",
        "proffer map -- sh -c 'seq 10000; echo $0 >out' ::: a",
    ] {
        let (_, messages) = shell(&cluster, directory.path(), line);
        let fetch = messages.split('`').find(|part| part.starts_with("proffer files --cat")).expect(&messages);
        assert_eq!(shell(&cluster, directory.path(), &fetch.replace("FILE", "out")).0, "a\n");
        assert_eq!(messages.matches("--here").count(), 1, "{messages}");
    }

    let script = "proffer run --here -- sh -c 'echo 1 >a'; proffer map --here -- cp {} copy-{} ::: a; cat copy-a";
    assert_eq!(shell(&cluster, directory.path(), script), ("1\n".to_owned(), String::new()));

    let (output, messages) = shell(&cluster, directory.path(), "proffer map -- echo ::: word a copy-a");
    assert_eq!(output, format!("word\n{0}/a\n{0}/copy-a\n", directory.path().display()));
    assert_eq!(messages.matches("--literal").count(), 1, "{messages}");
    let literal = shell(&cluster, directory.path(), "proffer map --literal -- echo ::: word a");
    assert_eq!(literal, ("word\na\n".to_owned(), String::new()));
    cluster.down();
}

#[harness::test]
fn the_habits_of_other_tools_work() {
    let cluster = LocalCluster::up(2);
    let directory = tempfile::tempdir().unwrap();
    for (line, expected) in [
        ("proffer run --mem 0.5G -- printenv PROFFER_MEM", "512\n"),
        ("proffer run --agent 127.0.0.1 -- printenv PROFFER_HOSTNAME", "127.0.0.1\n"),
        ("proffer run --agent 127.0.0.2 -- printenv PROFFER_HOSTNAME", "127.0.0.2\n"),
        ("seq 9 | proffer map -j 1 --retries 0 --here -- sh -c 'mkdir lock && sleep 0.1 && rmdir lock'", ""),
        ("printf 'a\\n\\377\\n' | proffer map -- echo 2>&1 | grep -c 'line 2 of the standard input'", "1\n"),
        ("proffer job submit --json -- true", "{\"id\":1}\n"),
        ("proffer app add /web cmd='sleep 1000' cpus=0.1 >/dev/null; proffer app ls | grep -c /web", "1\n"),
        ("proffer ls | grep -c RUNNING", "1\n"),
        ("proffer exec -it /web -- tty | cut -c 1-9", "/dev/pts/\n"),
        ("PROFFER_COMPLETE=fish proffer -- proffer app show /w", "/web\n"),
        ("PROFFER_COMPLETE=fish proffer -- proffer logs /", "/web\n"),
        ("PROFFER_COMPLETE=fish proffer -- proffer agent drain 127", "127.0.0.1\n127.0.0.2\n"),
    ] {
        assert_eq!(shell(&cluster, directory.path(), line).0, expected, "{line}");
    }
    cluster.down();
}

#[harness::test]
async fn containers_get_the_input_and_the_directory_or_the_command_fails() -> anyhow::Result<()> {
    require_pool!();
    let pool = PoolPlan { agents: 1, ..PoolPlan::default() }.start().await?;
    let client = &pool.docker;
    client.prints("echo word | proffer run -i --docker $IMAGE -- cat", "word").await?;
    client.prints("echo text >file; proffer run --here --docker $IMAGE -- cat file", "text").await?;
    let commit = r#"docker commit --change 'ENTRYPOINT ["echo"]' "$(docker create $IMAGE true)" tool"#;
    pool.engine(0).run(commit).await?;
    client.fails("echo word | proffer run -i --docker tool -- cat", 1, "did not get the standard input").await.map(drop)
}
