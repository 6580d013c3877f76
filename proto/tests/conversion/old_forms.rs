//! Fields and their old forms, which are labels and variables, mean the same.

use proffer_proto::{convert::Invalid, v1};
use prost::Message;
use proto_types::{
    JobStart, Labels, TaskInfo, TaskStatus, ipc::PrivateIpc, metering::Usage, reported_output::TaskOutput,
    task::Launch, weight::Weigh,
};

const LABELS: [(&str, &str); 5] = [
    ("proffer.successor_of", "first"),
    ("proffer.owner", "ann"),
    ("proffer.path", "/web"),
    ("proffer.job", "7"),
    ("proffer.report_output", "1"),
];

const VARIABLES: [(&str, &str); 4] = [
    ("PROFFER_EXCLUSIVE_CORES", "1"),
    ("PROFFER_REPORT_USAGE", "1"),
    ("PROFFER_PRIVATE_IPC", "64:a:b"),
    ("PROFFER_KEEP_OUTPUT", "16"),
];

fn map(pairs: &[(&str, &str)]) -> Labels {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// A task as version 0.2 writes it.
fn old(labels: &[(&str, &str)], variables: &[(&str, &str)]) -> v1::TaskInfo {
    let value = Some(v1::resource::Value::ScalarMilli(1000));
    v1::TaskInfo {
        id: "t".to_owned(),
        name: "t".to_owned(),
        resources: vec![v1::Resource { name: "cpus".to_owned(), value, ..Default::default() }],
        command: Some(v1::Command { value: "true".to_owned(), environment: map(variables), ..Default::default() }),
        labels: map(labels),
        ..Default::default()
    }
}

/// Adds the fields that mean the same as `LABELS` and `VARIABLES`.
fn with_fields(task: v1::TaskInfo) -> v1::TaskInfo {
    v1::TaskInfo {
        successor_of: "first".to_owned(),
        exclusive_cores: Some(true),
        report_usage: Some(true),
        private_ipc: Some(v1::PrivateIpc { shm_size_mib: 64, name: Some("a:b".to_owned()) }),
        keep_output_mib: Some(16),
        owner: "ann".to_owned(),
        app_id: "/web".to_owned(),
        job_id: Some(7),
        report_output: Some(true),
        ..task
    }
}

fn refusal(task: v1::TaskInfo) -> Invalid {
    TaskInfo::try_from(task).unwrap_err()
}

#[test]
fn either_form_of_a_task_is_read_and_both_are_written() {
    let both = with_fields(old(&LABELS, &VARIABLES));
    for wire in [old(&LABELS, &VARIABLES), with_fields(old(&[], &[])), both.clone()] {
        let task = TaskInfo::try_from(wire).unwrap();
        assert!(task.labels.is_empty() && task.command.environment.is_empty());
        assert!(task.exclusive_cores() && task.reports_usage() && task.reports_output());
        assert_eq!((task.successor_of(), task.keep_output_mib()), (Some("first"), Ok(Some(16))));
        assert_eq!(task.private_ipc(), Ok(Some(PrivateIpc { shm_size: 64, name: Some("a:b".to_owned()) })));
        assert_eq!(v1::TaskInfo::from(&task), both);
    }
}

#[test]
fn either_form_of_limits_is_read_and_both_are_written() {
    let label = [("proffer.limits", "cpus:1.5;mem:unlimited")];
    let limits = Some(v1::ResourceLimits { cpus_milli: Some(1500), mem_milli: Some(0) });
    let with_field = |labels: &[(&str, &str)]| v1::TaskInfo { limits, ..old(labels, &[]) };
    for wire in [old(&label, &[]), with_field(&[]), with_field(&label)] {
        assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(wire).unwrap()), with_field(&label));
    }
    assert_eq!(refusal(with_field(&[("proffer.limits", "cpus:2")])).field, "limits");
}

#[test]
fn a_task_that_requests_nothing_gets_neither_form() {
    let off = v1::TaskInfo { exclusive_cores: Some(false), report_usage: Some(false), ..old(&[], &[]) };
    let off = v1::TaskInfo { report_output: Some(false), ..off };
    assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(off).unwrap()), old(&[], &[]));
}

#[test]
fn a_task_without_a_command_can_have_the_fields() {
    let task = TaskInfo::try_from(with_fields(v1::TaskInfo { command: None, ..old(&[], &[]) })).unwrap();
    assert_eq!(v1::TaskInfo::from(&task).command.unwrap().environment, map(&VARIABLES));
}

