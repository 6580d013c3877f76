"""Runs failures.txt on Proffer and on a real Slurm while their servers are away. run.sh starts this program."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from compare import HERE, MANUAL, Cluster, Daemon, Manual, empty_home, start_proffer
from scenarios import POLICY, start_slurm

# Slurm's commands retry for at least 9 seconds, and Proffer's for at least 5.
RETRY_SECONDS = 4.5

# An outage ends after this time, or once all commands have ended. Commands that give up do so earlier.
OUTAGE_SECONDS = 70

# The pause between the starts of two lines. It keeps a busy machine from looking like a command that retries.
STAGGER_SECONDS = 0.2

POSTGRES_USER = "daemon"

JOBS = """set -e
sbatch -Q -L solver:3 --wrap 'srun sleep 3000'; reaches 1 RUNNING
sbatch -Q --wrap 'sleep 3; srun sleep 6; sleep 3; srun true'
sbatch -Q -L solver:1 --wrap true
await 'COMPLETED COMPLETED COMPLETED COMPLETED' eval 'sacct -nP -j 2 -o State | xargs'
(sbatch -Q --wait --wrap 'until [ -e go ]; do sleep 0.2; done; exit 3' || echo $? >waited) &>/dev/null &
reaches 4 RUNNING
"""

ALL_IS_BACK = "await RUNNING squeue -h -j 1 -o %T; await 0 eval 'sacct &>/dev/null; echo $?'"


@dataclass
class Site:
    """A cluster, and the servers that an outage affects."""

    cluster: Cluster
    controller: list[Daemon]
    accounting: list[Daemon]


@dataclass
class Result:
    """How a line has ended."""

    process: subprocess.CompletedProcess[str]
    seconds: float
    has_outlasted_outage: bool = False

    def behaviour(self) -> str:
        """Returns the coarse class of its duration."""
        if self.has_outlasted_outage:
            return "waits until the server is back"
        return "retries" if self.seconds >= RETRY_SECONDS else "ends at once"

    def facts(self) -> dict[str, str]:
        """Returns all that is compared."""
        return {
            "exit code": str(self.process.returncode),
            "output": self.process.stdout,
            "error": re.sub(r"host:\S+", "host:ADDRESS:", self.process.stderr.partition("\n")[0]),
            "behaviour": self.behaviour(),
        }


def slurm_site(servers: ExitStack, home: Path) -> Site:
    """Starts Slurm with its database."""
    cluster = start_slurm(servers, home)

    def daemon(name: str) -> Daemon:
        command = ["env", f"SLURM_CONF={home}/slurm.conf", name, "-D"]
        return Daemon(servers, home / f"{name}.log", command, int((home / f"{name}.pid").read_text()))

    return Site(cluster, [daemon("slurmctld")], [daemon("slurmdbd")])


def start_postgres(servers: ExitStack, home: Path) -> Daemon:
    """Starts a database without passwords, which only this network namespace can reach."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    home.mkdir()
    shutil.chown(home, POSTGRES_USER)
    become = ["setpriv", "--reuid", POSTGRES_USER, "--regid", POSTGRES_USER, "--clear-groups"]
    create = [*become, programs / "initdb", "-D", home, "-U", "proffer", "-A", "trust", "-E", "UTF8", "--no-sync"]
    subprocess.run(create, check=True, capture_output=True)
    serve = [*become, programs / "postgres", "-D", home, "-F", "-h", "127.0.0.1", "-c", "unix_socket_directories="]
    # After SIGTERM, PostgreSQL would go on serving its clients.
    postgres = Daemon(servers, home.with_suffix(".log"), serve, stop_signal=signal.SIGINT)
    postgres.start()
    return postgres


def proffer_site(servers: ExitStack, home: Path, proffer: str) -> Site:
    """Starts Proffer with its accounting in PostgreSQL."""
    postgres = start_postgres(servers, home.with_name("postgres"))
    history = "--history=postgres://proffer@127.0.0.1/postgres?sslmode=disable"
    cluster = start_proffer(servers, home, proffer, True, history)
    cluster.run(f"'{proffer}' job policy apply '{POLICY}/policy.toml'").check_returncode()
    return Site(cluster, [cluster.daemons["batch"], cluster.daemons["master"]], [postgres])


