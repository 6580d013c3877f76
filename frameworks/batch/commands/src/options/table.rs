//! All options of `sbatch`, `srun`, `salloc` and `proffer job submit`.
//!
//! An option is written as `[LETTER ]NAME[|ALIAS…][=VALUE]`, with `?=VALUE` if the value is optional.

/// Options of all commands, with their help.
pub(super) const SHARED: &[(&str, &str)] = &[
    ("J job-name=NAME", "Job name. Default: the program's name"),
    (
        "d dependency=CONDITIONS",
        "Jobs to wait for: afterok:12, afterany:12_3:13, afternotok:12, aftercorr:12, after:12+5 or singleton. Join conditions with commas to require all of them, or with ? to require any one",
    ),
    ("kill-on-invalid-dep=yes|no", "Cancel the job if a dependency can never be met. Default: yes"),
    ("n ntasks|tasks=COUNT", "Number of tasks. They all start together"),
    ("N nodes=COUNT", "Number of agents to use, or a range: 2-4"),
    ("ntasks-per-node|tasks-per-node=COUNT", "Maximum number of tasks per agent"),
    ("c cpus-per-task|cpus=COUNT", "CPUs per task. Default: 1"),
    (
        "mem=AMOUNT",
        "Memory: 512 (MiB) or 4G. In Slurm's commands it is per agent, and 0 means all memory. In `job submit` it is per task, and the default is 512",
    ),
    ("mem-per-cpu=AMOUNT", "Memory per CPU. Default in Slurm's commands: the agent's memory divided by its CPUs"),
    ("mem-per-gpu=AMOUNT", "Memory per GPU"),
    ("G gpus=[MODEL:]COUNT", "GPUs: in total in Slurm's commands, per task in `job submit`"),
    (
        "gres=NAME[:MODEL]:COUNT",
        "GPUs or custom resources, such as gpu:2,nvme:500: per agent in Slurm's commands, per task in `job submit`",
    ),
    ("gpus-per-node=[MODEL:]COUNT", "GPUs per agent"),
    ("gpus-per-task=[MODEL:]COUNT", "GPUs per task"),
    (
        "gpu-bind=RULE",
        "Bind a step's tasks to GPUs: single:TASKS, per_task:GPUS or map_gpu:0,1. With none, each task sees all GPUs",
    ),
    ("mincpus=COUNT", "Minimum number of CPUs per agent. Tasks get extra CPUs to reach it"),
    ("cpus-per-gpu=COUNT", "CPUs per GPU"),
    ("ntasks-per-gpu=COUNT", "Tasks per GPU"),
    ("exclusive?=user", "Use agents exclusively. In a step: use only the CPUs that its tasks need"),
    (
        "C constraint=CONDITION",
        "Required attributes of agents: rack=r1, rack!=r1, ssd or !ssd, joined with & or |. With [a|b], all agents have the same one",
    ),
    ("w nodelist=HOSTS", "Agents to use: n[1-3],x. Names may lack their domain"),
    (
        "m distribution=METHOD",
        "Order of the ranks: block, cyclic, plane=SIZE, or arbitrary for the order of --nodelist or of the file in SLURM_HOSTFILE. Default: block",
    ),
    ("x exclude=HOSTS", "Agents not to use"),
    (
        "t time=TIME",
        "Time limit: 90s, 2h 30m, 1:30:00 or 30 (minutes). Jobs with a limit can start earlier. Default: unlimited",
    ),
    (
        "signal=[B:]SIGNAL[@SECONDS]",
        "Signal the steps this many seconds before the time limit. The prefix B: signals the script instead. Default: 60 seconds",
    ),
    (
        "D chdir|workdir=DIRECTORY",
        "Working directory. Default: the current one in Slurm's commands, a new one in `job submit`",
    ),
    ("priority=NUMBER", "Priority. Higher priorities start first"),
    ("nice?=NUMBER", "Lower the priority by this number, or by 100 if you give no number"),
    ("H hold", "Hold the job until it is released"),
    ("b begin=TIME", "Earliest start: 2030-12-01T02:00:00 in the local time zone, 16:00, tomorrow, now+60 or 2h"),
    ("comment=TEXT", "Text to show with the job"),
    ("Q quiet", "Don't print informational messages"),
];

