//! Slurm's commands and their users' tools while the master and the batch framework are down.

use super::{Site, scripts::tools_prelude};
use e2e::{cluster::free_port, process::Process, wait::block_until};
use nix::sys::signal::Signal;
use std::time::Duration;

/// How long the control machine is down at least. Snakemake's five attempts would be over by then if each took as long as
/// that of `squeue`.
const OUTAGE: Duration = Duration::from_secs(45);

const NO_CONTACT: &str = "Unable to contact slurm controller (connect failure)";

impl Site {
    fn stop_control(&mut self) {
        for process in [&mut self.batch.process, &mut self.cluster.master] {
            process.signal(Signal::SIGKILL).unwrap();
            process.block_until_ended().unwrap();
        }
    }

    fn start_control(&mut self) {
        self.cluster.start_master_again().unwrap();
        self.batch.start_again(&self.cluster).unwrap();
    }

    /// Starts a line in the background.
    fn spawn(&self, name: &str, line: &str) -> Process {
        Process::spawn(name, self.directory.path(), &mut self.shell(line)).unwrap()
    }

    /// Waits until a line prints this text.
    fn await_output(&self, line: &str, text: &str) {
        block_until(&format!("`{line}` prints {text:?}"), || self.run(line).get_output().stdout == text.as_bytes());
    }
}

#[harness::test]
fn commands_fail_with_slurms_words_and_then_name_the_cause() {
    let mut site = Site::start();
    site.output("sbatch --hold --wrap true");
    site.stop_control();
    let expected = [
        ("squeue -h -j 1", 1, format!("slurm_load_jobs error: {NO_CONTACT}")),
        ("squeue -s", 1, format!("slurm_get_job_steps error: {NO_CONTACT}")),
        ("sbatch --wrap true", 1, format!("sbatch: error: Batch job submission failed: {NO_CONTACT}")),
        ("sbatch --test-only --wrap true", 1, format!("allocation failure: {NO_CONTACT}")),
        ("srun true", 1, format!("srun: error: Unable to allocate resources: {NO_CONTACT}")),
        ("srun --jobid 1 true", 1, format!("srun: error: Unable to confirm allocation for job 1: {NO_CONTACT}")),
        ("sinfo", 1, format!("slurm_load_partitions: {NO_CONTACT}")),
        ("scancel 1", 8, format!("scancel: error: Kill job error on job id 1: {NO_CONTACT}")),
        ("scontrol show node", 1, format!("slurm_load_node error: {NO_CONTACT}")),
        ("scontrol requeue 1", 1, "Unexpected message received for job 1".to_owned()),
        ("sstat -j 1", 1, "sstat: error: couldn't get steps for job 1".to_owned()),
        ("sshare", 255, format!("Couldn't get shares from controller: {NO_CONTACT}")),
    ];
    let commands: Vec<Process> =
        expected.iter().enumerate().map(|(number, (line, ..))| site.spawn(&number.to_string(), line)).collect();
    for ((line, code, words), mut command) in expected.iter().zip(commands) {
        let status = command.block_until_ended().unwrap();
        let printed = command.printed();
        let (first, cause) = printed.split_once('\n').unwrap();
        assert_eq!(first, words, "{line}");
        assert_eq!(status.code(), Some(*code), "{line}");
        assert!(cause.contains(&site.batch.api.address), "{line}: {printed}");
    }
}

#[harness::test]
fn snakemake_finishes_an_array_that_ends_during_an_outage() {
    let prelude = tools_prelude();
    let mut site = Site::start();
    let options = "--snakefile array.smk --executor slurm --jobs 3 --slurm-array-jobs part --verbose \
        --slurm-init-seconds-before-status-checks 1 --seconds-between-status-checks 1";
    let mut snakemake = site.spawn("snakemake", &format!("{prelude} && cp \"$TOOLS\"/* . && exec snakemake {options}"));
    site.await_output("sort started", "a\nb\nc\n");

    site.stop_control();
    site.output("touch go");
    site.await_output("cat [abc].txt | wc -l", "3\n");
    std::thread::sleep(OUTAGE);
    block_until("a query of Snakemake has failed", || snakemake.printed().contains("SLURM query command failed"));
    site.start_control();

    assert!(snakemake.block_until_ended().unwrap().success(), "{}", snakemake.printed());
    assert_eq!(site.output("cat all.txt"), "a ran in array 1\nb ran in array 1\nc ran in array 1\n");
    assert_eq!(site.output("sacct -nPX -o JobID,State"), "1_1|COMPLETED\n1_2|COMPLETED\n1_3|COMPLETED\n");
}

#[harness::test]
fn jupyterhub_keeps_its_notebook_during_an_outage() {
    let prelude = format!("{} HUB=127.0.0.1:{}", tools_prelude(), free_port().unwrap());
    let ask = |request: &str| format!("{prelude} && python \"$TOOLS\"/ask_hub.py {request}");
    let mut site = Site::start();
    let hub = site.spawn("hub", &format!("{prelude} && cp \"$TOOLS\"/* . && exec jupyterhub"));
    site.await_output(&ask("list"), "[]\n");
    site.output(&ask("start"));
    site.await_output(&ask("list"), "['1']\n");

    site.stop_control();
    // The hub only asks again about a notebook that it has kept.
    block_until("the hub has asked twice, or has dropped the notebook", || {
        let log = hub.printed();
        log.matches("Subprocess returned exitcode").count() >= 2 || log.contains("server stopped")
    });
    assert_eq!(site.output(&ask("list")), "['1']\n", "{}", hub.printed());
    site.start_control();

    site.await_output("squeue -h -o '%i %T'", "1 RUNNING\n");
    assert_eq!(site.output(&ask("list")), "['1']\n");
    site.output(&ask("stop"));
    site.await_output("sacct -nPX -o State | cut -c 1-9", "CANCELLED\n");
}
