//! How much more memory or time a retry asks for after an attempt has run out of it.

use super::InvalidSpec;
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use utoipa::ToSchema;

const FACTOR_MAX: f64 = 100.0;

/// How a request grows from one attempt to the next.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RetryGrowth {
    /// The request is multiplied by this number, which is above 1 and at most 100.
    pub factor: f64,
    /// The largest request, in MiB or seconds. Default: what the agents and the policy allow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max: Option<u64>,
}

impl RetryGrowth {
    /// Reads `2x`, or `2x,MAX` where `max` reads the limit.
    pub fn parse(text: &str, max: impl FnOnce(&str) -> Result<u64, String>) -> Result<Self, String> {
        let (factor, limit) = text.split_once(',').map_or((text, None), |(factor, limit)| (factor, Some(limit.trim())));
        let factor = factor.trim().strip_suffix(['x', 'X']).and_then(|number| number.parse().ok());
        let factor = factor.ok_or("write a factor such as 2x or 1.5x, and optionally a comma and a limit")?;
        let growth = Self { factor, max: limit.map(max).transpose()? };
        growth.check("").map(|()| growth).map_err(|wrong| wrong.message)
    }

    pub fn check(self, field: &'static str) -> Result<(), InvalidSpec> {
        let message = match self.max {
            Some(0) => "the limit must be above 0".to_owned(),
            _ if self.factor > 1.0 && self.factor <= FACTOR_MAX => return Ok(()),
            _ => format!("the factor must be above 1 and at most {FACTOR_MAX}, not {}", self.factor),
        };
        Err(InvalidSpec { field, message })
    }

    /// The next request, which is at most `most`. None if it cannot grow.
    pub fn after(self, before: u64, most: u64) -> Option<u64> {
        let wanted = (before as f64 * self.factor).ceil() as u64;
        Some(wanted.min(most).min(self.max.unwrap_or(most))).filter(|next| *next > before)
    }
}

impl FromStr for RetryGrowth {
    type Err = String;

    /// The limit is a plain number here.
    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text, |limit| limit.parse().map_err(|_| "the limit must be a whole number".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_factor_may_have_a_limit() {
        assert_eq!(" 1.5X, 800".parse(), Ok(RetryGrowth { factor: 1.5, max: Some(800) }));
        for wrong in ["", "2", "x", "1x", "0.5x", "101x", "NaNx", "infx", "2x,", "2x,0"] {
            assert!(wrong.parse::<RetryGrowth>().is_err(), "{wrong:?}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn whatever_is_accepted_grows_within_its_limits(text in r"-?[0-9.e]{0,3}[xXé]?(,[0-9]{0,4})?", before in 1..2000_u64) {
            if let Ok(growth) = text.parse::<RetryGrowth>() {
                let most = growth.max.unwrap_or(1000).min(1000);
                assert_eq!(growth.after(before, 1000).is_some_and(|next| next > before && next <= most), before < most);
            }
        }
    }
}
