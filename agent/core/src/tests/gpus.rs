use super::world::{World, custom, key, resources, status, task};
use proto_types::{GpuDevice, TaskInfo, TaskState, container};
use std::{collections::BTreeMap, sync::Arc};

/// An admitted agent that has these GPUs.
fn world(gpus: &[&str]) -> World {
    let mut world = World::new();
    let own = resources(&format!("cpus:8;mem:4096;gpus:{}", gpus.len()));
    world.config.info.resources = own;
    world.config.gpus = Some(gpus.iter().map(|gpu| GpuDevice::new(gpu).unwrap()).collect());
    restart(&mut world);
    world
}

fn restart(world: &mut World) {
    world.restart(false);
    world.open_link();
    world.register();
    world.done();
}

/// The GPUs of these tasks, with commas between them.
fn gpus<const N: usize>(world: &World, tasks: [&str; N]) -> [String; N] {
    tasks.map(|task| {
        let held = world.agent.frameworks.task(&key(task)).unwrap();
        held.gpus.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    })
}

#[test]
fn each_gpu_belongs_to_one_task_over_restarts() {
    let mut world = world(&["GPU-a", "GPU-b", "GPU-c"]);
    world.launch(&[task("one", "cpus:1;gpus:1"), task("none", "cpus:1"), task("two", "cpus:1;gpus:2")]);
    assert_eq!(gpus(&world, ["one", "none", "two"]), ["GPU-a", "", "GPU-b,GPU-c"]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("one", TaskState::Finished));
    world.launch(&[task("next", "cpus:1;gpus:1")]);
    assert_eq!(gpus(&world, ["next"]), ["GPU-a"]);
    for compact in [false, true] {
        if compact {
            world.journal = world.agent.snapshot();
        }
        restart(&mut world);
        assert_eq!(gpus(&world, ["next", "two"]), ["GPU-a", "GPU-b,GPU-c"]);
    }
    assert!(world.agent.check().is_empty(), "{:?}", world.agent.check());
}

#[test]
fn tasks_of_an_earlier_release_get_gpus_assigned_on_recovery() {
    let mut world = World::new();
    world.config.info.resources = resources("cpus:8;gpus:2");
    restart(&mut world);
    world.launch(&[task("old", "cpus:1;gpus:1")]);
    assert_eq!(gpus(&world, ["old"]), [""]);
    world.config.gpus = Some(vec![GpuDevice::from_index(0), GpuDevice::from_index(1)]);
    restart(&mut world);
    world.launch(&[task("new", "cpus:1;gpus:1")]);
    assert_eq!(gpus(&world, ["old", "new"]), ["0", "1"]);
}

#[test]
fn executors_have_gpus_besides_their_tasks() {
    let mut world = world(&["GPU-a", "GPU-b"]);
    world.launch_on(Some(custom("mine", "cpus:1;gpus:1")), &[task("t", "cpus:1;gpus:1")], false);
    assert_eq!(gpus(&world, ["t"]), ["GPU-b"]);
    restart(&mut world);
    let held: Vec<String> = world.agent.held_gpus().map(ToString::to_string).collect();
    assert_eq!(held, ["GPU-b", "GPU-a"]);
}

#[test]
fn fractions_of_gpus_are_refused() {
    let mut world = world(&["GPU-a"]);
    world.launch(&[task("part", "cpus:1;gpus:0.5"), task("whole", "cpus:1;gpus:1")]);
    assert!(world.done().contains(&"master: part#1 ERROR TaskInvalid".to_owned()));
    assert_eq!(gpus(&world, ["whole"]), ["GPU-a"]);
}

#[test]
fn programs_find_their_gpus_in_their_environment() {
    let world = world(&["GPU-a", "GPU-b"]);
    let shown = |task: Arc<TaskInfo>, gpus: &[&str]| {
        let gpus: Vec<GpuDevice> = gpus.iter().map(|gpu| GpuDevice::new(gpu).unwrap()).collect();
        let environment = &world.agent.with_gpu_variables(task, &gpus).command.environment;
        let variables = environment.iter().map(|(name, value)| format!("{name}={value}"));
        variables.collect::<Vec<_>>().join(" ")
    };
    let mut process = TaskInfo::clone(&task("t", "cpus:1"));
    // The task inherits a value, for example from the machine on which the job was submitted.
    process.command.environment = [("CUDA_VISIBLE_DEVICES".to_owned(), "7".to_owned())].into();
    let process = Arc::new(process);
    assert_eq!(shown(Arc::clone(&process), &[]), "CUDA_VISIBLE_DEVICES= NVIDIA_VISIBLE_DEVICES=void");
    assert_eq!(
        shown(Arc::clone(&process), &["GPU-a", "GPU-b"]),
        "CUDA_VISIBLE_DEVICES=GPU-a,GPU-b NVIDIA_VISIBLE_DEVICES=GPU-a,GPU-b PROFFER_GPU_INDEXES=0,1"
    );
    assert_eq!(
        shown(process, &["1", "0"]),
        "CUDA_DEVICE_ORDER=PCI_BUS_ID CUDA_VISIBLE_DEVICES=1,0 NVIDIA_VISIBLE_DEVICES=1,0 PROFFER_GPU_INDEXES=1,0"
    );
    let mut contained = TaskInfo::clone(&task("t", "cpus:1"));
    contained.container = Some(container::Container::Docker(container::Docker::default()));
    assert_eq!(shown(Arc::new(contained.clone()), &["GPU-a"]), "NVIDIA_VISIBLE_DEVICES=GPU-a");
    assert_eq!(shown(Arc::new(contained), &[]), "NVIDIA_VISIBLE_DEVICES=void");
}

