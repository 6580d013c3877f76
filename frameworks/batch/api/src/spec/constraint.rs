//! On which agents a job may run.

use super::Spec;
use proto_types::{
    AgentInfo,
    constraints::{Constraint, Predicate, Selector},
    partition,
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};
use utoipa::ToSchema;

/// The attribute with the model of an agent's GPUs. An agent without it counts as having any model.
pub const GPU_MODEL: &str = "gpu_model";

/// What an agent must be like: `rack=r1`, `rack!=r1`, `ssd` (it has that attribute) or `!ssd`. The names `hostname`,
/// `region` and `zone` mean the agent's own, and a hostname may lack its domain. `|` separates alternatives.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String", into = "String")]
#[schema(value_type = String)]
pub struct NodeConstraint(Vec<Constraint>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid constraint; examples: rack=r1, rack!=r1, ssd or !ssd")]
pub struct InvalidConstraint(pub String);

impl NodeConstraint {
    /// Whether this agent is like that.
    #[must_use]
    pub fn admits(&self, agent: &AgentInfo) -> bool {
        partition::meets_any(agent, &self.0)
    }

    /// The constraint of a request for GPUs of one model, such as `--gpus=a100:2`.
    pub fn for_gpu_model(model: &str) -> Result<Self, InvalidConstraint> {
        format!("!{GPU_MODEL}|{GPU_MODEL}={model}").parse()
    }

    /// The requested model, if this constraint comes from [`Self::for_gpu_model`].
    #[must_use]
    pub fn gpu_model(&self) -> Option<&str> {
        let [unstated, stated] = self.0.as_slice() else { return None };
        let is_about_model =
            |alternative: &Constraint| matches!(&alternative.selector, Selector::Attribute(name) if name == GPU_MODEL);
        match (&unstated.predicate, &stated.predicate) {
            (Predicate::NotExists, Predicate::Equals(model)) if self.0.iter().all(is_about_model) => Some(model),
            _ => None,
        }
    }
}

impl AsRef<[Constraint]> for NodeConstraint {
    fn as_ref(&self) -> &[Constraint] {
        &self.0
    }
}

impl Spec {
    /// Drops the constraint that only admits the required hosts. Clients send it for earlier releases, which don't know
    /// `required_hosts` and must not run the job elsewhere. A job that cannot use further hosts keeps it.
    pub fn admit_further_hosts(&mut self) {
        let fewer = 1..self.pieces() as usize;
        if let Some(slurm) = self.slurm.as_ref().filter(|slurm| fewer.contains(&slurm.required_hosts.len())) {
            let listed: Vec<String> = slurm.required_hosts.iter().map(|host| format!("hostname={host}")).collect();
            self.constraints.retain(|constraint| constraint.to_string() != listed.join("|"));
        }
    }
}

impl FromStr for NodeConstraint {
    type Err = InvalidConstraint;

    fn from_str(text: &str) -> Result<Self, InvalidConstraint> {
        partition::alternatives(text).map(Self).map_err(|wrong| InvalidConstraint(wrong.to_owned()))
    }
}

string_conversions!(NodeConstraint);

impl fmt::Display for NodeConstraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().enumerate().try_for_each(|(position, one)| {
            f.write_str(if position == 0 { "" } else { "|" })?;
            let name = match &one.selector {
                Selector::Attribute(name) => name,
                Selector::Hostname => "hostname",
                Selector::Region => "region",
                Selector::Zone => "zone",
            };
            match &one.predicate {
                Predicate::Exists => f.write_str(name),
                Predicate::NotExists => write!(f, "!{name}"),
                Predicate::Equals(value) => write!(f, "{name}={value}"),
                Predicate::NotEquals(value) => write!(f, "{name}!={value}"),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constraints_are_read_as_they_are_written() {
        let agent = AgentInfo {
            hostname: "n1".to_owned(),
            attributes: proto_types::resources::parse_attributes("rack:r1;ssd:yes").unwrap(),
            ..AgentInfo::default()
        };
        let cases = [
            ("rack=r1", true),
            ("rack!=r1", false),
            ("ssd", true),
            ("!ssd", false),
            ("hostname=n2", false),
            ("gpu|ssd", true),
            ("rack=r2|rack=r1", true),
            ("rack=r1|ssd", false),
        ];
        for (text, admits) in cases {
            let constraint: NodeConstraint = text.parse().unwrap();
            assert_eq!((constraint.admits(&agent), constraint.to_string().as_str()), (admits, text));
        }
        for wrong in ["", "=x", "!", "!=x", "a b", "intel&gpu"] {
            assert!(wrong.parse::<NodeConstraint>().is_err(), "{wrong:?}");
        }
    }
}
