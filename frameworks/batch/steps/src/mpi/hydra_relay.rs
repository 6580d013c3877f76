//! Corrects what Hydra, the `mpiexec` of MPICH's family, tells its proxy on another agent.
//!
//! Hydra gives the directory and the variables of the first agent to all ranks. A job without Slurm's conventions has
//! wrappers against that, but a script that changes `PATH` bypasses them. No variable sets Hydra's directory, so the
//! proxy then reaches `mpiexec` through a relay, which edits the first message.

use crate::supervisor::LOCAL;
use batch_core::slurm::Variables;
use std::{
    ffi::OsStr,
    fs, io,
    net::Ipv4Addr,
    os::unix::{ffi::OsStrExt, process::parent_id},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Asks an agent for a relay, and names the job's sandbox on the first agent.
const FIRST_SANDBOX: &str = "PROFFER_FIRST_SANDBOX";

/// The proxy's option with the address of `mpiexec`.
const CONTROL: &str = "--control-port";

/// The message has a header, a count, and that many words. Each word follows its length, and this is the first one.
const FIRST_WORD: &[u8] = b"--version\0";

/// The header differs between versions. Without the first word in so many bytes, the message stays as it is.
const HEADER_BYTES_MAX: usize = 256;

/// The variable that the remote shell adds if this line starts a proxy for an `mpiexec` without a wrapper.
pub(crate) fn for_proxy(line: &str) -> Option<(String, String)> {
    let of_mpiexec = line.contains(CONTROL).then(|| fs::read(format!("/proc/{}/environ", parent_id())))?.ok()?;
    let sandbox = of_mpiexec.split(|byte| *byte == 0).find_map(|pair| pair.strip_prefix(b"PROFFER_SANDBOX="))?;
    Some((FIRST_SANDBOX.to_owned(), OsStr::from_bytes(sandbox).to_str()?.to_owned()))
}

/// Leads a proxy's line to a new relay, if [`for_proxy`] has asked for that. The relay listens until the guard is dropped.
pub(crate) async fn start(line: &mut String, variables: &mut Variables) -> io::Result<Option<DropGuard>> {
    let Some(first_sandbox) = variables.remove(FIRST_SANDBOX) else { return Ok(None) };
    let mut words = shlex::split(line).into_iter().flatten().skip_while(|word| word != CONTROL);
    let Some(mpiexec) = words.nth(1) else { return Ok(None) };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    *line = line.replacen(&mpiexec, &listener.local_addr()?.to_string(), 1);
    let (agent, ended) = (Agent { first_sandbox, own: variables.clone() }, CancellationToken::new());
    let guard = ended.clone().drop_guard();
    tokio::spawn(async move {
        if let Some(Ok((proxy, _))) = ended.run_until_cancelled(listener.accept()).await
            && let Err(error) = agent.relay(proxy, &mpiexec).await
        {
            eprintln!("cannot reach mpiexec at {mpiexec}: {error}");
        }
    });
    Ok(Some(guard))
}

struct Agent {
    first_sandbox: String,
    own: Variables,
}

impl Agent {
    async fn relay(&self, proxy: TcpStream, address: &str) -> io::Result<()> {
        let mpiexec = TcpStream::connect(address).await?;
        proxy.set_nodelay(true)?;
        mpiexec.set_nodelay(true)?;
        // Each direction closes its half when it ends. Hydra reports broken connections itself.
        let ((mut from_proxy, to_proxy), (from_mpiexec, mut to_mpiexec)) = (proxy.into_split(), mpiexec.into_split());
        let upwards = async move { tokio::io::copy(&mut from_proxy, &mut to_mpiexec).await };
        let _ = tokio::join!(upwards, self.pass(BufReader::new(from_mpiexec), to_proxy));
        Ok(())
    }

    /// Passes on all that `mpiexec` sends, and corrects the words of its first message.
    async fn pass(&self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut start = Vec::new();
        while start.len() < HEADER_BYTES_MAX && !start.ends_with(FIRST_WORD) {
            let byte = from.read_u8().await?;
            to.write_u8(byte).await?;
            start.push(byte);
        }
        let count = match start.strip_suffix(FIRST_WORD) {
            Some(&[.., a, b, c, d, _, _, _, _]) => u32::from_ne_bytes([a, b, c, d]),
            _ => 0,
        };
        let mut option = Vec::new();
        for _ in 1..count {
            let (mut length, mut word) = ([0; 4], Vec::new());
            from.read_exact(&mut length).await?;
            (&mut from).take(u32::from_ne_bytes(length).into()).read_to_end(&mut word).await?;
            if word.starts_with(b"--") {
                option.clone_from(&word);
            } else if let Some(corrected) = str::from_utf8(&word).ok().and_then(|text| self.correct(&option, text)) {
                word = corrected.into_bytes();
            }
            let length = u32::try_from(word.len()).map_err(io::Error::other)?;
            to.write_all(&[&length.to_ne_bytes()[..], &word].concat()).await?;
        }
        tokio::io::copy(&mut from, &mut to).await.map(drop)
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
        Agent { first_sandbox: "/first".to_owned(), own }.pass(bytes, &mut passed).await.unwrap();
        passed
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
