//! Parses the state that HAProxy reports on its socket.

use super::{
    ServerKey,
    response::{divide, marked},
};
use crate::{model::ServerState, render::Map};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    ops::Range,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot parse HAProxy's answer to \"{command}\": {why}")]
pub struct Unreadable {
    pub command: &'static str,
    pub why: String,
}

/// The parts of HAProxy's state that can change without a reload, and its counters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Running {
    /// The id of the process that has answered.
    pub pid: u32,
    /// The names of the frontends, which are the sections that listen on a port.
    pub frontends: BTreeSet<String>,
    pub backends: BTreeSet<String>,
    pub servers: BTreeMap<ServerKey, RunningServer>,
    /// The keys and values of each HAProxy map. A key may occur several times, so it has a list of values. HAProxy only
    /// uses the first value.
    pub maps: BTreeMap<Map, BTreeMap<String, Vec<String>>>,
    /// The servers that fail their health checks.
    pub down: BTreeSet<ServerKey>,
    /// For each backend, the number of failed or repeated attempts to connect to a server.
    pub failures: BTreeMap<String, u64>,
    /// The results of each HTTP server's requests.
    pub responses: BTreeMap<ServerKey, Responses>,
    pub backend_sessions: BTreeMap<String, BackendSessions>,
}

/// The traffic statistics of a backend. In an HTTP backend, HAProxy counts each request as one session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BackendSessions {
    /// The number of sessions since this HAProxy process started.
    pub total: u64,
    pub open: u64,
    /// The number of HTTP responses since this HAProxy process started. This includes the responses that HAProxy
    /// generated itself instead of getting them from a server.
    pub responses: u64,
    /// The responses with a status from 500 to 599.
    pub errors: u64,
    /// The average time that a request waits until the headers of its response arrive. This is the sum of HAProxy's
    /// moving averages for queueing, connecting and responding.
    pub response_ms: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Responses {
    /// Responses with any status.
    pub received: u64,
    /// Requests that timed out, or that the server broke off.
    pub failed: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunningServer {
    pub id: u32,
    /// The server's address, unless HAProxy only has a host name that it has not resolved.
    pub address: Option<IpAddr>,
    pub port: u16,
    /// The weight that the configuration or the last command has set.
    pub weight: u16,
    pub state: ServerState,
    /// The number of open and queued sessions.
    pub sessions: u64,
}

/// The bits in the column `srv_admin_state` that mean that a server is in maintenance.
///
/// HAProxy has several such bits, because maintenance has several causes: a command, the maintenance of another server
/// that this server tracks, or the resolution of the server's host name. The mask leaves out the bit 0x04, which only
/// records that the configuration file disabled the server.
const MAINTENANCE: u32 = 0x01 | 0x02 | 0x20 | 0x40;

const DRAIN: u32 = 0x08 | 0x10;

/// Returns the commands that ask HAProxy for its state. [`Running::read`] parses the answer.
///
/// The commands are joined into one line, so that the same HAProxy process answers all of them.
#[must_use]
pub fn state_question(directory: &str) -> String {
    // The 7 in `show stat` is a bit mask that selects frontends (1), backends (2) and servers (4).
    let state = ["show info", "show servers state", "show stat -1 7 -1"].map(str::to_owned);
    marked(state.into_iter().chain(Map::ALL.map(|map| format!("show map {}", map.path(directory)))))
}

impl Running {
    pub fn read(answer: &str) -> Result<Self, Unreadable> {
        let mut answers = divide(answer);
        let mut next = || answers.next().unwrap_or_default();
        let pid = next().lines().find_map(|line| line.strip_prefix("Pid: ")?.parse().ok());
        let servers = parse_servers(next())?;
        let Stats { frontends, backends, sessions, down, failures, responses, backend_sessions } = parse_stats(next())?;
        let pid = pid.unwrap_or(0);
        let maps = BTreeMap::new();
        let mut running = Self { pid, frontends, backends, servers, maps, down, failures, responses, backend_sessions };
        for (key, number) in sessions {
            if let Some(server) = running.servers.get_mut(&key) {
                server.sessions = number;
            }
        }
        for map in Map::ALL {
            let dump = answers.next();
            let dump = dump.ok_or_else(|| Unreadable { command: "show map", why: "it is missing".to_owned() })?;
            // HAProxy does not load a map that no frontend uses.
            if !dump.trim_start().starts_with("Unknown map") {
                running.maps.insert(map, parse_map_dump(dump));
            }
        }
        Ok(running)
    }

    pub fn servers_of<'a>(&'a self, backend: &'a str) -> impl Iterator<Item = (&'a ServerKey, &'a RunningServer)> {
        let first = ServerKey { backend: backend.to_owned(), server: String::new() };
        self.servers.range(first..).take_while(move |(key, _)| key.backend == backend)
    }
}

/// Reads the answer to `show servers state`.
///
/// # Errors
/// If the answer has another version of the format, or a line is incomplete.
pub fn parse_servers(text: &str) -> Result<BTreeMap<ServerKey, RunningServer>, Unreadable> {
    let unreadable = |why: String| Unreadable { command: "show servers state", why };
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    let version = lines.next().unwrap_or_default().trim();
    if version != "1" {
        return Err(unreadable(format!("its format is \"{}\" instead of 1", version.escape_debug())));
    }
    let mut servers = BTreeMap::new();
    for line in lines.filter(|line| !line.starts_with('#')) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let (key, server) =
            parse_server(&words).ok_or_else(|| unreadable(format!("invalid line \"{}\"", line.escape_debug())))?;
        servers.insert(key, server);
    }
    Ok(servers)
}