/// Options of all commands but `salloc`.
pub(super) const STREAMS: &[(&str, &str)] = &[
    (
        "o output=FILE",
        "File for standard output. %j is the job id, %A the array id, %a the index. Default: slurm-%j.out in sbatch. In `job submit`, the output goes to `job logs` by default",
    ),
    ("e error=FILE", "File for standard error. Default: the same file as --output"),
    ("i input=FILE", "File for standard input"),
    ("open-mode=append|truncate", "Append to output files, or truncate them. Default: truncate"),
    (
        "export=NAMES",
        "Variables to pass on: ALL, NONE, NAME or NAME=VALUE, separated by commas. Default: ALL in Slurm's commands, NONE in `job submit`",
    ),
    ("test-only", "Print when and where the job would start, without submitting it. Fails if it can never start"),
];

/// Options of `sbatch` and `proffer job submit`.
pub(super) const BATCH: &[(&str, &str)] = &[
    ("a array=INDICES", "Run once per index: 0-99, 1,5,7-9 or 0-100:10. Add %20 to run 20 at a time"),
    ("W wait", "Wait until the job has ended, and exit with its exit code"),
    ("parsable", "Print only the job's number"),
    ("wrap=COMMAND", "Run this /bin/sh command instead of a script"),
    (
        "sandbox",
        "Run in a new directory, as the agent's user and without your variables, even if the script has #SBATCH lines",
    ),
    ("requeue", "Run the job again if its agent is lost. This is the default"),
    ("no-requeue", "Don't run the job again if its agent is lost"),
    ("disk=AMOUNT", "Disk space per task: 512 (MiB) or 4G"),
    ("env=NAME=VALUE", "Environment variable"),
    ("docker=IMAGE", "Run in a Docker container of this image"),
    ("run-as|uid=USER", "User on the agents. Default: the submitter in sbatch, the agent's user in `job submit`"),
    (
        "schedule=CRON",
        "Submit a copy of the job at these times: \"0 3 * * *\", @hourly or \"CRON_TZ=Europe/Berlin 0 3 * * *\"",
    ),
    ("timezone=ZONE", "Time zone of --schedule, such as Europe/Berlin. Default: UTC"),
    ("retries=COUNT", "Number of retries after a failure. Default: 0"),
    ("retry-delay=TIME", "Delay before the first retry. It doubles with each retry"),
    ("kill-grace=TIME", "Time between SIGTERM and SIGKILL. Default in sbatch: 30s"),
];

/// Options of `srun` and `salloc`.
pub(super) const INTERACTIVE: &[(&str, &str)] = &[(
    "I immediate?=SECONDS",
    "Fail if the job does not start within this time, or within 1 second if you give no time",
)];

/// Options of `salloc`.
pub(super) const ALLOCATION: &[(&str, &str)] =
    &[("no-shell", "Exit at once but keep the job. Use it with `srun --jobid`, and end it with scancel")];

/// Options of `srun`.
pub(super) const STEP: &[(&str, &str)] = &[
    ("l label", "Start each line of output with the task's rank"),
    ("u unbuffered", "Print output at once, without waiting for complete lines"),
    ("pty", "Run task 0 in a terminal"),
    ("K kill-on-bad-exit?=0|1", "Stop all tasks if one fails"),
    ("W wait=SECONDS", "Stop all tasks this long after the first one exits. Default: 0 (no limit)"),
    ("overlap", "Share CPUs and GPUs with other steps"),
    ("exact", "Use only the CPUs that the tasks need"),
    ("cpu-bind|cpu_bind=TYPE", "When to bind tasks to cores: none (never) or cores (always)"),
    ("mpi=TYPE", "MPI interface: none, pmi2 or pmix. Default: detected from the program's libraries"),
    ("r relative=NUMBER", "Start at this agent of the job, counted from 0"),
    ("jobid=JOB", "Run the step in this job"),
    ("multi-prog", "Treat the program as a file that lists the command of each rank"),
];

/// Options that need no help and no note: they are only recorded, or ask for what happens anyway.
pub(super) const QUIET: &[&str] = &[
    "v verbose",
    "O overcommit",
    "s oversubscribe",
    "wckey=X",
    "cores-per-socket=X",
    "sockets-per-node=X",
    "get-user-env?=X",
    "propagate?=X",
    "ignore-pbs",
    "wait-all-nodes=X",
    "use-min-nodes",
    "time-min=X",
    "no-bell",
    "X disable-status",
    "quit-on-interrupt",
    "T threads=X",
    "msg-timeout=X",
    "slurmd-debug=X",
    "whole",
];

