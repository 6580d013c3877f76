//! Assigns GPUs. Each GPU belongs to at most one task or executor, which holds the GPU from launch until exit.

use crate::Agent;
use proto_types::{GpuDevice, Resources, TaskId, TaskInfo, container::Container};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// These variables filter the GPUs that ROCm shows to a process. The agent removes the variables, because an inherited
/// value would hide the GPUs that were assigned to the process.
const ROCM_FILTER_VARIABLES: [&str; 3] = [GpuDevice::CUDA_VARIABLE, "HIP_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL"];

impl Agent {
    /// Chooses as many free GPUs as `resources` contains. The result is empty if the agent does not know its GPUs.
    pub(crate) fn assign_gpus(&self, resources: &Resources) -> Vec<GpuDevice> {
        self.assign_free(resources, &mut None)
    }

    pub(crate) fn assign_gpus_to_all(&self, tasks: &[Arc<TaskInfo>]) -> BTreeMap<TaskId, Vec<GpuDevice>> {
        let mut free = None;
        // First assign the GPUs that tasks request by name, so that no other task of the launch takes these GPUs.
        let pinned: Vec<_> = tasks.iter().map(|task| self.take_pinned(task, &mut free).unwrap_or_default()).collect();
        let assign = |(task, mut gpus): (&Arc<TaskInfo>, Vec<GpuDevice>)| {
            let count = task.resources.gpus().unwrap_or(0) - gpus.len();
            gpus.extend(match &task.options.avoided_gpus {
                Some(avoided) => self.take_last(count, avoided, &mut free),
                None => self.take_free(count, &mut free),
            });
            (!gpus.is_empty()).then(|| (task.id.clone(), gpus))
        };
        tasks.iter().zip(pinned).filter_map(assign).collect()
    }

    /// Takes the GPUs that a task requests by name (`pinned_gpus`) out of `free`, and returns them. The error says why
    /// the task cannot have these GPUs.
    pub(crate) fn take_pinned(
        &self,
        task: &TaskInfo,
        free: &mut Option<Vec<GpuDevice>>,
    ) -> Result<Vec<GpuDevice>, String> {
        let pinned = &task.options.pinned_gpus;
        if pinned.is_empty() {
            return Ok(Vec::new());
        }
        if pinned.len() > task.resources.gpus().unwrap_or(0) {
            return Err("pinned_gpus names more GPUs than the task's resources have".to_owned());
        }
        let mut left = free.clone().unwrap_or_else(|| self.free_gpus());
        let take = |wanted: &GpuDevice| {
            let is_wanted = |gpu: &GpuDevice| self.canonical_name(gpu) == self.canonical_name(wanted);
            let agent_gpus = || self.config.gpus.iter().flatten();
            match left.iter().position(is_wanted) {
                Some(position) => Ok(left.remove(position)),
                None if agent_gpus().any(is_wanted) => Err(format!("GPU {wanted} is in use by another task")),
                None => {
                    Err(format!("the agent has no GPU {wanted}; it has {}", comma_separated(agent_gpus().cloned())))
                }
            }
        };
        let taken = pinned.iter().map(take).collect::<Result<_, _>>()?;
        *free = Some(left);
        Ok(taken)
    }

    /// Returns one canonical name for a GPU, whether it is given by index, by UUID, or by a CDI name such as
    /// `nvidia.com/gpu=0`.
    fn canonical_name(&self, gpu: &GpuDevice) -> GpuDevice {
        let name = gpu.to_string().split_once('=').and_then(|(_, name)| name.parse().ok());
        let name: GpuDevice = name.unwrap_or_else(|| gpu.clone());
        self.gpu_index(&name).unwrap_or(name)
    }

    /// Removes as many GPUs from `free` as `resources` asks for, and returns those GPUs.
    ///
    /// `free` is the list of free GPUs. The caller may pass `None`. The list is then computed when a GPU is first
    /// needed.
    pub(crate) fn assign_free(&self, resources: &Resources, free: &mut Option<Vec<GpuDevice>>) -> Vec<GpuDevice> {
        // An earlier release may have launched a task with a fraction of a GPU. Such a task gets no GPU of its own.
        self.take_free(resources.gpus().unwrap_or(0), free)
    }

    fn take_free(&self, count: usize, free: &mut Option<Vec<GpuDevice>>) -> Vec<GpuDevice> {
        if count == 0 {
            return Vec::new();
        }
        let free = free.get_or_insert_with(|| self.free_gpus());
        free.drain(..count.min(free.len())).collect()
    }

    /// Takes `count` GPUs from the end of the list of free GPUs. A GPU that is listed in `avoided` is only taken if too
    /// few other GPUs are free. Ordinary tasks get GPUs from the start of the list, so the GPUs at the end are the most
    /// likely to be free again later.
    fn take_last(&self, count: usize, avoided: &[GpuDevice], free: &mut Option<Vec<GpuDevice>>) -> Vec<GpuDevice> {
        let avoided: Vec<_> = avoided.iter().map(|gpu| self.canonical_name(gpu)).collect();
        let free = free.get_or_insert_with(|| self.free_gpus());
        let mut best: Vec<_> = free.iter().rev().cloned().collect();
        best.sort_by_cached_key(|gpu| {
            let name = self.canonical_name(gpu);
            avoided.iter().rposition(|other| *other == name)
        });
        best.truncate(count);
        free.extract_if(.., |gpu| best.contains(gpu)).collect()
    }

