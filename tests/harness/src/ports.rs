//! Ports for the servers and tasks of one test.

use anyhow::{Context, Result};
use std::{
    net::TcpListener,
    ops::Range,
    sync::{Mutex, PoisonError},
};

/// How many ports a test gets. The first one is taken for as long as the others are its own.
const BLOCK: u16 = 128;

/// Below those that the kernel gives out, and above those that are asked for by number.
const RANGE: std::ops::Range<u16> = 21_000..31_000;

/// Ports that no other test uses until this is dropped: agents of one machine offer the same ones otherwise.
#[derive(Debug)]
pub struct Ports {
    first: u16,
    _claim: TcpListener,
}

impl Ports {
    /// Claims a block of ports.
    pub fn claim() -> Result<Self> {
        let blocks = u32::from((RANGE.end - RANGE.start) / BLOCK);
        let numbers = (0..blocks).map(|number| (std::process::id() + number) % blocks);
        let mut firsts = numbers.filter_map(|number| Some(RANGE.start + u16::try_from(number).ok()? * BLOCK));
        let claimed = firsts.find_map(|first| Some((first, TcpListener::bind(("127.0.0.1", first)).ok()?)));
        let (first, claim) = claimed.context("no block of ports is free")?;
        Ok(Self { first, _claim: claim })
    }

    #[must_use]
    pub fn all(&self) -> std::ops::Range<u16> {
        self.first + 1..self.first + BLOCK
    }

    /// All of them, as `FIRST-LAST`.
    #[must_use]
    pub fn range(&self) -> String {
        format!("{}-{}", self.all().start, self.all().end - 1)
    }

    /// The ports of one of so many agents.
    #[must_use]
    pub fn of_agent(&self, index: usize, agents: usize) -> std::ops::Range<u16> {
        let share = (BLOCK - 1) / u16::try_from(agents).unwrap_or(BLOCK - 1).max(1);
        let begin = self.first + 1 + share * u16::try_from(index).unwrap_or(0);
        begin..begin + share
    }
}

/// A port that no other test uses, and no other part of this one.
///
/// A port from the kernel is not enough. Another connection can get it before the server listens, or while the server
/// restarts, and HAProxy even shares a port with whoever else listens there.
pub fn own_port() -> Result<u16> {
    static OWN: Mutex<(Vec<Ports>, Range<u16>)> = Mutex::new((Vec::new(), 0..0));
    let mut own = OWN.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        // A process of an earlier test may still be ending.
        if let Some(port) = own.1.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok()) {
            return Ok(port);
        }
        let block = Ports::claim()?;
        own.1 = block.all();
        own.0.push(block);
    }
}
