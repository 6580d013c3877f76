//! Labels about the connections from HAProxy to the instances: protocol, TLS, PROXY protocol and timeouts.

use super::{
    fault::InvalidValue,
    value::{flag, number, shown},
};

/// HAProxy accepts no longer time.
const TIMEOUT_MAX_MS: i64 = 24 * 86_400_000;

const UNITS: [(&str, i64); 5] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackendProtocol {
    Http,
    Http2,
    /// HTTP/2 whose streams may be idle for as long as a websocket.
    Grpc,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProxyProtocol {
    V1,
    V2,
}

/// How HAProxy talks to the instances of a port. None stands for the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Upstream {
    pub protocol: Option<BackendProtocol>,
    pub tls: Option<bool>,
    pub proxy_protocol: Option<ProxyProtocol>,
    /// How long a request may be idle.
    pub server_timeout_ms: Option<i64>,
    /// How long a websocket or a TCP connection may be idle.
    pub tunnel_timeout_ms: Option<i64>,
}

impl Upstream {
    /// Takes one label; false if there is none of that name.
    pub(super) fn take(&mut self, label: &str, text: &str) -> Result<bool, InvalidValue> {
        match label {
            "BACKEND_PROTOCOL" => self.protocol = Some(protocol(text)?),
            "BACKEND_TLS" => self.tls = Some(flag(text)?),
            "BACKEND_PROXY_PROTOCOL" => self.proxy_protocol = Some(proxy_protocol(text)?),
            "TIMEOUT_SERVER" => self.server_timeout_ms = Some(milliseconds(text)?),
            "TIMEOUT_TUNNEL" => self.tunnel_timeout_ms = Some(milliseconds(text)?),
            _ => return Ok(false),
        }
        Ok(true)
    }
}

fn protocol(text: &str) -> Result<BackendProtocol, InvalidValue> {
    match text.to_ascii_lowercase().as_str() {
        "http" => Ok(BackendProtocol::Http),
        "http2" => Ok(BackendProtocol::Http2),
        "grpc" => Ok(BackendProtocol::Grpc),
        _ => Err(InvalidValue::new(
            format!("\"{}\" is not a valid protocol", shown(text)),
            "write http, http2 or grpc; for TLS, also set the port's BACKEND_TLS to true",
        )),
    }
}

fn proxy_protocol(text: &str) -> Result<ProxyProtocol, InvalidValue> {
    match text.to_ascii_lowercase().as_str() {
        "v1" => Ok(ProxyProtocol::V1),
        "v2" => Ok(ProxyProtocol::V2),
        _ => Err(InvalidValue::new(
            format!("\"{}\" is not a version of the PROXY protocol", shown(text)),
            "write v1 or v2",
        )),
    }
}

/// The unit is required, because HAProxy reads a bare number as milliseconds and Marathon as seconds.
fn milliseconds(text: &str) -> Result<i64, InvalidValue> {
    let lower = text.to_ascii_lowercase();
    let in_unit = |(unit, length): (&str, i64)| {
        let amount = number(lower.strip_suffix(unit)?.trim_end_matches(' '), 1, TIMEOUT_MAX_MS / length).ok()?;
        Some(amount * length)
    };
    UNITS.into_iter().find_map(in_unit).ok_or_else(|| {
        InvalidValue::new(
            format!("\"{}\" is not a time from 1ms to 24d", shown(text)),
            "write a whole number with a unit, such as 90s, 10m or 2h",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_timeout_needs_a_unit_and_must_fit_haproxy() {
        for (text, expected) in [("500ms", 500), ("90s", 90_000), ("10 M", 600_000), ("24d", TIMEOUT_MAX_MS)] {
            assert_eq!(milliseconds(text), Ok(expected));
        }
        for text in ["90", "0s", "-1s", "1.5h", "25d", "s", "1h30m", "99999999999999999999s", "1s\n  option x"] {
            assert!(milliseconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn https_as_a_protocol_points_to_the_label_for_tls() {
        assert_eq!(protocol("gRPC"), Ok(BackendProtocol::Grpc));
        assert!(protocol("https").unwrap_err().remedy.as_str().contains("BACKEND_TLS"));
    }

    proptest! {
        #[test]
        fn any_text_is_a_valid_timeout_or_refused(text in "[0-9]{0,20}.{0,3}|[0-9]{1,12}(ms|s|m|h|d)") {
            prop_assert!(milliseconds(&text).ok().is_none_or(|time| (1..=TIMEOUT_MAX_MS).contains(&time)));
        }
    }
}
