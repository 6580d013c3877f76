//! The GPUs of this machine, and those that an operator names.

use proto_types::{GpuDevice, Resources};
use std::{collections::BTreeSet, fs, path::Path};

/// Where NVIDIA's driver describes the GPUs, and where their device files are.
const DRIVER: &str = "/proc/driver/nvidia/gpus";
const DEVICES: &str = "/dev";

/// More GPUs than a machine has.
const RANGE_MAX: usize = 1024;

/// The GPUs that this machine has, in the order of `nvidia-smi`: by UUID, or by index if the driver doesn't tell the UUID.
#[must_use]
pub fn detected() -> Vec<GpuDevice> {
    detected_in(Path::new(DRIVER), Path::new(DEVICES))
}

fn detected_in(driver: &Path, devices: &Path) -> Vec<GpuDevice> {
    let names = |directory: &Path| {
        let entries = fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok);
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect::<BTreeSet<String>>()
    };
    let minors: BTreeSet<u32> =
        names(devices).iter().filter_map(|name| name.strip_prefix("nvidia")?.parse().ok()).collect();
    let mut uuids = Vec::new();
    // Sorted by their addresses on the bus, as NVIDIA numbers them.
    for address in names(driver) {
        let text = fs::read_to_string(driver.join(address).join("information")).unwrap_or_default();
        let field =
            |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.trim().strip_prefix(':')).map(str::trim);
        // A container sees the descriptions of all GPUs, but only the device files of its own.
        if field("Device Minor").and_then(|minor| minor.parse().ok()).is_some_and(|minor| minors.contains(&minor)) {
            // Until a GPU was used, some drivers write question marks.
            uuids.push(field("GPU UUID").and_then(|uuid| GpuDevice::new(uuid).ok()));
        }
    }
    if uuids.len() < minors.len() {
        uuids = vec![None; minors.len()];
    }
    uuids.into_iter().enumerate().map(|(index, uuid)| uuid.unwrap_or_else(|| GpuDevice::from_index(index))).collect()
}

/// The GPUs that `--gpu-devices` names: indexes, ranges of them, and UUIDs, with commas or spaces between them. `none` stands for
/// none.
///
/// # Errors
/// What is wrong with the text.
pub(crate) fn named(text: &str) -> Result<Vec<GpuDevice>, String> {
    let mut gpus: Vec<GpuDevice> = Vec::new();
    let words = text.split(|character: char| character == ',' || character.is_whitespace());
    for word in words.filter(|word| !word.is_empty() && !word.eq_ignore_ascii_case("none")) {
        let more: Vec<GpuDevice> = match range(word) {
            Some((first, last)) if first <= last && last < RANGE_MAX => {
                (first..=last).map(GpuDevice::from_index).collect()
            }
            Some(_) => return Err(format!("{word:?} is not a range of indexes such as 0-3")),
            None => vec![GpuDevice::new(word).map_err(|error| error.to_string())?],
        };
        for gpu in more {
            if gpus.contains(&gpu) {
                return Err(format!("GPU {gpu} is named twice"));
            }
            gpus.push(gpu);
        }
    }
    Ok(gpus)
}

fn range(word: &str) -> Option<(usize, usize)> {
    let (first, last) = word.split_once('-')?;
    Some((first.parse().ok()?, last.parse().ok()?))
}

