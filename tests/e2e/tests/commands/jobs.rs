//! Batch jobs by the commands that people use.

use super::failure;
use e2e::{cluster::up::LocalCluster, faults::disk::Disk, wait::block_until};
use nix::sys::signal::{Signal, kill};
use std::{collections::BTreeMap, fs, os::unix::fs::PermissionsExt, path::Path};

/// Submits a job; its number.
fn submit(cluster: &LocalCluster, arguments: &[&str]) -> String {
    let assert = cluster.proffer(&[&["job", "submit"], arguments].concat()).success();
    String::from_utf8_lossy(&assert.get_output().stdout).trim().to_owned()
}

fn script(directory: &Path, text: &str) -> String {
    let path = directory.join("job.sh");
    fs::write(&path, text).unwrap();
    // What is sent along need not be executable here.
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    path.display().to_string()
}

#[harness::test]
fn jobs_are_submitted_followed_and_ended() {
    let cluster = LocalCluster::up(2);
    let first = submit(&cluster, &["-c", "0.1", "--array", "1-3", "--", "sh", "-c", "echo $PROFFER_ARRAY_TASK_ID"]);
    assert_eq!(first, "1");
    cluster.proffer(&["job", "wait", &first]).success();
    cluster.proffer(&["job", "logs", "1_2"]).success().stdout("2\n");
    let said = failure(&cluster.proffer(&["job", "logs", "1"]).code(2));
    assert!(said.contains("name one, such as 1_1"), "{said}");
    let said = failure(&cluster.proffer(&["job", "logs", "1_9"]).code(2));
    assert!(said.contains("job 1 has no part 9; its array is 1-3"), "{said}");

    let failing = submit(&cluster, &["-c", "0.1", "--", "sh", "-c", "exit 7"]);
    let said = failure(&cluster.proffer(&["job", "wait", &failing]).code(7));
    assert_eq!(said.trim(), format!("job {failing}: FAILED (exited with code 7)"));
    let after = submit(&cluster, &["-c", "0.1", "--dependency", &format!("afterok:{failing}"), "--", "true"]);
    cluster.proffer(&["job", "wait", &after]).code(1);
    let shown = cluster.json(&["job", "show", &after, "--json"]);
    assert_eq!(shown["state"], "CANCELLED", "{shown}");
    let why = format!("afterok:{failing} can never be met, because job {failing} ended as FAILED");
    assert_eq!(shown["why"], why);
    let listed = cluster.json(&["job", "list", "--all", "--json"]);
    assert!(listed.as_array().unwrap().iter().any(|job| job["why"] == why), "{listed}");

    let sleeping = submit(&cluster, &["-c", "0.1", "--job-name", "nap", "--", "sleep", "600"]);
    let large = submit(&cluster, &["-c", "100000", "--", "true"]);
    let running = |id: &str| cluster.json(&["job", "show", id, "--json"])["runs"][0]["state"] == "RUNNING";
    block_until("it runs", || running(&sleeping));
    let list = cluster.json(&["job", "list", "--json"]);
    let names: Vec<&str> = list.as_array().unwrap().iter().map(|job| job["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["nap", "true"]);
    let why = cluster.json(&["job", "show", &large, "--json"])["why"].as_str().unwrap().to_owned();
    assert!(why.starts_with("waiting for an agent with 100000 cpus and 512 MiB of memory free: "), "{why}");
    assert!(why.ends_with(", so it will never start"), "{why}");
    block_until("the list says so too", || cluster.json(&["job", "list", "--json"])[1]["why"] == why);
    let cancel = cluster.proffer(&["job", "cancel", &sleeping, &large]).success();
    let said = String::from_utf8_lossy(&cancel.get_output().stderr);
    assert!(said.contains(&format!("job {sleeping} is cancelled\n")), "{said}");
    cluster.proffer(&["job", "wait", &sleeping]).code(1);
    block_until("nothing runs", || cluster.json(&["tasks", "--active", "--json"]).as_array().unwrap().is_empty());

    let said =
        failure(&cluster.proffer(&["job", "submit", "--cpus-per-task", "0", "--mem", "0", "--", "true"]).code(2));
    assert!(said.starts_with("proffer: cpus: "), "{said}");
    assert_eq!(failure(&cluster.proffer(&["job", "show", "99"]).code(1)).lines().count(), 1);
    cluster.down();
}

#[harness::test]
fn a_name_means_the_callers_own_job() {
    let cluster = LocalCluster::up(1);
    let other = submit(&cluster, &["-c", "0.1", "-J", "merge", "--user", "bob", "--", "sleep", "600"]);
    let shown = cluster.proffer(&["job", "show", "merge"]).success();
    assert!(failure(&shown).contains(&format!("this is job {other} of bob")), "{}", failure(&shown));
    let own = submit(&cluster, &["-c", "0.1", "-J", "merge", "--", "sh", "-c", "exit 7"]);
    cluster.proffer(&["job", "wait", &own]).code(7);
    cluster.proffer(&["job", "cancel", "merge"]).success();
    cluster.proffer(&["job", "wait", "merge"]).code(7);
    assert_eq!(cluster.json(&["job", "list", "--json"])[0]["user"], "bob");
    cluster.down();
}

#[harness::test]
fn waiting_for_elements_ignores_the_rest_of_their_array() {
    let cluster = LocalCluster::up(1);
    let line = "case $PROFFER_ARRAY_TASK_ID in 2) exit 3 ;; 3) sleep 600 ;; esac";
    submit(&cluster, &["-c", "0.1", "--array", "1-5%1", "--", "sh", "-c", line]);
    cluster.proffer(&["job", "wait", "1_1"]).success().stderr("job 1_1: COMPLETED\n");
    cluster.proffer(&["job", "wait", "1_1-2"]).code(3);
    cluster.proffer(&["job", "wait", "1_9"]).code(2);
    cluster.proffer(&["job", "cancel", "1_5"]).success();
    let said = failure(&cluster.proffer(&["job", "wait", "1_1,5"]).code(1));
    assert!(said.starts_with("job 1_1,5: CANCELLED"), "{said}");
    cluster.proffer(&["job", "cancel", "1"]).success();
    cluster.proffer(&["job", "wait", "1"]).failure();
    cluster.proffer(&["job", "wait", "1_1"]).success();
    cluster.down();
}

#[harness::test]
fn scripts_say_what_they_need() {
    let cluster = LocalCluster::up(1);
    let directory = harness::directory("files").unwrap();
    let output = directory.path().join("out/%x-%j");
    let text = format!(
        "#!/bin/sh\n#SBATCH --job-name=greet --cpus-per-task=0.1 --mem=16M\n#SBATCH -p long -o {}\n#PROFFER --time 60s\n\n\
         echo hello $1 $SLURM_JOB_ID\n#SBATCH --nonsense\n",
        output.display()
    );
    let path = script(directory.path(), &text);
    let assert = cluster.proffer(&["job", "submit", "--wait", &path, "you"]).success();
    assert!(failure(&assert).contains("no effect here: --partition"), "{}", failure(&assert));
    assert_eq!(fs::read_to_string(directory.path().join("out/greet-1")).unwrap(), "hello you 1\n");
    let wrong = script(directory.path(), "#!/bin/sh\n#PROFFER --tme 60s\n");
    let said = failure(&cluster.proffer(&["job", "submit", &wrong]).code(2));
    assert!(said.contains("directives") && said.contains("--tme"), "{said}");
    cluster.down();
}

/// Adds up a number of each rank with MPICH's own library.
const MPICH: &str = r#"import ctypes
mpi = ctypes.CDLL("libmpich.so.12")
world, integer, total_of = 0x44000000, 0x4C000405, 0x58000003
"#;

/// The same with Open MPI's.
const OPEN_MPI: &str = r#"import ctypes
mpi = ctypes.CDLL("libmpi.so.40", ctypes.RTLD_GLOBAL)
names = ["ompi_mpi_comm_world", "ompi_mpi_int", "ompi_mpi_op_sum"]
world, integer, total_of = (ctypes.byref(ctypes.c_char.in_dll(mpi, name)) for name in names)
"#;

/// The common part.
const SUM: &str = r#"mpi.MPI_Init(None, None)
rank, total = ctypes.c_int(), ctypes.c_int()
mpi.MPI_Comm_rank(world, ctypes.byref(rank))
mine = ctypes.c_int(rank.value + 1)
mpi.MPI_Allreduce(ctypes.byref(mine), ctypes.byref(total), 1, integer, total_of, world)
print(f"rank {rank.value}: {total.value}", flush=True)
mpi.MPI_Finalize()
"#;

#[harness::test]
fn a_script_starts_an_mpi_program_of_either_family_on_several_agents() {
    harness::require!(Program("mpirun.mpich"), Program("mpirun.openmpi"), Program("python3"));
    let cluster = LocalCluster::up(2);
    let directory = harness::directory("files").unwrap();
    // All agents are this machine, whose own processes MPICH would start without asking anybody. Open MPI refuses to run
    // as root unless it is told twice.
    let families = [
        ("mpich", MPICH, "HYDRA_LAUNCHER_AUTOFORK=0"),
        ("mpich -bootstrap slurm", MPICH, "HYDRA_LAUNCHER_AUTOFORK=0"),
        ("openmpi", OPEN_MPI, "OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1"),
    ];
    for (family, library, environment) in families {
        let program = directory.path().join("sum.py");
        fs::write(&program, [library, SUM].concat()).unwrap();
        let line = format!("#!/bin/sh\nexport {environment}\nmpirun.{family} python3 {} | sort\n", program.display());
        let path = script(directory.path(), &line);
        let printed = |id: &str| {
            cluster.proffer(&["job", "wait", id]).success();
            let assert = cluster.proffer(&["job", "logs", id]).success();
            String::from_utf8_lossy(&assert.get_output().stdout).into_owned()
        };
        let apart = submit(&cluster, &["-c", "0.1", "-n", "4", "-N", "2", &path]);
        assert_eq!(printed(&apart), "rank 0: 10\nrank 1: 10\nrank 2: 10\nrank 3: 10\n", "{family}");
        // All tasks on the agent of the script: there are as many as without it.
        let together = submit(&cluster, &["-c", "0.1", "-n", "2", &path]);
        assert_eq!(printed(&together), "rank 0: 3\nrank 1: 3\n", "{family}");
    }
    cluster.down();
}

#[harness::test]
fn logs_prints_the_file_that_a_job_writes_to_or_fails() {
    let cluster = LocalCluster::up(1);
    let directory = harness::directory("files").unwrap();
    let place = directory.path().display().to_string();
    let line = "echo out $PROFFER_PROCID; echo error >&2";
    let run = |options: &[&str]| submit(&cluster, &[options, &["-W", "-c", "0.1", "--", "sh", "-c", line]].concat());
    let logs = |arguments: &[&str]| cluster.proffer(&[&["job", "logs"], arguments].concat());

    logs(&[&run(&["-o", "./in/sandbox-%j"]), "--follow"]).success().stdout("out 0\nerror\n");
    logs(&[&run(&["-o", "/dev/stdout"])]).success().stdout("out 0\nerror\n");
    let pair = run(&["-n", "2", "-o", "out-%t", "-e", "error"]);
    logs(&[&pair, "--rank", "1"]).success().stdout("out 1\n");
    logs(&[&pair, "--stderr", "--tail", "3"]).success().stdout("or\n");

    let array = run(&["-a", "3", "-D", &place, "-o", "%j.txt"]);
    logs(&[&array, "--follow"]).success().stdout("out 0\nerror\n");
    fs::remove_file(directory.path().join(format!("{array}_3.txt"))).unwrap();
    let said = failure(&logs(&[&array]).code(1));
    assert!(said.contains(&format!("writes to {place}/{array}_3.txt on")), "{said}");
    cluster.down();
}

#[harness::test]
fn a_job_that_cannot_write_its_output_fails_with_the_cause() {
    harness::require!(Root);
    let directory = harness::directory("files").unwrap();
    let disk = Disk::mount(&directory.path().join("full"), 1).unwrap();
    let _filling = disk.fill().unwrap();
    let cluster = LocalCluster::up(1);
    let output = directory.path().join("full/out").display().to_string();
    let job = submit(&cluster, &["-c", "0.1", "--output", &output, "--", "seq", "10"]);
    let said = failure(&cluster.proffer(&["job", "wait", &job]).code(1));
    assert!(said.contains("cannot write the job's output: No space left on device"), "{said}");
    cluster.down();
}

#[harness::test]
fn a_script_starts_steps_on_all_its_agents() {
    let cluster = LocalCluster::up(2);
    let directory = harness::directory("files").unwrap();
    let line = "#!/bin/sh\nproffer=$PROFFER_PROGRAM\n\
                \"$proffer\" job step echo 'step $PROFFER_PROCID of $PROFFER_NTASKS on $PROFFER_HOSTNAME' | sort\n";
    let id = submit(&cluster, &["-c", "0.1", "-n", "4", "-N", "2", &script(directory.path(), line)]);
    cluster.proffer(&["job", "wait", &id]).success();
    let shown = cluster.json(&["job", "show", &id, "--json"]);
    assert_eq!(shown["runs"][0]["tasks"].as_array().unwrap().len(), 2, "{shown}");
    // Which agent is the first follows from what is free.
    let host = |task: usize| shown["runs"][0]["tasks"][task]["host"].as_str().unwrap().to_owned();
    let steps: String = (0..4).map(|rank| format!("step {rank} of 4 on {}\n", host(rank / 2))).collect();
    cluster.proffer(&["job", "logs", &id]).success().stdout(steps);
    cluster.down();
}

#[harness::test]
fn tasks_on_several_agents_have_gpus_of_their_own() {
    harness::require!(Program("mpirun.mpich"));
    let cluster = LocalCluster::up(1);
    let directory = harness::directory("files").unwrap();
    let agents = [("127.0.0.2", "GPU-a,GPU-b"), ("127.0.0.3", "GPU-c,GPU-d")];
    let resources = "cpus:1;mem:1024;ports:[20900-20999]";
    let _agents =
        agents.map(|(name, gpus)| cluster.add_agent(name, &["--resources", resources, "--gpu-devices", gpus]));
    block_until("all agents are there", || cluster.json(&["agents", "--json"]).as_array().unwrap().len() == 3);
    let text = "#!/bin/sh\n\"$PROFFER_PROGRAM\" job step echo 'step $CUDA_VISIBLE_DEVICES' | sort\n\
                mpirun.mpich sh -c 'echo \"mpi $CUDA_VISIBLE_DEVICES\"' | sort\n";
    let path = script(directory.path(), text);
    let id = submit(&cluster, &["-c", "0.1", "-n", "4", "-N", "2", "--gpus", "1", &path]);
    cluster.proffer(&["job", "wait", &id]).success();
    // Processes that mpirun starts find all GPUs that the job has on their agent, and choose by their rank there.
    let steps = ["a", "b", "c", "d"].map(|gpu| format!("step GPU-{gpu}\n")).concat();
    let mpi = ["a,GPU-b", "a,GPU-b", "c,GPU-d", "c,GPU-d"].map(|gpus| format!("mpi GPU-{gpus}\n")).concat();
    cluster.proffer(&["job", "logs", &id]).success().stdout(steps + &mpi);
    let gang = submit(
        &cluster,
        &["-c", "0.1", "-n", "2", "-N", "2", "--gpus", "2", "--", "sh", "-c", "test ${#CUDA_VISIBLE_DEVICES} = 11"],
    );
    cluster.proffer(&["job", "wait", &gang]).success();
    let said = cluster.proffer(&["job", "submit", "--gpus", "0.5", "--", "true"]).code(2);
    assert!(failure(&said).contains("must be a whole number"), "{}", failure(&said));
    cluster.down();
}

#[harness::test]
fn the_death_of_the_framework_loses_no_job_and_runs_none_twice() {
    let cluster = LocalCluster::up(2);
    let directory = harness::directory("files").unwrap();
    let book = directory.path().join("book");
    let line = format!("echo $PROFFER_ARRAY_TASK_ID >>{}; sleep 0.2", book.display());
    let id = submit(&cluster, &["-c", "0.1", "--array", "1-60%10", "--", "sh", "-c", &line]);
    let lines = || fs::read_to_string(&book).unwrap_or_default().lines().count();
    for done in [5, 25, 45] {
        block_until("some have begun", || lines() >= done);
        kill(cluster.process("batch"), Signal::SIGKILL).unwrap();
    }
    block_until("it answers again", || {
        let assert = cluster.proffer(&["job", "list"]);
        assert.get_output().status.success()
    });
    cluster.proffer(&["job", "wait", &id]).success();
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    for index in fs::read_to_string(&book).unwrap().lines() {
        *counts.entry(index.to_owned()).or_default() += 1;
    }
    assert_eq!((counts.len(), counts.values().copied().max()), (60, Some(1)), "{counts:?}");
    cluster.down();
}

#[harness::test]
fn a_job_that_backfill_holds_back_names_the_job_ahead() {
    let cluster = LocalCluster::up(2);
    let first = submit(&cluster, &["--exclusive", "--time", "1h", "--", "sleep", "600"]);
    block_until("it runs", || cluster.json(&["job", "show", &first, "--json"])["state"] == "RUNNING");
    let wide = submit(&cluster, &["--exclusive", "--nodes", "2", "--time", "1h", "--", "true"]);
    let later = submit(&cluster, &["--exclusive", "--time", "2h", "--", "true"]);
    let why = || cluster.json(&["job", "show", &later, "--json"])["why"].to_string();
    block_until("the reason names the job ahead", || why().contains(&format!("resources are kept for job {wide};")));
}
