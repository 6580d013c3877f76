use super::*;
use batch_api::{slurm::Memory, spec::NodeConstraint};
use proptest::test_runner::{Config, RngSeed};

fn sbatch(line: &str, head: &str, variables: &[(&str, &str)]) -> Result<Submission, Failure> {
    let (options, words) = Tool::Sbatch.parse(&shlex::split(&format!("{line} job.sh")).unwrap())?;
    let own = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Submission::new(Tool::Sbatch, options, words, Some(format!("#!/bin/sh\n{head}\n")), &own)
}

fn spec(line: &str) -> Spec {
    sbatch(line, "", &[]).unwrap().spec
}

#[test]
fn the_command_line_overrides_variables_which_override_the_script() {
    let variables = [("SBATCH_JOB_NAME", "variable"), ("SBATCH_TIMELIMIT", "1:01"), ("SBATCH_MEM_PER_NODE", "1G")];
    let spec = sbatch("-J line --mem-per-cpu=10", "#SBATCH -J script -t 9 -c 3", &variables).unwrap().spec;
    assert_eq!((spec.name.as_str(), spec.time_limit_seconds, spec.mem), ("line", Some(120), 30.0));
}

#[test]
fn secrets_come_from_the_command_line_and_from_the_script() {
    let head = "#SBATCH --secret-env A=secret:/a --secret-env B=secret:/b\n#PROFFER --secret-file c.conf=config:/c@2";
    let spec = sbatch("--secret-env B=secret:/other", head, &[]).unwrap().spec;
    let sources: Vec<String> = spec.sources().map(ToString::to_string).collect();
    assert_eq!(sources, ["secret:/a", "secret:/other", "config:/c@2"]);
    let why = sbatch("--secret-env A=hunter2", "", &[]).unwrap_err().to_string();
    assert!(why.contains("must begin with secret:") && !why.contains("hunter2"), "{why}");
}

#[test]
fn amounts_mean_what_they_mean_to_slurm() {
    let cases = [
        ("--ntasks-per-node=4", (4, Some(1), 1.0, 0.0, 0)),
        ("-n 8 --tasks-per-node 4 --gres=gpu:2,tmp:10", (8, Some(2), 1.0, 0.0, 2)),
        ("-n 2 --gpus=a100:4 --cpus-per-gpu=3", (2, None, 6.0, 2.0, 0)),
        ("--gpus=2 --ntasks-per-gpu=2", (4, Some(1), 1.0, 0.0, 2)),
        ("-N 4 -n 2 --gpus-per-task=1", (2, Some(2), 1.0, 1.0, 0)),
        ("-N 2 --sockets-per-node=2 --cores-per-socket=3", (12, Some(2), 1.0, 0.0, 0)),
        ("-n 2 -N 1 --mincpus=5", (2, Some(1), 3.0, 0.0, 0)),
        ("-w n[1-3]", (3, Some(3), 1.0, 0.0, 0)),
    ];
    for (line, wanted) in cases {
        let spec = spec(line);
        assert_eq!(
            (spec.tasks(), spec.nodes, spec.cpus, spec.gpus, spec.slurm.unwrap().gpus_per_node),
            wanted,
            "{line}"
        );
    }
    let memories = ["", "--mem=0", "-n 4 --mem=4GB"].map(|line| spec(line).slurm.unwrap().memory);
    assert_eq!(memories, [Memory::Share, Memory::All, Memory::PerNode(4096)]);
    assert_eq!(["-t 0", "-t UNLIMITED"].map(|line| spec(line).time_limit_seconds), [None; 2]);
}

#[test]
fn a_strategy_is_sent_by_its_name() {
    assert_eq!(serde_json::to_value(spec("--strategy Spread")).unwrap()["strategy"], "spread");
    let error = sbatch("", "#SBATCH --strategy=tight", &[]).unwrap_err().to_string();
    assert!(error.contains("--strategy") && error.contains("spread, binpack or random"), "{error}");
}

