"""Runs separate jobs on `proffer control` with 2 GiB of memory and one agent: measure.py PROFFER JOBS RUNS

Each job has a script and 4 KB of variables of its own. It prints one figure per line: name, value and unit.
A ratio is the figure after all jobs divided by that after a tenth of them.
"""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ADDRESS = "10.0.0.1"
MEMORY_BYTES = 2 << 30
CLIENTS = 8

# So many jobs are submitted before the queue has to be short again.
ROUND = 200


def wait_until(is_so: Callable[[], object]) -> None:
    end = time.monotonic() + 180
    while True:
        with contextlib.suppress(OSError, http.client.HTTPException, subprocess.CalledProcessError):
            if is_so():
                return
        if time.monotonic() > end:
            raise TimeoutError("the cluster does not answer as expected")
        time.sleep(0.05)


@contextlib.contextmanager
def memory_limit() -> Iterator[Path]:
    is_v1 = Path("/sys/fs/cgroup/memory").exists()
    group = Path(tempfile.mkdtemp(prefix="proffer-bench-", dir="/sys/fs/cgroup/memory" if is_v1 else "/sys/fs/cgroup"))
    try:
        (group / ("memory.limit_in_bytes" if is_v1 else "memory.max")).write_text(str(MEMORY_BYTES))
        yield group
    finally:
        group.rmdir()


