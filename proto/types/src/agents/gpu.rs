//! The names of an agent's GPUs, and the variables that pass them to tasks.

use crate::{ResourceName, Resources, Scalar};
use std::{fmt, sync::Arc};

/// The maximum length of a GPU's name, in bytes. NVIDIA's names are up to 48 bytes long.
const BYTES_MAX: usize = 128;

/// The name of a GPU, as NVIDIA's tools know it. The name is an index such as `0`, or a UUID such as `GPU-5f1a…`.
///
/// A UUID that starts with `MIG-` names one part of a GPU that is split with NVIDIA's Multi-Instance GPU (MIG).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GpuDevice(Arc<str>);

/// The error for a text that is not a valid GPU name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid GPU; use an index such as 0 or a UUID, as `nvidia-smi -L` shows them")]
pub struct InvalidGpuDevice(String);

impl GpuDevice {
    /// The variable that tells CUDA programs which GPUs they have. ROCm programs obey it too.
    pub const CUDA_VARIABLE: &str = "CUDA_VISIBLE_DEVICES";
    /// The variable that tells ROCm programs which GPUs they have.
    pub const ROCM_VARIABLE: &str = "ROCR_VISIBLE_DEVICES";
    /// The variable that tells NVIDIA's container runtime, and programs that start containers, which GPUs to use.
    pub const RUNTIME_VARIABLE: &str = "NVIDIA_VISIBLE_DEVICES";
    /// The variable that lists a process's GPUs by their machine-wide indexes.
    pub const INDEXES_VARIABLE: &str = "PROFFER_GPU_INDEXES";
    /// An environment variable and its value. With this setting, CUDA gives each GPU the same index as NVIDIA's other
    /// tools do.
    pub const CUDA_ORDER: (&str, &str) = ("CUDA_DEVICE_ORDER", "PCI_BUS_ID");

    /// The GPU with this name.
    ///
    /// # Errors
    /// The text is empty, is too long, or has a character that is not allowed.
    pub fn new(text: &str) -> Result<Self, InvalidGpuDevice> {
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_./:=".contains(character);
        if text.is_empty() || text.len() > BYTES_MAX || !text.chars().all(is_allowed) {
            return Err(InvalidGpuDevice(text.chars().take(BYTES_MAX).collect()));
        }
        Ok(Self(Arc::from(text)))
    }

    /// The GPU with this index.
    #[must_use]
    pub fn from_index(index: usize) -> Self {
        Self(Arc::from(index.to_string()))
    }
}

impl std::str::FromStr for GpuDevice {
    type Err = InvalidGpuDevice;

    fn from_str(text: &str) -> Result<Self, InvalidGpuDevice> {
        Self::new(text)
    }
}

impl fmt::Display for GpuDevice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for GpuDevice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Resources {
    /// The number of GPUs in these resources.
    ///
    /// # Errors
    /// Returns the amount if it is not a whole number, because a GPU cannot be shared.
    pub fn gpus(&self) -> Result<usize, Scalar> {
        let amount = self.scalar(&ResourceName::Gpus);
        match usize::try_from(amount.milli() / 1000) {
            Ok(count) if amount.milli().is_multiple_of(1000) => Ok(count),
            _ => Err(amount),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gpus_have_names_and_are_whole() {
        for name in ["0", "GPU-5f1a2b3c-0000-1111-2222-333344445555", "MIG-GPU-5f1a/1/0", "nvidia.com/gpu=0"] {
            assert_eq!(GpuDevice::new(name).unwrap().to_string(), name);
        }
        for wrong in ["", "a,b", "a b", "GPU-\n", &"x".repeat(129)] {
            assert!(GpuDevice::new(wrong).is_err(), "{wrong:?}");
        }
        let count = |text: &str| text.parse::<Resources>().unwrap().gpus();
        assert_eq!([count("cpus:1"), count("gpus:1;gpus(ml):2")], [Ok(0), Ok(3)]);
        assert_eq!(count("gpus:0.5"), Err(Scalar::from_milli(500)));
    }
}
