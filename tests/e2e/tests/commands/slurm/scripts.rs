//! Sessions of users and their tools.
//!
//! Each `cases/NAME.sh` must print `cases/NAME.out`. Unless its head says otherwise, a real Slurm 22.05 with three nodes of
//! eight cpus prints the same: run it there in an empty directory, with the prefix of the nodes' names in `NODE`.

use super::Site;
use harness::hosts;
use std::path::{Path, PathBuf};

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/slurm").join(name)
}

fn check(name: &str) {
    check_on(&Site::start(), name);
}

fn check_on(site: &Site, name: &str) {
    let wanted = std::fs::read_to_string(file(&format!("cases/{name}.out"))).unwrap();
    site.run(&format!("bash '{}'", file(&format!("cases/{name}.sh")).display())).stdout(hosts::adapt(&wanted));
}

/// An `export` command that puts the tools from PyPI into `PATH`, and the directory `tools/` into `TOOLS`.
pub(super) fn tools_prelude() -> String {
    let python = e2e::external::python::interpreter(&file("tools/requirements.txt")).unwrap();
    let programs = python.parent().unwrap().display();
    format!("export PATH='{programs}':$PATH HOME=$PWD TOOLS='{}'", file("tools").display())
}

/// The output of a line that finds the tools from PyPI in `PATH`, and the files of `tools/` in its directory.
fn with_tools(line: &str) -> String {
    let prelude = tools_prelude();
    Site::start().output(&format!("{prelude} && cp \"$TOOLS\"/* . && {line}"))
}

#[harness::test]
fn a_job_has_the_environment_that_slurm_gives_it() {
    check("environment");
}

#[harness::test]
fn wrong_scripts_and_options_are_rejected_at_submission() {
    check("refusals");
}

#[harness::test]
fn agents_download_long_scripts_with_the_credential_of_the_task() {
    check_on(&Site::secured(), "long");
}

#[harness::test]
fn scontrol_shows_steps_waits_for_jobs_and_releases_elements() {
    check("control");
}

#[harness::test]
fn ranks_follow_host_files_and_planes() {
    check("distributions");
}

#[harness::test]
fn a_job_that_cannot_open_its_files_names_them() {
    check("failures");
}

#[harness::test]
fn scripts_submit_each_other() {
    check("chain");
}

#[harness::test]
fn a_job_checkpoints_on_a_signal_requeues_itself_and_appends_its_output() {
    check("checkpoint");
}

#[harness::test]
fn a_kill_for_memory_decides_the_state_of_a_job_that_exits_with_0() {
    e2e::require!(Cgroups);
    check("memory");
}

#[harness::test]
fn steps_have_their_own_tasks_streams_and_exit_codes() {
    check("steps");
}

#[harness::test]
fn no_process_outlives_its_step() {
    check("daemons");
}

#[harness::test]
fn output_is_complete_if_a_job_opens_its_streams_again() {
    check("reopened");
}

#[harness::test]
fn a_job_behaves_the_same_before_and_after_its_supervisor_takes_over() {
    check("handover");
}

#[harness::test]
fn srun_handles_signals_while_its_output_is_blocked() {
    check("blocked");
}

#[harness::test]
fn srun_and_salloc_allocate_jobs_and_give_terminals() {
    harness::require!(Program("python3"));
    check("interactive");
}

#[harness::test]
fn an_allreduce_works_with_srun_and_mpirun_of_both_families() {
    harness::require!(Program("mpicc.mpich"), Program("mpicc.openmpi"), File("/usr/include/slurm/pmi2.h"));
    check("mpi");
}

#[harness::test]
fn a_program_that_needs_pmix_gets_a_hint_or_the_default_of_the_policy() {
    harness::require!(Program("mpicc.mpich"), Program("mpicc.openmpi"));
    check("mpi_default");
}

#[harness::test]
fn gpus_cores_and_exclusive_agents_belong_to_one_job() {
    check("devices");
}

#[harness::test]
fn steps_and_mpi_work_over_tls() {
    harness::require!(Program("mpicc.mpich"), Program("mpicc.openmpi"), File("/usr/include/slurm/pmi2.h"));
    let site = Site::secured();
    check_on(&site, "steps");
    check_on(&site, "mpi");
}

#[harness::test]
fn jobs_of_a_secured_cluster_submit_others_with_the_login() {
    check_on(&Site::secured(), "chain");
}

#[harness::test]
fn a_job_of_a_secured_cluster_requeues_itself() {
    check_on(&Site::secured(), "checkpoint");
}

#[harness::test]
fn snakemake_runs_a_workflow() {
    let options =
        "--executor slurm --jobs 3 --slurm-init-seconds-before-status-checks 1 --seconds-between-status-checks 1";
    assert_eq!(with_tools(&format!("snakemake {options} >&2 && cat all.txt")), "a has 2 cpus\nb has 2 cpus\n");
}

#[harness::test]
fn snakemake_uses_an_account_and_a_partition() {
    let line = "scontrol create PartitionName=last Nodes=machine-3 && sacctmgr -iQ add account first,lab \
        && sacctmgr -iQ add user $(id -un) Account=first,lab && snakemake a.txt --executor slurm --jobs 1 \
        --slurm-init-seconds-before-status-checks 1 --seconds-between-status-checks 1 \
        --default-resources slurm_account=lab slurm_partition=last >&2 && squeue -h -t all -o '%a %P %N' && cat a.txt";
    assert_eq!(with_tools(line), "lab last machine-3\na has 2 cpus\n");
}

#[harness::test]
fn submitit_runs_a_job_and_an_array() {
    assert_eq!(with_tools("python use_submitit.py"), "[(0, 2), (1, 2)] [1, 4, 9] COMPLETED\n");
}

#[harness::test]
fn dask_computes_on_workers_that_it_submits() {
    assert_eq!(with_tools("python use_dask.py"), "285 on 2 jobs\n");
}

#[harness::test]
fn parsl_computes_on_a_block_that_it_submits() {
    assert_eq!(with_tools("python use_parsl.py"), "285 on 2 nodes RUNNING\n");
}

#[harness::test]
fn psij_runs_and_cancels_jobs() {
    assert_eq!(with_tools("python use_psij.py"), "COMPLETED FAILED CANCELED 3\n['0', '1']\n");
}

#[harness::test]
fn executorlib_runs_functions_as_steps() {
    let line = "sbatch -Q -W -n 2 -o out -e errors --wrap 'python use_executorlib.py'; cat errors >&2; cat out";
    assert_eq!(with_tools(line), "[1, 4, 9] in 3 steps\n");
}
