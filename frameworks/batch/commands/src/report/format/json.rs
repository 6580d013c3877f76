//! The output of `--json`: the fields of Slurm's schema v0.0.38 for which Proffer has values.

use super::notation::Units;
use crate::{
    Failure, SLURM_VERSION,
    report::{arguments::Step, entry::Entry, nodes, sacct::fields::Record},
};
use batch_api::{
    listing::{Amounts, Node},
    slurm::CLUSTER,
};
use serde_json::{Value, json};

/// Prints a document with one list.
pub(crate) fn print(name: &str, items: impl IntoIterator<Item = Value>) -> Result<(), Failure> {
    crate::failure::print(&format!("{:#}\n", document(name, items.into_iter().collect())))
}

pub(crate) fn document(name: &str, content: Value) -> Value {
    let numbers = SLURM_VERSION.split('.').map(|number| number.parse::<u32>().ok());
    let version: Value = ["major", "minor", "micro"].into_iter().zip(numbers).collect();
    let plugin = json!({"type": "openapi/v0.0.38", "name": "Slurm OpenAPI v0.0.38"});
    let mut document =
        json!({"meta": {"plugin": plugin, "Slurm": {"version": version, "release": SLURM_VERSION}}, "errors": []});
    document[name] = content;
    document
}

fn seconds(milliseconds: Option<u64>) -> u64 {
    milliseconds.unwrap_or(0) / 1000
}

fn limit_minutes(job: &Entry) -> Option<u64> {
    job.request.time_limit_seconds.map(|seconds| seconds.div_ceil(60))
}

/// A job for `squeue` and `scontrol`.
pub(crate) fn job(job: &Entry) -> Value {
    let row = &job.row;
    let request = &job.request;
    let details = job.details();
    let owner = job.owner();
    let share = |(position, (name, amounts)): (usize, &(String, Amounts))| {
        (position.to_string(), json!({"nodename": name, "cpus": amounts.cpus, "memory": amounts.mem}))
    };
    let resources = json!({
        "nodes": job.host_list(), "allocated_cpus": job.amounts().cpus, "allocated_hosts": job.nodes(),
        "allocated_nodes": Value::from_iter(job.hosts().iter().enumerate().map(share)),
    });
    Value::from_iter([
        ("account", json!(job.label("account"))),
        ("array_job_id", json!(job.indices().map_or(0, |_| row.job.0))),
        ("array_max_tasks", json!(request.at_once.unwrap_or(0))),
        ("array_task_id", json!(job.index())),
        ("array_task_string", json!(job.indices().filter(|_| job.index().is_none()).unwrap_or_default())),
        ("batch_flag", json!(request.script)),
        ("batch_host", json!(job.first_host().unwrap_or_default())),
        ("cluster", json!(CLUSTER)),
        ("command", json!(details.command)),
        ("comment", json!(details.comment)),
        ("cpus", json!(job.amounts().cpus)),
        ("cpus_per_task", json!(job.cpus_per_task())),
        ("current_working_directory", json!(details.directory)),
        ("dependency", json!(details.dependency)),
        ("derived_exit_code", json!(job.derived_status())),
        ("eligible_time", json!(seconds(job.eligible_ms()))),
        ("end_time", json!(seconds(job.expected_end_ms()))),
        ("excluded_nodes", json!(details.excluded)),
        ("exit_code", json!(job.wait_status())),
        ("features", json!(details.features)),
        ("group_id", json!(owner.gid)),
        ("group_name", json!(owner.group)),
        ("job_id", json!(job.number())),
        ("job_resources", if row.run.is_some() { resources } else { json!({}) }),
        ("job_state", json!(row.state.name())),
        ("licenses", json!(job.label("licenses"))),
        ("memory_per_cpu", json!(request.mem_per_cpu.then(|| job.least_memory()))),
        ("memory_per_node", json!((!request.mem_per_cpu).then(|| job.least_memory()))),
        ("name", json!(row.name)),
        ("nice", json!(job.nice())),
        ("node_count", json!(job.nodes())),
        ("nodes", json!(job.host_list())),
        ("partition", json!(job.partition())),
        ("priority", json!(job.priority())),
        ("qos", json!(job.label("qos"))),
        ("requeue", json!(request.requeue)),
        ("required_nodes", json!(details.required)),
        ("restart_cnt", json!(row.restarts)),
        ("resv_name", json!(job.label("reservation"))),
        ("standard_error", json!(details.error)),
        ("standard_input", json!(details.input)),
        ("standard_output", json!(details.output)),
        ("start_time", json!(seconds(row.start_ms))),
        ("state_description", json!(details.explanation)),
        ("state_reason", json!(row.reason)),
        ("submit_time", json!(row.submitted_ms / 1000)),
        ("tasks", json!(request.tasks)),
        ("time_limit", json!(limit_minutes(job))),
        ("tres_alloc_str", json!(job.first_host().map(|_| job.tres()).unwrap_or_default())),
        ("tres_per_job", json!(job.gpu_option("gpus").unwrap_or_default())),
        ("tres_per_node", json!(job.gres().unwrap_or_default())),
        ("tres_per_task", json!(job.gpu_option("gpus-per-task").unwrap_or_default())),
        ("tres_req_str", json!(job.units.tres(job.requested(), request.nodes.into(), true).join(","))),
        ("user_id", json!(owner.uid)),
        ("user_name", json!(request.user)),
        ("wckey", json!(job.label("wckey"))),
    ])
}

