"""One search for the leading master, among the given and the stored addresses."""

import queue
import threading
from dataclasses import dataclass

import grpc

from proffer.connection.addresses import is_address
from proffer.connection.channels import Connection, Target
from proffer.connection.listeners import other_person
from proffer.connection.store import KnownCluster
from proffer.connection.tls import CONNECT_TIMEOUT, MASTER, Verifier
from proffer.errors import CallError, NoLeader, NotLeader, ProfferError, Unavailable, UntrustedServer, from_rpc
from proffer.v1.discovery_pb2 import ClusterAddresses, DiscoverRequest
from proffer.v1.discovery_pb2_grpc import DiscoveryServiceStub

# How long it is worth trying again while a standby answers, and while a cluster that was used before is silent.
FAILOVER_TIME = 45.0
RESTART_TIME = 5.0

# How long an address has to answer before the next one is asked as well.
STAGGER_DELAY = 0.25

_REDIRECTS_MAX = 8


@dataclass(frozen=True)
class Leader:
    connection: Connection
    reported: ClusterAddresses


def discover(channel: grpc.Channel, timeout: float) -> ClusterAddresses:
    """Asks a master for the cluster's addresses. Masters of 0.2 list nothing."""
    try:
        answers = list(DiscoveryServiceStub(channel).Discover(DiscoverRequest(), timeout=timeout))
    except grpc.RpcError as error:
        return without_lists(error)
    if not answers:
        raise Unavailable("the master is stopping", "UNAVAILABLE")
    return answers[0]


def without_lists(error: grpc.RpcError) -> ClusterAddresses:
    """Raises if the error means that the master does not lead. After a refusal, the caller's own call will say more."""
    failure = from_rpc(error)
    if isinstance(failure, Unavailable) or failure.code in ("INTERNAL", "UNKNOWN"):
        raise failure from None
    return ClusterAddresses()


def _probe(address: str, verifier: Verifier) -> Leader:
    target = Target(address)
    if verified := verifier.connect(address, MASTER, ["h2"]):
        verified.socket.close()
        target = Target(address, verified.token, verified.roots, verified.name)
    channel = target.open()
    try:
        reported = discover(channel, CONNECT_TIMEOUT)
    except CallError:
        channel.close()
        raise
    return Leader(Connection(target, channel, reported.cluster_id, reported.epoch), reported)


