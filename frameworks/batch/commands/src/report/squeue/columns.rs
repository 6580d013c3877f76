//! The columns of `squeue`.

use crate::report::{
    entry::Entry,
    format::{
        layout::{Column, NO_LETTER},
        notation::{limit, moment, or_null, short_clock},
    },
};
use batch_api::{Outcome, listing::State, slurm::CLUSTER};

/// The names of the columns that need a row's details.
pub(super) const DETAILED: &[&str] = &[
    "AllocNodes",
    "AllocSID",
    "Command",
    "Comment",
    "cpus-per-tres",
    "Dependency",
    "ExcNodes",
    "Feature",
    "Gres",
    "mem-per-tres",
    "ReqNodes",
    "StdErr",
    "StdIn",
    "StdOut",
    "system_comment",
    "tres-per-job",
    "tres-per-node",
    "tres-per-task",
    "WorkDir",
];

/// All columns, in the order of `%all`. Those for features that Proffer lacks have Slurm's value for "not used".
pub(super) const COLUMNS: &[Column<Entry>] = &[
    ('a', "Account", "ACCOUNT", |job| or_null(job.label("account"))),
    ('b', "tres-per-node", "TRES_PER_NODE", gres),
    ('c', "MinCpus", "MIN_CPUS", |job| job.least_cpus().to_string()),
    ('d', "MinTmpDisk", "MIN_TMP_DISK", |_| "0".to_owned()),
    ('e', "EndTime", "END_TIME", |job| {
        moment(job.expected_end_ms(), if job.row.run.is_some() { "NONE" } else { "N/A" })
    }),
    ('f', "Feature", "FEATURES", |job| or_null(&job.details().features)),
    ('g', "GroupName", "GROUP", |job| job.owner().group),
    ('h', "OverSubscribe", "OVER_SUBSCRIBE", |job| job.over_subscribe().to_owned()),
    ('i', "JobArrayID", "JOBID", Entry::id),
    ('j', "Name", "NAME", |job| job.row.name.clone()),
    ('k', "Comment", "COMMENT", |job| or_null(&job.details().comment)),
    ('l', "TimeLimit", "TIME_LIMIT", |job| limit(job.request.time_limit_seconds, short_clock)),
    ('m', "MinMemory", "MIN_MEMORY", |job| job.units.mib(job.least_memory())),
    ('n', "ReqNodes", "REQ_NODES", |job| job.details().required.clone()),
    ('o', "Command", "COMMAND", |job| or_null(&job.details().command)),
    ('p', "Priority", "PRIORITY", |job| format!("{:.14}", f64::from(job.priority()) / f64::from(u32::MAX))),
    ('q', "QOS", "QOS", |job| or_null(job.label("qos"))),
    ('r', "Reason", "REASON", Entry::reason),
    ('s', "SelectJobInfo", "", |_| String::new()),
    ('t', "StateCompact", "ST", |job| job.row.state.code().to_owned()),
    ('u', "UserName", "USER", |job| job.request.user.clone()),
    ('v', "Reservation", "RESERVATION", |job| or_null(job.label("reservation"))),
    ('w', "WCKey", "WCKEY", |job| or_null(job.label("wckey"))),
    ('x', "ExcNodes", "EXC_NODES", |job| job.details().excluded.clone()),
    ('y', "Nice", "NICE", |job| job.nice().to_string()),
    ('z', "SCT", "S:C:T", |_| "*:*:*".to_owned()),
    ('A', "JobID", "JOBID", |job| job.number().to_string()),
    ('B', "BatchHost", "EXEC_HOST", |job| job.first_host().unwrap_or("n/a").to_owned()),
    ('C', "NumCPUs", "CPUS", |job| job.amounts().cpus.to_string()),
    ('D', "NumNodes", "NODES", |job| job.nodes().to_string()),
    ('E', "Dependency", "DEPENDENCY", |job| or_null(&job.details().dependency)),
    ('F', "ArrayJobID", "ARRAY_JOB_ID", |job| job.row.job.to_string()),
    ('G', "GroupID", "GROUP", |job| job.owner().gid.to_string()),
    ('H', "Sockets", "SOCKETS_PER_NODE", |_| "*".to_owned()),
    ('I', "Cores", "CORES_PER_SOCKET", |_| "*".to_owned()),
    ('J', "Threads", "THREADS_PER_CORE", |_| "*".to_owned()),
    ('K', "ArrayTaskID", "ARRAY_TASK_ID", |job| job.indices().unwrap_or_else(|| "N/A".to_owned())),
    ('L', "TimeLeft", "TIME_LEFT", |job| limit(job.time_left(), short_clock)),
    ('M', "TimeUsed", "TIME", |job| short_clock(job.elapsed())),
    ('N', "NodeList", "NODELIST", Entry::host_list),
    ('O', "Contiguous", "CONTIGUOUS", |_| "0".to_owned()),
    ('P', "Partition", "PARTITION", |job| job.partition().to_owned()),
    ('Q', "PriorityLong", "PRIORITY", |job| job.priority().to_string()),
    ('R', "ReasonList", "NODELIST(REASON)", hosts_or_reason),
    ('S', "StartTime", "START_TIME", |job| moment(job.row.start_ms.or(job.row.end_ms), "N/A")),
    ('T', "State", "STATE", |job| job.row.state.name().to_owned()),
    ('U', "UserID", "UID", |job| job.owner().uid.to_string()),
    ('V', "SubmitTime", "SUBMIT_TIME", |job| moment(Some(job.row.submitted_ms), "N/A")),
    ('W', "Licenses", "LICENSES", |job| or_null(job.label("licenses"))),
    ('X', "CoreSpec", "CORE_SPEC", |_| "N/A".to_owned()),
    ('Y', "SchedNodes", "SCHEDNODES", |_| "(null)".to_owned()),
    ('Z', "WorkDir", "WORK_DIR", |job| or_null(&job.details().directory)),
    (NO_LETTER, "AccrueTime", "ACCRUE_TIME", |job| moment(job.accrued_ms(), "N/A")),
    (NO_LETTER, "admin_comment", "ADMIN_COMMENT", |_| "(null)".to_owned()),
    (NO_LETTER, "AllocNodes", "ALLOC_NODES", |job| job.submitter().0.to_owned()),
    (NO_LETTER, "AllocSID", "ALLOC_SID", |job| job.submitter().1.to_owned()),
    (NO_LETTER, "AssocID", "ASSOC_ID", |_| "0".to_owned()),
    (NO_LETTER, "BatchFlag", "BATCH_FLAG", |job| u8::from(job.request.script).to_string()),
    (NO_LETTER, "BoardsPerNode", "BOARDS_PER_NODE", |_| "0".to_owned()),
    (NO_LETTER, "BurstBuffer", "BURST_BUFFER", |_| "(null)".to_owned()),
    (NO_LETTER, "BurstBufferState", "BURST_BUFFER_STATE", |_| "(null)".to_owned()),
    (NO_LETTER, "Cluster", "CLUSTER", |_| CLUSTER.to_owned()),
    (NO_LETTER, "ClusterFeature", "CLUSTER_FEATURES", |_| "(null)".to_owned()),
    (NO_LETTER, "Container", "CONTAINER", |_| "(null)".to_owned()),
    (NO_LETTER, "cpus-per-task", "CPUS_PER_TASK", |job| job.cpus_per_task().to_string()),
    (NO_LETTER, "cpus-per-tres", "CPUS_PER_TRES", |job| gpu_option(job, "cpus-per-gpu")),
    (NO_LETTER, "Deadline", "DEADLINE", |_| "N/A".to_owned()),
    (NO_LETTER, "DelayBoot", "DELAY_BOOT", |_| "0:00".to_owned()),
    (NO_LETTER, "DerivedEC", "DERIVED_EC", |job| job.derived_status().to_string()),
    (NO_LETTER, "EligibleTime", "ELIGIBLE_TIME", |job| moment(job.eligible_ms(), "N/A")),
    (NO_LETTER, "exit_code", "EXIT_CODE", |job| job.wait_status().to_string()),
    (NO_LETTER, "Gres", "TRES_PER_NODE", gres),
    (NO_LETTER, "HetJobID", "HET_JOB_ID", |_| "N/A".to_owned()),
    (NO_LETTER, "HetJobIDSet", "HET_JOB_ID_SET", |_| "N/A".to_owned()),
    (NO_LETTER, "HetJobOffset", "HET_JOB_OFFSET", |_| "N/A".to_owned()),
    (NO_LETTER, "LastSchedEval", "LAST_SCHED_EVAL", |job| moment(Some(job.evaluated_ms()), "N/A")),
    (NO_LETTER, "MaxCPUs", "MAX_CPUS", |job| job.amounts().cpus.to_string()),
    (NO_LETTER, "MaxNodes", "MAX_NODES", |job| job.most_nodes().to_string()),
    (NO_LETTER, "MCSLabel", "MCSLABEL", |_| "(null)".to_owned()),
    (NO_LETTER, "mem-per-tres", "MEM_PER_TRES", |job| gpu_option(job, "mem-per-gpu")),
    (NO_LETTER, "MinTime", "TIME_MIN", |_| "0:00".to_owned()),
    (NO_LETTER, "Network", "NETWORK", |_| "(null)".to_owned()),
    (NO_LETTER, "Nodes", "NODELIST", Entry::host_list),
    (NO_LETTER, "NTPerBoard", "NTASKS_PER_BOARD", |_| "0".to_owned()),
    (NO_LETTER, "NTPerCore", "NTASKS_PER_CORE", |_| "N/A".to_owned()),
    (NO_LETTER, "NTPerNode", "NTASKS_PER_NODE", |job| job.request.tasks_per_node.unwrap_or(0).to_string()),
    (NO_LETTER, "NTPerSocket", "NTASKS_PER_SOCKET", |_| "N/A".to_owned()),
    (NO_LETTER, "NumTasks", "TASKS", |job| job.request.tasks.to_string()),
    (NO_LETTER, "Origin", "ORIGIN", |_| "NA".to_owned()),
    (NO_LETTER, "OriginRaw", "ORIGIN_RAW", |_| "NA".to_owned()),
    (NO_LETTER, "PendingTime", "PENDING_TIME", |job| job.waited().to_string()),
    (NO_LETTER, "PreemptTime", "PREEMPT_TIME", |_| "N/A".to_owned()),
    (NO_LETTER, "Prefer", "PREFER", |_| "(null)".to_owned()),
    (NO_LETTER, "Profile", "PROFILE", |_| "NotSet".to_owned()),
    (NO_LETTER, "Reboot", "REBOOT", |_| "0".to_owned()),
    (NO_LETTER, "ReqSwitch", "REQ_SWITCH", |_| "0".to_owned()),
    (NO_LETTER, "Requeue", "REQUEUE", |job| u8::from(job.request.requeue).to_string()),
    (NO_LETTER, "ResizeTime", "RESIZE_TIME", |_| "N/A".to_owned()),
    (NO_LETTER, "RestartCnt", "RESTART_COUNT", |job| job.row.restarts.to_string()),
    (NO_LETTER, "SiblingsActive", "ACTIVE_SIBLINGS", |_| "NA".to_owned()),
    (NO_LETTER, "SiblingsActiveRaw", "ACTIVE_SIBLINGS_RAW", |_| "NA".to_owned()),
    (NO_LETTER, "SiblingsViable", "VIABLE_SIBLINGS", |_| "NA".to_owned()),
    (NO_LETTER, "SiblingsViableRaw", "VIALBLE_SIBLINGS_RAW", |_| "NA".to_owned()),
    (NO_LETTER, "SPerBoard", "SOCKETS_PER_BOARD", |_| "0".to_owned()),
    (NO_LETTER, "StdErr", "STDERR", |job| or_null(&job.details().error)),
    (NO_LETTER, "StdIn", "STDIN", |job| or_null(&job.details().input)),
    (NO_LETTER, "StdOut", "STDOUT", |job| or_null(&job.details().output)),
    (NO_LETTER, "system_comment", "SYSTEM_COMMENT", |job| or_null(&job.details().explanation)),
    (NO_LETTER, "tres", "TRES_ALLOC", Entry::tres),
    (NO_LETTER, "tres-alloc", "TRES_ALLOC", Entry::tres),
    (NO_LETTER, "tres-bind", "TRES_BIND", |_| "N/A".to_owned()),
    (NO_LETTER, "tres-freq", "TRES_FREQ", |_| "N/A".to_owned()),
    (NO_LETTER, "tres-per-job", "TRES_PER_JOB", |job| gpu_option(job, "gpus")),
    (NO_LETTER, "tres-per-socket", "TRES_PER_SOCKET", |_| "N/A".to_owned()),
    (NO_LETTER, "tres-per-task", "TRES_PER_TASK", |job| gpu_option(job, "gpus-per-task")),
];

fn gres(job: &Entry) -> String {
    job.gres().unwrap_or_else(|| "N/A".to_owned())
}

fn gpu_option(job: &Entry, name: &str) -> String {
    job.gpu_option(name).unwrap_or_else(|| "N/A".to_owned())
}

fn hosts_or_reason(job: &Entry) -> String {
    match job.row.state {
        State::Pending | State::Ended(Outcome::Failed | Outcome::Timeout | Outcome::OutOfMemory) => {
            format!("({})", job.reason())
        }
        _ => job.host_list(),
    }
}

/// The value by which a column sorts, unless that is its text.
pub(super) fn sort_number(letter: char, job: &Entry) -> Option<i128> {
    Some(match letter {
        'i' => (i128::from(job.row.job.0) << 32) + i128::from(job.index().unwrap_or(u32::MAX)),
        'l' => job.request.time_limit_seconds.unwrap_or(u64::MAX).into(),
        'L' => job.time_left().unwrap_or(u64::MAX).into(),
        'm' => job.least_memory().into(),
        'M' => job.elapsed().into(),
        'p' | 'Q' if job.row.reason.is_hold() => i128::MIN,
        'p' | 'Q' => job.request.priority.into(),
        _ => return None,
    })
}
