//! The PMI-1 and PMI-2 server of a step, through which the ranks of MPICH's family exchange their addresses.

use super::pmi_message::Message;
use std::collections::{BTreeMap, BTreeSet};

/// The reason for ending all tasks of the step.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Abort {
    pub(crate) why: String,
    /// The exit code that the program asked for.
    pub(crate) code: Option<i32>,
}

/// The longest `PMI_process_mapping`. MPICH reads it in a line of 1,024 bytes, and does without it if there is none.
const MAPPING_BYTES_MAX: usize = 960;

/// The name of a value. With an agent, the value is only visible there.
type Key = (Option<u32>, String);

/// The server. It has no connections: bytes go in, and answers for ranks come out.
#[derive(Debug, Default)]
pub(crate) struct Pmi {
    /// The step's name, `JOB.STEP`.
    name: String,
    /// The agent of each rank, numbered within the step.
    nodes: Vec<u32>,
    buffers: BTreeMap<usize, Vec<u8>>,
    values: BTreeMap<Key, String>,
    /// Requests that wait for such a value.
    readers: BTreeMap<Key, Vec<(usize, Message)>>,
    barrier: Vec<(usize, Message)>,
    /// Ranks between initialisation and finalisation.
    active: BTreeSet<usize>,
    /// The first rank that has exited.
    exited: Option<usize>,
    /// Bytes to send to ranks.
    pub(crate) answers: Vec<(usize, Vec<u8>)>,
}

impl Pmi {
    /// A server for ranks on these agents.
    pub(crate) fn new(name: String, nodes: Vec<u32>) -> Self {
        let mapping =
            Some(("PMI_process_mapping", mapping(&nodes))).filter(|(_, text)| text.len() <= MAPPING_BYTES_MAX);
        let facts = mapping.into_iter().chain([("universeSize", nodes.len().to_string())]);
        let values = facts.map(|(key, value)| ((None, key.to_owned()), value)).collect();
        Self { name, nodes, values, ..Self::default() }
    }

    /// Handles bytes from a rank.
    pub(crate) fn receive(&mut self, rank: usize, bytes: &[u8]) -> Result<(), Abort> {
        self.buffers.entry(rank).or_default().extend(bytes);
        let malformed = |_| Abort { why: format!("task {rank} sent a malformed PMI message"), code: None };
        while let Some(message) = Message::take(self.buffers.entry(rank).or_default()).map_err(malformed)? {
            self.handle(rank, message)?;
        }
        self.check_barrier()
    }

    /// Notes that a rank has exited. Fails if the others would wait for it forever.
    pub(crate) fn exit(&mut self, rank: usize) -> Result<(), Abort> {
        self.exited.get_or_insert(rank);
        self.check_barrier()
    }

    /// Whether a rank is between `MPI_Init` and `MPI_Finalize`.
    pub(crate) fn is_active(&self, rank: usize) -> bool {
        self.active.contains(&rank)
    }

    fn check_barrier(&mut self) -> Result<(), Abort> {
        if self.barrier.len() == self.nodes.len() {
            self.answers.extend(self.barrier.drain(..).map(|(rank, message)| (rank, message.answer(0, &[]))));
        }
        match self.exited.filter(|_| !self.barrier.is_empty()) {
            Some(rank) => Err(Abort { why: format!("MPI waits for task {rank}, which has exited"), code: None }),
            None => Ok(()),
        }
    }

    fn handle(&mut self, rank: usize, message: Message) -> Result<(), Abort> {
        let size = self.nodes.len().to_string();
        let own = rank.to_string();
        let command = message.field("cmd");
        let key = (command.ends_with("nodeattr").then(|| self.nodes[rank]), message.field("key").to_owned());
        let answer = match command {
            "init" => {
                self.active.insert(rank);
                let (version, subversion) = if message.field("pmi_version") == "2" { ("2", "0") } else { ("1", "1") };
                message.answer(0, &[("pmi_version", version), ("pmi_subversion", subversion)])
            }
            "fullinit" => {
                let fixed = [("pmi-version", "2"), ("pmi-subversion", "0"), ("appnum", "0"), ("debugged", "FALSE")];
                message.answer(0, &[&fixed[..], &[("pmiverbose", "FALSE"), ("rank", &own), ("size", &size)]].concat())
            }
            "get_maxes" => message.answer(0, &[("kvsname_max", "256"), ("keylen_max", "64"), ("vallen_max", "1024")]),
            "get_appnum" => message.answer(0, &[("appnum", "0")]),
            "get_universe_size" => message.answer(0, &[("size", &size)]),
            "get_my_kvsname" => message.answer(0, &[("kvsname", &self.name)]),
            "job-getid" => message.answer(0, &[("jobid", &self.name)]),
            "put" | "kvs-put" | "info-putnodeattr" => {
                let value = message.field("value").to_owned();
                let readers = self.readers.remove(&key).into_iter().flatten();
                self.answers.extend(readers.map(|(reader, request)| (reader, found(&request, Some(&value)))));
                self.values.insert(key, value);
                message.answer(0, &[])
            }
            "info-getnodeattr"
                if message.field("wait").eq_ignore_ascii_case("true") && !self.values.contains_key(&key) =>
            {
                self.readers.entry(key).or_default().push((rank, message));
                return Ok(());
            }
            "get" | "kvs-get" | "info-getjobattr" | "info-getnodeattr" => found(&message, self.values.get(&key)),
            "barrier_in" | "kvs-fence" => {
                self.barrier.push((rank, message));
                return Ok(());
            }
            "finalize" => {
                self.active.remove(&rank);
                message.answer(0, &[])
            }
            "abort" => {
                return Err(Abort {
                    why: format!("task {rank} called MPI_Abort"),
                    code: message.field("exitcode").parse().ok(),
                });
            }
            // Version 1 writes `mcmd=spawn`.
            "" | "spawn" => return Err(Abort { why: "MPI_Comm_spawn only works with mpirun".to_owned(), code: None }),
            _ => message.answer(-1, &[("msg", "not_supported")]),
        };
        self.answers.push((rank, answer));
        Ok(())
    }
}