#[test]
fn unusual_and_malformed_old_forms_travel_unchanged() {
    for text in ["", "0", " 16 ", "+5", "007", "5:", "much"] {
        let wire = old(&LABELS.map(|(name, _)| (name, text)), &VARIABLES.map(|(name, _)| (name, text)));
        let task = TaskInfo::try_from(wire.clone()).unwrap();
        let written = v1::TaskInfo::from(&task);
        assert_eq!((&written.labels, &written.command), (&wire.labels, &wire.command), "{text:?}");
        assert_eq!(TaskInfo::try_from(written), Ok(task), "{text:?}");
    }
}

#[test]
fn a_field_that_contradicts_its_old_form_is_refused() {
    for ((label, _), field) in LABELS.into_iter().zip(["successor_of", "owner", "app_id", "job_id", "report_output"]) {
        let expected = format!("{field}: contradicts its old form, the label {label}=2; leave out the label");
        assert_eq!(refusal(with_fields(old(&[(label, "2")], &[]))).to_string(), expected);
    }
    let fields = ["exclusive_cores", "report_usage", "private_ipc", "keep_output_mib"];
    for ((variable, _), field) in VARIABLES.into_iter().zip(fields) {
        let expected = format!("{field}: contradicts its old form, the variable {variable}=2; leave out the variable");
        assert_eq!(refusal(with_fields(old(&[], &[(variable, "2")]))).to_string(), expected);
    }
    assert_eq!(refusal(v1::TaskInfo { report_usage: Some(false), ..old(&[], &VARIABLES) }).field, "report_usage");
}

#[test]
fn an_invalid_field_is_refused_under_its_own_name() {
    let nothing = refusal(v1::TaskInfo { keep_output_mib: Some(0), ..old(&[], &[]) });
    assert_eq!(nothing.to_string(), "keep_output_mib: must be at least 1 MiB");
    for (shm_size_mib, name, field) in [(0, "a", "private_ipc.shm_size_mib"), (1, "\0", "private_ipc.name")] {
        let private_ipc = Some(v1::PrivateIpc { shm_size_mib, name: Some(name.to_owned()) });
        assert_eq!(refusal(v1::TaskInfo { private_ipc, ..old(&[], &[]) }).field, field);
    }
}

#[test]
fn the_size_limit_is_that_of_the_old_forms() {
    use proffer_proto::convert::{MESSAGE_BYTES_MAX, scheduling::check_launch};
    // The field for the data takes four bytes itself.
    let room = MESSAGE_BYTES_MAX - old(&LABELS, &VARIABLES).encoded_len() - 4;
    for (bytes, refused) in [(room, 0), (room + 1, 1)] {
        let task = TaskInfo::try_from(v1::TaskInfo { data: vec![0; bytes], ..with_fields(old(&[], &[])) }).unwrap();
        let launch = Launch { executor: None, tasks: vec![task.into()], group: false };
        assert_eq!(check_launch(&launch).len(), refused);
    }
}

#[test]
fn either_form_of_the_usage_is_read_and_both_are_written() {
    let status = |labels: &[(&str, &str)], usage| v1::TaskStatus {
        task_id: "t".to_owned(),
        state: v1::TaskState::TaskFinished.into(),
        source: v1::Source::Executor.into(),
        labels: map(labels),
        usage,
        ..Default::default()
    };
    let labels = [("usage.cpu_user_ms", "1"), ("usage.cpu_system_ms", "0"), ("usage.memory_peak_bytes", "3")];
    let usage = Some(v1::TaskUsage { cpu_user_ms: 1, cpu_system_ms: 0, memory_peak_bytes: 3 });
    for wire in [status(&labels, None), status(&[], usage), status(&labels, usage)] {
        let read = TaskStatus::try_from(wire).unwrap();
        assert_eq!(read.usage(), Some(Usage { cpu_user_ms: 1, cpu_system_ms: 0, memory_peak_bytes: 3 }));
        assert_eq!(v1::TaskStatus::from(read), status(&labels, usage));
    }
    let partial = status(&labels[..1], None);
    assert_eq!(v1::TaskStatus::from(TaskStatus::try_from(partial.clone()).unwrap()), partial);
    let contradiction = TaskStatus::try_from(status(&[("usage.cpu_system_ms", "2")], usage)).unwrap_err();
    assert_eq!(contradiction.field, "usage.cpu_system_ms");
}