#[test]
fn custom_resources_do_not_replace_gpus() {
    assert_eq!(spec("--gres=gpu:2,nvme:5").resources_per_node().to_string(), "gpus:2;nvme:5");
    let script = "#!/bin/sh\n#PROFFER --gpus 1 --gres nvme:5".to_owned();
    let spec = Submission::of_proffer(JobOptions::default(), vec!["a".to_owned()], Some(script)).unwrap().spec;
    assert_eq!(spec.resources().to_string(), "cpus:1;mem:512;gpus:1;nvme:5");
}

#[test]
fn a_short_list_of_hosts_may_grow() {
    let grows = |line| spec(line).slurm.map(|slurm| (slurm.required_hosts.len(), slurm.nodes_max)).unwrap();
    assert_eq!(
        ["-w a -n 9", "-w a -N 2", "-w a,b -N 1", "-w a"].map(grows),
        [(1, Some(9)), (1, None), (0, None), (0, None)]
    );
}

#[test]
fn only_a_total_of_gpus_without_a_layout_is_spread() {
    let spreads = |line| spec(line).slurm.unwrap().gpu_spread.map(|spread| (spread.divides_cpus, spread.divides_mem));
    assert_eq!(["-G 8 -c 2", "-G 8 --mem-per-gpu=1G"].map(spreads), [Some((false, false)), Some((false, true))]);
    assert_eq!(["-G 8 -N 1", "-G 8 -n 1", "--gres=gpu:8", "--gpus-per-task=8"].map(spreads), [None; 4]);
}

#[test]
fn scripts_without_sbatch_lines_keep_proffers_meanings() {
    let script = "#!/bin/sh\n#PROFFER -n 4 --mem=4G --gpus 1 -t 0:10 --nice 5".to_owned();
    let spec = Submission::of_proffer(JobOptions::default(), vec!["a/b.sh".to_owned()], Some(script)).unwrap().spec;
    assert_eq!(
        (spec.name.as_str(), spec.mem, spec.gpus, spec.time_limit_seconds, spec.priority),
        ("b.sh", 4096.0, 1.0, Some(10), -5)
    );
    assert_eq!((spec.slurm, spec.directory, spec.output, spec.run_as), (None, None, None, None));
}

#[test]
fn features_are_read_from_left_to_right() {
    let conditions = |line| spec(line).constraints.iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(conditions("-C x -C a&b|c"), ["a|c", "b|c"]);
    assert_eq!(conditions("-C a&(b|c) -x n1"), ["a", "b|c", "hostname!=n1"]);
    let counts = |line| spec(line).slurm.unwrap().counted.iter().map(|(_, count)| *count).collect::<Vec<_>>();
    assert_eq!((counts("-C x&[a*2&b*1]"), spec("-C x&[a*2&b*1]").nodes), (vec![2, 1], Some(3)));
    assert_eq!([conditions("-C x&[a*2&b*1]"), conditions("-C a*1")], [["x"], ["a"]]);
    assert_eq!(conditions("-C a&[b|c]"), ["a", "b|c"]);
    assert_eq!(
        spec("-C a&[b|c]").slurm.unwrap().matching,
        ["b", "c"].map(|text| text.parse::<NodeConstraint>().unwrap())
    );
}

#[test]
fn a_job_that_submits_another_passes_on_only_the_users_variables() {
    let own = [("A", "1"), ("OMPI_MCA_btl", "x"), ("SLURM_NTASKS", "9"), ("PROFFER_STEP_KEY", "k")];
    let names = |line| {
        let mut variables = sbatch(line, "", &own).unwrap().spec.environment;
        variables.retain(|name, _| !name.contains("_SUBMIT_"));
        variables.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>()
    };
    assert_eq!(names(""), ["A=1", "OMPI_MCA_btl=x"]);
    assert_eq!(names("--export=\"A,'B=2,3',C\""), ["A=1", "B=2,3", "SLURM_GET_USER_ENV=1"]);
    assert_eq!(names("--export=NIL -c 2"), ["SLURM_CPUS_PER_TASK=2"]);
}

