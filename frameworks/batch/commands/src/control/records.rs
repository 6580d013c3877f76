//! The lines of a job, an agent and the partition in `scontrol show`.

use crate::{
    SLURM_VERSION,
    report::{
        entry::Entry,
        nodes,
        notation::{Units, clock, limit, moment, or_null},
    },
};
use batch_core::{
    listing::{Amounts, Node},
    slurm::PARTITION,
};

pub(super) fn job(job: &Entry) -> Vec<String> {
    [status(job), resources(job), texts(job)].concat()
}

fn status(job: &Entry) -> Vec<String> {
    let (row, request, owner, (code, signal)) = (&job.row, &job.request, job.owner(), job.exit());
    let throttle = request.at_once.map(|count| format!(" ArrayTaskThrottle={count}")).unwrap_or_default();
    let array = job.indices().map(|indices| format!(" ArrayJobId={} ArrayTaskId={indices}{throttle}", row.job));
    let [account, qos, dependency] = [job.label("account"), job.label("qos"), &job.details().dependency].map(or_null);
    let [requeue, batch] = [request.requeue, request.script].map(u8::from);
    let times = [Some(row.submitted_ms), job.eligible_ms(), row.start_ms.or(row.end_ms), job.expected_end_ms()];
    let [submit, eligible, start, end] = times.map(|at| moment(at, "Unknown"));
    vec![
        format!("JobId={}{} JobName={}", job.number(), array.unwrap_or_default(), row.name),
        format!("UserId={}({}) GroupId={}({}) MCS_label=N/A", request.user, owner.uid, owner.group, owner.gid),
        format!("Priority={} Nice={} Account={account} QOS={qos}", job.priority(), job.nice()),
        format!("JobState={} Reason={} Dependency={dependency}", row.state.name(), job.reason().replace(' ', "_")),
        format!("Requeue={requeue} Restarts={} BatchFlag={batch} Reboot=0 ExitCode={code}:{signal}", row.restarts),
        format!("RunTime={} TimeLimit={} TimeMin=N/A", clock(job.elapsed()), limit(request.time_limit_seconds, clock)),
        format!("SubmitTime={submit} EligibleTime={eligible}"),
        format!("AccrueTime={eligible}"),
        format!("StartTime={start} EndTime={end} Deadline=N/A"),
        "SuspendTime=None SecsPreSuspend=0".to_owned(),
    ]
}

fn resources(job: &Entry) -> Vec<String> {
    let (details, cpus, tasks, each) = (job.details(), job.amounts().cpus, job.request.tasks, job.cpus_per_task());
    let unit = if job.request.mem_per_cpu { "CPU" } else { "Node" };
    let mut lines = vec![
        format!("Partition={}", job.partition()),
        format!("ReqNodeList={} ExcNodeList={}", or_null(&details.required), or_null(&details.excluded)),
        format!("NodeList={}", job.host_list()),
    ];
    lines.extend(job.first_host().map(|host| format!("BatchHost={host}")));
    lines.extend([
        format!("NumNodes={} NumCPUs={cpus} NumTasks={tasks} CPUs/Task={each} ReqB:S:C:T=0:0:*:*", job.nodes()),
        format!("TRES={}", job.tres()),
        format!("MinCPUsNode={each} MinMemory{unit}={} MinTmpDiskNode=0", Units::Exact.mib(job.least_memory())),
        format!("Features={} DelayBoot=00:00:00", or_null(&details.features)),
        format!("OverSubscribe={} Contiguous=0 Licenses=(null) Network=(null)", job.over_subscribe()),
    ]);
    lines
}

fn texts(job: &Entry) -> Vec<String> {
    let details = job.details();
    let texts = [
        ("Command", &or_null(&details.command)),
        ("WorkDir", &or_null(&details.directory)),
        ("SystemComment", &details.explanation),
        ("Comment", &details.comment),
        ("StdErr", &details.error),
        ("StdIn", &details.input),
        ("StdOut", &details.output),
        ("TresPerNode", &job.gres().unwrap_or_default()),
    ];
    texts
        .iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(name, text)| format!("{name}={}", text.replace('\n', " ")))
        .collect()
}

pub(super) fn node(node: &Node) -> Vec<String> {
    let Node { name, total: Amounts { cpus, mem, gpus }, used, disk, .. } = node;
    let (features, state) = (or_null(&node.features.join(",")), nodes::states(node).join("+").to_ascii_uppercase());
    let mut lines = vec![
        format!("NodeName={name} CoresPerSocket=1"),
        format!("CPUAlloc={} CPUEfctv={cpus} CPUTot={cpus} CPULoad=N/A", used.cpus),
        format!("AvailableFeatures={features}"),
        format!("ActiveFeatures={features}"),
        format!("Gres={}", or_null(&nodes::gres(node, *gpus))),
        format!("NodeAddr={name} NodeHostName={name} Version={SLURM_VERSION}"),
        format!(
            "RealMemory={mem} AllocMem={} FreeMem={} Sockets={cpus} Boards=1",
            used.mem,
            mem.saturating_sub(used.mem)
        ),
        format!("State={state} ThreadsPerCore=1 TmpDisk={disk} Weight=1 Owner=N/A MCS_label=N/A"),
        format!("Partitions={PARTITION}"),
        format!("CfgTRES={}", Units::Exact.tres(node.total, 0, true).join(",")),
        format!("AllocTRES={}", Units::Exact.tres(*used, 0, false).join(",")),
    ];
    lines.extend(node.state.reason().map(|reason| format!("Reason={reason}")));
    lines
}

pub(super) fn partition(nodes: &[Node]) -> Vec<String> {
    let total: Amounts = nodes.iter().map(|node| node.total).sum();
    let lines: [&str; 12] = [
        &format!("PartitionName={PARTITION}"),
        "AllowGroups=ALL AllowAccounts=ALL AllowQos=ALL",
        "AllocNodes=ALL Default=YES QoS=N/A",
        "DefaultTime=NONE DisableRootJobs=NO ExclusiveUser=NO GraceTime=0 Hidden=NO",
        "MaxNodes=UNLIMITED MaxTime=UNLIMITED MinNodes=0 LLN=NO MaxCPUsPerNode=UNLIMITED",
        &format!("Nodes={}", or_null(&nodes::host_list(nodes))),
        "PriorityJobFactor=1 PriorityTier=1 RootOnly=NO ReqResv=NO OverSubscribe=NO",
        "OverTimeLimit=NONE PreemptMode=OFF",
        &format!("State=UP TotalCPUs={} TotalNodes={} SelectTypeParameters=NONE", total.cpus, nodes.len()),
        "JobDefaults=(null)",
        "DefMemPerNode=UNLIMITED MaxMemPerNode=UNLIMITED",
        &format!("TRES={}", Units::Exact.tres(total, nodes.len() as u64, true).join(",")),
    ];
    lines.map(str::to_owned).into()
}
