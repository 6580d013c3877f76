//! Tells a job the remedy if Open MPI had too few slots for `MPI_Comm_spawn`.
//!
//! Without `mpirun`, Open MPI 4 forgets that the spawning process takes a slot, and overfills the first agent. No setting
//! corrects that without changing what `mpirun` does, and its own message only suggests options of `mpirun`.

use batch_api::slurm::Script;
use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom, Write},
};

/// Open MPI prints both texts then. The first one alone means that `mpirun` was asked for too many ranks.
const COMPLAINT: [&str; 2] = ["There are not enough slots available", "MPI_ERR_SPAWN"];

/// Only so many bytes at the end of the file are read.
const TAIL_BYTES: u64 = 16 << 10;

const HINT: &str = "slurmstepd: error: Open MPI had too few slots to spawn processes. Request one task for each process \
    with --ntasks, and start the program with `mpirun -n 1`\n";

/// Adds the hint to the error file of a script that has failed, if that ends with the complaint.
pub(super) fn add(script: &Script) -> io::Result<()> {
    let Some(path) = script.error.as_ref().or(script.output.as_ref()) else { return Ok(()) };
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Ok(());
    }
    let mut file = File::options().read(true).append(true).open(path)?;
    file.seek(SeekFrom::Start(metadata.len().saturating_sub(TAIL_BYTES)))?;
    let mut tail = Vec::new();
    (&file).take(TAIL_BYTES).read_to_end(&mut tail)?;
    let tail = String::from_utf8_lossy(&tail);
    if COMPLAINT.iter().all(|text| tail.contains(text)) {
        file.write_all(HINT.as_bytes())?;
    }
    Ok(())
}
