//! The lines of a job and an agent in `scontrol show`.

use crate::{
    SLURM_VERSION,
    report::{
        entry::Entry,
        format::notation::{Units, clock, limit, moment, or_null},
        nodes,
    },
};
use batch_api::{
    listing::{Amounts, Node},
    slurm::hostlist,
};
use std::collections::BTreeMap;

/// `is_detailed` adds the lines of `scontrol --details`. `gpus` has the name of each agent's GPUs.
pub(super) fn job(job: &Entry, is_detailed: bool, gpus: &BTreeMap<String, String>) -> Vec<String> {
    let derived = Vec::from_iter(is_detailed.then(|| format!("DerivedExitCode={}", job.derived_exit())));
    let shares = if is_detailed { shares(job, gpus) } else { Vec::new() };
    let reservation = Some(job.label("reservation")).filter(|name| !name.is_empty());
    let reservation = Vec::from_iter(reservation.map(|name| format!("Reservation={name}")));
    [status(job), derived, times(job), resources(job), shares, requirements(job), reservation, texts(job)].concat()
}

fn status(job: &Entry) -> Vec<String> {
    let row = &job.row;
    let request = &job.request;
    let owner = job.owner();
    let (code, signal) = job.exit();
    let throttle = request.at_once.map(|count| format!(" ArrayTaskThrottle={count}")).unwrap_or_default();
    let array = job.indices().map(|indices| format!(" ArrayJobId={} ArrayTaskId={indices}{throttle}", row.job));
    let [account, qos, dependency] = [job.label("account"), job.label("qos"), &job.details().dependency].map(or_null);
    let [requeue, batch] = [request.requeue, request.script].map(u8::from);
    vec![
        format!("JobId={}{} JobName={}", job.number(), array.unwrap_or_default(), row.name),
        format!("UserId={}({}) GroupId={}({}) MCS_label=N/A", request.user, owner.uid, owner.group, owner.gid),
        format!("Priority={} Nice={} Account={account} QOS={qos}", job.priority(), job.nice()),
        format!("JobState={} Reason={} Dependency={dependency}", row.state.name(), job.reason().replace(' ', "_")),
        format!("Requeue={requeue} Restarts={} BatchFlag={batch} Reboot=0 ExitCode={code}:{signal}", row.restarts),
    ]
}

fn times(job: &Entry) -> Vec<String> {
    let row = &job.row;
    let request = &job.request;
    let times = [Some(row.submitted_ms), job.eligible_ms(), row.start_ms.or(row.end_ms), job.expected_end_ms()];
    let [submit, eligible, start, end] = times.map(|at| moment(at, "Unknown"));
    let [accrued, evaluated] = [job.accrued_ms(), Some(job.evaluated_ms())].map(|at| moment(at, "Unknown"));
    vec![
        format!("RunTime={} TimeLimit={} TimeMin=N/A", clock(job.elapsed()), limit(request.time_limit_seconds, clock)),
        format!("SubmitTime={submit} EligibleTime={eligible}"),
        format!("AccrueTime={accrued}"),
        format!("StartTime={start} EndTime={end} Deadline=N/A"),
        format!("SuspendTime=None SecsPreSuspend=0 LastSchedEval={evaluated} Scheduler=Main"),
    ]
}

fn resources(job: &Entry) -> Vec<String> {
    let details = job.details();
    let cpus = job.amounts().cpus;
    let tasks = job.request.tasks;
    let each = job.cpus_per_task();
    let (host, session) = job.submitter();
    let most = if job.most_nodes() > job.nodes() { format!("-{}", job.most_nodes()) } else { String::new() };
    let mut lines = vec![
        format!("Partition={} AllocNode:Sid={host}:{session}", job.partition()),
        format!("ReqNodeList={} ExcNodeList={}", or_null(&details.required), or_null(&details.excluded)),
        format!("NodeList={}", job.host_list()),
    ];
    lines.extend(job.first_host().map(|host| format!("BatchHost={host}")));
    lines.extend([
        format!("NumNodes={}{most} NumCPUs={cpus} NumTasks={tasks} CPUs/Task={each} ReqB:S:C:T=0:0:*:*", job.nodes()),
        format!("TRES={}", job.tres()),
        format!("Socks/Node=* NtasksPerN:B:S:C={}:0:*:* CoreSpec=*", job.request.tasks_per_node.unwrap_or(0)),
    ]);
    lines
}

