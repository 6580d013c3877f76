//! Finds out whether a command uses MPI, and which `mpirun` belongs to its Open MPI.

use super::python_modules;
use crate::{process::inherited, shell_words, symlinks::find_program};
use batch_api::slurm::Variables;
use std::{
    collections::BTreeSet,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The library of Open MPI 3 to 5.
const OPEN_MPI: [&str; 1] = ["libmpi.so.40"];

/// The libraries of Open MPI, Intel MPI and MPICH's family.
const ANY_MPI: [&str; 2] = ["libmpi.so", "libmpich.so"];

/// Only so many words of a command line are examined, and so many bytes of each file.
const WORDS_MAX: usize = 8;
const SCRIPT_BYTES_MAX: u64 = 256 << 10;

/// Only so many words of shell code are looked up, and so many programs are examined, because that delays the step.
const SCRIPT_WORDS_MAX: usize = 200;
const PROGRAMS_MAX: usize = 16;
const PYTHON_FILES_MAX: usize = 200;

const SHELLS: [&str; 7] = ["sh", "bash", "dash", "ksh", "zsh", "csh", "tcsh"];

/// Prints the libraries that mpi4py loads, without starting MPI.
const MPI4PY_PROBE: &str =
    "import mpi4py; mpi4py.rc.initialize = False; import mpi4py.MPI; print(open('/proc/self/maps').read())";

/// A command line whose programs are examined.
pub(crate) struct Search<'a> {
    pub(crate) command: &'a [String],
    pub(crate) variables: &'a Variables,
    pub(crate) directory: &'a Path,
}

impl Search<'_> {
    /// The library of Open MPI that the command uses. Arguments count too, because of wrappers such as `time ./program`.
    /// `reads_scripts` adds the programs that a shell script or a line for `sh -c` names.
    pub(crate) fn library(&self, reads_scripts: bool) -> Option<PathBuf> {
        let words = &self.command[..self.command.len().min(WORDS_MAX)];
        if words.iter().any(|word| is_launcher(word)) {
            return None;
        }
        self.library_of_programs(words, &OPEN_MPI).or_else(|| self.library_of_mpi4py(words)).or_else(|| {
            let named = reads_scripts.then(|| self.words_of_scripts(words))?;
            let found = || self.library_of_programs(&named, &OPEN_MPI).or_else(|| self.library_of_mpi4py(&named));
            (!named.iter().any(|word| is_launcher(word))).then(found)?
        })
    }

    /// Whether the command starts a program of any MPI family without `mpirun`.
    fn starts_mpi_directly(&self) -> bool {
        let mut words = self.command[..self.command.len().min(WORDS_MAX)].to_vec();
        words.extend(self.words_of_scripts(&words));
        !words.iter().any(|word| is_launcher(word))
            && (self.mentions_mpi4py(&words) || self.library_of_programs(&words, &ANY_MPI).is_some())
    }

    fn library_of_programs(&self, words: &[String], names: &[&str]) -> Option<PathBuf> {
        let programs = words.iter().filter_map(|word| self.program(word)).filter(|path| head(path, 4) == b"\x7fELF");
        programs.take(PROGRAMS_MAX).find_map(|program| self.library_in(Command::new("ldd").arg(program), names))
    }

    /// The different words of the shell code in a command. The last ones come first, because a wrapper ends with its program.
    fn words_of_scripts(&self, command: &[String]) -> Vec<String> {
        let is_shell = |word: &str| SHELLS.contains(&word.rsplit('/').next().unwrap_or_default());
        let has_shell = command.iter().any(|word| is_shell(word));
        let files = command.iter().map(|word| self.program(word).unwrap_or_else(|| self.directory.join(word)));
        let texts = files.filter_map(|file| String::from_utf8(head(&file, SCRIPT_BYTES_MAX)).ok());
        let is_script =
            |text: &String| has_shell || text.lines().take(1).flat_map(|line| line.split(' ')).any(is_shell);
        let code = texts.filter(is_script).chain(command.iter().filter(|_| has_shell).cloned());
        let value = |name: &str| self.variables.get(name).cloned().unwrap_or_default();
        let words: Vec<String> = code.flat_map(|code| with_directories(shell_words::of(&code, value))).collect();
        let mut seen = BTreeSet::new();
        words.into_iter().rev().filter(|word| seen.insert(word.clone())).take(SCRIPT_WORDS_MAX).collect()
    }

    fn library_of_mpi4py(&self, words: &[String]) -> Option<PathBuf> {
        self.mentions_mpi4py(words).then_some(())?;
        let is_python = |word: &&str| {
            word.rsplit('/').next().is_some_and(|name| name.starts_with("python") && !name.ends_with(".py"))
        };
        let python = words
            .iter()
            .map(String::as_str)
            .filter(is_python)
            .chain(["python3"])
            .find_map(|name| self.program(name))?;
        self.library_in(Command::new(python).args(["-c", MPI4PY_PROBE]), &OPEN_MPI)
    }

    /// Looks at the words, at the files that they name, and at the user's own modules that those import.
    fn mentions_mpi4py(&self, words: &[String]) -> bool {
        let mut unread: Vec<PathBuf> = words.iter().map(|word| self.directory.join(word)).collect();
        unread.retain(|path| path.is_file());
        let search_path = self.variables.get("PYTHONPATH").into_iter().flat_map(|list| list.split(':'));
        let mut roots: Vec<PathBuf> = search_path.chain([""]).map(|root| self.directory.join(root)).collect();
        roots.extend(unread.iter().filter_map(|file| file.parent().map(Path::to_owned)).collect::<BTreeSet<_>>());
        // The words of a script come in reverse order.
        for name in words.windows(2).filter(|pair| pair.iter().any(|word| word == "-m")).flatten() {
            unread.extend(python_modules::files(&format!("{name}.__main__"), self.directory, &roots));
        }
        let mut read = BTreeSet::new();
        while let Some(file) = unread.pop().filter(|_| read.len() < PYTHON_FILES_MAX) {
            if read.insert(file.clone()) {
                let code = String::from_utf8_lossy(&head(&file, SCRIPT_BYTES_MAX)).into_owned();
                if code.contains("mpi4py") {
                    return true;
                }
                unread.extend(python_modules::imported(&code, file.parent().unwrap_or(self.directory), &roots));
            }
        }
        words.iter().any(|word| word.contains("mpi4py"))
    }

    fn library_in(&self, listing: &mut Command, names: &[&str]) -> Option<PathBuf> {
        let output = listing.envs(self.variables).stdin(Stdio::null()).output().ok()?.stdout;
        let text = String::from_utf8_lossy(&output);
        let is_library = |word: &&str| word.starts_with('/') && names.iter().any(|name| word.contains(name));
        text.split_whitespace().find(is_library).map(PathBuf::from)
    }

    /// The `mpirun` that was installed with a library, or else the one of Open MPI in `PATH`.
    pub(crate) fn launcher(&self, library: Option<&Path>) -> Option<PathBuf> {
        let beside = library
            .into_iter()
            .flat_map(|library| library.ancestors().skip(2).take(2))
            .filter_map(|prefix| prefix.join("bin").canonicalize().ok());
        let listed = self.program("ompi_info").and_then(|program| program.parent()?.canonicalize().ok());
        beside
            .chain(listed)
            .flat_map(|place| ["mpirun.openmpi", "mpirun"].map(|name| place.join(name)))
            .find(|path| path.exists())
    }

    fn program(&self, name: &str) -> Option<PathBuf> {
        find_program(name, self.variables.get("PATH").map_or("", String::as_str), self.directory)
    }
}