#[test]
fn tokens_stay_behind_even_if_they_are_named() {
    let own = [("PROFFER_TOKEN", "secret"), ("PROFFER_TASK_TOKEN", "secret"), ("PROFFER_AGENT_JOIN", "secret")];
    for (line, notes) in [("--export=ALL", 0), ("--export=PROFFER_TOKEN,PROFFER_TASK_TOKEN,PROFFER_AGENT_JOIN", 3)] {
        let job = sbatch(line, "", &own).unwrap();
        assert!(job.spec.environment.values().all(|value| value != "secret"), "{line}");
        assert_eq!(job.notes.len(), notes, "{line}");
    }
}

#[test]
fn a_mapped_user_replaces_the_local_one_unless_one_is_named() {
    let mapped = |line| sbatch(line, "", &[("HOME", "/here")]).unwrap().mapped_to(Some("mapped".to_owned()));
    assert_eq!((mapped("").run_as.as_deref(), mapped("").environment.get("HOME")), (Some("mapped"), None));
    assert_eq!(mapped("--run-as named").run_as.as_deref(), Some("named"));
}

#[test]
fn options_are_honoured_noted_or_rejected() {
    let notes = sbatch("-p main --hint=x", "#PBS -l nodes=2", &[]).unwrap().notes;
    assert!(notes[0].ends_with("here: --hint") && notes[1].starts_with("#PBS"), "{notes:?}");
    for (line, name) in [
        ("--deadline=noon", "--deadline"),
        ("--gres=fpga:x:1", "--gres"),
        ("-n 0", "--ntasks"),
        ("-a 0-100000", "100000"),
    ] {
        assert!(sbatch(line, "", &[]).unwrap_err().to_string().contains(name), "{line}");
    }
}

#[test]
fn slurms_commands_send_the_names_of_the_policy_as_labels() {
    let job = spec("-p a,b -A lab -q high --reservation r -L x:2,y,x --retry-mem 2x,1G --retry-time 1.5x,1:00:00");
    assert_eq!([job.partition(), job.account(), job.qos(), job.reservation()], ["a,b", "lab", "high", "r"].map(Some));
    assert_eq!((&job.partition, &job.licenses), (&None, &[("x".to_owned(), 3), ("y".to_owned(), 1)].into()));
    assert_eq!([job.retry_mem, job.retry_time].map(|growth| growth.unwrap().max), [Some(1024), Some(3600)]);
    assert!(sbatch("-L x:many", "", &[]).unwrap_err().to_string().contains("--licenses"));
}

#[test]
fn a_placeholder_for_the_mail_address_does_not_stop_a_job() {
    let job = sbatch("", "#SBATCH --mail-type=END --mail-user=<you>", &[]).unwrap();
    assert!(job.spec.mail.is_none() && job.notes[0].starts_with("no mail"), "{:?}", job.notes);
    assert!(spec("--mail-type=END").mail.is_some());
}

#[test]
fn a_job_is_sent_again_without_the_fields_that_an_old_framework_lacks() {
    let mut body = serde_json::to_value(spec("-p a -L x --mail-type=END")).unwrap();
    let refused = |code, field: &str| {
        Err::<(), _>(Refusal::Refused { code, field: Some(field.to_owned()), message: String::new() })
    };
    let mut removed = Vec::new();
    body["login"] = serde_json::json!({"uid": 1000, "gid": 200, "umask": 0});
    let answers = [
        refused(RefusalCode::Invalid, "licenses"),
        refused(RefusalCode::UnknownField, "login"),
        refused(RefusalCode::UnknownField, "mail"),
        refused(RefusalCode::UnknownField, "mail"),
    ];
    let tries_again = answers.map(|answer| remove_new_fields(&answer, &mut body, &mut removed));
    assert_eq!((tries_again, removed), ([false, true, true, false], vec!["your group", "licenses", "mail"]));
    assert_eq!(body, serde_json::to_value(spec("-p a")).unwrap());
}

