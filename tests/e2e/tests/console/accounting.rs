//! The accounting database has every element once, although the leader is killed and the database fails.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{
        auth::own_user,
        manual::{ManualCluster, address},
    },
    external::{postgres::Postgres, zookeeper::Ensemble},
    process::Process,
    wait::{WAIT_TIMEOUT, until},
};
use nix::{sys::signal::Signal, unistd::Uid};
use std::fs;
use tokio::{process::Command, time::timeout};

/// The number of records of the array, and of different elements in them.
const COUNTS: &str = "SELECT count(*) || ' ' || count(DISTINCT element) FROM job_records WHERE job > 1";

/// A secured cluster with one agent, and instances of the batch framework that are started one by one.
struct Site {
    cluster: ManualCluster,
    /// The address of the instance that was started last.
    batch: String,
    _roles: [Process; 2],
}

impl Site {
    async fn start() -> Result<Self> {
        harness::require!(Program("curl"), Program("python3"));
        let cluster = ManualCluster::new()?;
        let master = cluster.found("").await?;
        let token = cluster.run("token create agent --quiet").await?;
        let agent = cluster.agent("n1", &format!("--join {token} --hostname n1 --docker-socket no-engine"))?;
        let user = if Uid::effective().is_root() { "daemon".to_owned() } else { own_user()? };
        cluster.run(&format!("user change admin --unix-user {user}")).await?;
        cluster.run("slurm link bin").await?;
        Ok(Self { cluster, batch: String::new(), _roles: [master, agent] })
    }

    async fn batch(&mut self, name: &str, flags: &str) -> Result<Process> {
        let token = self.cluster.run("token create service --quiet").await?;
        self.batch = address()?;
        let process = self.cluster.start(name, &format!("batch --join {token} --listen {} {flags}", self.batch))?;
        self.prints("squeue > /dev/null && echo up", "up").await.with_context(|| process.printed())?;
        Ok(process)
    }

    async fn shell(&self, line: &str) -> Result<String> {
        let home = self.cluster.home();
        let mut command = Command::new("bash");
        let token = fs::read_to_string(home.join("master/security/administrator.token"))?;
        command.args(["-c", line]).envs(self.cluster.environment()).env("PROFFER_TOKEN", token.trim());
        command.env("PROFFER_BATCH", &self.batch).env("PATH", format!("{}/bin:/usr/bin:/bin", home.display()));
        let ended = timeout(WAIT_TIMEOUT, command.current_dir(home).kill_on_drop(true).output()).await??;
        ensure!(ended.status.success(), "{line}: {ended:?}");
        Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned())
    }

    /// Waits until the output of a line ends with a text.
    async fn prints(&self, line: &str, end: &str) -> Result<()> {
        let printed = until(line, async || self.shell(line).await.ok().filter(|output| output.ends_with(end))).await;
        ensure!(printed.is_ok(), "{line} does not print {end:?}: {:?}", self.shell(line).await);
        Ok(())
    }

    /// Runs a job with a step. Then starts an array of 40 elements, whose second half waits for the file `go`.
    async fn submit(&self) -> Result<()> {
        self.shell(r#"sbatch -o /dev/null --mem 64 -A physics -J "<b>'; DROP" --wrap 'srun -J inner true; until [ -e seen ]; do sleep 0.1; done'"#)
            .await?;
        // The end of a job only waits a moment for the report of its steps.
        self.prints("sacct -nP -j 1.0 -o jobname,state", "inner|COMPLETED").await?;
        self.prints("touch seen; sacct -nPX -j 1 -o state", "COMPLETED").await?;
        let script = "[ $SLURM_ARRAY_TASK_ID -le 20 ] || until [ -e go ]; do sleep 0.1; done";
        self.shell(&format!("sbatch -o /dev/null --mem 64 -A biology --array 1-40 --wrap '{script}'")).await.map(drop)
    }

    /// Gives an instance the records of the backup, but none of its jobs.
    async fn restore_records(&self, instance: &str) -> Result<()> {
        for _ in 0..2 {
            self.cluster.run("backup restore saved --batch-dir restored").await?;
        }
        self.shell(&format!("mkdir {instance} && mv restored/history {instance}")).await.map(drop)
    }

    /// Checks what such an instance shows.
    async fn check_backup(&mut self, flags: &str) -> Result<()> {
        self.restore_records("third").await?;
        let _third = self.batch("third", flags).await?;
        assert_eq!(self.shell("squeue -h -t all").await?, "");
        let elements: Vec<String> = (1..=40).map(|index| format!("2_{index}|COMPLETED")).collect();
        self.prints("sacct -nPXD -S now-1hours -A biology -o jobid,state", &elements.join("\n")).await?;
        assert_eq!(self.shell("sacct -nP -j 1 -o jobid,jobname").await?, "1|<b>'; DROP\n1.batch|batch\n1.0|inner");
        assert_eq!(self.shell("sacct -nPX -j 2_7,12 -o jobid,jobidraw").await?, "2_7|9\n2_10|12");
        assert!(self.shell("seff 2_40").await?.contains("State: COMPLETED (exit code 0)"));
        let report = self.shell("sreport -nP cluster account end=now format=account,login,jobs").await?;
        assert_eq!(report, "root||41\nbiology||40\nbiology|admin|40\nphysics||1\nphysics|admin|1");
        let page = r#"curl -sk -H "Authorization: Bearer $PROFFER_TOKEN" "https://$PROFFER_BATCH/ui/usage?q=biology""#;
        let page = self.shell(page).await?;
        assert!(page.contains("By month") && page.contains(">40<") && !page.contains("physics"), "{page}");

        let token = self.cluster.run("user add ben --may jobs --quiet").await?;
        let as_ben =
            format!("export PROFFER_TOKEN={token}; sacct -na -S now-1hours; sacct -nj 1; sreport -n user top end=now");
        assert_eq!(self.shell(&as_ben).await?, "", "a user without `view` only sees their own records");
        Ok(())
    }
}

