"""The class through which all clients reach a cluster."""

import asyncio
import os
import re
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from typing import TYPE_CHECKING, TypeVar, cast

import grpc

from proffer.connection import store
from proffer.connection.addresses import as_seen_from_here, parse_addresses
from proffer.connection.channels import AsyncConnection, Connection
from proffer.connection.credentials import Credentials, recorded_masters
from proffer.connection.search import FAILOVER_TIME, STAGGER_DELAY, Search, discover, without_lists
from proffer.connection.tls import CONNECT_TIMEOUT, Verifier
from proffer.errors import (
    ConfigurationError,
    NotLeader,
    ProfferError,
    Unauthenticated,
    Unavailable,
    UntrustedServer,
    from_rpc,
)
from proffer.fork import check_grpc_is_usable
from proffer.v1.discovery_pb2 import ClusterAddresses, DiscoverRequest
from proffer.v1.discovery_pb2_grpc import DiscoveryServiceStub

if TYPE_CHECKING:
    from proffer.v1.discovery_pb2_grpc import DiscoveryServiceAsyncStub

_T = TypeVar("_T")

_DEFAULT_MASTER = "127.0.0.1:5050"

# How often a watched leader is asked whether it still leads, and how late its answer may be.
_CHECK_INTERVAL = 2.0


class Cluster:
    """Finds a cluster's leading master, and connects to it. Threads may share one object.

    master: addresses of masters as host:port. One is enough. Default: PROFFER_MASTER, the latest login, the masters of
        the task that runs this program, those of the login node, or 127.0.0.1:5050 unless another person's cluster
        listens there.
    token: a token, or "none". Default: PROFFER_TOKEN, PROFFER_TOKEN_FILE, a login, the task's token, or a token from
        the login node. A new token in PROFFER_TOKEN_FILE counts at once.
    ca: a file or text with PEM certificates, to verify servers by host name. Default: the CA that the token names.
    """

    def __init__(
        self,
        master: str | Sequence[str] | None = None,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
    ) -> None:
        check_grpc_is_usable()
        credentials = Credentials(token)
        given, self._source = _find_source(master, credentials)
        self._given, self._known = _masters(given, self._source or "the default")
        self.verifier = Verifier(credentials, ca, self._given or self.masters)
        self._last_leader: str | None = None
        self._shared: Connection | None = None
        self._lock = threading.Lock()

    def __repr__(self) -> str:
        return f"Cluster({','.join(self.masters)!r})"

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def masters(self) -> list[str]:
        """The given addresses, and those that the leaders have listed."""
        return list(dict.fromkeys([*self._given, *(self._known.masters if self._known else ())]))

    def connect(self, timeout: float | None = None) -> Connection:
        """Opens a new connection to the leader, which the caller closes.

        It searches again for `timeout` seconds. Default: 45 while a standby answers, 5 for a cluster that was used
        before, otherwise 0. Then it raises `NoLeader`. It raises `UntrustedServer` at once.
        """
        return self._connect(timeout, threading.Event())

    async def connect_async(self, timeout: float | None = None) -> AsyncConnection:
        """Like `connect`, for asyncio."""
        found: Future[Connection] = Future()
        cancelled = threading.Event()

        def search() -> None:
            if found.set_running_or_notify_cancel():
                try:
                    connection = self._connect(timeout, cancelled)
                    connection.close()
                    found.set_result(connection)
                except Exception as error:
                    found.set_exception(error)

        # The event loop would wait for a thread of its own executor when it ends.
        threading.Thread(target=search, name="proffer-connect", daemon=True).start()
        try:
            leader = await asyncio.wrap_future(found)
        finally:
            cancelled.set()
        return AsyncConnection(leader.target, leader.target.open_async(), leader.cluster_id, leader.epoch)

    def leader(self, timeout: float | None = None) -> Connection:
        """The connection that this object's users share. Don't close it."""
        check_grpc_is_usable()
        if shared := self._shared:
            return shared
        own = self.connect(timeout)
        with self._lock:
            shared = self._shared = self._shared or own
        if shared is not own:
            own.close()
        return shared

    def forget(self, connection: Connection) -> None:
        """Closes a connection that has failed, so that `leader` searches again."""
        with self._lock:
            if self._shared is connection:
                self._shared = None
        connection.close()

    def close(self) -> None:
        """Closes the shared connection. A later call opens a new one."""
        if shared := self._shared:
            self.forget(shared)

    def call(self, call: Callable[[grpc.Channel], _T], idempotent: bool = True) -> _T:
        """Makes a call on the leader's channel, follows a failover for 45 seconds, and raises `proffer.errors`.

        A call that is not idempotent is only repeated if it has certainly had no effect.
        """
        deadline = time.monotonic() + FAILOVER_TIME
        while True:
            connection, may_repeat = self.leader(), True
            try:
                if not idempotent:
                    # A connection that broke long ago must not leave the outcome in doubt.
                    discover(connection.channel, CONNECT_TIMEOUT)
                    may_repeat = False
                return call(connection.channel)
            except grpc.RpcError as error:
                failure = from_rpc(error)
            except Unavailable as error:
                failure = error
            except ValueError:
                # grpcio raises this if another thread has closed the channel.
                if not connection.closed.is_set():
                    raise
                failure = Unavailable("the connection was closed during the call", "CANCELLED")
            if isinstance(failure, Unauthenticated) and connection.has_old_token:
                self.forget(connection)
                continue
            if not isinstance(failure, Unavailable):
                raise failure
            # Closing the connection cancels the calls of other threads, and this failure may concern only one agent.
            if isinstance(failure, NotLeader) or not self._works(connection):
                self.forget(connection)
            if not (may_repeat or isinstance(failure, NotLeader)) or time.monotonic() > deadline:
                raise failure
            time.sleep(STAGGER_DELAY)

    def discover(self) -> ClusterAddresses:
        """The addresses of the masters and the frameworks, as the leader lists them."""
        return self.call(lambda channel: discover(channel, CONNECT_TIMEOUT))

    def wait_replaced(self, connection: Connection) -> bool:
        """Returns True once another leader has taken over, even if the old one is only silent.

        Returns False when the connection is closed.
        """
        while not connection.closed.wait(_CHECK_INTERVAL):
            try:
                if self._still_leads(connection, discover(connection.channel, _CHECK_INTERVAL)):
                    continue
            except (ProfferError, ValueError):
                if connection.closed.is_set():
                    break
            try:
                with self.connect(0) as leader:
                    if _term(leader) != _term(connection):
                        return True
            except ProfferError:
                continue
        return False

    async def replaced(self, connection: AsyncConnection) -> None:
        """Like `wait_replaced`, for asyncio. Cancel it before you close the connection."""
        stub = cast("DiscoveryServiceAsyncStub", DiscoveryServiceStub(connection.channel))
        while True:
            await asyncio.sleep(_CHECK_INTERVAL)
            try:
                try:
                    answers = [one async for one in stub.Discover(DiscoverRequest(), timeout=_CHECK_INTERVAL)]
                except grpc.RpcError as error:
                    answers = [without_lists(error)]
                if answers and self._still_leads(connection, answers[0]):
                    continue
            except ProfferError:
                pass
            try:
                async with await self.connect_async(0) as leader:
                    if _term(leader) != _term(connection):
                        return
            except ProfferError:
                continue

    def _connect(self, timeout: float | None, cancelled: threading.Event) -> Connection:
        begun, patience = time.monotonic(), timeout or 0.0
        while True:
            search = Search(self.verifier, self._given, self._known, self._last_leader, self._source)
            if leader := search.run():
                address = self._last_leader = leader.connection.address
                self.verifier.keep(leader.connection.target.token)
                self._learn(address, leader.reported, search.contacts(address))
                return leader.connection
            error, retry_for = search.failure()
            if timeout is None:
                patience = max(patience, retry_for)
            is_final = isinstance(error, UntrustedServer) or time.monotonic() - begun >= patience
            if is_final or cancelled.wait(STAGGER_DELAY):
                raise error

    def _works(self, connection: Connection) -> bool:
        try:
            return self._still_leads(connection, discover(connection.channel, CONNECT_TIMEOUT))
        except (ProfferError, ValueError):
            return False

    def _still_leads(self, connection: Connection | AsyncConnection, reported: ClusterAddresses) -> bool:
        if reported.cluster_id and (reported.cluster_id, reported.epoch) != (connection.cluster_id, connection.epoch):
            return False
        self._learn(connection.address, reported, [])
        return True

    def _learn(self, leader: str, reported: ClusterAddresses, contacts: list[str]) -> None:
        if not reported.cluster_id:
            return
        with self._lock:
            before, masters = self._known, as_seen_from_here(reported.masters, leader)
            if before and before.id == reported.cluster_id and not (masters and reported.is_complete):
                masters += before.masters
            self._known = store.KnownCluster(reported.cluster_id, tuple(dict.fromkeys(masters))[: store.ADDRESSES_MAX])
            if masters and (contacts or self._known != before):
                store.save(self._known, contacts)


