"""Clusters of real processes on loopback."""

import contextlib
import os
import signal
import socket
import subprocess

import proffer
from machines import AGENTS, on_own_disk
from processes import Workspace, free_port, kill_all_below, until
from proffer.errors import ProfferError
from proffer.v1 import operator_pb2

ZOOKEEPER = "/usr/share/java/zookeeper.jar"
# For tests that wait until a leader's session expires. On a busy machine, shorter sessions expire by themselves.
SHORT_SESSION = "10s"


def is_serving(zookeeper_port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", zookeeper_port), 5) as connection:
        connection.sendall(b"srvr")
        return connection.recv(100).startswith(b"Zookeeper version")


class LocalCluster(Workspace):
    """Masters, agents and optionally the batch framework. Several masters get a ZooKeeper server."""

    def __init__(
        self,
        binary,
        masters=1,
        agents=1,
        secure=False,
        resources="cpus:8;mem:8192",
        batch=False,
        master_flags=(),
        agent_flags=(),
        ca=None,
        zk_session="60s",
    ):
        super().__init__()
        self.binary = binary
        self.masters = [f"127.0.0.1:{free_port()}" for _ in range(masters)]
        self.master = self.masters[0]
        self.agents = [f"127.0.0.1:{free_port()}" for _ in range(agents)]
        self.token = "none"
        self._zk_session = zk_session
        self._secure = secure
        self._ca = ca
        self._master_flags = ["--secure"] * secure + list(master_flags)
        self.resources = resources
        # Without root, an agent would serve only one of a test's users.
        self._agent_flags = [*agent_flags, *["--shared-user"] * (os.geteuid() != 0)]
        self._join = {"master": [], "agent": [], "service": []}
        try:
            self._start_masters()
            for index in range(agents):
                self.start_agent(index)
            if batch:
                self.start_batch()
            self.agent_ids = until("all agents are connected", lambda: self._agent_ids(agents)) if agents else []
        except BaseException:
            self.close()
            raise

    @property
    def arguments(self):
        return {"master": ",".join(self.masters), "token": self.token}

    @property
    def environment(self):
        """The environment of a program that uses this cluster as its administrator."""
        own = {"PROFFER_MASTER": ",".join(self.masters), "PROFFER_TOKEN": self.token}
        return {**os.environ, **own, "XDG_CONFIG_HOME": str(self.directory / "config")}

    def client(self):
        return proffer.Cluster(**self.arguments, ca=self._ca)

    def run(self, *arguments, token=None, stdin=None):
        """Runs the `proffer` command, by default as the administrator, and returns its output."""
        environment = {**self.environment, "PROFFER_TOKEN": token or self.token}
        done = subprocess.run([self.binary, *arguments], env=environment, input=stdin, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def leader(self):
        """Waits for a leader, and returns its index."""
        with self.client() as cluster:
            return self.masters.index(cluster.leader(timeout=60).address)

    def kill_leader(self):
        index = self.leader()
        self.kill_master(index)
        return index

    def kill_master(self, index):
        self.kill(f"master{index}")

    def kill_agent(self, index):
        """Kills only the agent's process. Its executors and tasks keep running."""
        self.kill(f"agent{index}")

    def lose_agent(self, index):
        """Kills an agent with its executors and tasks, as if its machine had failed."""
        self.kill_agent(index)
        kill_all_below(self.directory / f"agent{index}")

    def start_master(self, index):
        flags = ["--listen", self.masters[index], *self._master_flags, *(self._join["master"] if index else [])]
        self._start_role(f"master{index}", "master", flags)

    def start_agent(self, index):
        listen = self.agents[index] if index < len(self.agents) else "127.0.0.1:0"
        own = ["--master", ",".join(self.masters), "--listen", listen, "--hostname", AGENTS[index]]
        # Sandboxes are kept even if the machine's disk is nearly full.
        flags = [*own, "--stop-tasks", "--gc-disk-headroom", "0", *self._agent_flags, *self._join["agent"]]
        self._start_role(f"agent{index}", "agent", ["--resources", self.resources, *flags])

    def start_batch(self):
        self.batch = f"127.0.0.1:{free_port()}"
        flags = ["--master", ",".join(self.masters), "--listen", self.batch, *self._join["service"]]
        self._start_role("batch", "batch", flags)

    def start_marathon(self):
        flags = ["--master", ",".join(self.masters), "--listen", f"127.0.0.1:{free_port()}", *self._join["service"]]
        self._start_role("marathon", "marathon", flags)
        until("marathon-lite is listed", lambda: "marathon" in self.run("frameworks"))

    def close(self):
        for name in self.processes:
            self.allow_exit(name)
        # An agent that stops in order removes its tasks' cgroups.
        agents = [process for name, process in self.processes.items() if name.startswith("agent")]
        for agent in agents:
            agent.terminate()
            agent.send_signal(signal.SIGCONT)
        for agent in agents:
            with contextlib.suppress(subprocess.TimeoutExpired):
                agent.wait(10)
        super().close()

    def _start_masters(self):
        if len(self.masters) > 1:
            address = f"zk://{self._start_zookeeper()}/proffer"
            self._master_flags += ["--zk", address, "--zk-session-timeout", self._zk_session]
        self.start_master(0)
        if self._secure:
            file = self.directory / "master0/security/administrator.token"
            self.token = until("the cluster is secured", lambda: file.exists() and file.read_text().strip())
        self.leader()
        for kind in self._join if self._secure else ():
            self._join[kind] = ["--join", self.run("token", "create", kind, "--quiet").strip()]
        for index in range(1, len(self.masters)):
            self.start_master(index)
        until("the leader lists all masters", lambda: set(self._listed_masters()) == set(self.masters))

    def _start_zookeeper(self):
        port, home = free_port(), self.directory / "zookeeper"
        home.mkdir()
        settings = f"tickTime=500\ndataDir={home}\nclientPort={port}\nclientPortAddress=127.0.0.1\n"
        (home / "zoo.cfg").write_text(f"{settings}maxSessionTimeout=60000\nadmin.enableServer=false\nforceSync=no\n")
        small = ["-Xmx96m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
        main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
        self.start("zookeeper", ["java", *small, "-cp", ZOOKEEPER, main, home / "zoo.cfg"])
        # Java starts slowly on a busy machine, which must not count against the time for the election.
        until("ZooKeeper serves", lambda: is_serving(port), timeout=180)
        return f"127.0.0.1:{port}"

    def _start_role(self, name, role, flags):
        command = [self.binary, role, "--dir", self.directory / name, *flags]
        if role == "agent":
            others = [self.directory / other for other in AGENTS if other != name]
            command = on_own_disk(self.directory / f"disk-{name}", command, others)
        self.start(name, command)

    def _listed_masters(self):
        with self.client() as cluster:
            return cluster.discover().masters

    def _agent_ids(self, count):
        with self.client() as cluster, contextlib.suppress(ProfferError):
            agents = proffer.Operator(cluster).agents()
            ids = {one.info.hostname: one.id for one in agents if one.state == operator_pb2.AGENT_STATE_CONNECTED}
            return len(ids) == count and [ids[f"agent{index}"] for index in range(count)]
