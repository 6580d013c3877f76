//! Reads a value from a file, a pipe or the terminal. It is never an argument, because other users can see those.

use crate::usage;
use anyhow::{Context, Result, bail};
use nix::sys::termios::{self, LocalFlags, SetArg, SpecialCharacterIndices};
use std::{
    fs::File,
    io::{self, BufRead, IsTerminal, Read},
    path::Path,
};

/// More than marathon-lite accepts, so that it refuses a value that was cut.
const READ_BYTES_MAX: u64 = 256 << 10;

const CTRL_C: u8 = 3;

/// The bytes of a file; `-` is standard input.
pub(super) fn file(path: &Path) -> io::Result<Vec<u8>> {
    let source: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut value = Vec::new();
    source.take(READ_BYTES_MAX).read_to_end(&mut value)?;
    Ok(value)
}

pub(super) fn secret(path: &Path) -> Result<Vec<u8>> {
    let value = if path == Path::new("-") && io::stdin().is_terminal() {
        ask()?
    } else {
        // The name is not repeated, because it may be the value.
        file(path).map_err(|error| usage(format!("cannot read the file with the secret's value: {error}")))?
    };
    if value.iter().all(|byte| b"\r\n".contains(byte)) {
        return Err(usage("the secret's value is empty; nothing was changed"));
    }
    Ok(value)
}

/// Reads one line without showing it.
fn ask() -> Result<Vec<u8>> {
    let input = io::stdin();
    let before = termios::tcgetattr(&input)?;
    let mut hidden = before.clone();
    // Ctrl-C ends the line instead of the process, so that the terminal is always set back.
    hidden.local_flags.remove(LocalFlags::ECHO | LocalFlags::ISIG);
    hidden.control_chars[SpecialCharacterIndices::VEOL as usize] = CTRL_C;
    termios::tcsetattr(&input, SetArg::TCSANOW, &hidden)?;
    eprint!("Value: ");
    let line = input.lock().fill_buf().map(<[u8]>::to_vec);
    // The other lines of a pasted text must not reach the shell.
    termios::tcsetattr(&input, SetArg::TCSAFLUSH, &before)?;
    eprintln!();
    let line = line.context("cannot read the terminal")?;
    let Some(value) = line.strip_suffix(b"\n") else { bail!("interrupted; nothing was changed") };
    Ok(value.to_vec())
}
