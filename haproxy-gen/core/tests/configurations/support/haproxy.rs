//! A HAProxy that runs, and is brought from one model to the next.

use haproxy_gen_core::{
    apply::{Applied, Batch, Drains, Plan, Running, answers, plan, state_question},
    model::Built,
    render::{Map, Params, Rendered, Renderer},
};
use harness::{process::Process, wait::block_until};
use proto_types::time::Monotonic;
use std::{
    collections::BTreeMap,
    io::{Read, Write},
    os::unix::net::UnixStream,
    path::Path,
    process::Command,
    time::Duration,
};

/// HAProxy with a directory of its own.
pub(crate) struct Haproxy {
    _process: Process,
    directory: tempfile::TempDir,
    drains: Drains,
    /// What it was started with.
    started: Rendered,
}

fn place(directory: &Path) -> String {
    directory.to_str().expect("a plain path").to_owned()
}

fn rendered(built: &Built, directory: &Path, port: u16) -> Rendered {
    let params = Params {
        address: "127.0.0.1".to_owned(),
        http_port: Some(port),
        https_port: None,
        appid_port: None,
        stats_port: None,
        stats_socket: Some(format!("{}/socket", place(directory))),
        directory: place(directory),
        ..Params::default()
    };
    Renderer::new(BTreeMap::new()).expect("our own templates").render(&built.model, &params).expect("a configuration")
}

impl Haproxy {
    /// Starts this version of HAProxy.
    pub(crate) fn start(program: &Path, built: &Built, port: u16) -> Self {
        let directory = harness::directory("files").expect("a directory");
        let started = rendered(built, directory.path(), port);
        Self::run(program, directory, started)
    }

    /// Starts one with these sections, to stand in for an app's instances.
    pub(crate) fn start_as_server(program: &Path, sections: &str) -> Self {
        let directory = harness::directory("files").expect("a directory");
        let mut started = rendered(&Built::default(), directory.path(), free_port());
        started.config.push_str(sections);
        Self::run(program, directory, started)
    }

    fn run(program: &Path, directory: tempfile::TempDir, started: Rendered) -> Self {
        for map in Map::ALL {
            std::fs::write(directory.path().join(map.file_name()), started.maps.text(map)).expect("a map");
        }
        let file = directory.path().join("haproxy.cfg");
        std::fs::write(&file, &started.config).expect("a file");
        let process = Process::spawn("haproxy", directory.path(), Command::new(program).arg("-db").arg("-f").arg(file))
            .expect("HAProxy runs");
        let haproxy = Self { _process: process.watched(), directory, drains: Drains::default(), started };
        let socket = haproxy.directory.path().join("socket");
        block_until("HAProxy answers", || UnixStream::connect(&socket).is_ok());
        haproxy
    }

    /// Where its files are.
    pub(crate) fn place(&self) -> String {
        place(self.directory.path())
    }

    pub(crate) fn ask(&self, line: &str) -> String {
        let mut stream = UnixStream::connect(self.directory.path().join("socket")).expect("a connection");
        stream.write_all(format!("{line}\n").as_bytes()).expect("a written line");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("an answer");
        answer
    }

    pub(crate) fn running(&self) -> Running {
        Running::read(&self.ask(&state_question(&self.place()))).expect("a readable answer")
    }

    pub(crate) fn plan(&mut self, built: &Built, port: u16, seconds: u64) -> Plan {
        let wanted = rendered(built, self.directory.path(), port);
        let running = self.running();
        let place = place(self.directory.path());
        let applied = Applied { topology: Some(&self.started.topology), directory: &place };
        let now = Monotonic(Duration::from_secs(seconds));
        plan(&running, &built.model, &wanted, applied, &mut self.drains, now, Duration::from_secs(60))
    }

    pub(crate) fn carry_out(&self, batches: &[Batch]) {
        for batch in batches {
            let answer = self.ask(&batch.line());
            assert_eq!(answers(batch, &answer), [], "{batch}\n{answer:?}");
        }
    }

    /// Plans and carries out; true if nothing is left to do. What comes too early is left to the next time.
    pub(crate) fn advance(&mut self, built: &Built, port: u16) -> bool {
        let Plan { batches, reload } = self.plan(built, port, 0);
        assert_eq!(reload, []);
        for batch in &batches {
            let failed = answers(batch, &self.ask(&batch.line()));
            assert!(failed.iter().all(|failed| failed.early), "{failed:?}");
        }
        batches.is_empty()
    }

    /// Plans, carries out, and expects that nothing is left to do.
    pub(crate) fn reach(&mut self, built: &Built, port: u16) -> usize {
        let Plan { batches, reload } = self.plan(built, port, 0);
        assert!(reload.is_empty() && !batches.is_empty(), "commands suffice and are needed: {reload:?}");
        self.carry_out(&batches);
        assert_eq!(self.plan(built, port, 0), Plan::default());
        batches.len()
    }
}

/// A port that no other test uses.
pub(crate) fn free_port() -> u16 {
    harness::ports::own_port().expect("a free port")
}
