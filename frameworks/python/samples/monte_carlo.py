"""Estimates pi on a gang, with one member on each of several agents.

The members exchange their counts after every round, so none of them can work unless all run. The scheduler therefore
states a demand for the whole gang. The master collects the room and offers it together, and the scheduler launches all
members or none. The agents must reach each other by their host names.
"""

import argparse
import sys
from pathlib import Path

import proffer
from proffer import RejectionKind, TaskState

MEMBER = Path(__file__).with_name("monte_carlo_member.py").read_text()
NEEDED = proffer.Resources(cpus=1, mem=64)


class Gang(proffer.Scheduler):
    def __init__(self, cluster: proffer.Cluster, size: int, tolerance: float, seed: int) -> None:
        self.cluster = cluster
        self.size = size
        self.settings = [str(tolerance), str(seed)]
        self.offers: list[proffer.Offer] = []
        self.members: list[str] = []
        self.finished: set[str] = set()
        self.attempt = 0
        self.result: str | None = None
        self.error: str | None = None

    def on_offers(self, offers: list[proffer.Offer]) -> None:
        self.offers += offers

    def after_events(self) -> None:
        if self.offers and not self.members:
            agents = self.suitable_agents()
            if len(agents) < self.size:
                print(f"waiting: {len(agents)} of {self.size} agents have room", file=sys.stderr)
            else:
                self.launch_gang(agents[: self.size])
        self.decline(self.offers)
        self.offers = []
        self.set_demands(proffer.Demand("gang", NEEDED, self.size - len(self.members), per_agent=1, all_at_once=True))

    def on_rejected(self, task_id: str, rejection: proffer.Rejection) -> None:
        if rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED):
            self.end(error=f"{task_id} was rejected: {rejection}")
        elif task_id in self.members:
            # If the leader failed during the launch, only some agents may have got their member.
            self.kill(self.members)
            self.members, self.finished = [], set()
            self.revive()

    def on_update(self, status: proffer.TaskStatus) -> None:
        if status.task_id not in self.members:
            return
        if status.state is TaskState.FINISHED:
            self.finished.add(status.task_id)
            if len(self.finished) == self.size:
                output = proffer.Operator(self.cluster).read_file(self.framework_id, self.members[0])
                self.end(result=b"".join(output).decode())
        elif status.state.is_terminal or status.state is TaskState.UNREACHABLE:
            # The other members would wait for this one forever.
            self.end(error=f"{status.task_id} is {status.state}: {status.message}")

    def suitable_agents(self) -> list[list[proffer.Offer]]:
        """The offers of each agent that has room for a member and a port."""
        by_agent: dict[str, list[proffer.Offer]] = {}
        for offer in self.offers:
            by_agent.setdefault(offer.agent_id, []).append(offer)
        packings = [(offers, proffer.Packing(*offers)) for offers in by_agent.values()]
        return [offers for offers, packing in packings if packing.take(NEEDED) and packing.take_port()]

    def launch_gang(self, agents: list[list[proffer.Offer]]) -> None:
        self.attempt += 1
        self.members = [f"member-{rank}.{self.attempt}" for rank in range(self.size)]
        host = agents[0][0].hostname
        port, _ = proffer.Packing(*agents[0]).take_port()
        acceptances = []
        for rank, offers in enumerate(agents):
            command = ["python3", "-c", MEMBER, str(rank), str(self.size), host, str(port), *self.settings]
            task = proffer.Task(self.members[rank], command, resources=NEEDED, ports=[port] if rank == 0 else [])
            acceptances += proffer.pack(offers, [task])[0]
            self.offers = [offer for offer in self.offers if offer not in offers]
        self.accept(acceptances, all_or_nothing=True)
        self.suppress()

    def end(self, result: str | None = None, error: str | None = None) -> None:
        if self.result is None and self.error is None:
            self.result, self.error = result, error
            self.teardown()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--agents", type=int, default=2, help="Number of agents to use. Default: 2")
    parser.add_argument("--tolerance", type=float, default=0.0005, help="Standard error to reach. Default: 0.0005")
    parser.add_argument("--seed", type=int, default=0, help="Seed of the random numbers. Default: 0")
    arguments = parser.parse_args()
    if not (arguments.agents > 0 and 0 < arguments.tolerance < 1):
        parser.error("--agents must be positive, and --tolerance must be between 0 and 1")
    try:
        with proffer.Cluster() as cluster:
            gang = Gang(cluster, arguments.agents, arguments.tolerance, arguments.seed)
            gang.run("monte-carlo", cluster, failover_timeout=60)
    except proffer.ProfferError as error:
        sys.exit(str(error))
    if gang.result is None:
        sys.exit(gang.error)
    print(gang.result, end="")


if __name__ == "__main__":
    main()