/// An agent for `sinfo` and `scontrol`.
pub(crate) fn node(node: &Node) -> Value {
    let states = nodes::states(node);
    let features = nodes::features(node);
    let flags: Vec<String> = states[1..].iter().map(|flag| flag.to_ascii_uppercase()).collect();
    json!({
        "name": node.name, "hostname": node.name, "address": node.name, "partitions": node.partitions,
        "state": states[0], "state_flags": flags, "reason": node.reason_text().unwrap_or_default(),
        "cpus": node.total.cpus, "alloc_cpus": node.used.cpus, "idle_cpus": nodes::free_cpus(node),
        "cpu_load": node.load_milli.map(|milli| milli / 10), "weight": 1,
        "sockets": node.total.cpus, "cores": 1, "threads": 1, "temporary_disk": node.disk,
        "real_memory": node.total.mem, "alloc_memory": node.used.mem,
        "free_memory": node.total.mem.saturating_sub(node.used.mem),
        "features": features, "active_features": features,
        "gres": nodes::gres(node), "gres_used": nodes::gres_used(node),
        "tres": Units::Exact.tres(node.total, 0, true).join(","),
        "tres_used": Units::Exact.tres(node.used, 0, false).join(","),
    })
}

/// A job for `sacct`, with its step.
pub(crate) fn record(record: &Record, steps: &[Record]) -> Value {
    let job = &record.job;
    let details = record.job.details();
    let rest = job.indices().filter(|_| job.index().is_none());
    let allocated = if job.hosts().is_empty() { json!([]) } else { tres(job.amounts(), job.nodes()) };
    json!({
        "job_id": job.number(), "name": job.row.name, "user": job.request.user, "group": job.owner().group,
        "array": {"job_id": job.indices().map_or(0, |_| job.row.job.0), "task_id": job.index(), "task": rest},
        "account": job.label("account"), "cluster": CLUSTER, "partition": job.partition(), "qos": job.label("qos"),
        "comment": {"job": details.comment, "system": details.explanation}, "constraints": details.features,
        "state": {"current": record.state().name(), "reason": job.row.reason}, "exit_code": exit(record.exit()),
        "derived_exit_code": exit((job.derived_status() >> 8, job.derived_status() & 0xff)),
        "nodes": record.host_list(), "allocation_nodes": job.hosts().len(), "priority": job.priority(),
        "required": {"CPUs": job.requested().cpus, "memory": job.requested().mem},
        "tres": {"allocated": allocated, "requested": tres(job.requested(), job.request.nodes.into())},
        "time": time(job), "working_directory": details.directory, "steps": Vec::from_iter(steps.iter().map(step)),
    })
}

fn step(step: &Record) -> Value {
    let job = &step.job;
    let id = if let Some(Step::Numbered(number)) = step.step { json!(number) } else { json!("batch") };
    let peak = Vec::from_iter(job.consumed().map(|used| json!({"type": "mem", "id": 2, "count": used.peak_bytes})));
    json!({
        "step": {"job_id": job.number(), "id": id, "name": job.row.name}, "state": step.state().name(),
        "exit_code": exit(step.exit()), "nodes": {"count": job.nodes(), "range": job.host_list()}, "tasks": {"count": step.tasks},
        "time": time(job), "tres": {"allocated": tres(job.amounts(), job.nodes()), "requested": {"max": peak}},
    })
}

fn exit(code_and_signal: (i32, i32)) -> Value {
    match code_and_signal {
        (code, 0) => json!({"status": if code == 0 { "SUCCESS" } else { "ERROR" }, "return_code": code}),
        (_, signal) => json!({"status": "SIGNALED", "return_code": null, "signal": {"signal_id": signal}}),
    }
}

fn time(job: &Entry) -> Value {
    let used = job.consumed().unwrap_or_default();
    let cpu = |milliseconds: u64| json!({"seconds": milliseconds / 1000, "microseconds": milliseconds % 1000 * 1000});
    json!({
        "submission": job.row.submitted_ms / 1000, "eligible": seconds(job.eligible_ms()), "limit": limit_minutes(job),
        "start": seconds(job.started_ms()), "end": seconds(job.row.end_ms), "elapsed": job.elapsed(), "suspended": 0,
        "user": cpu(used.user_ms), "system": cpu(used.system_ms), "total": cpu(used.user_ms + used.system_ms),
    })
}

fn tres(Amounts { cpus, mem, gpus }: Amounts, nodes: u64) -> Value {
    let all =
        [("cpu", None, 1, cpus), ("mem", None, 2, mem), ("node", None, 4, nodes), ("gres", Some("gpu"), 1001, gpus)];
    let present = all.into_iter().filter(|(.., count)| *count > 0);
    present.map(|(kind, name, id, count)| json!({"type": kind, "name": name, "id": id, "count": count})).collect()
}
