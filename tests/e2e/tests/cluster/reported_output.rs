//! Small outputs in terminal updates, from the task to its scheduler.

use anyhow::Result;
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::Plan,
    external::image,
};
use proffer_proto::v1::{Container, Docker, TaskInfo, TaskOutput, TaskState, container};

#[harness::test]
async fn the_small_output_of_a_process_comes_with_its_end() -> Result<()> {
    run_small_and_large(None).await
}

#[harness::test]
async fn the_small_output_of_a_container_comes_with_its_end() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let docker = Docker { image: image::BUSYBOX.to_owned(), ..Docker::default() };
    run_small_and_large(Some(Container { kind: Some(container::Kind::Docker(docker)) })).await
}

async fn run_small_and_large(container: Option<Container>) -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512").start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let small = TaskOutput { stdout: b"a\nb".to_vec(), stderr: b"c\n".to_vec(), has_files: false };
    for (id, line, expected) in [("small", r"printf 'a\nb'; echo c >&2", Some(small)), ("large", "seq 10000", None)] {
        scheduler.run(TaskInfo { report_output: Some(true), container: container.clone(), ..shell(id, line) }).await?;
        let status = scheduler.reaches(id, TaskState::TaskFinished).await?;
        assert_eq!((status.output, status.labels.len()), (expected, 0));
    }
    Ok(())
}
