//! Checks the amounts and limits that a builder gets as numbers.

use super::TaskBuilder;
use crate::invalid_task::InvalidTask;
use proto_types::{ResourceName, Scalar, limits::Limit, resources::Resource};

impl TaskBuilder {
    pub(super) fn limit(&mut self, name: &'static str, amount: f64) -> Option<Limit> {
        let milli = (amount * 1000.0).round();
        if (1.0..=Scalar::MAX.milli() as f64).contains(&milli) {
            return Some(Limit::Amount(Scalar::from_milli(milli as u64)));
        }
        if amount != f64::INFINITY {
            self.first_error.get_or_insert(InvalidTask::Amount { name, value: amount.to_string() });
        }
        Some(Limit::Unlimited)
    }

    pub(super) fn amount(mut self, name: &'static str, kind: ResourceName, amount: f64) -> Self {
        let milli = (amount * 1000.0).round();
        if !(0.0..=Scalar::MAX.milli() as f64).contains(&milli) {
            self.first_error = self.first_error.or(Some(InvalidTask::Amount { name, value: amount.to_string() }));
            return self;
        }
        self.resources.add_resource(Resource::scalar(kind, Scalar::from_milli(milli as u64)));
        self
    }
}