def _term(connection: Connection | AsyncConnection) -> tuple[str, int | str]:
    """Masters of 0.2 name no epoch."""
    return connection.cluster_id, connection.epoch or connection.address


def _find_source(
    master: str | Sequence[str] | None, credentials: Credentials
) -> tuple[str | Sequence[str], str | None]:
    """The masters of the first place that names any, and that place. None: nothing names a cluster."""
    sources = [
        (master, "the argument master"),
        (os.environ.get("PROFFER_MASTER"), "PROFFER_MASTER"),
        *((login.master, "your login") for login in credentials.logins),
        (os.environ.get("PROFFER_TASK_MASTERS"), "PROFFER_TASK_MASTERS"),
    ]
    if not any(given for given, _ in sources):
        sources += [(login.master, "the login node") for login in credentials.of_login_node()]
        sources.append((recorded_masters(), "the login node"))
    for given, origin in sources:
        if given:
            return given, origin
    return _DEFAULT_MASTER, None


def _masters(given: str | Sequence[str], origin: str) -> tuple[list[str], store.KnownCluster | None]:
    """The given addresses, and the cluster that is stored for them."""
    if isinstance(given, str) and given.startswith("zk://"):
        # The command stores the masters under this name, which has no password.
        known = store.find([re.sub("^zk://.*@", "zk://***@", given)])
        if known is None or not known.masters:
            advice = "name a master as host:port, or run `proffer status` once with this address"
            raise ConfigurationError(f"{origin}: Python does not read ZooKeeper; {advice}")
        return [], known
    if not (addresses := parse_addresses(given, origin)):
        raise ConfigurationError(f"{origin} names no address")
    return addresses, store.find(addresses)