#[test]
fn an_output_has_no_old_form_and_keeps_every_byte_up_to_the_limit() {
    let status = |output| v1::TaskStatus {
        task_id: "t".to_owned(),
        state: v1::TaskState::TaskFinished.into(),
        source: v1::Source::Executor.into(),
        output,
        ..Default::default()
    };
    let every_byte: Vec<u8> = (0..=u8::MAX).collect();
    let rest = TaskOutput::BYTES_MAX - every_byte.len();
    for (stdout, stderr) in [(Vec::new(), Vec::new()), (every_byte.clone(), vec![255; rest])] {
        let has_files = !stdout.is_empty();
        let wire = status(Some(v1::TaskOutput { stdout: stdout.clone(), stderr: stderr.clone(), has_files }));
        let read = TaskStatus::try_from(wire.clone()).unwrap();
        assert_eq!(read.output(), Some(TaskOutput::new(stdout, stderr).with_files(has_files)));
        assert_eq!(v1::TaskStatus::from(read), wire);
    }
    let large = status(Some(v1::TaskOutput { stdout: every_byte, stderr: vec![0; rest + 1], has_files: false }));
    assert_eq!(v1::TaskStatus::from(TaskStatus::try_from(large).unwrap()), status(None));
}

#[test]
fn an_option_replaces_an_inherited_variable() {
    let mut task = TaskInfo::try_from(old(&[], &[("PROFFER_KEEP_OUTPUT", "much")])).unwrap();
    assert!(task.keep_output_mib().is_err());
    task.options.keep_output_mib = Some(3);
    assert_eq!(v1::TaskInfo::from(&task).command.unwrap().environment, map(&[("PROFFER_KEEP_OUTPUT", "3")]));
}

#[test]
fn an_old_form_is_validated_as_a_variable() {
    assert!(refusal(old(&[], &[("PROFFER_PRIVATE_IPC", "1:\0")])).message.contains("NUL"));
}

#[test]
fn options_weigh_as_much_as_their_old_forms() {
    let [plain, full] = [old(&[], &[]), old(&LABELS, &VARIABLES)].map(|wire| TaskInfo::try_from(wire).unwrap());
    assert_eq!(full.weight() - plain.weight(), map(&LABELS).weight() + map(&VARIABLES).weight());
}

#[test]
fn only_a_job_has_details_for_prologs() {
    let labels = [
        ("proffer.job", "7"),
        ("job_number", "9"),
        ("job_index", "2"),
        ("job_partition", "p"),
        ("job_account", "a"),
        ("job_qos", "q"),
    ];
    let [partition, account, qos] = ["p", "a", "q"].map(|name| Some(name.to_owned()));
    let details = v1::JobDetails { number: Some(9), index: Some(2), partition, account, qos };
    let typed = |task| v1::TaskInfo { job_id: Some(7), job_details: Some(details.clone()), ..task };
    for wire in [old(&labels, &[]), typed(old(&[], &[]))] {
        assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(wire).unwrap()), typed(old(&labels, &[])));
    }
    assert_eq!(refusal(typed(old(&[("job_qos", "other")], &[]))).field, "job_details.qos");
    let other = TaskInfo::try_from(old(&labels[1..], &[])).unwrap();
    assert_eq!((other.options.job_details, other.labels), (None, map(&labels[1..])));
}

#[test]
fn a_job_is_recognised_by_its_field_or_by_its_old_line() {
    let cases = [
        ("exec \"$PROFFER_PROGRAM\" job-supervisor", 0, Some(JobStart::Supervisor)),
        ("# job-output {}\ntrue", 0, Some(JobStart::Redirected)),
        ("true", v1::JobStart::Supervisor.into(), Some(JobStart::Supervisor)),
        ("true", 99, None),
    ];
    for (line, job_start, expected) in cases {
        let mut wire = v1::TaskInfo { job_start, ..old(&[], &[]) };
        wire.command.as_mut().unwrap().value = line.to_owned();
        assert_eq!(TaskInfo::try_from(wire).unwrap().options.job_start, expected, "{line}");
    }
}