/// A warning for a command that runs once per task, if it uses MPI. Nothing connects such tasks, so each would compute
/// as the only rank, and could still succeed.
#[must_use]
pub fn separate_ranks_warning(command: &[String], directory: &Path) -> Option<String> {
    let search = Search { command, variables: &inherited::variables(), directory };
    search.starts_mpi_directly().then(|| {
        "the command names a program that uses MPI. If it starts that program, each task runs it separately, as the \
         only rank. To connect the ranks, use mpirun in the job's script"
            .to_owned()
    })
}

/// Adds the path that each word has after the `cd` commands before it.
fn with_directories(words: Vec<String>) -> Vec<String> {
    let mut directory = PathBuf::new();
    let mut all = Vec::new();
    for word in words {
        if all.last().is_some_and(|last| last == "cd") {
            directory.push(&word);
        } else if !directory.as_os_str().is_empty() {
            all.push(directory.join(&word).display().to_string());
        }
        all.push(word);
    }
    all
}

fn is_launcher(word: &str) -> bool {
    Path::new(word).file_stem().is_some_and(|name| name == "mpirun" || name == "mpiexec")
}

/// The first bytes of a regular file. Empty for anything else.
fn head(path: &Path, bytes: u64) -> Vec<u8> {
    let mut head = Vec::new();
    if path.is_file() {
        let _ = File::open(path).and_then(|file| file.take(bytes).read_to_end(&mut head));
    }
    head
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_programs_of_wrappers_are_found() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("wrap.sh"), "#!/usr/bin/env bash\n# mpirun\nexec ./$PROG\n").unwrap();
        std::fs::write(directory.path().join("input"), "./data").unwrap();
        let variables = Variables::from([("PROG".to_owned(), "sum".to_owned())]);
        let words = |command: &[&str]| {
            let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
            Search { command: &command, variables: &variables, directory: directory.path() }.words_of_scripts(&command)
        };
        assert_eq!(words(&["./wrap.sh", "input"]), ["./sum", "exec"]);
        assert_eq!(words(&["bash", "-c", "ulimit -s 9;./sum"])[0], "./sum");
        assert!(words(&["bash", "-c", "cd a && cd b; ./sum"]).contains(&"a/b/./sum".to_owned()));
    }

    #[test]
    fn mpi4py_is_found_in_the_modules_that_a_script_imports() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("model")).unwrap();
        for (name, code) in [
            ("main.py", "import os, serial\r\nfrom model import solver as s\r\n"),
            ("serial.py", "import serial\n"),
            ("model/solver.py", "def run():\n    from .halo import (\n"),
            ("model/halo.py", "from mpi4py import MPI\n"),
        ] {
            std::fs::write(directory.path().join(name), code).unwrap();
        }
        let mentions = |line: &str| {
            let command: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let search = Search { command: &command, variables: &Variables::new(), directory: directory.path() };
            search.mentions_mpi4py(&command)
        };
        assert_eq!(["python main.py", "python -m model.solver", "python serial.py"].map(mentions), [true, true, false]);
    }
}