@contextmanager
def stopped(daemons: list[Daemon]) -> Iterator[None]:
    """Ends servers, so that connections to them are refused."""
    for daemon in daemons:
        daemon.stop()
    yield
    for daemon in daemons:
        daemon.start()


@contextmanager
def frozen(daemons: list[Daemon]) -> Iterator[None]:
    """Suspends servers, so that connections to them get no answer."""
    for daemon in daemons:
        os.kill(daemon.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for daemon in daemons:
            os.kill(daemon.pid, signal.SIGCONT)


def outage(site: Site, state: str) -> AbstractContextManager[None]:
    """Puts a cluster into a state that failures.txt names."""
    states = {
        "healthy": nullcontext(),
        "accounting stopped": stopped(site.accounting),
        "controller frozen": frozen(site.controller),
        "controller stopped": stopped(site.controller),
    }
    return states[state]


def measure(cluster: Cluster, line: str) -> Result:
    """Runs a line."""
    start = time.monotonic()
    process = cluster.run(line, timeout=300)
    return Result(process, time.monotonic() - start)


def play(site: Site, state: str, lines: list[str]) -> list[Result]:
    """Runs lines side by side in a state, and waits until the cluster has recovered."""
    runs: list[Future[Result]] = []
    with ThreadPoolExecutor(len(lines)) as threads, outage(site, state):
        for line in lines:
            runs.append(threads.submit(measure, site.cluster, line))
            time.sleep(STAGGER_SECONDS)
        waiting = wait(runs, OUTAGE_SECONDS).not_done
    for run in waiting:
        run.result().has_outlasted_outage = True
    site.cluster.run(ALL_IS_BACK)
    return [run.result() for run in runs]


def judge(line: str, slurm: Result, proffer: Result, manual: Manual) -> int:
    """Prints the times and differences of a line, and returns the number of those in which the manual is wrong."""
    print(f"{slurm.seconds:5.1f} {proffer.seconds:7.1f}  $ {line}")
    names, _, topic = line.partition("# differs in ")[2].partition(": ")
    documented = names.split(", ") if topic in manual.topics else []
    expected = slurm.facts()
    wrong = 0
    for name, value in proffer.facts().items():
        differs = value != expected[name]
        if differs:
            verdict = "documented" if name in documented else "UNDOCUMENTED"
            print(f"  {verdict:12}  {name}: Slurm {expected[name]!r}, Proffer {value!r}")
        elif name in documented:
            print(f"  OUTDATED      {name}: there is no difference")
        wrong += differs != (name in documented)
    return wrong


def read_states() -> dict[str, list[str]]:
    """Returns the lines of each state in failures.txt."""
    states: dict[str, list[str]] = {}
    lines: list[str] = []
    for line in (HERE / "failures.txt").read_text().splitlines():
        if line.startswith("["):
            lines = states.setdefault(line.strip("[]"), [])
        elif line and not line.startswith("#"):
            lines.append(line)
    return states


def main(proffer: str) -> int:
    """Starts both clusters, compares them in each state, and returns the exit code."""
    manual = Manual(MANUAL.read_text())
    wrong = 0
    with empty_home() as home, ExitStack() as servers, ThreadPoolExecutor() as threads:
        # PostgreSQL refuses to run as root, and its user must reach its directory.
        home.chmod(0o755)
        sites = [slurm_site(servers, home / "slurm"), proffer_site(servers, home / "proffer", proffer)]
        for submitted in threads.map(Cluster.run, [site.cluster for site in sites], [JOBS] * 2):
            submitted.check_returncode()
        for state, lines in read_states().items():
            print(f"Slurm Proffer  [{state}], in seconds", flush=True)
            results = threads.map(play, sites, [state] * 2, [lines] * 2)
            for line, of_slurm, of_proffer in zip(lines, *results, strict=True):
                wrong += judge(line, of_slurm, of_proffer, manual)
    print(f"Compared the failures. {wrong} differences do not agree with docs/reference/jobs/from-slurm.md.")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
