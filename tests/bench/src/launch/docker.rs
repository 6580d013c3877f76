//! Containers with host networking until all run; against the engine's own API with as many requests at once.

use crate::{
    floor::engine,
    harness::{
        clusters,
        feeder::{Feeder, Until},
        figures::{Figures, median},
    },
};
use anyhow::Result;
use bollard::{
    Docker,
    models::ContainerSummary,
    query_parameters::{ListContainersOptionsBuilder, RemoveContainerOptionsBuilder},
};
use e2e::{external::image, wait::until};
use proffer_framework::{Scalar, task};
use std::path::Path;

const CONTAINERS: usize = if cfg!(debug_assertions) { 5 } else { 50 };

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let docker = image::engine().await?;
    image::busybox(&docker).await?;
    let mut rates = Vec::new();
    let mut floors = Vec::new();
    // The first container after a while is slower than all others; nobody shall pay for it.
    engine::containers_per_second(&docker, image::BUSYBOX, 2).await?;
    for _ in 0..runs {
        floors.push(engine::containers_per_second(&docker, image::BUSYBOX, CONTAINERS).await?);
        rates.push(rate(&docker).await?);
    }
    let rate = median(&mut rates);
    let floor = median(&mut floors);
    figures.print("tasks_per_second", rate, "1/s");
    figures.print("floor_per_second", floor, "1/s");
    figures.print("ratio_to_floor", rate / floor, "1");
    Ok(())
}

async fn rate(docker: &Docker) -> Result<f64> {
    let cluster = clusters::plan(1, "cpus:50;mem:16384").start().await?;
    let feeder = Feeder::new(CONTAINERS, Scalar::from_units(1), Until::Running, |index| {
        task(format!("c{index}")).command(["sleep", "600"]).docker(image::BUSYBOX)
    });
    let outcome = feeder.run(&cluster.address).await;
    let directory = cluster.end();
    remove_containers(docker, directory.path()).await?;
    Ok(outcome?.rate())
}

/// Removes the containers whose sandboxes are below this directory. The next cluster gives its own the same names.
async fn remove_containers(docker: &Docker, directory: &Path) -> Result<()> {
    let is_ours = |container: &&ContainerSummary| {
        let sandbox = container.labels.as_ref().and_then(|labels| labels.get("proffer.sandbox"));
        sandbox.is_some_and(|sandbox| Path::new(sandbox).starts_with(directory))
    };
    until("the containers are removed", || async {
        let all = docker.list_containers(Some(ListContainersOptionsBuilder::default().all(true).build())).await.ok()?;
        let ours: Vec<&str> = all.iter().filter(is_ours).filter_map(|container| container.id.as_deref()).collect();
        for id in &ours {
            // This fails while the engine is already removing it.
            let _ =
                docker.remove_container(id, Some(RemoveContainerOptionsBuilder::default().force(true).build())).await;
        }
        ours.is_empty().then_some(())
    })
    .await
}
