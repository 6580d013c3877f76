"""Verifies a server before it sees a token.

A token holds only the fingerprint of its CA. So a first handshake fetches the server's chain, and a second one verifies
the server against the certificate in that chain whose key has this fingerprint. Neither sends the token.
"""

import contextlib
import hashlib
import os
import re
import socket
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from proffer.connection.addresses import host_and_port
from proffer.connection.credentials import Credentials, Token
from proffer.errors import ConfigurationError, UntrustedServer

CONNECT_TIMEOUT = 5.0

# To a client that offers this protocol, a server shows the cluster's certificate instead of the operator's.
OWN_CLIENT = "proffer"

MASTER = ("proffer-master",)

_NO_TLS = "the server does not answer with TLS; it has not joined a secured cluster, or is still starting"
_VERSION_TAG = 0xA0
_PEM = re.compile("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)


@dataclass(frozen=True)
class Verified:
    """An open connection to a server that may see the token."""

    socket: ssl.SSLSocket
    token: Token | None
    roots: str
    """The PEM certificates that another connection to this server must trust."""
    name: str | None
    """A name in the server's certificate. None: its host name."""


class Verifier:
    """Decides how to talk to a server: with which token, and whether with TLS."""

    def __init__(self, credentials: Credentials, ca: str | os.PathLike[str] | None, masters: list[str]) -> None:
        self._credentials = credentials
        self._ca = None if ca is None else _read_ca(ca)
        self._masters = masters
        self._kept: Token | None = None

    def keep(self, token: Token | None) -> None:
        """Requires this token's CA of all later masters. Otherwise anybody could take a dead master's loopback port."""
        if token and not token.is_optional:
            self._kept = token

    def connect(self, address: str, roles: tuple[str, ...], protocols: list[str]) -> Verified | None:
        """Verifies that the server has one of these roles. None: talk to it without TLS, and send no token."""
        tokens, may_be_plain = self._credentials.for_address(address)
        if self._kept and roles == MASTER:
            tokens, may_be_plain = [self._credentials.renewed(self._kept)], False
        if self._ca is not None:
            return self._connect_by_ca(address, roles, protocols, tokens, self._ca)
        if not tokens:
            return None
        try:
            chain = _fetch_chain(address, protocols)
        except (ssl.SSLError, ConnectionResetError):
            if may_be_plain:
                return None
            raise OSError(f"{_NO_TLS} (with {tokens[0].origin}; if it is unsecured, set PROFFER_TOKEN=none)") from None
        if match := _find_authority(chain, tokens):
            return _connect_by_authority(address, roles, protocols, *match)
        if may_be_plain:
            return None
        raise UntrustedServer(f"the server's certificate belongs to another cluster than {tokens[0].origin}")

    def _connect_by_ca(
        self, address: str, roles: tuple[str, ...], protocols: list[str], tokens: list[Token], ca: str
    ) -> Verified:
        """The server's chain must not choose the login here, because any server can show another cluster's CA."""
        for token in [] if self._credentials.is_named else tokens:
            if own := _certificates_of(token, ca):
                with contextlib.suppress(UntrustedServer):
                    return _connect_by_host_name(address, roles, protocols, token, own)
        return _connect_by_host_name(address, roles, protocols, self._credentials.for_masters(self._masters), ca)


def fingerprint(certificate: bytes) -> str | None:
    """The fingerprint of a DER certificate's public key. None: the certificate is damaged."""
    try:
        position, _ = _element(certificate, 0)
        position, _ = _element(certificate, position)
        # The key follows the optional version, the serial number, the algorithm, the issuer, the times and the subject.
        for _ in range(6 if certificate[position] == _VERSION_TAG else 5):
            _, position = _element(certificate, position)
        _, end = _element(certificate, position)
    except IndexError:
        return None
    return hashlib.sha256(certificate[position:end]).hexdigest()[:32]


def _element(der: bytes, position: int) -> tuple[int, int]:
    """Where the content of the DER element at this position begins and ends."""
    size, begin = der[position + 1], position + 2
    if size >= 0x80:
        begin += size - 0x80
        size = int.from_bytes(der[position + 2 : begin], "big")
    if begin + size > len(der):
        raise IndexError("the element is cut off")
    return begin, begin + size


def _find_authority(chain: list[bytes], tokens: list[Token]) -> tuple[Token, bytes] | None:
    pairs = ((token, certificate) for token in tokens for certificate in chain[1:])
    return next(((token, one) for token, one in pairs if fingerprint(one) in token.fingerprints), None)


def _certificates_of(token: Token, ca: str) -> str:
    """The PEM certificates in `ca` that the token names."""
    certificates = _PEM.findall(ca)
    return "\n".join(one for one in certificates if fingerprint(ssl.PEM_cert_to_DER_cert(one)) in token.fingerprints)


def _connect_by_host_name(
    address: str, roles: tuple[str, ...], protocols: list[str], token: Token | None, ca: str
) -> Verified:
    context = _context([one for one in protocols if one != OWN_CLIENT], ca)
    context.check_hostname = True
    try:
        stream = _shake_hands(address, context)
    except ssl.SSLCertVerificationError as error:
        raise UntrustedServer(f"the argument ca does not verify the server: {error.verify_message}") from None
    return _pin(stream, roles, token) if _role(stream) else Verified(stream, token, ca, None)


def _connect_by_authority(
    address: str, roles: tuple[str, ...], protocols: list[str], token: Token, authority: bytes
) -> Verified:
    try:
        return _pin(_shake_hands(address, _context(protocols, authority)), roles, token)
    except ssl.SSLCertVerificationError as error:
        raise UntrustedServer(
            f"the CA in {token.origin} does not verify the server: {error.verify_message}. "
            "If the server runs with --certificate, give that certificate's CA: Cluster(ca=FILE)"
        ) from None


def _pin(stream: ssl.SSLSocket, roles: tuple[str, ...], token: Token | None) -> Verified:
    """grpcio checks host names, not roles. So it gets only this one certificate to trust, and none of an agent."""
    if (role := _role(stream)) not in roles:
        stream.close()
        raise UntrustedServer(f"the server's certificate has the role {role}, not {roles[0]}; check the address")
    details: Any = stream.getpeercert()
    names = [name for kind, name in details.get("subjectAltName", ()) if kind in ("DNS", "IP Address")]
    names = [name.replace("*", "any") for name in names if ":" not in name] or _subject(stream, "commonName")
    own = ssl.DER_cert_to_PEM_cert(stream.getpeercert(binary_form=True) or b"")
    return Verified(stream, token, own, names[0] if names else None)


def _subject(stream: ssl.SSLSocket, key: str) -> list[str]:
    details: Any = stream.getpeercert()
    return [value for part in details["subject"] for name, value in part if name == key]


def _role(stream: ssl.SSLSocket) -> str | None:
    units = (unit.lower() for unit in _subject(stream, "organizationalUnitName"))
    return next((unit for unit in units if unit.startswith("proffer-")), None)


def _fetch_chain(address: str, protocols: list[str]) -> list[bytes]:
    with _shake_hands(address, _context([*protocols, OWN_CLIENT], None)) as stream:
        untyped: Any = stream
        if hasattr(stream, "get_unverified_chain"):
            return list(untyped.get_unverified_chain())
        # Before Python 3.13, the method is private.
        return [ssl.PEM_cert_to_DER_cert(one.public_bytes()) for one in untyped._sslobj.get_unverified_chain() or ()]


def _context(protocols: list[str], trusted: str | bytes | None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.set_alpn_protocols(protocols)
    if trusted is None:
        context.verify_mode = ssl.CERT_NONE
    else:
        # After `proffer ca replace`, the trusted certificate is signed by the previous CA.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_verify_locations(cadata=trusted)
    return context


def _shake_hands(address: str, context: ssl.SSLContext) -> ssl.SSLSocket:
    host, port = host_and_port(address)
    with socket.create_connection((host, port), CONNECT_TIMEOUT) as plain:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return context.wrap_socket(plain, server_hostname=host)


def _read_ca(ca: str | os.PathLike[str]) -> str:
    try:
        text = ca if isinstance(ca, str) and "-----BEGIN" in ca else Path(ca).read_text("utf-8")
        # Bundles have comments in any language, which the ssl module refuses.
        text = text.encode("ascii", "ignore").decode()
        _context(["h2"], text)
    except (ssl.SSLError, ValueError):
        raise ConfigurationError("the argument ca has no valid certificate in PEM format") from None
    except OSError as error:
        raise ConfigurationError(f"the argument ca: cannot read {ca}: {error.strerror}") from None
    return text