fn found(request: &Message, value: Option<&String>) -> Vec<u8> {
    match (request.is_version_2, value) {
        (true, Some(value)) => request.answer(0, &[("found", "TRUE"), ("value", value)]),
        (true, None) => request.answer(0, &[("found", "FALSE")]),
        (false, Some(value)) => request.answer(0, &[("value", value)]),
        (false, None) => request.answer(-1, &[("msg", "key_not_found")]),
    }
}

/// Which ranks share an agent, in blocks of first agent, number of agents and ranks per agent.
fn mapping(nodes: &[u32]) -> String {
    let runs: Vec<(u32, usize)> = nodes.chunk_by(u32::eq).map(|same| (same[0], same.len())).collect();
    let blocks = runs.chunk_by(|one, next| (one.0 + 1, one.1) == *next);
    format!(
        "(vector{})",
        blocks.map(|block| format!(",({},{},{})", block[0].0, block.len(), block[0].1)).collect::<String>()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(pmi: &mut Pmi, rank: usize, text: &str) -> Vec<String> {
        text.bytes().for_each(|byte| pmi.receive(rank, &[byte]).unwrap());
        pmi.answers
            .drain(..)
            .map(|(rank, bytes)| format!("{rank}: {}", String::from_utf8_lossy(&bytes).trim()))
            .collect()
    }

    #[test]
    fn ranks_meet_at_the_barrier_unless_one_has_exited() {
        let mut pmi = Pmi::new("7.0".to_owned(), vec![0, 1]);
        assert_eq!(ask(&mut pmi, 0, "cmd=put key=a value=b\ncmd=barrier_in\n"), ["0: cmd=put_result rc=0"]);
        assert_eq!(ask(&mut pmi, 1, "cmd=barrier_in\n"), ["0: cmd=barrier_out rc=0", "1: cmd=barrier_out rc=0"]);
        assert_eq!(ask(&mut pmi, 1, "cmd=get key=a\n"), ["1: cmd=get_result rc=0 value=b"]);
        pmi.exit(0).unwrap();
        assert!(pmi.receive(1, b"cmd=barrier_in\n").is_err());
    }

    #[test]
    fn a_mapping_that_mpich_cannot_read_is_left_out() {
        for each in 1..=130 {
            let mut pmi = Pmi::new("7.0".to_owned(), [0, 1].repeat(each));
            let answer = ask(&mut pmi, 0, "cmd=get key=PMI_process_mapping\n").concat();
            assert!(answer.len() < 1024, "{each}");
            assert_eq!(answer.contains("rc=0"), each < 120, "{each}: {answer}");
        }
    }

    #[test]
    fn a_rank_waits_for_an_attribute_of_its_own_agent() {
        let mut pmi = Pmi::new("7.0".to_owned(), vec![0, 0, 1]);
        assert!(ask(&mut pmi, 1, "37    cmd=info-getnodeattr;key=a;wait=TRUE;").is_empty());
        assert_eq!(ask(&mut pmi, 2, "35    cmd=info-putnodeattr;key=a;value=x;").len(), 1);
        let answers = ask(&mut pmi, 0, "35    cmd=info-putnodeattr;key=a;value=y;");
        assert_eq!(answers[0], "1: 54    cmd=info-getnodeattr-response;found=TRUE;value=y;rc=0;");
        assert_eq!(mapping(&[0, 0, 1, 1, 2]), "(vector,(0,2,2),(2,1,1))");
    }
}
