//! Corrects what Hydra, the `mpiexec` of MPICH's family, tells its proxy on another agent.
//!
//! Hydra gives the directory and the variables of the first agent to all ranks. A job without Slurm's conventions has
//! wrappers against that, but a script that changes `PATH` bypasses them. No variable sets Hydra's directory, so the
//! proxy then reaches `mpiexec` through a relay, which edits the messages that start ranks.
//!
//! A job with Slurm's conventions sets `HYDRA_ENV=none` instead. MPICH 5 repeats that setting for each `MPI_Comm_spawn`,
//! and its proxy fails on the repetition. So the relay removes that too.

use super::hydra;
use crate::{process::inherited::LOCAL, protocol::messages::Task};
use batch_api::slurm::Variables;
use std::{
    ffi::OsStr,
    fs, io,
    net::Ipv4Addr,
    os::unix::{ffi::OsStrExt, process::parent_id},
};
use tokio::{
    io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Asks an agent for a relay, and names the job's sandbox on the first agent.
const FIRST_SANDBOX: &str = "PROFFER_FIRST_SANDBOX";

/// The proxy's option with the address of `mpiexec`.
const CONTROL: &str = "--control-port";

/// Such a message has a header that differs between versions, a count, and that many words.
/// Each word follows its length, and this is the first one.
const FIRST_WORD: &[u8] = b"--version\0";

/// The variable that the remote shell adds if this line starts a proxy for an `mpiexec` without a wrapper.
pub(crate) fn for_proxy(line: &str) -> Option<(String, String)> {
    let of_mpiexec = line.contains(CONTROL).then(|| fs::read(format!("/proc/{}/environ", parent_id())))?.ok()?;
    let sandbox = of_mpiexec.split(|byte| *byte == 0).find_map(|pair| pair.strip_prefix(b"PROFFER_SANDBOX="))?;
    Some((FIRST_SANDBOX.to_owned(), OsStr::from_bytes(sandbox).to_str()?.to_owned()))
}

/// Leads a proxy's line to a new relay, if [`for_proxy`] has asked for that. The relay listens until the guard is dropped.
pub(crate) async fn start(line: &mut String, variables: &mut Variables) -> io::Result<Option<DropGuard>> {
    let Some(first_sandbox) = variables.remove(FIRST_SANDBOX) else { return Ok(None) };
    Relay { agent: Some(Agent { first_sandbox, own: variables.clone() }) }.listen(line).await
}

/// The same for a task of a job with Slurm's conventions, if it is a proxy. Its ranks inherit the proxy's variables.
pub(crate) async fn start_for_task(task: &mut Task) -> io::Result<Option<DropGuard>> {
    let is_proxy = |line: &&mut String| shlex::split(line).is_some_and(|words| hydra::starts_proxy(&words));
    let Some(line) = task.command.last_mut().filter(is_proxy) else { return Ok(None) };
    Relay { agent: None }.listen(line).await
}

struct Relay {
    /// The agent whose directory and variables replace those of the first one. None: they stay.
    agent: Option<Agent>,
}

struct Agent {
    first_sandbox: String,
    own: Variables,
}

impl Relay {
    async fn listen(self, line: &mut String) -> io::Result<Option<DropGuard>> {
        let mut words = shlex::split(line).into_iter().flatten().skip_while(|word| word != CONTROL);
        let Some(mpiexec) = words.nth(1) else { return Ok(None) };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        *line = line.replacen(&mpiexec, &listener.local_addr()?.to_string(), 1);
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        tokio::spawn(async move {
            if let Some(Ok((proxy, _))) = ended.run_until_cancelled(listener.accept()).await
                && let Err(error) = self.serve(proxy, &mpiexec, &ended).await
            {
                eprintln!("cannot reach mpiexec at {mpiexec}: {error}");
            }
        });
        Ok(Some(guard))
    }

    async fn serve(&self, proxy: TcpStream, address: &str, ended: &CancellationToken) -> io::Result<()> {
        let mpiexec = TcpStream::connect(address).await?;
        proxy.set_nodelay(true)?;
        mpiexec.set_nodelay(true)?;
        // Each direction closes its half when it ends. Hydra reports broken connections itself.
        let (mut from_proxy, to_proxy) = proxy.into_split();
        let (from_mpiexec, mut to_mpiexec) = mpiexec.into_split();
        let upwards = async move {
            let _ = tokio::io::copy(&mut from_proxy, &mut to_mpiexec).await;
            // A failed proxy's message must reach mpiexec first, because it ends as soon as it notices the failure.
            ended.cancelled().await;
        };
        let downwards = async move {
            let mut from_mpiexec = BufReader::new(from_mpiexec);
            let _ = self.pass(&mut from_mpiexec, to_proxy).await;
            let _ = tokio::io::copy(&mut from_mpiexec, &mut tokio::io::sink()).await;
        };
        tokio::join!(upwards, downwards);
        Ok(())
    }

    /// Passes on all that `mpiexec` sends, and corrects the messages that start ranks.
    async fn pass(&self, mut from: impl AsyncBufRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut is_first = true;
        while let Some(count) = pass_through_first_word(&mut from, &mut to).await? {
            let mut words = Vec::new();
            for _ in 1..count {
                words.push(read_word(&mut from).await?);
            }
            if let Some(agent) = &self.agent {
                agent.correct_all(&mut words);
            }
            if !is_first {
                remove_propagation(&mut words);
            }
            is_first = false;
            for word in words {
                let length = u32::try_from(word.len()).map_err(io::Error::other)?;
                to.write_all(&[&length.to_ne_bytes()[..], &word].concat()).await?;
            }
        }
        Ok(())
    }
}

/// Passes bytes on up to the end of the next [`FIRST_WORD`]. Returns the count before it, or None at the end of the input.
async fn pass_through_first_word(
    from: &mut (impl AsyncBufRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
) -> io::Result<Option<u32>> {
    let start = [&(FIRST_WORD.len() as u32).to_ne_bytes(), FIRST_WORD].concat();
    let mut recent = vec![0; 4 + start.len()];
    loop {
        let bytes = from.fill_buf().await?;
        if bytes.is_empty() {
            return Ok(None);
        }
        let last = bytes.iter().position(|byte| {
            recent.remove(0);
            recent.push(*byte);
            recent.ends_with(&start)
        });
        let length = last.map_or(bytes.len(), |last| last + 1);
        to.write_all(&bytes[..length]).await?;
        from.consume(length);
        if last.is_some() {
            return Ok(recent.first_chunk().copied().map(u32::from_ne_bytes));
        }
    }
}

async fn read_word(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    from.read_exact(&mut length).await?;
    let mut word = Vec::new();
    from.take(u32::from_ne_bytes(length).into()).read_to_end(&mut word).await?;
    Ok(word)
}

/// Replaces the option for `HYDRA_ENV` by one without effect. The proxy still has it from the first message.
fn remove_propagation(words: &mut [Vec<u8>]) {
    let position = words.iter().position(|word| word == b"--genv-prop\0");
    if let Some([option, value, ..]) = position.map(|position| &mut words[position..]) {
        *option = b"--global-user-env\0".to_vec();
        *value = b"0\0".to_vec();
    }
}

impl Agent {
    fn correct_all(&self, words: &mut [Vec<u8>]) {
        let mut option = Vec::new();
        for word in words {
            if word.starts_with(b"--") {
                option.clone_from(word);
            } else if let Some(corrected) = str::from_utf8(word).ok().and_then(|text| self.correct(&option, text)) {
                *word = corrected.into_bytes();
            }
        }
    }

    /// This agent's form of an option's value. The program's arguments and the variables of `-genv` stay.
    fn correct(&self, option: &[u8], value: &str) -> Option<String> {
        let in_own_sandbox = || Some(value.replace(&self.first_sandbox, self.own.get("PROFFER_SANDBOX")?));
        match option {
            b"--exec-wdir\0" => in_own_sandbox(),
            b"--global-inherited-env\0" => {
                let (name, _) = value.strip_prefix('\'')?.split_once('=')?;
                let own = self.own.get(name).filter(|_| LOCAL.contains(&name));
                own.map(|own| format!("'{name}={own}'\0")).or_else(in_own_sandbox)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A message with these words, and further input behind it.
    fn message(words: &str) -> Vec<u8> {
        let number = |number: usize| u32::try_from(number).unwrap().to_ne_bytes();
        let mut bytes = [&[0xff; 32][..], &number(words.split(' ').count())].concat();
        for word in words.split(' ') {
            bytes.extend([&number(word.len() + 1)[..], word.as_bytes(), b"\0"].concat());
        }
        [bytes, b"/first ".repeat(100)].concat()
    }

    async fn passed(bytes: &[u8]) -> Vec<u8> {
        let own = [("PROFFER_SANDBOX", "/second"), ("CUDA_VISIBLE_DEVICES", "2,3"), ("LANG", "C")];
        let own = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let mut passed = Vec::new();
        let relay = Relay { agent: Some(Agent { first_sandbox: "/first".to_owned(), own }) };
        relay.pass(BufReader::with_capacity(7, bytes), &mut passed).await.unwrap();
        passed
    }

    #[tokio::test]
    async fn a_proxy_is_told_only_once_which_variables_to_pass_on() {
        let first = message("--version 5 --genv-prop none --exec-args 1 ls");
        let spawn = message("--version 5 --global-user-env 0 --exec-args 1 ls");
        assert_eq!(passed(&first.repeat(3)).await, [first, spawn.repeat(2)].concat());
    }

    #[tokio::test]
    async fn ranks_get_the_directory_and_the_variables_of_their_own_agent() {
        let words = |sandbox: &str, gpus: &str| {
            format!(
                "--version 4 --global-inherited-env 3 'HOME={sandbox}' 'CUDA_VISIBLE_DEVICES={gpus}' 'LANG=fr' \
                 --global-user-env 1 'CUDA_VISIBLE_DEVICES=7' --exec-wdir {sandbox}/run --exec-args 2 ls /first"
            )
        };
        assert_eq!(passed(&message(&words("/first", "0"))).await, message(&words("/second", "2,3")));
        let unknown = message("--other 4 --exec-wdir /first");
        assert_eq!(passed(&unknown).await, unknown);
    }
}
