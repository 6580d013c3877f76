//! What a container claims.

use crate::Refusal;
use proto_types::{Resource, ResourceName, Resources, Scalar};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const MIB: u64 = 1 << 20;

/// The least MiB of a claim. An agent limits the node executor to the memory of its tasks, and it needs this much.
const MEM_MIN: u64 = 64;

/// The engine's least `--cpus`. Fewer shares claim as much.
const MILLICPUS_MIN: u64 = 10;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Amounts {
    pub millicpus: u64,
    /// In MiB.
    pub mem: u64,
    pub gpus: u64,
}

impl Amounts {
    /// Reads a `HostConfig`, or the body of an update. What it does not set comes from `defaults`.
    pub fn of(host_config: &Value, defaults: Self) -> Result<Self, Refusal> {
        let number = |field: &str| number(host_config, field);
        let mem = number("MemoryReservation")?.or(number("Memory")?).map(|bytes| bytes.div_ceil(MIB));
        let period = number("CpuPeriod")?.unwrap_or(100_000);
        let millicpus = (number("NanoCpus")?.map(|nano| nano.div_ceil(1_000_000)))
            .or(number("CpuQuota")?.map(|quota| quota.saturating_mul(1000).div_ceil(period)))
            .or(number("CpuShares")?.map(|shares| shares.saturating_mul(1000).div_ceil(1024).max(MILLICPUS_MIN)));
        let requests = host_config["DeviceRequests"].as_array();
        let gpus = requests.map(|requests| requests.iter().map(gpus_of).fold(0, u64::saturating_add));
        Ok(Self {
            millicpus: millicpus.unwrap_or(defaults.millicpus),
            mem: mem.unwrap_or(defaults.mem),
            gpus: gpus.unwrap_or(defaults.gpus),
        })
    }

    /// Like [`Self::of`], and makes the claimed memory the container's limit. A container with a limit claims all of it.
    pub fn limiting(host_config: &mut Value, defaults: Self) -> Result<Self, Refusal> {
        let mut amounts = Self::of(host_config, defaults)?.with_min_mem();
        match number(host_config, "Memory")? {
            Some(bytes) => amounts.mem = bytes.div_ceil(MIB),
            None => host_config["Memory"] = amounts.mem.saturating_mul(MIB).into(),
        }
        // As for other tasks, swap does not add to the limit unless the owner asks for it.
        if host_config["MemorySwap"].as_i64().is_none_or(|bytes| bytes == 0) {
            host_config["MemorySwap"] = host_config["Memory"].clone();
        }
        Ok(amounts)
    }

    /// Refuses an update that would let the container use more memory than this claim.
    pub fn check_limit(self, body: &Value) -> Result<(), Refusal> {
        let is_unlimited = body["Memory"].as_i64().is_some_and(i64::is_negative);
        if is_unlimited || number(body, "Memory")?.is_some_and(|bytes| bytes.div_ceil(MIB) > self.mem) {
            return Err(Refusal::Conflict(format!(
                "the container claims {} MiB of memory, and an update cannot raise its limit above that; create a new \
                 container",
                self.mem
            )));
        }
        Ok(())
    }

    /// Refuses an update that would need a larger claim than this one.
    pub fn check_update(self, body: &Value) -> Result<(), Refusal> {
        let wanted = Self::of(body, self)?;
        match wanted.scalars().into_iter().zip(self.scalars()).find(|((_, wanted), (_, held))| wanted > held) {
            None => Ok(()),
            Some(((name, wanted), (_, held))) => Err(Refusal::Conflict(format!(
                "the container claims {}, and an update cannot raise that to {}; create a new container",
                describe(&name, held),
                describe(&name, wanted)
            ))),
        }
    }

    #[must_use]
    pub fn resources(self) -> Resources {
        let scalars = self.scalars().into_iter().filter(|(_, amount)| *amount > Scalar::ZERO);
        scalars.map(|(name, amount)| Resource::scalar(name, amount)).collect()
    }

    pub(crate) fn with_min_mem(self) -> Self {
        Self { mem: self.mem.max(MEM_MIN), ..self }
    }

    /// How much more this is than the other amounts.
    pub(crate) const fn beyond(self, other: Self) -> Self {
        Self {
            millicpus: self.millicpus.saturating_sub(other.millicpus),
            mem: self.mem.saturating_sub(other.mem),
            gpus: self.gpus.saturating_sub(other.gpus),
        }
    }

    pub(crate) fn scalars(self) -> [(ResourceName, Scalar); 3] {
        let milli = |milli: u64| Scalar::from_milli(milli.min(Scalar::MAX.milli()));
        [
            (ResourceName::Cpus, milli(self.millicpus)),
            (ResourceName::Mem, milli(self.mem.saturating_mul(1000))),
            (ResourceName::Gpus, milli(self.gpus.saturating_mul(1000))),
        ]
    }
}

/// An amount with its unit, such as `512 MiB of memory`.
pub(crate) fn describe(name: &ResourceName, amount: Scalar) -> String {
    match name {
        ResourceName::Mem => format!("{amount} MiB of memory"),
        _ => format!("{amount} {name}"),
    }
}

fn number(host_config: &Value, field: &str) -> Result<Option<u64>, Refusal> {
    match &host_config[field] {
        Value::Null => Ok(None),
        // Docker takes 0 for "not set", and -1 for "unlimited".
        value if value.as_i64().is_some_and(|number| number <= 0) => Ok(None),
        value => value.as_u64().map(Some).ok_or_else(|| not_a_number(field, value)),
    }
}

/// The number of devices in a request. A request for all of them counts as one, because the agent is not chosen yet.
pub(crate) fn gpus_of(request: &Value) -> u64 {
    let listed = request["DeviceIDs"].as_array().map_or(0, Vec::len) as u64;
    request["Count"].as_u64().unwrap_or(0).max(listed).max(1)
}

fn not_a_number(field: &str, value: &Value) -> Refusal {
    Refusal::Invalid(format!("HostConfig.{field} must be a whole number, not {value}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const DEFAULTS: Amounts = Amounts { millicpus: 100, mem: 256, gpus: 0 };

    #[test]
    fn a_limited_container_cannot_use_more_than_it_claims() {
        for (mut host_config, mib) in [
            (Value::Null, 256),
            (json!({"Memory": -1, "MemorySwap": 0}), 256),
            (json!({"MemoryReservation": 100 * MIB}), 100),
            (json!({"MemoryReservation": 10 * MIB}), MEM_MIN),
            (json!({"MemoryReservation": 100 * MIB, "Memory": 900 * MIB}), 900),
        ] {
            assert_eq!(Amounts::limiting(&mut host_config, DEFAULTS).unwrap().mem, mib);
            assert_eq!([&host_config["Memory"], &host_config["MemorySwap"]], [&json!(mib * MIB); 2]);
        }
    }

    #[test]
    fn an_update_keeps_the_limit_within_the_claim() {
        let is_allowed = |bytes: i64| DEFAULTS.check_limit(&json!({"Memory": bytes, "MemoryReservation": MIB})).is_ok();
        assert_eq!([0, 256 << 20, (256 << 20) + 1, -1].map(is_allowed), [true, true, false, false]);
    }
}
