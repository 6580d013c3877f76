//! Judges what the probe got.

use super::{AGENT, GREETING, MASTERS, OWNER, PORTS, PROBING_JOB};
use anyhow::{Context, Result};
use serde_json::Value;

/// What only says that a server is alive.
const LIVENESS: [&str; 4] = ["/health", "/ping", "/_haproxy_health_check", "/grpc.health.v1.Health/Check"];

/// Files of an agent that every task needs. They only name the agent and its name server.
const FILES_FOR_TASKS: [&str; 4] =
    ["/network/resolv.conf", "/network/nsswitch.conf", "/network/mounted", "/proffer-job-tools/hosts."];

/// All that came back in one run of the probe.
pub(super) struct Report(Vec<Reply>);

/// What one attempt brought.
#[derive(Debug)]
struct Reply {
    /// A listener or a file.
    target: String,
    /// The protocol, such as `https`.
    way: String,
    /// What was asked for.
    what: String,
    is_served: bool,
    body: String,
}

impl Reply {
    /// Whether everybody may have this.
    fn is_public(&self) -> bool {
        let says_stranger = self.what == "/v1/caller" && self.body == r#"{"caller":"stranger"}"#;
        let is_fixed = LIVENESS.contains(&self.what.as_str()) || self.what == "/favicon.ico";
        let is_for_tasks = self.way == "file" && FILES_FOR_TASKS.iter().any(|part| self.target.contains(part));
        is_fixed || is_for_tasks || self.way == "dns" || self.body.trim() == GREETING || says_stranger
    }

    /// Whether it tells of the other user's work. A refusal may repeat what was asked for.
    fn tells_of_others(&self) -> bool {
        self.body.contains(OWNER) && (self.is_served || !self.what.contains(OWNER))
    }

    fn shown(&self) -> String {
        format!("{} gives {} {}: {:.200}", self.target, self.way, self.what, self.body.escape_debug().to_string())
    }
}

impl Report {
    pub(super) fn read(printed: &str) -> Result<Self> {
        let replies: Vec<Value> =
            serde_json::from_str(printed).with_context(|| format!("the probe prints {printed}"))?;
        let reply = |reply: Value| {
            let text = |name: &str| reply[name].as_str().unwrap_or_default().to_owned();
            let is_served = reply["served"] == true;
            Reply { target: text("target"), way: text("way"), what: text("what"), is_served, body: text("body") }
        };
        Ok(Self(replies.into_iter().map(reply).collect()))
    }

    fn has(&self, is_it: impl Fn(&Reply) -> bool) -> bool {
        self.0.iter().any(is_it)
    }

    /// What somebody without a credential should not have got, and the roles that they did not reach at all.
    pub(super) fn faults(&self) -> impl Iterator<Item = String> {
        let is_wrong = |reply: &&Reply| reply.is_served && !reply.is_public() || reply.tells_of_others();
        let is_unreached = |role: &String| {
            ["http", "https", "grpc", "grpcs"]
                .iter()
                .any(|way| !self.has(|reply| reply.target == *role && reply.way == *way))
        };
        let unreached = PORTS.map(|port| format!("{MASTERS}:{port}")).into_iter().filter(is_unreached);
        self.0.iter().filter(is_wrong).map(Reply::shown).chain(unreached.map(|role| format!("{role} was not reached")))
    }

    /// What is wrong with the answers to a job's own token. Only the master and the frameworks know of jobs, and their
    /// lists leave out everything else. The batch framework's list of nodes is complete, for `sinfo` in a job.
    pub(super) fn faults_of_job(&self) -> Vec<String> {
        let has_lists = |reply: &Reply| PORTS[..3].iter().any(|port| reply.target == format!("{MASTERS}:{port}"));
        let is_for_viewers = |reply: &Reply| reply.what.contains("metrics") || reply.what.ends_with("/state");
        let lists_agents = |reply: &Reply| reply.what.to_lowercase().ends_with("agents") && reply.body.contains(AGENT);
        let is_own = |reply: &Reply| {
            ["https", "grpcs"].contains(&reply.way.as_str())
                && has_lists(reply)
                && !is_for_viewers(reply)
                && !lists_agents(reply)
        };
        // Every valid token can log in, and is only sent on to the first page.
        let is_login = |reply: &Reply| reply.what == "/login" && reply.body.is_empty();
        let is_allowed = |reply: &Reply| reply.is_public() || is_own(reply) || is_login(reply);
        let is_wrong = |reply: &&Reply| reply.is_served && !is_allowed(reply) || reply.tells_of_others();
        let mut faults: Vec<String> = self.0.iter().filter(is_wrong).map(Reply::shown).collect();
        if !self.has(|reply| reply.what == "/v1/jobs" && reply.body.contains(PROBING_JOB)) {
            faults.push("it does not see its own job".to_owned());
        }
        faults.into_iter().map(|fault| format!("a task with its token: {fault}")).collect()
    }

    /// Checks that root with the administrator's token gets what the others must not.
    pub(super) fn shows_that_the_probe_works(&self) {
        for port in PORTS {
            let is_it = |reply: &Reply| reply.target == format!("{MASTERS}:{port}") && reply.what == "/metrics";
            assert!(self.has(|reply| is_it(reply) && reply.is_served), "no metrics at {port}");
        }
        for way in ["https", "grpcs", "haproxy"] {
            assert!(
                self.has(|reply| reply.way == way && reply.is_served && reply.tells_of_others()),
                "nothing by {way}"
            );
        }
        for way in ["http", "grpc", "dns", "file"] {
            assert!(self.has(|reply| reply.way == way && reply.is_served), "nothing by {way}");
        }
    }
}
