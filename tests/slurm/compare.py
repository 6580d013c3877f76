"""Runs commands.txt on Proffer and on a real Slurm, and prints the differences. run.sh starts this program."""

import os
import re
import select
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).parent
MANUAL = HERE.parent.parent / "docs/reference/jobs/from-slurm.md"

FEATURES = {"n1": ["big"], "n2": ["big", "fast"], "n3": []}

# The exit code of `await` in functions.sh.
TIMED_OUT = 124

FIELD = re.compile(r"(?:^|\s+)([A-Za-z][\w:/-]*)=")
MOMENT = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d")

# Only the form of these fields is compared, because their numbers differ from run to run.
VARYING = {"AllocNode:Sid", "AllocSID", "PendingTime", "RunTime", "SLURM_TASK_PID", "TimeLeft", "TimeUsed"}

# The values of each field of an output. Its other parts have names in parentheses.
Fields = dict[str, list[str]]


@dataclass
class Daemon:
    """A server that can be stopped and started again."""

    servers: ExitStack
    log: Path
    command: Sequence[str | Path]
    pid: int = 0
    stop_signal: signal.Signals = signal.SIGTERM

    def start(self) -> None:
        """Starts it until the end of the comparison."""
        self.pid = self.servers.enter_context(server(self.log, *self.command, stop_signal=self.stop_signal)).pid

    def stop(self) -> None:
        """Ends it, and waits for that. It may be the child of another process."""
        with os.fdopen(os.pidfd_open(self.pid)) as process:
            os.kill(self.pid, self.stop_signal)
            select.select([process], [], [])


@dataclass
class Cluster:
    """The working directory and the environment for the commands of one cluster."""

    directory: Path
    variables: dict[str, str]
    daemons: dict[str, Daemon] = field(default_factory=dict)

    def run(self, line: str, timeout: int = 150) -> subprocess.CompletedProcess[str]:
        """Runs a line of bash."""
        command = ["bash", "-c", f'source "$0"\n{line}', HERE / "functions.sh"]
        result = subprocess.run(
            command,
            check=False,
            cwd=self.directory,
            env=self.variables,
            input="",
            capture_output=True,
            text=True,
            timeout=timeout,
        )
        if result.returncode == TIMED_OUT:
            sys.exit(f"this line timed out in {self.directory}: {line}\n{result.stderr}")
        return result

    def fields(self, line: str) -> Fields:
        """Runs a line, and returns its exit code and its output."""
        result = self.run(line)
        output = MOMENT.sub("TIME", result.stdout.replace(str(self.directory), "DIRECTORY"))
        fields = {"(exit code)": [str(result.returncode)]}
        for row in output.splitlines():
            text, *pairs = FIELD.split(row.rstrip())
            if text:
                fields.setdefault("(text)", []).append(text)
            for name, value in zip(pairs[::2], pairs[1::2], strict=True):
                fields.setdefault(name, []).append(re.sub(r"\d+", "N", value) if name in VARYING else value)
        return fields


@contextmanager
def server(
    log: Path, *command: str | Path, stop_signal: signal.Signals = signal.SIGTERM
) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a server, and prints the end of its log if the comparison breaks off."""
    with log.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            yield process
        except BaseException:
            print(f"{log.name}:", *log.read_text().splitlines()[-5:], sep="\n    ")
            raise
        finally:
            process.send_signal(stop_signal)


@contextmanager
def empty_home() -> Iterator[Path]:
    """Makes a temporary directory the home, so that the servers do not find the user's logins or settings."""
    with tempfile.TemporaryDirectory() as directory:
        variables = {"PATH": os.environ["PATH"], "HOME": directory}
        os.environ.clear()
        os.environ.update(variables)
        yield Path(directory)


def new_cluster(home: Path, **variables: str) -> Cluster:
    """Creates the working directory of a cluster."""
    (home / "work").mkdir(parents=True)
    return Cluster(home / "work", {"PATH": "/usr/bin:/bin", "HOME": str(home), "LC_ALL": "C", **variables})


def start_slurm(servers: ExitStack, home: Path, starter: str) -> Cluster:
    """Starts Slurm, and gives it the features and the default memory that Proffer has."""
    cluster = new_cluster(home, SLURM_CONF=f"{home}/slurm.conf")
    servers.enter_context(server(home / "slurm.log", starter, home, str(len(FEATURES))))
    cluster.run("await yes eval '[ -e $SLURM_CONF ] && echo yes'; await 'n[1-3] idle' sinfo -h -o '%N %t'")
    cluster.run("scontrol update PartitionName=main DefMemPerCPU=2000").check_returncode()
    for node, features in FEATURES.items():
        if names := ",".join(features):
            update = f"scontrol update NodeName={node} AvailableFeatures={names} ActiveFeatures={names}"
            cluster.run(update).check_returncode()
    return cluster