/// Options that have no effect and don't change a job's result. They get a note, except in steps.
pub(super) const IGNORED: &[&str] = &[
    "p partition=X",
    "A account=X",
    "q qos=X",
    "M clusters|cluster=X",
    "mail-type=X",
    "mail-user=X",
    "L licenses=X",
    "reservation=X",
    "hint=X",
    "threads-per-core=X",
    "ntasks-per-core=X",
    "ntasks-per-socket=X",
    "B extra-node-info=X",
    "S core-spec=X",
    "thread-spec=X",
    "switches=X",
    "contiguous",
    "spread-job",
    "prefer=X",
    "network=X",
    "tmp=X",
    "profile=X",
    "acctg-freq=X",
    "mem-bind|mem_bind=X",
    "cpu-freq=X",
    "gpu-freq=X",
    "accel-bind=X",
    "tres-bind=X",
    "gres-flags=X",
    "k no-kill?=X",
    "mcs-label=X",
    "delay-boot=X",
    "power=X",
    "bell",
    "extra=X",
    "resv-ports?=X",
    "E preserve-env",
    "compress?=X",
];

/// Options that would change a job's result, with the remedy.
pub(super) const REJECTED: &[(&str, &str)] = &[
    ("bb=X", "copy the files in the script"),
    ("bbf=X", "copy the files in the script"),
    ("bcast?=X", "put the program on a shared file system"),
    ("container|container-image=X", "use --docker"),
    ("deadline=X", "use --time"),
    ("epilog|task-epilog=X", "call it in the script"),
    ("prolog|task-prolog=X", "call it in the script"),
    ("export-file=X", "use --export"),
    ("gid=X", "use sg in the script"),
    ("gpus-per-socket=X", "use --gpus-per-node"),
    ("het-group=X", "submit the parts as separate jobs"),
    ("F nodefile=X", "use --nodelist"),
    ("reboot", "leave it out"),
    ("tres-per-task=X", "use --cpus-per-task and --gpus-per-task"),
    ("x11?=X", "use ssh -X"),
];

/// The options that `SBATCH_*` and `SALLOC_*` set, by the rest of the variable's name.
pub(super) const JOB_VARIABLES: &[(&str, &str)] = &[
    ("ACCOUNT", "account"),
    ("ARRAY_INX", "array"),
    ("CONSTRAINT", "constraint"),
    ("CPUS_PER_GPU", "cpus-per-gpu"),
    ("DISTRIBUTION", "distribution"),
    ("ERROR", "error"),
    ("EXCLUSIVE", "exclusive"),
    ("EXPORT", "export"),
    ("GPUS", "gpus"),
    ("GPUS_PER_NODE", "gpus-per-node"),
    ("GPUS_PER_TASK", "gpus-per-task"),
    ("GRES", "gres"),
    ("INPUT", "input"),
    ("JOB_NAME", "job-name"),
    ("MEM_PER_CPU", "mem-per-cpu"),
    ("MEM_PER_GPU", "mem-per-gpu"),
    ("MEM_PER_NODE", "mem"),
    ("NO_REQUEUE", "no-requeue"),
    ("OPEN_MODE", "open-mode"),
    ("OUTPUT", "output"),
    ("OVERCOMMIT", "overcommit"),
    ("PARTITION", "partition"),
    ("QOS", "qos"),
    ("REQUEUE", "requeue"),
    ("SIGNAL", "signal"),
    ("TIMELIMIT", "time"),
    ("WAIT", "wait"),
    ("WCKEY", "wckey"),
];

/// The options of `srun` that variables set.
pub(super) const STEP_VARIABLES: &[(&str, &str)] = &[
    ("SLURM_ACCOUNT", "account"),
    ("SLURM_CPU_BIND", "cpu-bind"),
    ("SLURM_DISTRIBUTION", "distribution"),
    ("SLURM_EXACT", "exact"),
    ("SLURM_GPU_BIND", "gpu-bind"),
    ("SLURM_KILL_BAD_EXIT", "kill-on-bad-exit"),
    ("SLURM_LABELIO", "label"),
    ("SLURM_MPI_TYPE", "mpi"),
    ("SLURM_OPEN_MODE", "open-mode"),
    ("SLURM_OVERCOMMIT", "overcommit"),
    ("SLURM_OVERLAP", "overlap"),
    ("SLURM_PARTITION", "partition"),
    ("SLURM_TIMELIMIT", "time"),
    ("SLURM_UNBUFFEREDIO", "unbuffered"),
    ("SLURM_WAIT", "wait"),
    ("SRUN_CPUS_PER_TASK", "cpus-per-task"),
];
