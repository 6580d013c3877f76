//! Tasks and custom executors are told the masters' addresses and the CA.

use anyhow::{Context, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use e2e::{
    clients::scheduler::{Scheduler, scalar, shell},
    cluster::{
        Cluster, Plan, Security,
        manual::{ManualCluster, address},
    },
    external::{image, zookeeper::Ensemble},
    wait::until,
};
use nix::sys::signal::Signal;
use proffer_proto::v1::{
    Command, Container, Docker, ExecutorInfo, Launch, Operation, TaskInfo, TaskState, container, operation,
};
use std::fs;

const PRINT: &str = "echo ${PROFFER_TASK_MASTERS-unset} ${PROFFER_TASK_CA_BASE64-unset}";

/// What [`PRINT`] prints in this cluster.
fn expected(cluster: &Cluster) -> String {
    let ca = cluster.auth.tokens().map_or_else(|| "unset".to_owned(), |tokens| STANDARD.encode(&tokens.authorities));
    format!("{} {ca}\n", cluster.address)
}

async fn output(cluster: &Cluster, task: TaskInfo) -> Result<String> {
    let mut scheduler = Scheduler::subscribe(&cluster.address, &task.id).await?;
    let id = task.id.clone();
    let sandbox = cluster.sandbox(0, &scheduler.subscribed.framework_id, &task.id);
    scheduler.run(task).await?;
    let errors = || fs::read_to_string(sandbox.join("stderr")).unwrap_or_default();
    scheduler.reaches(&id, TaskState::TaskFinished).await.with_context(errors)?;
    Ok(fs::read_to_string(sandbox.join("stdout"))?)
}

async fn output_of_executor(cluster: &Cluster) -> Result<String> {
    let mut scheduler = Scheduler::subscribe(&cluster.address, "custom").await?;
    let file = cluster.directory.path().join("printed");
    let command = Command { value: format!("{PRINT} > {}", file.display()), shell: true, ..Command::default() };
    let executor = Some(ExecutorInfo { id: "printer".to_owned(), command: Some(command), ..ExecutorInfo::default() });
    let launch = operation::Operation::Launch(Launch { executor, tasks: vec![shell("task", "true")] });
    let offer = scheduler.offer().await?;
    let verdicts = scheduler.accept(&offer, vec![Operation { operation: Some(launch) }]).await?;
    assert_eq!(verdicts[0].rejection, None);
    until("the executor prints", || async { fs::read_to_string(&file).ok().filter(|text| text.ends_with('\n')) }).await
}

#[harness::test]
async fn processes_and_custom_executors_are_told_and_commands_use_it() -> Result<()> {
    for security in [Security::Open, Security::Secured] {
        let cluster = Plan { security, ..Plan::agents(1, "cpus:2;mem:512") }.start().await?;
        assert_eq!(output(&cluster, shell("print", PRINT)).await?, expected(&cluster));

        let mut list = shell("list", "PROFFER_MASTER=$PROFFER_TASK_MASTERS $PROFFER_PROGRAM tasks --json");
        list.resources[1] = scalar("mem", 256_000);
        assert!(output(&cluster, list).await?.contains("\"list\""), "the command finds its own task");

        let mut own = shell("own", "echo $PROFFER_TASK_MASTERS");
        own.command.get_or_insert_default().environment.insert("PROFFER_TASK_MASTERS".to_owned(), "mine".to_owned());
        assert_eq!(output(&cluster, own).await?, "mine\n");
        assert_eq!(output_of_executor(&cluster).await?, expected(&cluster));
    }
    Ok(())
}

#[harness::test]
async fn containers_are_told() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let cluster = Plan::agents(1, "cpus:2;mem:512").start().await?;
    let docker = Docker { image: image::BUSYBOX.to_owned(), ..Docker::default() };
    let container = Some(Container { kind: Some(container::Kind::Docker(docker)) });
    assert_eq!(output(&cluster, TaskInfo { container, ..shell("print", PRINT) }).await?, expected(&cluster));
    Ok(())
}

#[harness::test]
async fn new_tasks_are_told_of_new_masters_and_a_new_authority() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let site = ManualCluster::new()?;
    let election = ensemble.address("/proffer");
    let first = &site.masters;
    let second = address()?;
    let mut leader = site.found(&format!("--zk {election}")).await?;
    let token = site.run("token create agent --quiet").await?;
    let _agents = [
        site.agent("listed", &format!("--join {token} --hostname listed"))?,
        site.agent("elected", &format!("--join {token} --hostname elected --master {election}"))?,
    ];
    site.connected(2).await?;
    // Each task fills an agent.
    let both_print = async |variable: &str, wanted: &str| {
        let line = format!("run --instances 2 --cpus 4 -- echo $PROFFER_HOSTNAME=${variable}.");
        let is_wanted =
            |output: &str| ["listed", "elected"].iter().all(|host| output.contains(&format!("{host}={wanted}")));
        site.eventually(&line, is_wanted).await
    };
    let masters = "PROFFER_TASK_MASTERS";
    both_print(masters, &format!("{first}.")).await?;

    let token = site.run("token create master --quiet").await?;
    let _standby =
        site.start("standby", &format!("master --secure --listen {second} --join {token} --zk {election}"))?;
    both_print(masters, &format!("{first},{second}.")).await?;
    for (step, authorities) in [("ca replace", 2), ("ca retire", 1)] {
        // The old authority can be retired when all machines have renewed their certificates.
        until(step, || async { site.run(step).await.ok() }).await?;
        let pem = site.run("ca show").await? + "\n";
        assert_eq!(pem.matches("BEGIN").count(), authorities);
        both_print("PROFFER_TASK_CA_BASE64", &(STANDARD.encode(pem) + ".")).await?;
    }
    leader.signal(Signal::SIGTERM)?;
    leader.ended().await?;
    both_print(masters, &second).await.map(drop)
}