fn counts_in_file(instance: &str) -> String {
    let file = format!("file:{instance}/history/accounting.sqlite?mode=ro");
    let program =
        "import sqlite3, sys; print(sqlite3.connect(sys.argv[1], uri=True).execute(sys.argv[2]).fetchone()[0])";
    format!(r#"python3 -c '{program}' '{file}' "{COUNTS}""#)
}

#[harness::test(multi_thread)]
async fn sqlite_has_every_element_once_after_the_leader_is_killed() -> Result<()> {
    let (zookeeper, mut site) = tokio::try_join!(Ensemble::start(1), Box::pin(Site::start()))?;
    let flags = format!("--zk {} --zk-session-timeout 4s", zookeeper.address("/batch"));
    let leader = site.batch("first", &flags).await?;
    let standby = site.batch("second", &flags).await?;
    site.submit().await?;
    site.prints(&counts_in_file("second"), "20 20").await.context("the standby copies the records")?;
    fs::write(site.cluster.home().join("go"), "")?;
    leader.signal(Signal::SIGKILL)?;
    site.prints(&counts_in_file("second"), "40 40").await?;
    site.cluster.run("backup create saved").await?;
    drop(standby);
    site.check_backup("").await
}

#[harness::test(multi_thread)]
async fn a_leader_gets_the_steps_of_an_outage_and_the_records_of_a_standby() -> Result<()> {
    let (zookeeper, mut site) = tokio::try_join!(Ensemble::start(1), Box::pin(Site::start()))?;
    let flags = format!("--zk {} --zk-session-timeout 4s", zookeeper.address("/batch"));
    let leader = site.batch("first", &flags).await?;
    let script = "srun -J before true; until [ -e go ]; do sleep 0.1; done; srun -J during true";
    site.shell(&format!("sbatch -o /dev/null --mem 64 --wrap '{script}'")).await?;
    site.prints("sacct -nP -j 1.0 -o state", "COMPLETED").await?;
    drop(leader);
    fs::write(site.cluster.home().join("go"), "")?;
    site.cluster.eventually("tasks --json", |output| output.contains("FINISHED")).await?;
    let leader = site.batch("second", &flags).await?;
    let sacct = "sacct -nPD -j 1 -o jobname";
    let steps = "batch\nbefore\nduring";
    site.prints(sacct, steps).await?;
    site.cluster.run("backup create saved").await?;
    drop(leader);

    // This leader has neither the job nor its record.
    let flags = format!("--zk {}", zookeeper.address("/empty"));
    let _leader = site.batch("third", &flags).await?;
    site.restore_records("fourth").await?;
    let _standby = site.batch("fourth", &flags).await?;
    site.prints(sacct, steps).await?;
    let in_job = "sbatch -W -o /dev/null --mem 64 --wrap 'sacct -nP -S now-1hours -o jobname | grep during'";
    site.shell(in_job).await.map(drop).context("a job sees its owner's records")
}

#[harness::test(multi_thread)]
async fn postgres_has_every_element_once_after_a_kill_and_an_outage() -> Result<()> {
    let (zookeeper, mut postgres, mut site) =
        tokio::try_join!(Ensemble::start(1), Box::pin(Postgres::start("secret")), Box::pin(Site::start()))?;
    let history = format!("--history {}", postgres.url("secret"));
    let flags = format!("--zk {} --zk-session-timeout 4s {history}", zookeeper.address("/batch"));
    let leader = site.batch("first", &flags).await?;
    let standby = site.batch("second", &flags).await?;
    site.submit().await?;
    until("half of it is recorded", async || postgres.select(COUNTS).await.ok().filter(|counts| counts == "20 20"))
        .await?;
    postgres.stop().await?;
    fs::write(site.cluster.home().join("go"), "")?;
    leader.signal(Signal::SIGKILL)?;

    site.prints("sacct -nX -j 2 -o state | grep -c COMPLETED", "40").await.context("jobs continue")?;
    assert!(site.shell("sacct -na 2>&1").await?.contains("warning: older jobs are missing: cannot use PostgreSQL"));
    for line in ["sacct -n -j 2,999 -o jobid", "sacct --name other", "seff 999", "sreport cluster utilization"] {
        let failure = site.shell(&format!("! {line} 2>&1 >/dev/null")).await.context(line)?;
        let (words, cause) = failure.split_once('\n').context(line)?;
        assert!(words.contains("error: slurm_persist_conn_open_without_init"), "{line}: {failure}");
        assert!(cause.contains("PostgreSQL"), "{line}: {failure}");
    }
    let problem = "The records of ended jobs cannot be stored";
    site.cluster.eventually("status", |output| output.contains(problem)).await?;
    postgres.start_again().await?;
    site.cluster.eventually("status", |output| !output.contains(problem)).await?;
    assert_eq!(postgres.select(COUNTS).await?, "40 40");
    site.cluster.run("backup create saved").await?;
    drop(standby);
    postgres.select("TRUNCATE job_records, job_usage").await?;
    site.check_backup(&history).await
}

#[harness::test(multi_thread)]
async fn ended_jobs_leave_a_small_store_and_the_next_leader_still_finds_them() -> Result<()> {
    let (zookeeper, mut site) = tokio::try_join!(Ensemble::start(1), Box::pin(Site::start()))?;
    let flags = format!("--zk {} --zk-session-timeout 4s --store-mib 4", zookeeper.address("/batch"));
    let leader = site.batch("first", &flags).await?;
    let _standby = site.batch("second", &flags).await?;
    site.shell("mkdir -m 777 ran").await?;
    // Together, these jobs are larger than the store.
    let submit = "BIG=$(head -c 75000 /dev/urandom | base64 -w 0) sbatch -Q -o /dev/null --mem 64";
    for _ in 0..10 {
        let job = format!("{submit} --wrap 'echo ${{#BIG}} >>ran/$SLURM_JOB_ID'");
        site.shell(&format!("for _ in 1 2 3 4 5; do {job} || exit; done")).await?;
        site.prints("squeue -h | wc -l | sed s/^/=/", "=0").await?;
    }
    leader.signal(Signal::SIGKILL)?;
    site.prints("scontrol show job 1 | grep -o 'JobState=[A-Z]*'", "COMPLETED").await?;
    assert_eq!(site.shell("squeue -h -t all | wc -l").await?, "50");
    site.shell("sbatch -Q -W -o /dev/null --mem 64 --dependency afterok:2 --wrap true && scontrol requeue 1").await?;
    site.prints("cat ran/1", "100000\n100000").await?;

    let refusal = site.shell(&format!("while {submit} --hold --wrap true 2>&1; do :; done")).await?;
    assert!(refusal.contains("MiB"), "{refusal}");
    site.shell("scancel --me").await?;
    site.prints(&format!("{submit} --wrap true && echo accepted"), "accepted").await
}
