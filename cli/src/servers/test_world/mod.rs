//! `proffer test-world`: serves the simulated clusters of `proffer_framework::testing` to Python's `proffer.testing`.
//!
//! Each line of the input is a request in JSON, and gets one line as its answer. The command ends with its input.

mod command;
mod protocol;

use anyhow::{Context, Result};
use command::Command;
use proffer_framework::testing::cluster::Cluster;
use protocol::{Request, message, nanoseconds};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    io::{BufRead, Write},
    process::ExitCode,
};

pub(crate) fn run() -> Result<ExitCode> {
    serve(std::io::stdin().lock(), std::io::stdout().lock())?;
    Ok(ExitCode::SUCCESS)
}

fn serve(input: impl BufRead, mut output: impl Write) -> Result<()> {
    let mut worlds = BTreeMap::new();
    for line in input.split(b'\n') {
        let line = line?;
        if line.trim_ascii().is_empty() {
            continue;
        }
        let answer = answer(&mut worlds, &line).unwrap_or_else(|error| json!({ "error": error.to_string() }));
        output.write_all(format!("{answer}\n").as_bytes())?;
        output.flush()?;
    }
    Ok(())
}

fn answer(worlds: &mut BTreeMap<u64, Cluster>, line: &[u8]) -> Result<Value> {
    let Request { world, commands, standby, close } = serde_json::from_slice(line)?;
    if close {
        worlds.remove(&world);
        return Ok(json!({}));
    }
    let cluster = worlds.entry(world).or_default();
    let (value, messages) = if standby {
        cluster.as_standby(|cluster| exchange(cluster, commands)).context("the world has no standby")??
    } else {
        exchange(cluster, commands)?
    };
    let is_waiting = cluster.is_waiting();
    Ok(json!({
        "value": value,
        "messages": messages,
        "now": nanoseconds(cluster.now()),
        "is_waiting": is_waiting,
        "other_has_messages": cluster.has_messages(),
    }))
}

/// Returns the value of the last command, and the messages for the scheduler.
fn exchange(cluster: &mut Cluster, commands: Vec<Command>) -> Result<(Value, Vec<Value>)> {
    let mut value = Value::Null;
    for command in commands {
        value = command.apply(cluster)?;
    }
    Ok((value, cluster.take_messages().into_iter().map(message).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADD: &str = r#"{"world":1,"commands":[{"do":"add_agent","hostname":"a","resources":"cpus:1"}]}"#;

    fn answers(input: &[u8]) -> Vec<Value> {
        let mut output = Vec::new();
        serve(input, &mut output).unwrap();
        output.lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect()
    }

    #[test]
    fn worlds_are_separate_until_they_are_closed() {
        let other = ADD.replace(r#""world":1"#, r#""world":2"#);
        let input = [ADD, "", ADD, other.as_str(), r#"{"world":1,"close":true}"#, ADD].join("\r\n");
        let errors: Vec<Value> = answers(input.as_bytes()).iter().map(|answer| answer["error"].clone()).collect();
        assert_eq!(Value::from(errors), json!([null, "there already is an agent \"a\"", null, null, null]));
    }

    #[test]
    fn every_damaged_request_gets_one_answer() {
        let mut input = Vec::new();
        for position in 0..ADD.len() {
            for byte in [b'"', b'9', b'-', b'{', 0, 0xff] {
                let mut line = ADD.as_bytes().to_vec();
                line[position] = byte;
                input.extend(line.into_iter().chain(*b"\n"));
            }
        }
        assert_eq!(answers(&input).len(), ADD.len() * 6);
    }
}