/// What the job has on its agents. Those with the same amounts share a line.
fn shares(job: &Entry, gpu_names: &BTreeMap<String, String>) -> Vec<String> {
    let name_on = |host: &String| gpu_names.get(host).map_or("gpu", String::as_str);
    let gres = |name: &str, gpus: u64| if gpus > 0 { format!("{name}:{gpus}") } else { String::new() };
    let lines = job.hosts().chunk_by(|one, next| one.1 == next.1 && name_on(&one.0) == name_on(&next.0)).map(|same| {
        let names = hostlist::compress(&same.iter().map(|(name, _)| name).collect::<Vec<_>>());
        let Amounts { cpus, mem, gpus } = same[0].1;
        let ids = if cpus > 1 { format!("0-{}", cpus - 1) } else { "0".to_owned() };
        format!("  Nodes={names} CPU_IDs={ids} Mem={mem} GRES={}", gres(name_on(&same[0].0), gpus))
    });
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    for (host, amounts) in job.hosts().iter().filter(|(_, amounts)| amounts.gpus > 0) {
        *sums.entry(name_on(host)).or_default() += amounts.gpus;
    }
    let all = Vec::from_iter(sums.into_iter().map(|(name, gpus)| gres(name, gpus))).join(",");
    job.first_host().map(|_| format!("JOB_GRES={}", or_null(&all))).into_iter().chain(lines).collect()
}

fn requirements(job: &Entry) -> Vec<String> {
    let details = job.details();
    let cpus = job.least_cpus();
    let licenses = or_null(job.label("licenses"));
    let unit = if job.request.mem_per_cpu { "CPU" } else { "Node" };
    vec![
        format!("MinCPUsNode={cpus} MinMemory{unit}={} MinTmpDiskNode=0", Units::Exact.mib(job.least_memory())),
        format!("Features={} DelayBoot=00:00:00", or_null(&details.features)),
        format!("OverSubscribe={} Contiguous=0 Licenses={licenses} Network=(null)", job.over_subscribe()),
    ]
}

fn texts(job: &Entry) -> Vec<String> {
    let details = job.details();
    // The streams of other jobs belong to their steps.
    let input = if job.request.script { details.input.clone() } else { String::new() };
    let texts = [
        ("Command", &or_null(&details.command)),
        ("WorkDir", &or_null(&details.directory)),
        ("SystemComment", &details.explanation),
        ("Comment", &details.comment),
        ("StdErr", &details.error),
        ("StdIn", &input),
        ("StdOut", &details.output),
    ];
    let texts = texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name, text.clone()));
    let others = [
        ("Power", Some(String::new())),
        ("CpusPerTres", job.gpu_option("cpus-per-gpu")),
        ("MemPerTres", job.gpu_option("mem-per-gpu")),
        ("TresPerJob", job.gpu_option("gpus")),
        ("TresPerNode", job.gres()),
        ("TresPerTask", job.gpu_option("gpus-per-task")),
    ];
    let others = others.into_iter().filter_map(|(name, text)| Some((name, text?)));
    texts.chain(others).map(|(name, text)| format!("{name}={}", text.replace('\n', " "))).collect()
}

pub(super) fn node(node: &Node) -> Vec<String> {
    let Node { name, total: Amounts { cpus, mem, .. }, used, disk, .. } = node;
    let features = or_null(&nodes::features(node));
    let state = nodes::states(node).join("+").to_ascii_uppercase();
    let started = nodes::is_responding(node).then_some(node.since_ms);
    let mut lines = vec![
        format!("NodeName={name} CoresPerSocket=1"),
        format!("CPUAlloc={} CPUEfctv={cpus} CPUTot={cpus} CPULoad={}", used.cpus, nodes::load(node)),
        format!("AvailableFeatures={features}"),
        format!("ActiveFeatures={features}"),
        format!("Gres={}", or_null(&nodes::gres(node))),
        format!("NodeAddr={name} NodeHostName={name} Version={SLURM_VERSION}"),
        format!(
            "RealMemory={mem} AllocMem={} FreeMem={} Sockets={cpus} Boards=1",
            used.mem,
            mem.saturating_sub(used.mem)
        ),
        format!("State={state} ThreadsPerCore=1 TmpDisk={disk} Weight=1 Owner=N/A MCS_label=N/A"),
        format!("Partitions={}", node.partitions.join(",")),
        format!("BootTime=None SlurmdStartTime={}", moment(started, "None")),
        "LastBusyTime=Unknown".to_owned(),
        format!("CfgTRES={}", Units::Exact.tres(node.total, 0, true).join(",")),
        format!("AllocTRES={}", Units::Exact.tres(*used, 0, false).join(",")),
        "CapWatts=n/a".to_owned(),
        "CurrentWatts=0 AveWatts=0".to_owned(),
        "ExtSensorsJoules=n/s ExtSensorsWatts=0 ExtSensorsTemp=n/s".to_owned(),
    ];
    let author = node.reason.as_ref().map(|one| format!(" [{}@{}]", one.user, moment(Some(one.since_ms), "")));
    lines.extend(node.reason_text().map(|reason| format!("Reason={reason}{}", author.unwrap_or_default())));
    lines
}