#[test]
fn a_permission_error_is_only_a_field_on_the_wire() {
    let wire = v1::TaskStatus {
        task_id: "t".to_owned(),
        state: v1::TaskState::TaskFailed.into(),
        source: v1::Source::Executor.into(),
        permission_error: true,
        ..Default::default()
    };
    let read = TaskStatus::try_from(wire.clone()).unwrap();
    assert!(read.permission_error());
    assert_eq!(v1::TaskStatus::from(read), wire);
}

#[test]
fn either_form_of_a_node_failure_is_read_and_both_are_written() {
    let status = |labels: &[(&str, &str)], why: &str| v1::TaskStatus {
        task_id: "t".to_owned(),
        state: v1::TaskState::TaskDropped.into(),
        source: v1::Source::Executor.into(),
        labels: map(labels),
        node_failure: why.to_owned(),
        ..Default::default()
    };
    let label = [("node_failure", "no disk")];
    for wire in [status(&label, ""), status(&[], "no disk")] {
        assert_eq!(v1::TaskStatus::from(TaskStatus::try_from(wire).unwrap()), status(&label, "no disk"));
    }
}

#[test]
fn a_scheduler_sends_a_control_in_both_forms() {
    use proffer_proto::convert::scheduling::Request;
    use proto_types::{SessionId, old_forms::parse_control, scheduling::Call};
    let text = b"control t 2 limit=60 preempt=10,5 suspended";
    let call = Call::ControlTask { agent: "a".parse().unwrap(), control: parse_control(text).unwrap() };
    let Request::SendMessage(wire) = Request::from((SessionId::new("s").unwrap(), call)) else {
        panic!("it is a message")
    };
    assert_eq!((wire.executor_id.as_str(), wire.data.as_slice()), ("built-in", text.as_slice()));
    assert_eq!(wire.control.unwrap().time_limit_seconds, Some(60));
}

#[test]
fn a_kept_place_has_a_limit_and_no_old_form() {
    let keeping = |milliseconds| v1::TaskInfo { keep_place_ms: Some(milliseconds), ..old(&[], &[]) };
    assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(keeping(600_000)).unwrap()), keeping(600_000));
    assert_eq!(refusal(keeping(600_001)).field, "keep_place_ms");
}

#[test]
fn a_resolved_image_is_checked_and_has_no_old_form() {
    let image = |id: &str| {
        Some(v1::ResolvedImage {
            id: id.to_owned(),
            digest: "sha256:0b".to_owned(),
            content: "sha256:0c".to_owned(),
            user: "redis".to_owned(),
            volumes: vec!["/data".to_owned(), "/a b".to_owned()],
        })
    };
    let pinned = |id| v1::TaskInfo { pinned_image: image(id), ..old(&[], &[]) };
    assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(pinned("sha256:0a")).unwrap()), pinned("sha256:0a"));
    assert_eq!(refusal(pinned("a/b")).field, "pinned_image.id");
    let status = v1::TaskStatus {
        task_id: "t".to_owned(),
        state: v1::TaskState::TaskRunning.into(),
        source: v1::Source::Executor.into(),
        image: image("sha256:0a"),
        ..Default::default()
    };
    assert_eq!(v1::TaskStatus::from(TaskStatus::try_from(status.clone()).unwrap()), status);
}

#[test]
fn an_empty_list_of_avoided_gpus_differs_from_none() {
    let avoiding = |gpus: &[&str]| {
        let gpus = gpus.iter().map(|gpu| (*gpu).to_owned()).collect();
        v1::TaskInfo { avoided_gpus: Some(v1::AvoidedGpus { gpus }), ..old(&[], &[]) }
    };
    for gpus in [&[][..], &["3", "GPU-a"]] {
        assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(avoiding(gpus)).unwrap()), avoiding(gpus));
    }
    assert_eq!(refusal(avoiding(&["a b"])).field, "avoided_gpus.gpus[0]");
}

#[test]
fn the_host_of_a_health_check_must_be_a_host_name() {
    let task = |host: &str| v1::TaskInfo { health_check_host: host.to_owned(), ..old(&[], &[]) };
    assert_eq!(v1::TaskInfo::from(&TaskInfo::try_from(task("shop.org")).unwrap()), task("shop.org"));
    for wrong in ["shop.org:80", "shop..org", "shop.org\r\nX-Admin: yes"] {
        assert_eq!(refusal(task(wrong)).field, "health_check_host");
    }
}