class Cluster:
    def __init__(self, program: str, home: Path, group: Path, processes: contextlib.ExitStack) -> None:
        self.program, self.home, self.group, self.processes = program, home, group, processes
        self.environment = {"PATH": "/usr/sbin:/usr/bin:/bin", "HOME": str(home), "PROFFER_MASTER": f"{ADDRESS}:5050"}
        self.environment["JAVA_TOOL_OPTIONS"] = "-Dzookeeper.4lw.commands.whitelist=srvr,mntr"
        # The logs in ZooKeeper grow and are compacted in turns, so their peak counts.
        self.most_stored_mib = 0.0
        subprocess.run(["ip", "address", "add", ADDRESS, "dev", "lo"], env=self.environment, check=True)
        in_group = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
        self.start("control", ["--address", ADDRESS], in_group)
        wait_until(lambda: self.run("job list"))
        join = ["--join", self.run("token create agent --quiet"), "--docker-socket", "none", "--isolation", "posix"]
        self.start("agent", [*join, "--hostname", ADDRESS, "--resources", "cpus:8;mem:4096", "--gc-delay", "10s"], [])
        self.token = self.run("user add bench --may jobs --quiet")
        self.tls = ssl.create_default_context(cadata=self.run("ca show"))

    def start(self, role: str, flags: list[str], wrapper: list[str]) -> None:
        command = [*wrapper, self.program, role, "--dir", str(self.home / role), *flags]
        with (self.home / f"{role}.log").open("w") as log:
            process = subprocess.Popen(command, env=self.environment, stdout=log, stderr=log)
        self.processes.enter_context(process)
        self.processes.callback(process.terminate)

    def run(self, line: str) -> str:
        command = [self.program, *line.split()]
        return subprocess.run(command, env=self.environment, check=True, capture_output=True, text=True).stdout.strip()

    def connect(self) -> contextlib.closing[http.client.HTTPSConnection]:
        return contextlib.closing(http.client.HTTPSConnection(ADDRESS, 8081, context=self.tls, timeout=60))

    def call(self, server: http.client.HTTPSConnection, path: str, body: object = None) -> str:
        headers = {"Authorization": f"Bearer {self.token}"}
        server.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
        answer = server.getresponse()
        text = answer.read().decode()
        if answer.status >= 300:
            raise http.client.HTTPException(text)
        return text

    def get(self, path: str) -> str:
        with self.connect() as server:
            return self.call(server, path)

    def submit(self, count: int) -> None:
        with self.connect() as server:
            for _ in range(count):
                variables = {f"VARIABLE_{number}": os.urandom(44).hex() for number in range(40)}
                job = {"script": "#!/bin/sh\ntrue\n", "environment": variables, "cpus": 1, "mem": 64, "slurm": {}}
                self.call(server, "/v1/jobs", job | {"output": "/dev/null", "directory": "/"})

    def run_jobs(self, count: int) -> None:
        with ThreadPoolExecutor(CLIENTS) as clients:
            for _ in range(count // ROUND):
                list(clients.map(self.submit, [ROUND // CLIENTS] * CLIENTS))
                wait_until(lambda: len(json.loads(self.get("/v1/jobs"))) < ROUND // 2)
                self.most_stored_mib = max(self.most_stored_mib, self.stored_mib())
        wait_until(lambda: not json.loads(self.get("/v1/jobs")))

    def own_processes(self) -> list[Path]:
        return [Path("/proc", pid) for pid in (self.group / "cgroup.procs").read_text().split()]

    def memory_mib(self) -> float:
        rollups = "".join((process / "smaps_rollup").read_text() for process in self.own_processes())
        return sum(map(int, re.findall(r"^Pss: *(\d+)", rollups, re.MULTILINE))) / 1024

    def stored_mib(self) -> float:
        with socket.create_connection((ADDRESS, 2181), timeout=60) as zookeeper, zookeeper.makefile() as answer:
            zookeeper.sendall(b"mntr")
            return int(re.findall(r"zk_approximate_data_size\s+(\d+)", answer.read())[0]) / 2**20

    def disk_mib(self, directory: str) -> float:
        files = (self.home / "control" / directory).rglob("*")
        return sum(file.stat().st_blocks for file in files) / 2048

    def failover_seconds(self) -> float:
        """From the end of the batch framework until its successor has read the store and answers."""
        batch = next(one for one in self.own_processes() if b"\0batch\0" in (one / "cmdline").read_bytes())
        os.kill(int(batch.name), signal.SIGTERM)
        wait_until(lambda: not batch.exists())
        begun = time.monotonic()
        wait_until(lambda: self.get("/v1/jobs"))
        return time.monotonic() - begun

    def measure(self, runs: int) -> dict[tuple[str, str], float]:
        return {
            ("memory", "MiB"): self.memory_mib(),
            ("stored", "MiB"): self.most_stored_mib,
            ("batch_disk", "MiB"): self.disk_mib("batch"),
            ("master_disk", "MiB"): self.disk_mib("master"),
            ("zookeeper_disk", "MiB"): self.disk_mib("zookeeper"),
            ("failover", "s"): statistics.median(self.failover_seconds() for _ in range(runs)),
        }

    def billed_jobs(self) -> int:
        command = ["sreport", "-nP", "cluster", "account", "start=2020-01-01", "end=now", "format=jobs"]
        return int(subprocess.check_output(command, executable=self.program, env=self.environment).split()[0])


def main() -> None:
    program, jobs, runs = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    home = Path(tempfile.mkdtemp(prefix="ageing-"))
    home.chmod(0o755)
    with memory_limit() as group, contextlib.ExitStack() as processes:
        cluster = Cluster(program, home, group, processes)
        cluster.run_jobs(jobs // 10)
        early, begun = cluster.measure(runs), time.monotonic()
        print(f"after {jobs // 10} jobs:", early, file=sys.stderr)
        cluster.run_jobs(jobs - jobs // 10)
        print("jobs_per_second", (jobs - jobs // 10) / (time.monotonic() - begun), "1/s")
        for (name, unit), late in cluster.measure(runs).items():
            print(f"{name}_after_{jobs // 10}", early[name, unit], unit)
            print(f"{name}_after_{jobs}", late, unit)
            print(f"{name}_ratio", late / early[name, unit], "1")
        print("billed_jobs", cluster.billed_jobs(), "1")


if __name__ == "__main__":
    main()
