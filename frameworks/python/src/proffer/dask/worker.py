"""Runs on an agent, which may lack this package. It starts a worker: HOST PORT SCHEDULER [FLAGS OF DASK]

Dask's scheduler knows workers by their IP addresses, and shuffles fail if a worker calls itself by a name.
"""

import contextlib
import ipaddress
import os
import socket
import sys
from collections.abc import Iterator

from distributed.comm import get_address_host, parse_address, unparse_host_port
from distributed.utils import get_ip


def own_address(host: str, peers: list[str]) -> str:
    """The IP address at which other machines reach the agent `host`. `peers` are hosts of the same cluster."""
    with contextlib.suppress(ValueError):
        return str(ipaddress.ip_address("127.0.0.1" if host == "localhost" else host))
    return next((one for one in _candidates(host, peers) if not ipaddress.ip_address(one).is_loopback), "127.0.0.1")


def _candidates(host: str, peers: list[str]) -> Iterator[str]:
    with contextlib.suppress(OSError):
        yield socket.gethostbyname(host)
    # Debian maps a machine's own name to 127.0.1.1. Then the routes decide, and the default route comes last.
    yield from map(get_ip, peers)
    yield get_ip()


if __name__ == "__main__":
    from distributed.cli.dask_worker import main

    host, port, scheduler, *flags = sys.argv[1:]
    masters = os.environ.get("PROFFER_TASK_MASTERS", "").split(",")
    address = own_address(host, [get_address_host(peer) for peer in [scheduler, *masters] if peer])
    main([scheduler, f"--contact-address={parse_address(scheduler)[0]}://{unparse_host_port(address, port)}", *flags])
