"""The Unix users who listen on this machine's TCP ports, as the kernel lists them.

Any user can take a free port, so a loopback address alone does not say whose cluster answers there.
"""

import contextlib
import ipaddress
import os
import re
import struct
from collections.abc import Iterator
from pathlib import Path

from proffer.connection.addresses import host_and_port, is_loopback

_LISTENING = "0A"

# The lowest Unix id of a person, unless /etc/login.defs sets another one.
_UID_MIN = 1000

_Address = ipaddress.IPv4Address | ipaddress.IPv6Address


def other_person(address: str) -> int | None:
    """The Unix id of another person who listens at this loopback address.

    Root and system users are no persons: their servers, such as those of the Debian package, serve the whole machine.
    """
    if not is_loopback(address):
        return None
    host, port = host_and_port(address)
    for ip, uid in _listeners(port):
        is_host = ip.is_loopback if host.lower() == "localhost" else ip == _canonical(host)
        if (is_host or ip.is_unspecified) and uid != os.geteuid() and uid >= _uid_min():
            return uid
    return None


def _listeners(port: int) -> Iterator[tuple[_Address, int]]:
    for path in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(OSError), open(path, encoding="ascii") as table:
            table.readline()
            for row in map(str.split, table):
                # The kernel lists listeners first, and the connections of a busy machine take long to read.
                if row[3] != _LISTENING:
                    break
                digits, _, own_port = row[1].partition(":")
                if int(own_port, 16) == port:
                    yield _parse_ip(digits), int(row[7])


def _parse_ip(digits: str) -> _Address:
    """The kernel prints an address as 32-bit words in the machine's byte order."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    return _canonical(struct.pack(f"={len(words)}I", *words))


def _canonical(address: str | bytes) -> _Address:
    ip = ipaddress.ip_address(address)
    return getattr(ip, "ipv4_mapped", None) or ip


def _uid_min() -> int:
    try:
        settings = Path("/etc/login.defs").read_text("utf-8", "replace")
    except OSError:
        return _UID_MIN
    match = re.search(r"^\s*UID_MIN\s+(\d+)\s*$", settings, re.MULTILINE)
    return int(match[1]) if match else _UID_MIN