#[test]
fn amounts_of_memory_exclude_each_other() {
    for (line, head) in [("--mem=1 --mem-per-gpu=1", ""), ("--mem-per-cpu=1", "#SBATCH --mem=1")] {
        assert!(sbatch(line, head, &[]).unwrap_err().to_string().ends_with("are mutually exclusive."), "{line}");
    }
}

/// Options that the job's description does not show: they concern the command itself, or ask for what happens anyway.
const NOT_IN_SPEC: [OptionName; 15] = [
    OptionName::Quiet,
    OptionName::Verbose,
    OptionName::Wait,
    OptionName::Parsable,
    OptionName::TestOnly,
    OptionName::Sandbox,
    OptionName::Requeue,
    OptionName::Oversubscribe,
    OptionName::IgnorePbs,
    OptionName::WaitAllNodes,
    OptionName::UseMinNodes,
    OptionName::NoBell,
    OptionName::DisableStatus,
    OptionName::QuitOnInterrupt,
    OptionName::Whole,
];

#[test]
fn no_option_is_dropped_silently() {
    let outcome = |tool: Tool, line: &[String]| {
        let (options, _) = tool.parse(line).ok()?;
        let words = if options.text(OptionName::Wrap).is_some() { Vec::new() } else { vec!["a".to_owned()] };
        let script = (tool == Tool::Sbatch).then(|| "#!/bin/sh".to_owned());
        let own = Variables::from([("A".to_owned(), "1".to_owned())]);
        Submission::new(tool, options, words, script, &own).ok().map(|job| (job.spec, job.notes))
    };
    for tool in [Tool::Sbatch, Tool::Salloc, Tool::Submit] {
        let bare = outcome(tool, &[]);
        for name in tool
            .names()
            .filter(|name| !NOT_IN_SPEC.contains(name) && ![OptionName::Immediate, OptionName::NoShell].contains(name))
        {
            let value = match name {
                OptionName::KillOnInvalidDep => "no",
                OptionName::Distribution => "cyclic",
                OptionName::OpenMode => "append",
                OptionName::Export => "B=2",
                OptionName::Gres => "nvme:3",
                _ => "3",
            };
            let forms = [format!("--{name}={value}"), format!("--{name}")];
            let form = forms.iter().find(|form| tool.parse(std::slice::from_ref(form)).is_ok()).unwrap();
            assert_ne!(outcome(tool, std::slice::from_ref(form)), bare, "{tool:?} {form}");
        }
    }
}

#[test]
fn a_step_names_the_options_that_only_a_job_can_honour() {
    let notes = |line, is_in_job| {
        let (options, _) = Tool::Srun.parse(&shlex::split(line).unwrap()).unwrap();
        warnings::of_step(&options, &options, is_in_job).concat()
    };
    assert!(notes("--mem=1 --hint=x -n 2 a", true).ends_with("in this step: --hint, --mem"));
    assert!(notes("--mem=1 --cpu-bind=map_cpu:0 a", false).ends_with("in this step: --cpu-bind"));
    assert_eq!(notes("--cpu-bind=q,cores -p main a", true), "");
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), cases: 500, ..Config::default() })]
    #[test]
    fn any_options_give_a_job_that_can_be_stored_or_an_error(
        head in "#SBATCH( (-[nNcGtadbCwxm] |--(licenses|retry-mem|mem|gres|signal|export|ntasks-per-node|gpus-per-task|ntasks-per-gpu)=)(0|1|7|4294967295|gpu|now|arbitrary|plane=|\\[|\\]|[-:,@%|&é+G*]){1,3}){1,3}"
    ) {
        if let Ok(Submission { spec, .. }) = sbatch("", &head, &[]) {
            let stored: Spec = serde_json::from_value(serde_json::to_value(&spec).unwrap()).unwrap();
            assert_eq!((stored.check(), &stored.constraints), (spec.check(), &spec.constraints));
        }
    }
}
