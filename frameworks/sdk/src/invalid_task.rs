//! The errors of a task's description.

use proto_types::{ResourceName, Resources, ids::InvalidId, resources::Value};

/// Why a task's description is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTask {
    /// The id is invalid.
    #[error("task id {id:?}")]
    Id {
        /// The invalid id.
        id: String,
        /// What is wrong with the id.
        #[source]
        source: InvalidId,
    },
    /// An amount is negative, not a number, too large or implausibly small.
    ///
    /// A task without a command also gets this error, with an empty `value`.
    #[error("{}", amount_message(.name, .value))]
    Amount {
        /// The name of the resource or field.
        name: &'static str,
        /// The invalid amount. Unless the mistake is obvious, an explanation follows in parentheses.
        value: String,
    },
    /// A port range ends before it begins.
    #[error("ports: {0}")]
    Ports(#[from] proto_types::resources::InvalidRange),
}

fn amount_message(name: &str, value: &str) -> String {
    if value.is_empty() {
        return format!(
            "{name}: missing; a task needs a command, a container, or data or labels for your own executor"
        );
    }
    format!("{name}: {value} is not an amount")
}

/// Returns an error for the first amount that must be a mistake, such as half a GPU.
pub(crate) fn implausible_amount(resources: &Resources) -> Option<InvalidTask> {
    resources.iter().find_map(|resource| {
        let Value::Scalar(amount) = resource.value else { return None };
        resource.kind.name.mistaken(amount)?;
        let (name, why) = match resource.kind.name {
            ResourceName::Mem => ("mem", "less than 1 MiB"),
            ResourceName::Disk => ("disk", "less than 1 MiB"),
            _ => ("gpus", "not a whole number"),
        };
        Some(InvalidTask::Amount { name, value: format!("{amount} ({why})") })
    })
}
