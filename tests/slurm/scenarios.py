"""Runs policy/scenarios on Proffer and on a real Slurm, and prints the differences. run.sh starts this program."""

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from compare import HERE, MANUAL, Cluster, Manual, empty_home, new_cluster, server, start_proffer

POLICY = HERE / "policy"


def start_slurm(servers: ExitStack, home: Path) -> Cluster:
    """Starts Slurm with its database."""
    cluster = new_cluster(home, SLURM_CONF=f"{home}/slurm.conf")
    servers.enter_context(server(home / "slurm.log", POLICY / "start-slurm.sh", home, "3"))
    cluster.run("await ../ready ls ../ready; await 'n[1-3] idle' sinfo -h -o '%N %t'")
    return cluster


def play(cluster: Cluster, scenario: Path) -> list[list[str]]:
    """Runs a scenario on an empty queue. Returns what each of its checks expected and found."""
    line = f"source '{POLICY}/functions.sh'; mkdir {scenario.stem}; cd $_; (source '{scenario}'); clear_queue"
    result = cluster.run(line, timeout=600)
    errors = [["no error", error] for error in result.stderr.splitlines()]
    return [row.split("\t") for row in result.stdout.splitlines() if "\t" in row] + errors


def judge(scenario: Path, slurm: list[list[str]], proffer: list[list[str]]) -> int:
    """Prints the differences, and returns the number of those in which the scenario or the manual is wrong."""
    topics = Manual(MANUAL.read_text()).topics
    # A comment "# differs: TOPIC: TEXT" says what Proffer shows instead, and which row of the manual explains it.
    notes = [line.partition("# differs: ")[2].partition(": ") for line in scenario.read_text().splitlines()]
    documented = [text for topic, _, text in notes if topic in topics]
    findings = [("WRONG", f"expected {want!r}, Slurm {found!r}") for want, found in slurm if want != found]
    if not slurm or len(proffer) < len(slurm):
        findings.append(("WRONG", f"{len(slurm)} checks ran on Slurm, and {len(proffer)} on Proffer"))
    for want, found in proffer:
        if want != found:
            findings.append(
                ("documented" if found in documented else "UNDOCUMENTED", f"Slurm {want!r}, Proffer {found!r}")
            )
    differing = [found for want, found in proffer if want != found]
    findings += [("OUTDATED", f"Proffer does not show {text!r}") for text in documented if text not in differing]
    print(f"{scenario.stem}: {len(slurm)} checks", flush=True)
    for verdict, text in findings:
        print(f"  {verdict:12}  {text}", flush=True)
    return sum(verdict != "documented" for verdict, _ in findings)


def main(proffer: str, *names: str) -> int:
    """Starts both clusters, runs the named scenarios or all of them, and returns the exit code."""
    scenarios = [POLICY / f"scenarios/{name}.sh" for name in names] or sorted(POLICY.glob("scenarios/*.sh"))
    with empty_home() as home, ExitStack() as servers, ThreadPoolExecutor() as threads:
        clusters = [start_slurm(servers, home / "slurm"), start_proffer(servers, home / "proffer", proffer, True)]
        applied = clusters[1].run(f"'{proffer}' job policy apply '{POLICY}/policy.toml'")
        if applied.returncode:
            sys.exit(applied.stderr)
        wrong = sum(judge(scenario, *threads.map(play, clusters, [scenario] * 2)) for scenario in scenarios)
    print(f"Ran {len(scenarios)} scenarios. {wrong} differences do not agree with docs/reference/jobs/from-slurm.md.")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