#[test]
fn processes_get_indexes_for_the_gpus_that_the_agent_found() {
    let mut world = world(&["GPU-a"]);
    let gpu = GpuDevice::new("GPU-a").unwrap();
    world.config.gpu_indexes = [(gpu.clone(), 3)].into();
    for (is_amd, expected) in [
        (
            false,
            "CUDA_DEVICE_ORDER=PCI_BUS_ID CUDA_VISIBLE_DEVICES=3 NVIDIA_VISIBLE_DEVICES=GPU-a PROFFER_GPU_INDEXES=3",
        ),
        (true, "NVIDIA_VISIBLE_DEVICES=void PROFFER_GPU_INDEXES=3 ROCR_VISIBLE_DEVICES=3"),
    ] {
        world.config.has_amd_gpus = is_amd;
        restart(&mut world);
        let mut environment: BTreeMap<String, String> = [("CUDA_VISIBLE_DEVICES".to_owned(), "7".to_owned())].into();
        world.agent.set_gpu_variables(&mut environment, std::slice::from_ref(&gpu), false);
        let variables: Vec<String> = environment.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(variables.join(" "), expected);
    }
}

#[test]
fn a_gpu_stays_assigned_when_the_agent_learns_its_uuid() {
    let mut world = world(&["0", "1"]);
    world.launch(&[task("old", "cpus:1;gpus:1")]);
    let [a, b] = ["GPU-a", "GPU-b"].map(|name| GpuDevice::new(name).unwrap());
    world.config.gpu_indexes = [(a.clone(), 0), (b.clone(), 1)].into();
    world.config.gpus = Some(vec![a, b]);
    restart(&mut world);
    world.launch(&[task("new", "cpus:1;gpus:1")]);
    assert_eq!(gpus(&world, ["old", "new"]), ["0", "GPU-b"]);
}

#[test]
fn a_task_gets_its_pinned_gpus_or_none() {
    let mut world = world(&["GPU-a", "GPU-b", "GPU-c", "GPU-d"]);
    world.config.gpu_indexes = [("GPU-a".parse().unwrap(), 0)].into();
    restart(&mut world);
    let pinned = |id, resources, gpu: &str| {
        let mut info = TaskInfo::clone(&task(id, resources));
        info.options.pinned_gpus = vec![gpu.parse().unwrap()];
        Arc::new(info)
    };
    world.launch(&[
        task("any", "gpus:1"),
        pinned("first", "gpus:2", "nvidia.com/gpu=0"),
        pinned("same", "gpus:1", "0"),
    ]);
    world.launch(&[
        pinned("taken", "gpus:1", "GPU-b"),
        pinned("unknown", "gpus:1", "7"),
        pinned("unclaimed", "cpus:1", "GPU-d"),
    ]);
    assert_eq!(gpus(&world, ["any", "first"]), ["GPU-b", "GPU-a,GPU-c"]);
    assert_eq!(world.agent.frameworks.select(|task| !task.is_over()).len(), 2);
}

#[test]
fn a_task_that_avoids_gpus_gets_the_last_of_the_others() {
    let mut world = world(&["0", "1", "2", "3", "4"]);
    let avoiding = |id, avoided: &str| {
        let mut info = TaskInfo::clone(&task(id, "gpus:1"));
        info.options.avoided_gpus = Some(avoided.split_terminator(',').map(|gpu| gpu.parse().unwrap()).collect());
        Arc::new(info)
    };
    world.launch(&[avoiding("a", ""), avoiding("b", "nvidia.com/gpu=3"), task("job", "gpus:1"), avoiding("c", "1,3")]);
    assert_eq!(gpus(&world, ["a", "b", "job", "c"]), ["4", "2", "0", "1"]);
}
