//! `scontrol show` and `scontrol ping`.

use super::{policy_records, records, scontrol::keyword};
use crate::{
    BatchClient, Failure, SLURM_VERSION,
    failure::print,
    outage::Call,
    policy::partition::state_name,
    report::{
        arguments::{self, plain_failure, variable},
        entry::{self, INVALID_JOB},
        format::{json, layout::one_line, notation},
        nodes,
        partitions::{self, Group},
        step_records,
    },
};
use batch_api::{
    JobId,
    listing::{Period, RECENT_SECONDS, Selection, Target},
    slurm::{CLUSTER, hostlist},
    spec::ELEMENTS_MAX,
};

const ENTITIES: [&str; 11] = [
    "jobs",
    "jobid",
    "steps",
    "nodes",
    "partitions",
    "configuration",
    "hostnames",
    "hostlist",
    "hostlistsorted",
    "reservations",
    "licenses",
];

/// How records are printed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form {
    pub(super) oneliner: bool,
    pub(super) json: bool,
    pub(super) details: bool,
}

impl Form {
    fn print(self, records: impl IntoIterator<Item = Vec<String>>) -> Result<(), Failure> {
        print(&self.render(records))
    }

    fn render(self, records: impl IntoIterator<Item = Vec<String>>) -> String {
        let (separator, end) = if self.oneliner { (" ", "\n") } else { ("\n   ", "\n\n") };
        let record = |lines: Vec<String>| Vec::from_iter(lines.iter().map(|line| one_line(line))).join(separator) + end;
        records.into_iter().map(record).collect()
    }
}

/// Shows `ENTITY [NAME]` or `ENTITY=NAME`.
pub(super) async fn show(client: &BatchClient, entity: &str, words: &[String], form: Form) -> Result<(), Failure> {
    if words.len() > 1 {
        return Err(plain_failure("too many arguments for keyword:show"));
    }
    let (entity, name) = entity
        .split_once('=')
        .map_or((entity, words.first().map(String::as_str)), |(entity, name)| (entity, Some(name)));
    let during = |call| move |failure: Failure| failure.during(call);
    match keyword(entity, &ENTITIES).or_else(|| keyword(entity.to_ascii_lowercase().strip_suffix("name")?, &ENTITIES)) {
        Some("jobs" | "jobid") => jobs(client, name, form).await,
        Some("nodes") => agents(client, name, form).await.map_err(during(Call::LoadNodes)),
        Some("partitions") => partition(client, name, form).await.map_err(during(Call::LoadPartitions)),
        Some("licenses") => licenses(client, name, form).await.map_err(during(Call::LoadLicenses)),
        Some(entity) if form.json => Err(Failure::Other(format!("--json is not supported for `show {entity}`"))),
        Some("steps") => steps(client, name, form).await.map_err(during(Call::LoadSteps)),
        Some("reservations") => reservations(client, name, form).await.map_err(during(Call::LoadReservations)),
        Some("configuration") => configuration(client).await.map_err(during(Call::LoadConfiguration)),
        Some(entity) => hosts(entity, name),
        None => Err(plain_failure(format!(
            "invalid entity:{entity} for keyword:show; Proffer supports {}",
            ENTITIES.join(", ")
        ))),
    }
}

async fn jobs(client: &BatchClient, id: Option<&str>, form: Form) -> Result<(), Failure> {
    let unknown = || plain_failure(format!("slurm_load_jobs error: {INVALID_JOB}"));
    let jobs = id.into_iter().map(str::parse).collect::<Result<_, _>>().map_err(|_| unknown())?;
    let period = if id.is_some() { Period::Any } else { Period::Recent };
    let jobs = entry::fetch(client, &Selection { jobs, period, details: true, ..Selection::default() }).await?;
    let has_gpus = form.details && jobs.iter().any(|job| job.first_host().is_some() && job.amounts().gpus > 0);
    // Without the agents, only the models are missing.
    let agents = if has_gpus { client.nodes().await.unwrap_or_default() } else { Vec::new() };
    let gpus = agents.iter().map(|node| (node.name.clone(), nodes::gpu_name(node))).collect();
    match jobs.as_slice() {
        [] if id.is_some() => Err(unknown()),
        _ if form.json => json::print("jobs", jobs.iter().map(json::job)),
        [] => print("No jobs in the system\n"),
        // Slurm starts an array with its pending rest.
        _ => form.print(
            jobs.chunk_by(|one, next| one.row.job == next.row.job)
                .flat_map(|parts| parts.iter().rev())
                .map(|job| records::job(job, form.details, &gpus)),
        ),
    }
}

