//! All options of `sbatch`, `srun`, `salloc` and `proffer job submit`.
//!
//! An option is written as `[LETTER ]NAME[|ALIAS…][=VALUE]`, with `?=VALUE` if the value is optional.

use std::fmt;

/// Defines [`OptionName`], and a constant for each group of options.
macro_rules! options {
    ($($(#[$doc:meta])* $group:ident { $($name:ident $syntax:literal $(=> $text:literal)?,)* })*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum OptionName {
            $($($name,)*)*
        }

        impl OptionName {
            pub(super) const fn syntax(self) -> &'static str {
                match self {
                    $($(Self::$name => $syntax,)*)*
                }
            }

            /// The help, or the remedy for a rejected option. Empty: it has neither.
            pub(super) const fn description(self) -> &'static str {
                match self {
                    $($(Self::$name => concat!($($text)?),)*)*
                }
            }
        }

        $($(#[$doc])* pub(super) const $group: &[OptionName] = &[$(OptionName::$name),*];)*
    };
}

options! {
    /// Options of all commands, with their help.
    SHARED {
        JobName "J job-name=NAME" => "Job name. Default: the program's name",
        Dependency "d dependency=CONDITIONS"
            => "Jobs to wait for: afterok:12, afterany:12_3:13, afternotok:12, aftercorr:12, after:12+5 or singleton. Join conditions with commas to require all of them, or with ? to require any one",
        KillOnInvalidDep "kill-on-invalid-dep=yes|no"
            => "Cancel the job if a dependency can never be met. Default: yes",
        Ntasks "n ntasks|tasks=COUNT" => "Number of tasks. They all start together",
        Nodes "N nodes=COUNT" => "Number of agents to use, or a range: 2-4",
        NtasksPerNode "ntasks-per-node|tasks-per-node=COUNT" => "Maximum number of tasks per agent",
        CpusPerTask "c cpus-per-task|cpus=COUNT" => "CPUs per task. Default: 1",
        Mem "mem=AMOUNT"
            => "Memory: 512 (MiB) or 4G. In Slurm's commands it is per agent, and 0 means all memory. In `job submit` it is per task, and the default is 512",
        MemPerCpu "mem-per-cpu=AMOUNT"
            => "Memory per CPU. Default in Slurm's commands: the agent's memory divided by its CPUs",
        MemPerGpu "mem-per-gpu=AMOUNT" => "Memory per GPU",
        Gpus "G gpus=[MODEL:]COUNT" => "GPUs: in total in Slurm's commands, per task in `job submit`",
        Gres "gres=NAME[:MODEL]:COUNT"
            => "GPUs or custom resources, such as gpu:2,nvme:500: per agent in Slurm's commands, per task in `job submit`",
        GpusPerNode "gpus-per-node=[MODEL:]COUNT" => "GPUs per agent",
        GpusPerTask "gpus-per-task=[MODEL:]COUNT" => "GPUs per task",
        GpuBind "gpu-bind=RULE"
            => "Bind a step's tasks to GPUs: single:TASKS, per_task:GPUS or map_gpu:0,1. With none, each task sees all GPUs",
        Mincpus "mincpus=COUNT" => "Minimum number of CPUs per agent. Tasks get extra CPUs to reach it",
        CpusPerGpu "cpus-per-gpu=COUNT" => "CPUs per GPU",
        NtasksPerGpu "ntasks-per-gpu=COUNT" => "Tasks per GPU",
        Exclusive "exclusive?=user" => "Use agents exclusively. In a step: use only the CPUs that its tasks need",
        Constraint "C constraint=CONDITION"
            => "Required attributes of agents: rack=r1, rack!=r1, ssd or !ssd, joined with & or |. With [a|b], all agents have the same one",
        Nodelist "w nodelist=HOSTS" => "Agents to use: n[1-3],x. Names may lack their domain",
        Distribution "m distribution=METHOD"
            => "Order of the ranks: block, cyclic, plane=SIZE, or arbitrary for the order of --nodelist or of the file in SLURM_HOSTFILE. Default: block",
        Exclude "x exclude=HOSTS" => "Agents not to use",
        Strategy "strategy=NAME"
            => "Which agents to choose: spread (the emptiest, and as many as possible), binpack (the fullest) or random. Default: those with the fewest free CPUs",
        Time "t time=TIME"
            => "Time limit: 90s, 2h 30m, 1:30:00 or 30 (minutes). Jobs with a limit can start earlier. Default: unlimited",
        Signal "signal=[B:]SIGNAL[@SECONDS]"
            => "Signal the steps this many seconds before the time limit. The prefix B: signals the script instead. Default: 60 seconds",
        Chdir "D chdir|workdir=DIRECTORY"
            => "Working directory. Default: the current one in Slurm's commands, a new one in `job submit`",
        Partition "p partition=NAMES"
            => "Partition to run in, or several separated by commas. Default: the default partition",
        Account "A account=NAME" => "Account to charge. Default: your default account",
        Qos "q qos=NAME" => "Quality of service. Default: your default QOS",
        Reservation "reservation=NAME" => "Reservation to run in",
        Licenses "L licenses=NAME[:COUNT]" => "Licences that the job holds while it runs, separated by commas",
        MailType "mail-type=EVENTS" => "When to send mail, such as BEGIN, END, FAIL or ALL, separated by commas",
        MailUser "mail-user=ADDRESS" => "Where to send mail. Default: to the job's owner",
        Priority "priority=NUMBER" => "Priority. Higher priorities start first",
        Nice "nice?=NUMBER" => "Lower the priority by this number, or by 100 if you give no number",
        Hold "H hold" => "Hold the job until it is released",
        Begin "b begin=TIME"
            => "Earliest start: 2030-12-01T02:00:00 in the local time zone, 16:00, tomorrow, now+60 or 2h",
        Comment "comment=TEXT" => "Text to show with the job",
        Quiet "Q quiet" => "Don't print informational messages",
    }

    /// Options of all commands but `salloc`.
    STREAMS {
        Output "o output=FILE"
            => "File for standard output. %j is the job id, %A the array id, %a the index. Default: slurm-%j.out in sbatch. In `job submit`, the output goes to `job logs` by default",
        Error "e error=FILE" => "File for standard error. Default: the same file as --output",
        Input "i input=FILE" => "File for standard input",
        OpenMode "open-mode=append|truncate" => "Append to output files, or truncate them. Default: truncate",
        Export "export=NAMES"
            => "Variables to pass on: ALL, NONE, NAME or NAME=VALUE, separated by commas. Default: ALL in Slurm's commands, NONE in `job submit`",
        TestOnly "test-only"
            => "Print when and where the job would start, without submitting it. Fails if it can never start",
    }

    /// Options of `sbatch` and `proffer job submit`.
    BATCH {
        Array "a array=INDICES" => "Run once per index: 0-99, 1,5,7-9 or 0-100:10. Add %20 to run 20 at a time",
        Wait "W wait" => "Wait until the job has ended, and exit with its exit code",
        Parsable "parsable" => "Print only the job's number",
        Wrap "wrap=COMMAND" => "Run this /bin/sh command instead of a script",
        Sandbox "sandbox"
            => "Run in a new directory, as the default user of `job submit` and without your variables, even if the script has #SBATCH lines",
        Requeue "requeue" => "Run the job again if its agent is lost. This is the default",
        NoRequeue "no-requeue" => "Don't run the job again if its agent is lost",
        Disk "disk=AMOUNT" => "Disk space per task: 512 (MiB) or 4G",
        Env "env=NAME=VALUE" => "Environment variable",
        SecretEnv "secret-env=NAME=SOURCE"
            => "Set a variable to a stored secret or configuration file: PASSWORD=secret:/shop/db-password. Repeatable",
        SecretFile "secret-file=PATH=SOURCE"
            => "Give each task a stored secret or configuration file: job.conf=config:/shop/job.conf. A relative path is in the sandbox. Repeatable",
        Docker "docker=IMAGE" => "Run in a Docker container of this image",
        RunAs "run-as|uid=USER"
            => "User on the agents. Default: the submitter in sbatch. In `job submit`, your Unix user on a secured cluster, otherwise the agent's user",
        Schedule "schedule=CRON"
            => "Submit a copy of the job at these times: \"0 3 * * *\", @hourly or \"CRON_TZ=Europe/Berlin 0 3 * * *\"",
        Timezone "timezone=ZONE" => "Time zone of --schedule, such as Europe/Berlin. Default: UTC",
        Retries "retries=COUNT" => "Number of retries after a failure. Default: 0",
        RetryDelay "retry-delay=TIME" => "Delay before the first retry. It doubles with each retry",
        RetryMem "retry-mem=FACTOR[,MAX]" => "After running out of memory, retry with more: 2x, or 2x,64G with a limit",
        RetryTime "retry-time=FACTOR[,MAX]" => "After running out of time, retry with more: 2x, or 2x,12h with a limit",
        KillGrace "kill-grace=TIME" => "Time between SIGTERM and SIGKILL. Default in sbatch: 30s",
    }

    /// Options of `srun` and `salloc`.
    INTERACTIVE {
        Immediate "I immediate?=SECONDS"
            => "Fail if the job does not start within this time, or within 1 second if you give no time",
    }

    /// Options of `salloc`.
    ALLOCATION {
        NoShell "no-shell" => "Exit at once but keep the job. Use it with `srun --jobid`, and end it with scancel",
    }

    /// Options of `srun`.
    STEP {
        Label "l label" => "Start each line of output with the task's rank",
        Unbuffered "u unbuffered" => "Print output at once, without waiting for complete lines",
        Pty "pty" => "Run task 0 in a terminal",
        KillOnBadExit "K kill-on-bad-exit?=0|1" => "Stop all tasks if one fails",
        WaitSeconds "W wait=SECONDS" => "Stop all tasks this long after the first one exits. Default: 0 (no limit)",
        Overlap "overlap" => "Share CPUs and GPUs with other steps",
        Exact "exact" => "Use only the CPUs that the tasks need",
        CpuBind "cpu-bind|cpu_bind=TYPE" => "When to bind tasks to cores: none (never) or cores (always)",
        Mpi "mpi=TYPE" => "MPI interface: none, pmi2 or pmix. Default: detected from the program's libraries",
        Relative "r relative=NUMBER" => "Start at this agent of the job, counted from 0",
        Jobid "jobid=JOB" => "Run the step in this job",
        MultiProg "multi-prog" => "Treat the program as a file that lists the command of each rank",
    }

    /// Options that need no help and no note: they are only recorded, or ask for what happens anyway.
    QUIET {
        Verbose "v verbose",
        Overcommit "O overcommit",
        Oversubscribe "s oversubscribe",
        Wckey "wckey=X",
        CoresPerSocket "cores-per-socket=X",
        SocketsPerNode "sockets-per-node=X",
        GetUserEnv "get-user-env?=X",
        IgnorePbs "ignore-pbs",
        WaitAllNodes "wait-all-nodes=X",
        UseMinNodes "use-min-nodes",
        NoBell "no-bell",
        DisableStatus "X disable-status",
        QuitOnInterrupt "quit-on-interrupt",
        Whole "whole",
    }

    /// Options that have no effect and don't change a job's result. They get a note.
    IGNORED {
        Clusters "M clusters|cluster=X",
        Hint "hint=X",
        ThreadsPerCore "threads-per-core=X",
        NtasksPerCore "ntasks-per-core=X",
        NtasksPerSocket "ntasks-per-socket=X",
        ExtraNodeInfo "B extra-node-info=X",
        CoreSpec "S core-spec=X",
        ThreadSpec "thread-spec=X",
        Switches "switches=X",
        Contiguous "contiguous",
        SpreadJob "spread-job",
        Prefer "prefer=X",
        Network "network=X",
        Tmp "tmp=X",
        Profile "profile=X",
        AcctgFreq "acctg-freq=X",
        MemBind "mem-bind|mem_bind=X",
        CpuFreq "cpu-freq=X",
        GpuFreq "gpu-freq=X",
        AccelBind "accel-bind=X",
        TresBind "tres-bind=X",
        GresFlags "gres-flags=X",
        NoKill "k no-kill?=X",
        McsLabel "mcs-label=X",
        DelayBoot "delay-boot=X",
        Power "power=X",
        Bell "bell",
        Extra "extra=X",
        ResvPorts "resv-ports?=X",
        PreserveEnv "E preserve-env",
        Compress "compress?=X",
        Propagate "propagate?=X",
        TimeMin "time-min=X",
        Threads "T threads=X",
        MsgTimeout "msg-timeout=X",
        SlurmdDebug "slurmd-debug=X",
    }

    /// Options that would change a job's result, with the remedy.
    REJECTED {
        Bb "bb=X" => "copy the files in the script",
        Bbf "bbf=X" => "copy the files in the script",
        Bcast "bcast?=X" => "put the program on a shared file system",
        Container "container|container-image=X" => "use --docker",
        Deadline "deadline=X" => "use --time",
        Epilog "epilog|task-epilog=X" => "call it in the script",
        Prolog "prolog|task-prolog=X" => "call it in the script",
        ExportFile "export-file=X" => "use --export",
        Gid "gid=X" => "submit with sg GROUP -c 'sbatch ...'",
        GpusPerSocket "gpus-per-socket=X" => "use --gpus-per-node",
        HetGroup "het-group=X" => "submit the parts as separate jobs",
        Nodefile "F nodefile=X" => "use --nodelist",
        Reboot "reboot" => "leave it out",
        TresPerTask "tres-per-task=X" => "use --cpus-per-task and --gpus-per-task",
        X11 "x11?=X" => "use ssh -X",
    }
}

/// Options of which only one may be given, and how the error names them.
pub(super) const CONFLICTS: &[(&[OptionName], &str)] = &[
    (&[OptionName::Mem, OptionName::MemPerCpu, OptionName::MemPerGpu], "--mem, --mem-per-cpu, and --mem-per-gpu"),
    (&[OptionName::NtasksPerGpu, OptionName::GpusPerTask], "--ntasks-per-gpu and --gpus-per-task"),
    (&[OptionName::NtasksPerGpu, OptionName::NtasksPerNode], "--ntasks-per-gpu and --ntasks-per-node"),
];

impl OptionName {
    /// The long name, without its dashes.
    pub(crate) fn long(self) -> &'static str {
        let long = self.syntax().split_once(' ').map_or(self.syntax(), |(_, long)| long);
        long.split(['|', '?', '=']).next().unwrap_or(long)
    }
}

impl fmt::Display for OptionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.long())
    }
}
