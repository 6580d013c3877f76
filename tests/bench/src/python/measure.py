"""Measures Pool with TLS, Dask, Ray and ProcessPoolExecutor in turns, each with two workers.

`bench python` runs this script. It also runs alone, with the packages of requirements.txt:

    python measure.py target/release/proffer --runs 1 --only pool

It prints one figure per line: name, value and unit. A ratio is Pool's time divided by the peer's.
"""

import argparse
import contextlib
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
PACKAGE = HERE.parents[3] / "frameworks/python/src"
SYSTEMS = ["pool", "processes", "dask", "ray"]
OTHERS = ["projects", "scheduler"]

# The port is free, because the network is this script's own.
MASTER = "127.0.0.1:5050"

# The shell stays as process 1, to collect orphans.
PREPARE = 'PATH=$PATH:/usr/sbin ip link set lo up && hostname localhost && "$@"; exit $?'


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("binary", type=Path, help="the program proffer")
    parser.add_argument("--runs", type=int, default=5, help="number of runs, of which the medians are taken")
    parser.add_argument(
        "--only", action="append", choices=[*SYSTEMS, *OTHERS], help="measure only this; can be repeated"
    )
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    if not options.in_namespace:
        restart_in_namespace()
    systems = [name for name in options.only or SYSTEMS if name in SYSTEMS]
    with tempfile.TemporaryDirectory(prefix="py-") as directory:
        # The master and Ray store tokens in the home directory.
        os.environ.update(HOME=directory, TMPDIR=directory, XDG_CONFIG_HOME=directory, PYTHONPATH=str(PACKAGE))
        with secured_cluster(options.binary.resolve(), Path(directory)):
            if systems:
                print_medians([{system: measure(system) for system in systems} for _ in range(options.runs)])
            if "projects" in (options.only or OTHERS):
                print_projects(options.runs)
            if "scheduler" in (options.only or OTHERS):
                print_scheduler([measure("scheduler", "scheduler.py") for _ in range(options.runs)])
            if "pool" in systems:
                print_memory(measure("memory"))


def restart_in_namespace():
    """Ray looks for an outside route and listens on all addresses, so it gets a network with only loopback."""
    user = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
    namespaces = [*user, "--net", "--uts", "--pid", "--mount-proc", "--fork", "--kill-child"]
    script = [sys.executable, *sys.argv, "--in-namespace"]
    os.execvp("unshare", ["unshare", *namespaces, "sh", "-c", PREPARE, "sh", *script])


@contextlib.contextmanager
def secured_cluster(binary, directory):
    """Runs a master and an agent. The master logs this user in as its administrator."""

    def command(*arguments):
        return subprocess.run([binary, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    @contextlib.contextmanager
    def server(role, *flags, ready):
        log = directory / f"{role}.log"
        with log.open("w") as file:
            process = subprocess.Popen([binary, role, f"--dir={directory / role}", *flags], stdout=file, stderr=file)
        try:
            deadline = time.monotonic() + 60
            while not ready():
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"the {role} did not start:\n{log.read_text()}")
                time.sleep(0.05)
            yield
        finally:
            process.terminate()
            process.wait()

    for name in [name for name in os.environ if name.startswith("PROFFER_")]:
        del os.environ[name]
    with server("master", "--secure", f"--listen={MASTER}", ready=lambda: any(directory.glob("proffer/logins/*"))):
        token = command("token", "create", "agent", "--quiet")
        flags = [f"--master={MASTER}", f"--join={token}", "--resources=cpus:2;mem:8192", "--stop-tasks"]
        with server("agent", *flags, ready=lambda: socket.gethostname() in command("agents")):
            yield


def measure(name, script="workloads.py"):
    """Runs the workloads once, in a new process."""
    output = subprocess.run([sys.executable, HERE / script, name], check=True, stdout=subprocess.PIPE).stdout
    figures = json.loads(output.splitlines()[-1])
    print(f"bench: {name}:", *(f"{row}={value:.4g}" for row, value in figures.items()), file=sys.stderr)
    return figures


def print_medians(runs):
    systems = list(runs[0])
    for row in runs[0][systems[0]]:
        medians = {system: statistics.median(run[system][row] for run in runs) for system in systems}
        for system, seconds in medians.items():
            print_figure(f"{row}_{system}", seconds * 1000, "ms")
        if "pool" in medians:
            pool = medians.pop("pool")
            for peer, seconds in medians.items():
                print_figure(f"{row}_ratio_to_{peer}", pool / seconds, "1")


def print_projects(runs):
    figures = {}
    for name in ["pools", "proffer", "local"] * runs:
        for row, value in measure(name, "projects.py").items():
            figures.setdefault(row, []).append(value)
    medians = {row: statistics.median(values) for row, values in figures.items()}
    for row, value in medians.items():
        print_figure(row, value, "MiB" if "growth" in row else "s")
    print_figure("second_pool_ratio", medians["second_pool"] / medians["plain_pool"], "1")
    print_figure("join_ratio_to_local_cluster", medians["join_proffer"] / medians["join_local"], "1")


def print_scheduler(runs):
    queue, floor = (statistics.median(run[row] for run in runs) for row in ("queue", "floor"))
    print_figure("queue_tasks_per_second", queue, "1/s")
    print_figure("queue_ratio_to_floor", queue / floor, "1")


def print_memory(peaks):
    for inputs, mebibytes in peaks.items():
        print_figure(f"client_memory_{inputs}_inputs", mebibytes, "MiB")
    first, last = peaks.values()
    print_figure("client_memory_ratio", last / first, "1")


def print_figure(name, value, unit):
    print(f"{name:<36} {value:>12.3f} {unit}")


if __name__ == "__main__":
    main()
