"""Runs the same services on Proffer and on Nomad in turns: measure.py PROFFER NOMAD RUNS

Both store their state. Each instance writes its process id to a file, which is what the times go by.
It prints one figure per line: name, value and unit. A ratio is Proffer's figure divided by Nomad's.
"""

import contextlib
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

INSTANCES = 100

# Nomad's defaults ask clouds, Consul, Vault and a server for updates.
CONFIGURATION = """
data_dir = "{home}/state"
bind_addr = "127.0.0.1"
disable_update_check = true
advertise {{ http = "127.0.0.1" rpc = "127.0.0.1" serf = "127.0.0.1" }}
consul {{ auto_advertise = false server_auto_join = false client_auto_join = false }}
server {{ enabled = true bootstrap_expect = 1 }}
client {{
  enabled = true
  network_interface = "lo"
  cpu_total_compute = 100000
  gc_max_allocs = 5000
  gc_disk_usage_threshold = 99
  options {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "raw_exec"
  }}
}}
plugin "raw_exec" {{ config {{ enabled = true }} }}
"""


def call(method: str, port: int, path: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", data, headers, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
        return json.load(answer)


class Proffer:
    def __init__(self, program: str, home: Path) -> None:
        self.command, self.home = [program, "up", "--dir", f"{home}/state"], home

    def is_ready(self) -> bool:
        return "Ctrl-C" in (self.home / "log").read_text()

    def deploy(self, name: str, instances: int, script: Path) -> None:
        app = {"id": name, "args": ["/bin/sh", str(script)], "instances": instances, "cpus": 0.01, "mem": 32}
        call("POST", 8080, "/v2/apps", app | {"backoffSeconds": 0})

    def remove(self, name: str) -> None:
        call("DELETE", 8080, f"/v2/apps/{name}?force=true")


class Nomad:
    def __init__(self, program: str, home: Path) -> None:
        (home / "nomad.hcl").write_text(CONFIGURATION.format(home=home))
        self.command = [program, "agent", "-config", f"{home}/nomad.hcl"]

    def is_ready(self) -> bool:
        return any(node["Status"] == "ready" for node in call("GET", 4646, "/v1/nodes"))

    def deploy(self, name: str, instances: int, script: Path) -> None:
        task = {"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": [str(script)]}}
        task |= {"Resources": {"CPU": 10, "MemoryMB": 32}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}
        # The delay is in nanoseconds, so neither system waits before a restart.
        group = {"Name": name, "Count": instances, "EphemeralDisk": {"SizeMB": 10}, "RestartPolicy": {"Delay": 1}}
        call("POST", 4646, "/v1/jobs", {"Job": {"ID": name, "TaskGroups": [group | {"Tasks": [task]}]}})

    def remove(self, name: str) -> None:
        call("DELETE", 4646, f"/v1/job/{name}?purge=true")


def seconds_until(condition: Callable[[], bool], start: float) -> float:
    while time.monotonic() < start + 180:
        with contextlib.suppress(OSError):
            if condition():
                return time.monotonic() - start
        time.sleep(0.005)
    sys.exit("a step did not end within three minutes")


def mebibytes(program: str) -> float:
    """The memory of all its processes. Pages that they share count once."""
    kibibytes = 0
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if Path(program).name in (process / "exe").readlink().name:
                kibibytes += int((process / "smaps_rollup").read_text().partition("\nPss:")[2].split()[0])
    return kibibytes / 1024


def service(system: Proffer | Nomad, home: Path, instances: int) -> dict[str, float]:
    name, script, starts = f"app{instances}", home / f"{instances}.sh", home / f"{instances}.pids"
    script.write_text(f"echo $$ >>{starts}; exec sleep 600\n")

    def pids() -> list[int]:
        return list(map(int, starts.read_text().split()))

    start = time.monotonic()
    system.deploy(name, instances, script)
    rows = {f"deploy_{instances}": seconds_until(lambda: len(pids()) >= instances, start)}
    # Both systems are still busy when the last instance starts.
    time.sleep(2)
    rows[f"memory_with_{instances}"] = mebibytes(system.command[0])
    start = time.monotonic()
    os.kill(pids()[0], signal.SIGKILL)
    rows[f"replace_one_of_{instances}"] = seconds_until(lambda: len(pids()) > instances, start)
    system.remove(name)
    seconds_until(lambda: not any(Path(f"/proc/{pid}").exists() for pid in pids()), time.monotonic())
    return rows


def measure(kind: type[Proffer | Nomad], program: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory, open(f"{directory}/log", "w") as log:
        home = Path(directory)
        home.chmod(0o777)
        system, start = kind(program, home), time.monotonic()
        variables = {"PATH": os.environ["PATH"], "HOME": directory, "PROFFER_DOCKER_SOCKET": f"{home}/none"}
        with subprocess.Popen(system.command, env=variables, stdout=log, stderr=log) as server:
            try:
                rows = {"start": seconds_until(system.is_ready, start), "memory_idle": mebibytes(program)}
                return rows | service(system, home, 1) | service(system, home, INSTANCES)
            finally:
                server.send_signal(signal.SIGINT)


def main(proffer: str, nomad: str, runs: str) -> None:
    # A new namespace may also have tunnel devices, but they are down and have no routes.
    if Path("/proc/net/route").read_text().splitlines()[1:]:
        sys.exit("this must run in a network namespace that has only loopback: start it through `bench nomad`")
    results = [(measure(Proffer, proffer), measure(Nomad, nomad)) for _ in range(int(runs))]
    for row in results[0][0]:
        own, peer = (statistics.median(result[side][row] for result in results) for side in (0, 1))
        unit = "MiB" if row.startswith("memory") else "s"
        print(f"{row}_proffer {own} {unit}\n{row}_nomad {peer} {unit}\n{row}_ratio {own / peer} 1")


if __name__ == "__main__":
    main(*sys.argv[1:])