async fn steps(client: &BatchClient, id: Option<&str>, form: Form) -> Result<(), Failure> {
    let records = step_records::fetch(client, id).await?;
    match id {
        _ if !records.is_empty() => form.print(records),
        Some(id) => not_found("Job step", id),
        None => print("No job steps in the system\n"),
    }
}

async fn agents(client: &BatchClient, list: Option<&str>, form: Form) -> Result<(), Failure> {
    let mut wanted = arguments::hosts(list)?;
    let mut nodes = nodes::fetch(client).await?;
    nodes.retain(|node| list.is_none() || wanted.iter().any(|name| nodes::is_named(node, name)));
    wanted.retain(|name| !nodes.iter().any(|node| nodes::is_named(node, name)));
    match wanted.first() {
        Some(missing) => not_found("Node", missing),
        None if form.json => json::print("nodes", nodes.iter().map(json::node)),
        None => form.print(nodes.iter().map(records::node)),
    }
}

async fn partition(client: &BatchClient, name: Option<&str>, form: Form) -> Result<(), Failure> {
    let mut groups = partitions::fetch(client).await?;
    groups.retain(|group| name.is_none_or(|name| name == group.name));
    let as_json = |Group { name, partition, nodes }: &Group| {
        serde_json::json!({
            "name": name, "flags": Vec::from_iter(partition.default.then_some("default")),
            "state": state_name(partition), "nodes": nodes::host_list(nodes),
            "total_nodes": nodes.len(), "total_cpus": nodes.iter().map(|node| node.total.cpus).sum::<u64>(),
        })
    };
    match name {
        Some(name) if groups.is_empty() => not_found("Partition", name),
        _ if form.json => json::print("partitions", groups.iter().map(as_json)),
        _ => form.print(groups.iter().map(policy_records::partition)),
    }
}

async fn reservations(client: &BatchClient, name: Option<&str>, form: Form) -> Result<(), Failure> {
    let mut all = client.policy().await?.policy.reservations;
    let nodes = nodes::fetch(client).await?;
    all.retain(|one, _| name.is_none_or(|name| name == one));
    match name {
        _ if !all.is_empty() => {
            form.print(all.iter().map(|(name, one)| policy_records::reservation(name, one, &nodes)))
        }
        Some(name) => not_found("Reservation", name),
        None => print("No reservations in the system\n"),
    }
}

async fn licenses(client: &BatchClient, name: Option<&str>, form: Form) -> Result<(), Failure> {
    let mut all = client.policy().await?.policy.licenses;
    all.retain(|one, _| name.is_none_or(|name| name == one));
    if all.is_empty() && (name.is_some() || !form.json) {
        return name.map_or_else(|| print("No licenses configured in Slurm.\n"), |name| not_found("License", name));
    }
    let used = policy_records::licenses_in_use(client).await?;
    if form.json {
        let as_json = |(name, total): (&String, &u32)| {
            let used = used.get(name).copied().unwrap_or(0);
            let free = total.saturating_sub(used);
            serde_json::json!({"LicenseName": name, "Total": total, "Used": used, "Free": free, "Reserved": 0, "Remote": false})
        };
        return json::print("licenses", all.iter().map(as_json));
    }
    let record = |(name, total): (&String, &u32)| {
        let lines = policy_records::license(name, *total, used.get(name).copied().unwrap_or(0));
        lines.join(if form.oneliner { " " } else { "\n    " }) + "\n"
    };
    print(&all.iter().map(record).collect::<String>())
}

