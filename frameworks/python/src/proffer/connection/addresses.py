"""Addresses of the form host:port."""

import ipaddress
import re
from collections.abc import Iterable

from proffer.errors import ConfigurationError

_ADDRESS = re.compile(r"(?:https?://)?((?:[\w.-]+|\[[0-9a-fA-F:.]+\]):(\d{1,5}))/*", re.ASCII)
_TOKEN_START = re.compile(r"proffer\.\w+\.[0-9a-f]{32}", re.IGNORECASE)


def parse_addresses(given: str | Iterable[str], origin: str) -> list[str]:
    """Reads addresses that are separated by commas. `origin` says where they are from, for errors."""
    text = given if isinstance(given, str) else ",".join(given)
    addresses = []
    for part in filter(None, map(str.strip, text.split(","))):
        if _TOKEN_START.search(part):
            raise ConfigurationError(f"{origin}: this is a token, not an address; use Cluster(token=...)")
        match = _ADDRESS.fullmatch(part)
        if not match or not 0 < int(match[2]) < 65536:
            shown = part.rpartition("@")[2]
            raise ConfigurationError(f"{origin}: {shown!r} is not of the form host:port, with a port from 1 to 65535")
        addresses.append(match[1])
    return addresses


def is_address(text: object) -> bool:
    match = _ADDRESS.fullmatch(text) if isinstance(text, str) else None
    return match is not None and match[1] == text and 0 < int(match[2]) < 65536


def host_and_port(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]")
    try:
        ip = ipaddress.ip_address(host)
    except ValueError:
        return host.lower() == "localhost"
    return (getattr(ip, "ipv4_mapped", None) or ip).is_loopback


def as_seen_from_here(listed: Iterable[str], leader: str) -> list[str]:
    """Leaves out the loopback addresses that a leader on another machine has listed."""
    return [address for address in listed if is_address(address) and (is_loopback(leader) or not is_loopback(address))]