/// The GPUs of an agent with these resources: the first of those that were named or detected. None if the machine has none.
///
/// # Errors
/// The resources have parts of GPUs, or more than were named.
pub(crate) fn of_agent(
    resources: &Resources,
    named: Option<&[GpuDevice]>,
    detected: &[GpuDevice],
) -> Result<Option<Vec<GpuDevice>>, String> {
    let whole = resources.gpus();
    let count = whole.map_err(|amount| format!("gpus must be a whole number, not {amount}"))?;
    let mut gpus = named.unwrap_or(detected).to_vec();
    if gpus.is_empty() && count == 0 && detected.is_empty() {
        return Ok(None);
    }
    if named.is_some() && gpus.len() < count {
        return Err(format!("--resources says gpus:{count}, but --gpu-devices lists only {}", gpus.len()));
    }
    if !gpus.is_empty() && gpus.len() < count {
        tracing::warn!(
            "--resources says gpus:{count}, but the agent found only {}: {gpus:?}. Name all GPUs with --gpu-devices, or offer fewer",
            gpus.len()
        );
    }
    let first_missing = gpus.len();
    gpus.extend((first_missing..count).map(GpuDevice::from_index));
    gpus.truncate(count);
    Ok(Some(gpus))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(gpus: &[GpuDevice]) -> Vec<String> {
        gpus.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn gpus_are_found_by_uuid_in_the_order_of_the_bus() {
        let place = tempfile::tempdir().unwrap();
        let (driver, devices) = (place.path().join("gpus"), place.path().join("dev"));
        fs::create_dir_all(&devices).unwrap();
        assert_eq!(detected_in(&driver, &devices), []);
        for name in ["nvidia0", "nvidia2", "nvidiactl", "nvidia-uvm", "null"] {
            fs::write(devices.join(name), "").unwrap();
        }
        assert_eq!(texts(&detected_in(&driver, &devices)), ["0", "1"], "without descriptions");
        for (address, uuid, minor) in
            [("0000:81:00.0", "GPU-b", 0), ("0000:01:00.0", "GPU-????????", 2), ("0000:41:00.0", "GPU-c", 1)]
        {
            fs::create_dir_all(driver.join(address)).unwrap();
            let text =
                format!("Model: \t\t NVIDIA H200\nIRQ:   \t\t 57\nGPU UUID: \t {uuid}\nDevice Minor: \t {minor}\n");
            fs::write(driver.join(address).join("information"), text).unwrap();
        }
        assert_eq!(texts(&detected_in(&driver, &devices)), ["0", "GPU-b"]);
    }

    #[test]
    fn operators_name_gpus_as_they_write_lists() {
        assert_eq!(texts(&named("0, 2-3\tGPU-a,,\n").unwrap()), ["0", "2", "3", "GPU-a"]);
        assert_eq!(named(" none ").unwrap(), []);
        for (wrong, why) in [("1,0-1", "GPU 1 is named twice"), ("3-1", "not a range"), ("0;1", "is not a valid GPU")] {
            assert!(named(wrong).unwrap_err().contains(why), "{wrong}");
        }
    }

    #[test]
    fn resources_say_how_many_gpus_are_offered() {
        let of = |resources: &str, named: Option<&str>, detected: &[&str]| {
            let gpus = |names: &[&str]| names.iter().map(|name| GpuDevice::new(name).unwrap()).collect::<Vec<_>>();
            let named = named.map(|text| super::named(text).unwrap());
            of_agent(&resources.parse().unwrap(), named.as_deref(), &gpus(detected))
                .map(|gpus| gpus.map(|gpus| texts(&gpus)))
        };
        let list = |names: &[&str]| Ok(Some(names.iter().map(|name| (*name).to_owned()).collect()));
        assert_eq!(of("cpus:1", None, &[]), Ok(None));
        assert_eq!(of("gpus:2", None, &[]), list(&["0", "1"]));
        assert_eq!(of("gpus:1;gpus(ml):1", None, &["GPU-a", "GPU-b", "GPU-c"]), list(&["GPU-a", "GPU-b"]));
        assert_eq!(of("gpus:0", None, &["GPU-a"]), list(&[]), "tasks must not see it");
        assert_eq!(of("gpus:2", None, &["GPU-a"]), list(&["GPU-a", "1"]));
        assert_eq!(of("gpus:1", Some("1"), &["GPU-a", "GPU-b"]), list(&["1"]));
        assert!(of("gpus:2", Some("1"), &["GPU-a", "GPU-b"]).unwrap_err().contains("lists only 1"));
        assert!(of("gpus:0.5", None, &[]).unwrap_err().contains("whole number"));
    }
}
