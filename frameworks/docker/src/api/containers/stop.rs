//! Serves `stop` and `kill`. The core must hear of the owner's stop, or a drain would start the container again.

use super::{describe, find, respond};
use crate::{
    api::{Call, Failure},
    engines::{self, Reply},
};
use axum::{
    extract::Request,
    http::{Method, StatusCode},
    response::Response,
};
use docker_front_core::{Command, Container, Stop};
use nix::sys::signal::Signal;

/// The numbers that engines give to the first and the last real-time signal.
const RTMIN: i32 = 34;
const RTMAX: i32 = 64;

pub(crate) async fn stop(call: Call, _: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let is_recorded = container.has_restart_policy && is_stop(&call, &container).await?;
    if is_recorded {
        call.term.ask(Command::StayStopped(container.key.clone())).await?;
    }
    let url = call.url(&["containers", &container.id, call.action]);
    let answer = call.term.engines.call(&container.agent, Method::POST, &url, None).await;
    // An earlier stop may still be under way.
    if is_recorded && has_failed(&answer) && container.stop() != Some(Stop::Final) {
        // The client needs the engine's message in any case.
        let _ = call.term.ask(Command::StopFailed(container.key.clone())).await;
    }
    Ok(respond(answer?))
}

async fn is_stop(call: &Call, container: &Container) -> Result<bool, Failure> {
    let Some(signal) = call.param("signal").filter(|_| call.action == "kill") else { return Ok(true) };
    let described = describe(call, container).await?;
    Ok(is_stop_signal(signal, described["Config"]["StopSignal"].as_str()))
}

/// Only SIGKILL and the container's stop signal are meant to end it. Others, such as SIGHUP, are messages.
fn is_stop_signal(signal: &str, stop_signal: Option<&str>) -> bool {
    let stop_signal = stop_signal.filter(|name| !name.is_empty()).unwrap_or("TERM");
    let Some(number) = signal_number(signal) else { return false };
    number == Signal::SIGKILL as i32 || Some(number) == signal_number(stop_signal)
}

/// Reads a signal as engines do, such as `9`, `kill` or `SIGRTMIN+3`.
fn signal_number(text: &str) -> Option<i32> {
    let text = text.to_ascii_uppercase();
    let name = text.strip_prefix("SIG").unwrap_or(&text);
    match name.split_at_checked("RTMIN".len()) {
        Some(("RTMIN", offset)) => RTMIN.checked_add(offset.parse().unwrap_or(0)),
        Some(("RTMAX", offset)) => RTMAX.checked_add(offset.parse().unwrap_or(0)),
        _ => text.parse().ok().or_else(|| Some(format!("SIG{name}").parse::<Signal>().ok()? as i32)),
    }
}

/// Whether the request has surely not stopped the container.
fn has_failed(answer: &Result<Reply, engines::Error>) -> bool {
    match answer {
        // A kill gets a conflict if the container has already ended.
        Ok(reply) if reply.status == StatusCode::CONFLICT => false,
        Ok(reply) => reply.status.is_client_error() || reply.status.is_server_error(),
        Err(engines::Error::Away(_) | engines::Error::Engine(_)) => true,
        Err(engines::Error::Broken(..)) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sigkill_and_the_stop_signal_stop_a_container() {
        for (signal, stop_signal, stops) in [
            ("KILL", None, true),
            ("9", Some("SIGQUIT"), true),
            ("sigterm", None, true),
            ("15", Some(""), true),
            ("quit", Some("3"), true),
            ("37", Some("SIGRTMIN+3"), true),
            ("RTMAX-1", Some("63"), true),
            ("HUP", None, false),
            ("TERM", Some("SIGQUIT"), false),
            ("wrong", Some("wrong"), false),
        ] {
            assert_eq!(is_stop_signal(signal, stop_signal), stops, "{signal} {stop_signal:?}");
        }
    }
}
