"""Runs the scenarios of pilots.sh on a real Slurm, all at once and without root. run.sh starts this program."""

import re
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from compare import HERE, Cluster, empty_home, new_cluster, server

USER = "daemon"


def passes(home: Path, name: str, port: int) -> bool:
    """Runs a scenario with its own master, and prints its logs if it fails."""
    cluster = new_cluster(home / name, SLURM_CONF=f"{home}/slurm/slurm.conf", PORT=str(port))
    for directory in (home / name, cluster.directory):
        shutil.chown(directory, USER)
    become = f"setpriv --reuid {USER} --regid {USER} --clear-groups"
    result = cluster.run(f"{become} bash {home}/pilots.sh {home}/proffer {name} >scenario.log 2>&1", timeout=400)
    print(f"pilots: {name}: {'ok' if result.returncode == 0 else 'FAILED'}", flush=True)
    if result.returncode != 0:
        for log in sorted(cluster.directory.glob("**/*.log")):
            print(f"  {log.name}:", *log.read_text().splitlines()[-15:], sep="\n    ")
    return result.returncode == 0


def main(proffer: str, *names: str) -> int:
    """Starts Slurm, runs the named scenarios or all of them, and returns the exit code."""
    scenarios = names or re.findall(r"^scenario_(\w+)\(\)", (HERE / "pilots.sh").read_text(), re.MULTILINE)
    with empty_home() as home, ExitStack() as servers, ThreadPoolExecutor(len(scenarios)) as threads:
        # The user may not be able to read the source tree.
        home.chmod(0o755)
        shutil.copy(proffer, home / "proffer")
        shutil.copy(HERE / "pilots.sh", home)
        servers.enter_context(server(home / "slurm.log", HERE / "start-slurm.sh", home / "slurm", "3"))
        slurm = Cluster(home, {"PATH": "/usr/bin:/bin", "SLURM_CONF": f"{home}/slurm/slurm.conf"})
        slurm.run("await yes eval '[ -e $SLURM_CONF ] && echo yes'; await 'n[1-3] idle' sinfo -h -o '%N %t'")
        results = [threads.submit(passes, home, name, 6000 + 2 * at) for at, name in enumerate(scenarios)]
        return int(sum(not result.result() for result in results) > 0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