    fn free_gpus(&self) -> Vec<GpuDevice> {
        // Compare GPUs by their index. Before a restart, the agent may have assigned a GPU by its index, because the
        // GPU's UUID was not known yet.
        let identity = |gpu: &GpuDevice| self.gpu_index(gpu).unwrap_or_else(|| gpu.clone());
        let held: BTreeSet<GpuDevice> = self.held_gpus().map(identity).collect();
        self.config.gpus.iter().flatten().filter(|gpu| !held.contains(&identity(gpu))).cloned().collect()
    }

    fn gpu_index(&self, gpu: &GpuDevice) -> Option<GpuDevice> {
        self.config.gpu_indexes.get(gpu).copied().map(GpuDevice::from_index)
    }

    pub(crate) fn held_gpus(&self) -> impl Iterator<Item = &GpuDevice> {
        let tasks = self.frameworks.with_gpus.iter().filter_map(|key| self.frameworks.task(key));
        let executors = self.frameworks.by_id.values().flat_map(|framework| framework.executors.values());
        tasks.flat_map(|task| &task.gpus).chain(executors.flat_map(|executor| &executor.gpus))
    }

    /// Assigns GPUs to the tasks and executors that have the resource `gpus`, but no assigned GPUs.
    ///
    /// An earlier version of the agent launched such processes without choosing GPUs for them. Without an assignment,
    /// the agent would consider their GPUs free, and could give the same GPUs to new tasks.
    pub(crate) fn assign_missing_gpus(&mut self) {
        let mut free = Some(self.free_gpus());
        for (framework, id) in self.frameworks.all_executors() {
            let Some(executor) = self.frameworks.executor(&framework, &id).filter(|known| known.gpus.is_empty()) else {
                continue;
            };
            let gpus = self.assign_free(&executor.info.resources, &mut free);
            if let Some(executor) = self.frameworks.change_executor(&framework, &id).filter(|_| !gpus.is_empty()) {
                executor.gpus = gpus;
            }
        }
        let lacking = self.frameworks.select(|task| !task.is_over() && task.gpus.is_empty());
        for key in lacking {
            let Some(info) = self.frameworks.task(&key).and_then(|task| task.info.clone()) else { continue };
            let gpus = self.assign_free(&info.resources, &mut free);
            if let Some(task) = self.frameworks.change_task(&key).filter(|_| !gpus.is_empty()) {
                task.gpus = gpus;
                self.frameworks.with_gpus.insert(key);
            }
        }
    }

    /// Adds the environment variables that let a task see its own GPUs and no others.
    pub(crate) fn with_gpu_variables(&self, info: Arc<TaskInfo>, gpus: &[GpuDevice]) -> Arc<TaskInfo> {
        // If the agent does not know the machine's GPUs, it does not hide any GPU from tasks.
        if self.config.gpus.is_none() {
            return info;
        }
        let mut info = Arc::unwrap_or_clone(info);
        let is_contained = matches!(info.container, Some(Container::Docker(_)));
        self.set_gpu_variables(&mut info.command.environment, gpus, is_contained);
        Arc::new(info)
    }

    /// Sets the environment variables that tell a program to use these GPUs.
    ///
    /// This overwrites any values that the user has set, because those values may describe the GPUs of another machine.
    /// The built-in executor may later hide all other GPUs from the process. It then also renumbers the GPUs in these
    /// variables.
    pub(crate) fn set_gpu_variables(
        &self,
        environment: &mut BTreeMap<String, String>,
        gpus: &[GpuDevice],
        is_contained: bool,
    ) {
        let mut set = |name: &str, value: String| drop(environment.insert(name.to_owned(), value));
        let has_nvidia = !gpus.is_empty() && !self.config.has_amd_gpus;
        set(
            GpuDevice::RUNTIME_VARIABLE,
            if has_nvidia { comma_separated(gpus.iter().cloned()) } else { "void".to_owned() },
        );
        // A container sees only the GPUs that were assigned to it, and numbers them from 0. It needs no further
        // variables.
        if is_contained {
            return;
        }
        if !gpus.is_empty() {
            set(GpuDevice::INDEXES_VARIABLE, comma_separated(gpus.iter().map(|gpu| self.gpu_number(gpu))));
        }
        let visible = comma_separated(gpus.iter().map(|gpu| self.gpu_index(gpu).unwrap_or_else(|| gpu.clone())));
        if self.config.has_amd_gpus {
            set(GpuDevice::ROCM_VARIABLE, visible);
            environment.retain(|name, _| !ROCM_FILTER_VARIABLES.contains(&name.as_str()));
            return;
        }
        if has_nvidia && visible.bytes().all(|byte| byte.is_ascii_digit() || byte == b',') {
            set(GpuDevice::CUDA_ORDER.0, GpuDevice::CUDA_ORDER.1.to_owned());
        }
        set(GpuDevice::CUDA_VARIABLE, visible);
    }

    /// Returns the machine-wide index of a GPU. If the index is unknown, returns the GPU's position in the agent's
    /// list.
    fn gpu_number(&self, gpu: &GpuDevice) -> GpuDevice {
        let written = || gpu.to_string().parse().ok();
        let position = || self.config.gpus.iter().flatten().position(|own| own == gpu);
        let number = self.config.gpu_indexes.get(gpu).copied().or_else(written).or_else(position);
        number.map_or_else(|| gpu.clone(), GpuDevice::from_index)
    }
}

fn comma_separated(gpus: impl Iterator<Item = GpuDevice>) -> String {
    gpus.map(|gpu| gpu.to_string()).collect::<Vec<_>>().join(",")
}
