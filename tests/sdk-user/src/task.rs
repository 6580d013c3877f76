//! Descriptions of tasks.

use crate::Result;
use proffer_framework::{
    Directory, DirectorySource, Discovery, DiscoveryPort, Labels, PrivateIpc, ResourceLimits, Rlimit, Scalar, TaskInfo,
    Uri, VolumeId,
    container::{Docker, Network},
    health::{HealthCheck, Probe},
};
use std::time::Duration;

pub fn build(time: Duration, ipc: PrivateIpc, limit: Rlimit) -> Result<TaskInfo> {
    let uri = Uri {
        value: "file:///a".into(),
        extract: false,
        executable: false,
        cache: false,
        output_file: None,
        sha256: None,
    };
    let ports = vec![DiscoveryPort { number: 80, name: "web".into(), protocol: "tcp".into() }];
    let shared =
        Directory { source: DirectorySource::Shared("common".parse()?), path: "common".into(), read_only: false };
    let probe = Probe::Tcp { port: 80 };
    let check =
        HealthCheck { probe, delay: time, interval: time, timeout: time, grace_period: time, consecutive_failures: 1 };

    let task = proffer_framework::task("t").name("t").command(["true"]).shell("true").env("A", "1").user("ann");
    let task = task.working_directory("work").uri(uri).persistent_volume("data".parse()?, "data").directory(shared);
    let task = task.cpus(1).mem(64).disk(1).gpus(1).ports([(80, 80)]).resources(&"cpus:1".parse()?);
    let task = task.cpus_limit(4.0).mem_limit(128.0).pids_max(9).rlimit(limit).exclusive_cores().private_ipc(ipc);
    let task = task
        .health_check(check)
        .healthy_while("true", time)
        .healthy_over_http(80, "/", time)
        .healthy_over_tcp(80, time);
    let task = task.kill_drain(time).kill_grace(time).max_completion_time(time).keep_place(time).demand_id("web");
    let task = task.report_usage().report_output().keep_output(1).successor_of(&"first".parse()?);
    let task = task.login(proffer_framework::Login::new(proffer_framework::own_login().uid, None, 0o027));
    let task = task.label("a", "1").owner("ann").app_id("/web").job_id(1).data("1");
    let task = task.discovery(Discovery { name: "web".into(), ports, labels: Labels::new() });
    let task = task.container(Docker::default()).docker("debian").network(Network::Bridge).publish(80, 80);
    Ok(task.volume("/srv", "/srv", true).docker_option("shm-size", "1g").build()?)
}

pub fn read_and_change(task: &mut TaskInfo) -> Result {
    let _: (Option<&str>, Option<&str>, Option<u64>) = (task.owner(), task.app_id(), task.job_id());
    let _: Vec<&VolumeId> = task.own_volumes().chain(task.borrowed_volumes()).collect();
    let _: [Option<Scalar>; 2] = [task.cpu_limit(), task.memory_limit()];
    let _: [bool; 4] = [task.may_exceed_memory(), task.exclusive_cores(), task.reports_usage(), task.reports_output()];
    let _: (Option<Duration>, Option<&str>, Option<String>) =
        (task.keep_place(), task.successor_of(), task.unreadable(0, false));
    let _: Option<&str> = task.demand_id();
    let _: (Option<PrivateIpc>, Option<u32>, &[Rlimit]) =
        (task.private_ipc()?, task.keep_output_mib()?, &task.command.rlimits);
    let (limits, cores): (ResourceLimits, Vec<u32>) = (task.limits()?, task.assigned_cores());
    task.set_limits(limits);
    task.set_assigned_cores(&cores);
    task.set_exclusive_cores(true);
    task.set_report_usage(true);
    task.set_report_output(true);
    println!("{:?}", task.login());
    task.set_keep_output_mib(1);
    task.follow(&"first".parse()?);
    Ok(())
}
