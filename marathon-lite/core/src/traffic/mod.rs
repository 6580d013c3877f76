//! The requests of apps, as load balancers report them. None of it is stored.

mod errors;
mod series;

pub(crate) use errors::ErrorRate;
pub use series::{Point, Series};

use std::time::Duration;

/// What one load balancer has sent to one app since its previous report.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Traffic {
    pub requests_per_second: f64,
    pub connections: f64,
    /// The time that the report covers.
    pub period: Duration,
    pub responses: u64,
    /// Responses with a status from 500 to 599.
    pub errors: u64,
    /// The average response time.
    pub response_ms: f64,
}

/// The traffic of one app through all load balancers.
#[derive(Debug, Clone, Default)]
pub struct AppTraffic {
    pub series: Series,
    pub(crate) errors: ErrorRate,
}