/// Slurm prints this error on standard output.
fn not_found(kind: &str, name: &str) -> Result<(), Failure> {
    print(&format!("{kind} {name} not found\n")).and(Err(Failure::Exit(1)))
}

fn hosts(entity: &str, list: Option<&str>) -> Result<(), Failure> {
    let list = match list {
        Some(path) if path.starts_with('/') => {
            std::fs::read_to_string(path).map_err(|error| Failure::Other(format!("cannot read {path}: {error}")))?
        }
        Some(list) => list.to_owned(),
        None => variable("SLURM_JOB_NODELIST").or_else(|| variable("SLURM_NODELIST")).unwrap_or_default(),
    };
    let mut hosts = hostlist::expand(&list).map_err(|why| Failure::Other(why.to_string()))?;
    if hosts.is_empty() {
        // Slurm exits with 0 here.
        eprintln!("scontrol: error: host list is empty");
        return Ok(());
    }
    if entity == "hostlistsorted" {
        hosts.sort_by_cached_key(|host| nodes::order(host));
    }
    print(&(if entity == "hostnames" { hosts.join("\n") } else { hostlist::compress(&hosts) } + "\n"))
}

/// Prints the settings that a Slurm with the same behaviour would have.
async fn configuration(client: &BatchClient) -> Result<(), Failure> {
    probe_leader(client).await?;
    let policy = client.policy().await?.policy;
    let preempts = policy.qos.values().any(|qos| !qos.preempts.is_empty())
        || policy.partitions.values().any(|partition| partition.preemption.is_some());
    let enforced = match (policy.require_account, policy.accounts.is_empty()) {
        (true, _) => "associations,limits,qos",
        (false, false) => "limits,qos",
        (false, true) => "none",
    };
    let settings: [(&str, &str); 17] = [
        ("AccountingStorageEnforce", enforced),
        ("AccountingStorageType", "accounting_storage/slurmdbd"),
        ("ClusterName", CLUSTER),
        ("DependencyParameters", "kill_invalid_depend"),
        ("GresTypes", "gpu"),
        ("JobAcctGatherType", "jobacct_gather/cgroup"),
        ("JobRequeue", "1"),
        ("KillWait", &format!("{} sec", policy.max_kill_grace_seconds())),
        ("MaxArraySize", &ELEMENTS_MAX.to_string()),
        ("MaxMemPerNode", "UNLIMITED"),
        ("MinJobAge", &format!("{RECENT_SECONDS} sec")),
        ("MpiDefault", policy.mpi_default.name()),
        ("PreemptMode", if preempts { "REQUEUE" } else { "OFF" }),
        ("SchedulerType", "sched/backfill"),
        ("SelectType", "select/cons_tres"),
        ("SelectTypeParameters", "CR_CPU_MEMORY"),
        ("SLURM_VERSION", SLURM_VERSION),
    ];
    let lines = settings.map(|(name, value)| format!("{name:23} = {value}\n")).concat();
    print(&format!("Configuration data as of {}\n{lines}\n{}", notation::now("%FT%T"), status_line("UP")))
}

/// Prints whether the framework answers, and returns the exit code.
pub(super) async fn ping(client: &BatchClient) -> Result<i32, Failure> {
    let reached = probe_leader(client).await;
    print(&status_line(if reached.is_ok() { "UP" } else { "DOWN" }))?;
    reached.map(|()| 0).map_err(|failure| failure.during(Call::Ping))
}

fn status_line(state: &str) -> String {
    format!("Slurmctld(primary) at {CLUSTER} is {state}\n")
}

/// Looks up a number that no job has. Unlike `/health`, this needs a leader.
async fn probe_leader(client: &BatchClient) -> Result<(), Failure> {
    entry::find(client, &Target { number: JobId(0), elements: None }).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_adds_no_line_to_a_record() {
        let record = vec!["JobName=a\n   UserId=root\x1b[2J".to_owned(), "UserId=ann".to_owned()];
        let text = Form { oneliner: true, json: false, details: false }.render([record]);
        assert_eq!(text, "JobName=a␊   UserId=root␛[2J UserId=ann\n");
    }
}
