//! Docker containers as tasks, in a real engine.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::Plan,
    external::image,
};
use proffer_proto::v1::{
    Container, Docker, DockerNetwork, DockerOption, KillRequest, Mount, PortMapping, Range, Ranges, Resource, TaskInfo,
    TaskState, container, resource,
};

fn contained(id: &str, line: &str, docker: Docker) -> TaskInfo {
    let mut task = shell(id, line);
    let docker = Docker { image: image::BUSYBOX.to_owned(), ..docker };
    task.container = Some(Container { kind: Some(container::Kind::Docker(docker)) });
    task
}

#[harness::test]
async fn a_container_runs_and_its_output_stays() -> Result<()> {
    e2e::require!(Docker);
    let engine = image::engine().await?;
    image::busybox(&engine).await?;
    let cluster = Plan::agents(1, "cpus:2;mem:512").start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let host = cluster.directory.path().join("shared");
    std::fs::create_dir(&host)?;
    std::fs::write(host.join("file"), "from outside")?;
    let volumes =
        vec![Mount { source: host.display().to_string(), container_path: "/data".to_owned(), read_only: true }];
    let line = "cat /data/file; echo; echo kept > $PROFFER_SANDBOX/kept; exit 7";
    scheduler.run(contained("boxed", line, Docker { volumes, ..Docker::default() })).await?;
    let status = scheduler.reaches("boxed", TaskState::TaskFailed).await?;
    assert_eq!(status.exit_code, Some(7), "{}", status.message);
    let sandbox = cluster.agent_directory(0).join("sandboxes").join(&scheduler.subscribed.framework_id).join("boxed");
    assert_eq!(std::fs::read_to_string(sandbox.join("stdout"))?, "from outside\n");
    assert_eq!(std::fs::read_to_string(sandbox.join("kept"))?, "kept\n");
    Ok(())
}

#[harness::test]
async fn a_bridged_container_is_reached_through_its_port_and_killed() -> Result<()> {
    e2e::require!(Docker);
    let engine = image::engine().await?;
    image::busybox(&engine).await?;
    let port = e2e::cluster::free_port()?;
    let cluster = Plan::agents(1, &format!("cpus:2;mem:512;ports:[{port}-{port}]")).start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let mapping = PortMapping { host_port: u32::from(port), container_port: 8000, udp: false };
    let docker = Docker { network: DockerNetwork::Bridge.into(), port_mappings: vec![mapping], ..Docker::default() };
    let mut task = contained("web", "echo hi > /tmp/index.html; httpd -f -p 8000 -h /tmp", docker);
    let range = Range { begin: u64::from(port), end: u64::from(port) };
    let value = Some(resource::Value::Ranges(Ranges { ranges: vec![range] }));
    task.resources.push(Resource { name: "ports".to_owned(), value, ..Resource::default() });
    task.kill_grace_ms = Some(200);
    scheduler.run(task).await?;
    let running = scheduler.reaches("web", TaskState::TaskRunning).await?;
    let id = running.container.context("the container is told")?.container_id;
    let address = format!("127.0.0.1:{port}");
    e2e::wait::until("the server answers", || async {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let mut stream = tokio::net::TcpStream::connect(&address).await.ok()?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await.ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.ok()?;
        answer.ends_with("hi\n").then_some(())
    })
    .await?;
    let request =
        KillRequest { session_id: scheduler.session(), task_ids: vec!["web".to_owned()], ..KillRequest::default() };
    scheduler.client.kill(request).await?;
    scheduler.reaches("web", TaskState::TaskKilled).await?;
    e2e::wait::until("the container is not running", || async {
        let inspected = engine.inspect_container(&id, None).await;
        match inspected {
            Ok(container) => (container.state?.running == Some(false)).then_some(()),
            Err(_) => Some(()),
        }
    })
    .await
}

#[harness::test]
async fn a_container_runs_under_a_seccomp_profile_of_its_agent() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let profiles = harness::directory("files")?;
    let rule = serde_json::json!({"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"});
    let profile = serde_json::json!({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]});
    std::fs::write(profiles.path().join("strict"), profile.to_string())?;
    std::fs::write(profiles.path().join("broken"), "unconfined")?;
    let mut plan = Plan::agents(1, "cpus:2;mem:512");
    plan.agents[0].extend(["--seccomp-config-dir".to_owned(), profiles.path().display().to_string()]);
    let cluster = plan.start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    for (name, message) in [
        ("builtin", "exited with code 3"),
        ("strict", "exited with code 4"),
        ("missing", "seccomp profile missing: cannot read"),
        ("broken", "is not a JSON object"),
    ] {
        let option = DockerOption { name: "security-opt".to_owned(), value: format!("seccomp={name}") };
        let options = if name == "builtin" { Vec::new() } else { vec![option] };
        let docker = Docker { options, ..Docker::default() };
        let mut task = contained(name, "busybox mkdir /made && exit 3; exit 4", docker);
        task.command.get_or_insert_default().user = Some("root".to_owned());
        scheduler.run(task).await?;
        let status = scheduler.reaches(name, TaskState::TaskFailed).await?;
        assert!(status.message.contains(message), "{name}: {}", status.message);
    }
    Ok(())
}
