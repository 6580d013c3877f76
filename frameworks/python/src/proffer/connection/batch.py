"""JSON over HTTP to an instance of the batch framework."""

import contextlib
import getpass
import http.client
import json
import os
import socket
import time
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from proffer import errors
from proffer.connection.addresses import as_seen_from_here, host_and_port, parse_addresses
from proffer.connection.cluster import Cluster
from proffer.connection.search import FAILOVER_TIME, RESTART_TIME, STAGGER_DELAY
from proffer.connection.tls import CONNECT_TIMEOUT, OWN_CLIENT

# A request for a job's progress is answered after 20 seconds.
_ANSWER_TIMEOUT = 40.0

_BY_STATUS: dict[int, type[errors.CallError]] = {
    400: errors.InvalidArgument,
    401: errors.Unauthenticated,
    403: errors.PermissionDenied,
    404: errors.NotFound,
    409: errors.Conflict,
    413: errors.InvalidArgument,
    429: errors.ResourceExhausted,
}


class _NotSent(errors.Unavailable):
    """The request has certainly had no effect."""


class BatchApi:
    """Finds an instance through the masters, unless addresses are given, and moves to another one if it fails."""

    def __init__(self, cluster: Cluster, batch: str | None) -> None:
        self._cluster = cluster
        origin = "the argument batch" if batch else "PROFFER_BATCH"
        self._given = parse_addresses(batch or os.environ.get("PROFFER_BATCH", ""), origin)
        self._instances = self._given
        self._has_answered = False

    def request(
        self, method: str, path: str, query: Mapping[str, object], body: object = None, idempotent: bool = True
    ) -> Any:
        """Returns the answer's JSON. A request that is not idempotent is only repeated if it was not sent."""
        data = None if body is None else json.dumps(body).encode()
        begun = time.monotonic()
        while True:
            self._instances = self._instances or self._discover()
            failure: Exception = _NotSent("the masters list no instance of the batch framework", "UNAVAILABLE")
            untrusted = 0
            is_expected = self._has_answered or (bool(self._instances) and not self._given)
            for address in self._instances:
                try:
                    answer = self._send(address, method, path, query, data)
                except (_NotSent, errors.ResourceExhausted) as error:
                    failure = error
                except errors.UntrustedServer as error:
                    # Another server may have taken the address of an instance that is gone.
                    failure, untrusted = error, untrusted + 1
                except errors.Unavailable as error:
                    if not idempotent:
                        raise
                    failure = error
                else:
                    self._instances, self._has_answered = list(dict.fromkeys([address, *self._instances])), True
                    return answer
            is_final = bool(self._given) and untrusted == len(self._instances)
            if is_final or time.monotonic() - begun >= (FAILOVER_TIME if is_expected else RESTART_TIME):
                raise errors.Unavailable(str(failure), failure.code) if isinstance(failure, _NotSent) else failure
            self._instances = self._given
            time.sleep(STAGGER_DELAY)

    def _discover(self) -> list[str]:
        listed = [framework for framework in self._cluster.discover().frameworks if framework.role == "batch"]
        chosen = [framework for framework in listed if framework.name == "batch"] or listed
        if len(chosen) > 1:
            names = ", ".join(framework.name for framework in chosen)
            raise errors.Ambiguous(f"the masters list several batch frameworks: {names}; give the address of one")
        return as_seen_from_here(chosen[0].instances, self._cluster.leader().address) if chosen else []

    def _send(self, address: str, method: str, path: str, query: Mapping[str, object], data: bytes | None) -> Any:
        headers = {"Content-Type": "application/json"}
        with contextlib.closing(http.client.HTTPConnection(address)) as connection:
            connection.sock, token = self._connect(address)
            connection.sock.settimeout(_ANSWER_TIMEOUT)
            if token:
                headers["Authorization"] = f"Bearer {token}"
            elif data is not None:
                query = {"user": _own_user(), **query}
            text = urlencode({key: value for key, value in query.items() if value is not None})
            try:
                # The server may refuse a large request before it has read all of it.
                with contextlib.suppress(ConnectionError):
                    connection.request(method, f"{path}?{text}" if text else path, data, headers)
                response = connection.getresponse()
                return _read(response.status, response.read())
            except (OSError, http.client.HTTPException) as error:
                message = f"the batch framework at {address} did not answer: {error}; the request may have taken effect"
                raise errors.Unavailable(message, "UNAVAILABLE") from None

    def _connect(self, address: str) -> tuple[socket.socket, str | None]:
        roles = ("proffer-service", "proffer-master")
        try:
            if verified := self._cluster.verifier.connect(address, roles, ["http/1.1", OWN_CLIENT]):
                return verified.socket, verified.token.text if verified.token else None
            return socket.create_connection(host_and_port(address), CONNECT_TIMEOUT), None
        except OSError as error:
            raise _NotSent(f"cannot reach the batch framework at {address}: {error}", "UNAVAILABLE") from None


def _read(status: int, body: bytes) -> Any:
    try:
        answer = json.loads(body)
    except ValueError:
        answer = None
    if status < 300 and answer is not None:
        return answer
    refusal = answer if isinstance(answer, dict) else {}
    message = refusal.get("message") or f"status {status}: {body[:500].decode(errors='replace')}"
    kind = errors.Unavailable if status in (502, 503, 504) else _BY_STATUS.get(status, errors.CallError)
    raise kind(message, str(status), {"field": refusal["field"]} if refusal.get("field") else None)


def _own_user() -> str | None:
    """Without a token, the framework takes the client's word for the owner of a job."""
    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return None