class Search:
    """Asks the addresses in order, without waiting long for a silent one, and follows the standbys' redirects."""

    def __init__(
        self,
        verifier: Verifier,
        given: list[str],
        known: KnownCluster | None,
        last_leader: str | None,
        source: str | None,
    ) -> None:
        # The place that names the cluster. None: nothing does, so `given` is the default address.
        self._source = source
        self._verifier = verifier
        self._given = given
        self._known = known
        # A user who names an address means the cluster that is there now. A running client means the one it has used.
        self._prefers_known = last_leader is not None
        stored = known.masters if known else ()
        self._waiting = list(dict.fromkeys(filter(None, [last_leader, *given, *stored])))
        self._pending: set[str] = set()
        self._failures: dict[str, Exception] = {}
        self._replies: queue.SimpleQueue[tuple[str, Leader | Exception]] = queue.SimpleQueue()
        self._lock = threading.Lock()
        self._is_over = False
        self._other_cluster: Leader | None = None

    def run(self) -> Leader | None:
        leader = None
        try:
            leader = self._ask_all()
            return leader
        finally:
            with self._lock:
                self._is_over = True
            unused = [self._other_cluster, *(self._replies.get()[1] for _ in range(self._replies.qsize()))]
            for reply in unused:
                if isinstance(reply, Leader) and reply is not leader:
                    reply.connection.close()

    def contacts(self, leader: str) -> list[str]:
        """The given addresses that are this leader's, or that have named it."""
        return [address for address in self._given if leader in self._redirects_from(address)]

    def failure(self) -> tuple[ProfferError, float]:
        """Why no leader was found, and for how many seconds it is worth trying again."""
        why = "; ".join(f"{address}: {_describe(error)}" for address, error in self._failures.items())
        is_rejected = any(isinstance(e, UntrustedServer) and self.contacts(one) for one, e in self._failures.items())
        if is_rejected and all(address in self._given for address in self._standbys()):
            return UntrustedServer(why), 0
        retry_for = FAILOVER_TIME if self._standbys() else RESTART_TIME if self._known else 0
        source = f"{self._source} names this cluster" if self._source else "no cluster is configured"
        return NoLeader(f"cannot reach a leading master: {why}; {source}", "UNAVAILABLE"), retry_for

    def _ask_all(self) -> Leader | None:
        # A standby may elect a new leader while the connection to the old one hangs.
        repeats = int(CONNECT_TIMEOUT / STAGGER_DELAY)
        while self._waiting or self._pending:
            if self._waiting:
                self._start(self._waiting.pop(0))
            try:
                address, reply = self._replies.get(timeout=STAGGER_DELAY)
            except queue.Empty:
                if not self._waiting and (repeats := repeats - 1) >= 0:
                    self._waiting = [one for one in self._standbys() if one not in self._pending]
                continue
            self._pending.remove(address)
            if isinstance(reply, Exception):
                self._fail(address, reply)
            elif self._accepts(reply):
                return reply
        # A stored standby may be electing the leader of the known cluster.
        is_opposed = any(address not in self._given for address in self._standbys())
        return None if is_opposed else self._other_cluster

    def _start(self, address: str) -> None:
        def ask() -> None:
            reply: Leader | Exception
            try:
                self._check_owner(address)
                reply = _probe(address, self._verifier)
            except Exception as error:
                reply = error
            with self._lock:
                if not self._is_over:
                    self._replies.put((address, reply))
                elif isinstance(reply, Leader):
                    reply.connection.close()

        self._pending.add(address)
        threading.Thread(target=ask, name="proffer-search", daemon=True).start()

    def _check_owner(self, address: str) -> None:
        """A program that names no cluster does not mean that of a colleague."""
        if self._source is None and (uid := other_person(address)) is not None:
            advice = "to use that cluster, name its master in PROFFER_MASTER"
            raise ProfferError(f"it belongs to another Unix user (id {uid}); {advice}")

    def _fail(self, address: str, error: Exception) -> None:
        before, self._failures[address] = self._failures.get(address), error
        leader = error.leader if isinstance(error, NotLeader) else None
        if leader is None or not is_address(leader) or leader in self._pending:
            return
        is_new = leader not in self._failures or (isinstance(before, NotLeader) and before.leader != leader)
        if is_new and len(self._standbys()) <= _REDIRECTS_MAX:
            self._waiting = [leader, *(one for one in self._waiting if one != leader)]

    def _accepts(self, leader: Leader) -> bool:
        address, cluster = leader.connection.address, leader.connection.cluster_id
        is_named = bool(self.contacts(address))
        if self._known and cluster == self._known.id:
            return True
        if is_named and not (self._prefers_known and self._known and cluster):
            return True
        if is_named and self._other_cluster is None:
            self._other_cluster = leader
        else:
            leader.connection.close()
        self._failures[address] = ProfferError("it belongs to another cluster")
        return False

    def _standbys(self) -> list[str]:
        return [address for address, error in self._failures.items() if isinstance(error, NotLeader)]

    def _redirects_from(self, address: str) -> list[str]:
        path = [address]
        while isinstance(error := self._failures.get(path[-1]), NotLeader) and error.leader not in (None, *path):
            path.append(error.leader or "")
        return path


def _describe(error: Exception) -> str:
    if isinstance(error, TimeoutError) or (isinstance(error, CallError) and error.code == "DEADLINE_EXCEEDED"):
        return "no answer in time"
    if "connection refused" in str(error).lower():
        return "connection refused"
    return str(error) or type(error).__name__