/// Parses a line of `show servers state`. It begins with the columns `be_id`, `be_name`, `srv_id`, `srv_name`,
/// `srv_addr`, `srv_op_state`, `srv_admin_state` and `srv_uweight`. The column `srv_port` has the index 18.
fn parse_server(words: &[&str]) -> Option<(ServerKey, RunningServer)> {
    let [_, backend, id, name, address, _, admin, weight, ..] = words else {
        return None;
    };
    let admin: u32 = admin.parse().ok()?;
    let state = match (admin & MAINTENANCE, admin & DRAIN) {
        (0, 0) => ServerState::Ready,
        (0, _) => ServerState::Drain,
        _ => ServerState::Maintenance,
    };
    let server = RunningServer {
        id: id.parse().ok()?,
        address: address.parse().ok(),
        port: words.get(18)?.parse().ok()?,
        weight: weight.parse().ok()?,
        state,
        sessions: 0,
    };
    Some((ServerKey { backend: (*backend).to_owned(), server: (*name).to_owned() }, server))
}

/// The answer to `show stat` begins with this text. HAProxy never changes the order of the columns.
const COLUMNS: &str = "# pxname,svname,qcur,qmax,scur,";

/// The positions of the columns `qcur`, `scur`, `stot`, `econ`, `wretr`, `wredis` and `status`.
const QUEUED: usize = 2;
const CURRENT: usize = 4;
const TOTAL: usize = 7;
const FAILURES: [usize; 3] = [13, 15, 16];
const STATUS: usize = 17;
/// The position of the column `eresp`, and the positions of the columns from `hrsp_1xx` to `hrsp_other`. The `hrsp`
/// columns count HTTP responses by status, so they are empty for a TCP backend.
const FAILED_RESPONSES: usize = 14;
const RESPONSES: Range<usize> = 39..45;
/// The position of the column `hrsp_5xx`, which counts the responses with a status from 500 to 599.
///
/// `TIMES` has the positions of `qtime`, `ctime` and `rtime`: the average times for queueing, connecting and
/// responding.
const SERVER_ERRORS: usize = 43;
const TIMES: Range<usize> = 58..61;

/// The parsed answer to `show stat`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stats {
    /// The names of all frontends. The set is empty if the `show stat` command did not select frontends.
    pub frontends: BTreeSet<String>,
    /// The names of all backends. The set is empty if the `show stat` command did not select backends.
    pub backends: BTreeSet<String>,
    /// The number of open and queued sessions of each server.
    pub sessions: BTreeMap<ServerKey, u64>,
    /// The servers that fail their health checks.
    pub down: BTreeSet<ServerKey>,
    /// For each backend, the number of failed or repeated attempts to connect to a server.
    pub failures: BTreeMap<String, u64>,
    /// The results of each HTTP server's requests.
    pub responses: BTreeMap<ServerKey, Responses>,
    pub backend_sessions: BTreeMap<String, BackendSessions>,
}

pub fn parse_stats(text: &str) -> Result<Stats, Unreadable> {
    let mut lines = text.lines().skip_while(|line| line.trim().is_empty());
    if !lines.next().is_some_and(|line| line.starts_with(COLUMNS)) {
        let why = "it does not start with the column names".to_owned();
        return Err(Unreadable { command: "show stat", why });
    }
    let mut stats = Stats::default();
    for line in lines {
        let fields: Vec<&str> = line.split(',').take(TIMES.end).collect();
        let [proxy, name, ..] = fields[..] else {
            continue;
        };
        let number =
            |column: usize| fields.get(column).and_then(|field| field.parse::<u32>().ok()).map_or(0, u64::from);
        match name {
            "FRONTEND" => drop(stats.frontends.insert(proxy.to_owned())),
            "BACKEND" => {
                stats.backends.insert(proxy.to_owned());
                let counter =
                    |column: usize| fields.get(column).and_then(|field| field.parse::<u64>().ok()).unwrap_or(0);
                let sessions = BackendSessions {
                    total: counter(TOTAL),
                    open: number(CURRENT),
                    responses: RESPONSES.map(counter).fold(0, u64::saturating_add),
                    errors: counter(SERVER_ERRORS),
                    response_ms: TIMES.map(number).sum(),
                };
                stats.backend_sessions.insert(proxy.to_owned(), sessions);
                stats.failures.insert(proxy.to_owned(), FAILURES.into_iter().map(number).sum());
            }
            server => {
                let key = ServerKey { backend: proxy.to_owned(), server: server.to_owned() };
                if fields.get(STATUS).is_some_and(|status| status.starts_with("DOWN")) {
                    stats.down.insert(key.clone());
                }
                if fields.get(RESPONSES.start).is_some_and(|field| !field.is_empty()) {
                    let received = RESPONSES.map(number).sum();
                    let failed = number(FAILED_RESPONSES);
                    stats.responses.insert(key.clone(), Responses { received, failed });
                }
                stats.sessions.insert(key, number(QUEUED) + number(CURRENT));
            }
        }
    }
    Ok(stats)
}

/// Reads the answer to `show map <path>`. Each line has a memory address, a key and a value.
#[must_use]
pub fn parse_map_dump(text: &str) -> BTreeMap<String, Vec<String>> {
    let mut entries: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for line in text.lines() {
        let mut words = line.splitn(3, ' ');
        if let (Some(place), Some(key), Some(value)) = (words.next(), words.next(), words.next())
            && place.starts_with("0x")
        {
            entries.entry(key.to_owned()).or_default().push(value.trim_end().to_owned());
        }
    }
    entries
}
