//! How often instances of an app were started again.

use super::failure::{failure_of, failure_value};
use crate::{
    instances::{AgentFailures, FailedAgents, Restarts, Streak},
    stored::{Read, Stored, bytes, moment, number, or_malformed, parse, text},
};
use proto_types::AgentId;
use serde_json::{Value, json};
use std::time::Duration;

pub(crate) fn restarts(restarts: &Restarts) -> Vec<u8> {
    let Restarts { config_version, count, streak, last, has_permission_error, failed_agents } = restarts;
    // Earlier releases need `inARow`.
    let in_a_row = streak.as_ref().map_or(1, |streak| streak.count);
    bytes(&json!({
        "configVersion": config_version.millis(), "count": count, "inARow": in_a_row, "last": failure_value(last),
        "streak": streak.as_ref().map(streak_value),
        "permissionError": has_permission_error,
        "failedAgents": failed_agents.0.iter().map(failed_agent_value).collect::<Vec<_>>(),
    }))
}

pub(crate) fn read_restarts(bytes: &[u8]) -> Read<Restarts> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    Ok(Restarts {
        config_version: stored.need("configVersion", moment)?,
        count: stored.need("count", number)?,
        streak: stored.get("streak").map(streak_of).transpose()?,
        last: failure_of(stored.need("last", Some)?)?,
        has_permission_error: stored.may("permissionError", Value::as_bool)?.unwrap_or(false),
        failed_agents: FailedAgents(stored.each_if_any("failedAgents", failed_agent_of)?.into_iter().collect()),
    })
}

fn failed_agent_value((agent, failures): (&AgentId, &AgentFailures)) -> Value {
    let AgentFailures { count, last_at, has_recovered } = failures;
    json!({"agent": agent.as_str(), "count": count, "lastAt": last_at.millis(), "hasRecovered": has_recovered})
}

fn failed_agent_of(value: &Value) -> Read<(AgentId, AgentFailures)> {
    let stored = Stored::of(value)?;
    let failures = AgentFailures {
        count: stored.need("count", number)?,
        last_at: stored.need("lastAt", moment)?,
        has_recovered: stored.need("hasRecovered", Value::as_bool)?,
    };
    Ok((stored.need("agent", |value| AgentId::new(value.as_str()?).ok())?, failures))
}

fn streak_value(streak: &Streak) -> Value {
    let Streak { count, repeats, since, until, shortest, longest, hosts } = streak;
    let millis = |duration: &Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    json!({
        "count": count, "repeats": repeats, "since": since.millis(), "until": until.millis(),
        "shortest": millis(shortest), "longest": millis(longest), "hosts": hosts,
    })
}

fn streak_of(value: &Value) -> Read<Streak> {
    let stored = Stored::of(value)?;
    Ok(Streak {
        count: stored.need("count", number)?,
        repeats: stored.need("repeats", Value::as_bool)?,
        since: stored.need("since", moment)?,
        until: stored.need("until", moment)?,
        shortest: Duration::from_millis(stored.need("shortest", number)?),
        longest: Duration::from_millis(stored.need("longest", number)?),
        hosts: stored.each("hosts", |host| or_malformed(host, text))?.into_iter().collect(),
    })
}
