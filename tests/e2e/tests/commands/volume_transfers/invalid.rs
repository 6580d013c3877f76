//! Refused and interrupted transfers change nothing.

use super::{ended, fails, run, start};
use anyhow::{Context, Result};
use e2e::{
    cluster::{Cluster, Plan, running::Running},
    wait::{eventually, until_true},
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::fs;
use tokio::io::AsyncWriteExt;

/// A cluster with the volumes `v` of 4 MiB and `large`, which have the files of `old.tar`.
async fn with_volumes(disk_mib: Option<u32>) -> Result<Cluster> {
    let cluster = Plan { disk_mib, ..Plan::agents(1, "cpus:1;mem:256;disk:9000") }.start().await?;
    let agent = cluster.list_agents().await?.remove(0).id;
    let script = format!(
        "$P agent reserve {agent} r --role db --volume v:4 --volume large:8000
        echo old >old; echo new >new; tar -cf old.tar old; tar -cf new.tar new
        $P volume import v old.tar
        $P volume export v | $P volume import large"
    );
    run(&cluster, &script).await?;
    Ok(cluster)
}

fn directories(cluster: &Cluster) -> usize {
    fs::read_dir(cluster.agent_directory(0).join("volume-files")).map_or(0, Iterator::count)
}

async fn has_only(cluster: &Cluster, volume: &str, content: &str) -> Result<()> {
    until_true("only the volumes' own files are left", || directories(cluster) == 2).await;
    assert_eq!(run(cluster, &format!("$P volume export {volume} | tar -xiO")).await?, content);
    Ok(())
}

#[harness::test]
async fn only_a_whole_archive_that_fits_replaces_files_and_only_on_request() -> Result<()> {
    let cluster = with_volumes(None).await?;
    run(&cluster, "truncate -s 3M a b; tar -czf big.tgz a b").await?;
    let refusals = [
        ("$P volume import v new.tar", "add --replace"),
        ("$P volume import v --replace big.tgz", "volume v: the archive does not fit: its files need at least 6 MiB"),
        ("cat big.tgz | $P volume import v --replace", "cannot unpack b: the archive does not fit"),
        ("head -c 1024 new.tar | $P volume import v --replace", "truncated"),
        ("(gzip <new.tar | head -c -8; printf 12345678) | $P volume import v --replace", "checksum"),
        (": | $P volume import v --replace", "it is empty"),
        ("tar -c missing | $P volume import v --replace", "the archive has no files"),
        ("$P volume export v /dev/full", "No space left"),
        ("$P volume import large --replace <big.tgz; $P volume export large | head -c 1", "Broken pipe"),
    ];
    for (script, cause) in refusals {
        fails(&cluster, script, cause).await?;
    }
    has_only(&cluster, "v", "old").await?;
    let on_terminal = "TERM=xterm script -qec '$P volume import v --replace new.tar && $P volume export v v.tar' log";
    let shown = run(&cluster, on_terminal).await?;
    assert!(shown.contains("importing") && shown.contains("exporting"), "{shown}");
    has_only(&cluster, "v", "new").await?;
    let audited = "$P audit >audit; grep 'import volume.*v on .*replacing' audit; grep 'export volume' audit";
    eventually(|| run(&cluster, audited)).await.map(drop)
}

#[harness::test]
async fn an_import_does_not_fill_the_agents_disk() -> Result<()> {
    e2e::require!(Mounts);
    let cluster = with_volumes(Some(64)).await?;
    run(&cluster, "truncate -s 100M a; tar -cSf big.tar a").await?;
    for script in ["$P volume import large --replace big.tar", "cat big.tar | $P volume import large --replace"] {
        fails(&cluster, script, "the agent's disk has").await?;
    }
    has_only(&cluster, "large", "old").await
}

/// Whether a process has more than a MiB in an open file.
fn has_written(pid: Pid) -> bool {
    let mut open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    open.any(|one| {
        fs::read_link(one.path()).is_ok_and(|path| path.parent().is_some_and(|parent| parent.ends_with("out")))
            && fs::metadata(one.path()).is_ok_and(|found| found.len() > 1 << 20)
    })
}

#[harness::test]
async fn interrupted_transfers_fail_and_leave_everything_as_it_was() -> Result<()> {
    let mut cluster = with_volumes(None).await?;
    fs::File::create(cluster.agent_directory(0).join("volumes/large/files/long"))?.set_len(4 << 30)?;
    run(&cluster, "mkdir out; echo earlier >out/v.tar").await?;
    for fault in ["SIGINT", "SIGKILL", "master", "agent"] {
        // Its input stays open, so it waits after the archive's last byte.
        let mut import = start(&cluster, "exec env --default-signal=INT $P volume import v --replace")?;
        let mut input = import.stdin.take().context("no input")?;
        input.write_all(&fs::read(cluster.home().join("new.tar"))?).await?;
        until_true("the import has begun", || directories(&cluster) == 3).await;
        if fault == "SIGINT" {
            fails(&cluster, "$P volume export v", "another export or import").await?;
        }
        let export = start(&cluster, "exec env --default-signal=INT $P volume export large out/v.tar")?;
        let pids = [&import, &export].map(|child| Pid::from_raw(child.id().unwrap().cast_signed()));
        until_true("the export has begun", || has_written(pids[1])).await;
        match fault {
            "master" => cluster.restart_master().await?,
            "agent" => cluster.restart_agent(0).await?,
            signal => pids.into_iter().try_for_each(|pid| kill(pid, signal.parse::<Signal>()?))?,
        }
        for child in [import, export] {
            assert!(!ended(child).await?.status.success(), "{fault}");
        }
        cluster.connected().await?;
        eventually(|| has_only(&cluster, "v", "old")).await?;
        assert_eq!(run(&cluster, "ls -A out; cat out/v.tar").await?, "v.tar\nearlier", "{fault}");
    }
    Ok(())
}
