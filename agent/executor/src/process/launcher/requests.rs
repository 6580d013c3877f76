//! The executor's requests, as far as the launcher decodes them.
//!
//! A start is mostly arguments and variables. Only the process that executes it needs those, so they stay encoded.

use proffer_proto::storage::v1::{DeviceRestriction, LauncherRequest, ProcessSpec, launcher_request::Request};
use prost::{DecodeError, Message};

#[derive(Debug)]
pub(crate) enum Incoming {
    Start(Start),
    Other(Option<Request>),
}

#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) placement: Placement,
    /// The whole [`ProcessSpec`].
    pub(crate) encoded: Vec<u8>,
}

/// The fields of a [`ProcessSpec`] that choose its cgroup, with the same numbers.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Placement {
    #[prost(string, tag = "1")]
    pub(crate) task_id: String,
    #[prost(uint64, tag = "9")]
    pub(crate) cpus_milli: u64,
    #[prost(uint64, tag = "10")]
    pub(crate) memory_bytes: u64,
    #[prost(uint32, optional, tag = "11")]
    pub(crate) pids_max: Option<u32>,
    #[prost(uint32, repeated, tag = "12")]
    pub(crate) cores: Vec<u32>,
    #[prost(bool, tag = "13")]
    pub(crate) measured: bool,
    #[prost(message, optional, tag = "20")]
    pub(crate) devices: Option<DeviceRestriction>,
    #[prost(uint64, tag = "21")]
    pub(crate) cpu_limit_milli: u64,
    #[prost(uint32, tag = "22")]
    pub(crate) oom_score: u32,
}

/// A [`LauncherRequest`], of which only the start is read.
#[derive(Clone, PartialEq, Message)]
struct EncodedStart {
    #[prost(bytes = "vec", optional, tag = "1")]
    start: Option<Vec<u8>>,
}

impl Incoming {
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(match EncodedStart::decode(bytes)?.start {
            Some(encoded) => Self::Start(Start { placement: Placement::decode(encoded.as_slice())?, encoded }),
            None => Self::Other(LauncherRequest::decode(bytes)?.request),
        })
    }
}

impl Start {
    /// The description with the variables that apply where its devices are restricted.
    pub(crate) fn restricted(&self) -> Vec<u8> {
        let environment = self.placement.devices.iter().flat_map(|devices| devices.environment.clone()).collect();
        let mut encoded = self.encoded.clone();
        // In protobuf, later entries of a map replace earlier ones.
        ProcessSpec { environment, ..ProcessSpec::default() }.encode_raw(&mut encoded);
        encoded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_keeps_its_description_and_shows_its_limits() {
        let variables = |value: &str| [("GPU".to_owned(), value.to_owned())].into();
        let devices = Some(DeviceRestriction { environment: variables("0"), ..DeviceRestriction::default() });
        let spec = ProcessSpec {
            task_id: "t".to_owned(),
            environment: variables("3"),
            cpus_milli: 1,
            memory_bytes: 2,
            pids_max: Some(0),
            cores: vec![4, 5],
            measured: true,
            devices: devices.clone(),
            cpu_limit_milli: 3,
            oom_score: 4,
            ..ProcessSpec::default()
        };
        let bytes = LauncherRequest { request: Some(Request::Start(spec.clone())) }.encode_to_vec();
        let Ok(Incoming::Start(start)) = Incoming::decode(&bytes) else { panic!("it is a start") };
        let task_id = "t".to_owned();
        let pids_max = Some(0);
        let cores = vec![4, 5];
        let expected = Placement {
            task_id,
            cpus_milli: 1,
            memory_bytes: 2,
            pids_max,
            cores,
            measured: true,
            devices,
            cpu_limit_milli: 3,
            oom_score: 4,
        };
        assert_eq!(start.placement, expected);
        assert_eq!(start.encoded, spec.encode_to_vec());
        let restricted = ProcessSpec::decode(start.restricted().as_slice()).unwrap();
        assert_eq!(restricted, ProcessSpec { environment: variables("0"), ..spec });
    }
}