def start_proffer(servers: ExitStack, home: Path, proffer: str, has_gpus: bool, *batch_flags: str) -> Cluster:
    """Starts a master, the agents and the batch framework."""
    cluster = new_cluster(home, PATH=f"{home}/bin:/usr/bin:/bin")
    subprocess.run([proffer, "slurm", "link", home / "bin"], check=True, capture_output=True)

    def start(role: str, name: str, *flags: str) -> None:
        cluster.daemons[name] = Daemon(servers, home / f"{name}.log", [proffer, role, "--dir", home / name, *flags])
        cluster.daemons[name].start()

    start("master", "master")
    for number, (node, features) in enumerate(FEATURES.items(), 1):
        attributes = [f"--attributes={';'.join(f'{name}:yes' for name in features)}"] if features else []
        gpus = ["--gpu-devices=none"]
        if has_gpus and node == "n3":
            gpus = ["--gpu-devices=0,1", "--attributes=gpu_model:a100"]
        resources = f"--resources=cpus:8;mem:16000;disk:0;ports:[2{number}000-2{number}999]"
        start(
            "agent", node, f"--hostname={node}", "--listen=127.0.0.1:0", "--stop-tasks", resources, *attributes, *gpus
        )
    start("batch", "batch", *batch_flags)
    cluster.run("await 'n[1-3] idle' sinfo -h -o '%N %t'")
    return cluster


def differences(slurm: Fields, proffer: Fields) -> dict[str, tuple[list[str], list[str]]]:
    """Returns both values of each field that differs."""
    pairs = {name: (slurm.get(name, []), proffer.get(name, [])) for name in slurm | proffer}
    pairs["(order)"] = ([name for name in slurm if name in proffer], [name for name in proffer if name in slurm])
    return {name: pair for name, pair in pairs.items() if pair[0] != pair[1]}


class Manual:
    """The differences that the manual lists."""

    def __init__(self, text: str) -> None:
        """Reads the tables of the page."""
        self.topics = {cells[0] for cells in self.rows(text)}
        table = text.partition("\n### Fields\n")[2].partition("\n#")[0]
        self.fields = [[re.findall("`(.*?)`", cell) for cell in cells[:2]] for cells in self.rows(table)]

    @staticmethod
    def rows(text: str) -> list[list[str]]:
        """Returns the cells of all rows."""
        return [row[2:].split(" | ") for row in text.splitlines() if row.startswith("| ")]

    def has(self, line: str, name: str) -> bool:
        """Returns whether this field may differ in the output of this line."""
        if line.partition("# differs: ")[2] in self.topics:
            return True
        words = set(line.split())
        return any(
            name in fields and any(words.issuperset(command.split()) for command in commands)
            for commands, fields in self.fields
        )


def compare(lines: list[str], clusters: list[Cluster]) -> int:
    """Prints the differences, and returns the number of those in which the manual is wrong."""
    manual, wrong = Manual(MANUAL.read_text()), 0
    with ThreadPoolExecutor() as threads:
        for line in lines:
            found = differences(*threads.map(Cluster.fields, clusters, [line] * 2))
            if found:
                print(f"$ {line}")
            elif "# differs: " in line:
                print(f"$ {line}\n  OUTDATED      there is no difference")
                wrong += 1
            for name, (slurm, proffer) in found.items():
                is_known = manual.has(line, name)
                wrong += not is_known
                print(f"  {'documented  ' if is_known else 'UNDOCUMENTED'}  {name}: Slurm {slurm}, Proffer {proffer}")
    return wrong


def main(proffer: str, starter: str) -> int:
    """Starts both clusters, compares them, and returns the exit code."""
    lines = [line for line in (HERE / "commands.txt").read_text().splitlines() if line and not line.startswith("#")]
    with empty_home() as home, ExitStack() as servers:
        slurm = start_slurm(servers, home / "slurm", starter)
        has_gpus = "gpu" in slurm.run("sinfo -h -o %G").stdout
        chosen = [line for line in lines if has_gpus or "gpu" not in line]
        wrong = compare(chosen, [slurm, start_proffer(servers, home / "proffer", proffer, has_gpus)])
    print(f"Compared {len(chosen)} lines, and skipped {len(lines) - len(chosen)} that need a Slurm with GPUs.")
    print(f"{wrong} differences do not agree with docs/reference/jobs/from-slurm.md.")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
