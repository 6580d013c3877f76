"""Tokens, and where a program finds them. The order is that of the `proffer` command."""

import contextlib
import os
import re
import socket
from dataclasses import dataclass, field, replace
from pathlib import Path

from proffer.connection.addresses import is_loopback
from proffer.connection.listeners import other_person
from proffer.errors import ConfigurationError

_TOKEN = re.compile(r"proffer\.(user|service|agent|master|task)\.((?:[0-9a-f]{32}_)*[0-9a-f]{32})\.([0-9a-f]{48,})")
_SETTING = re.compile(r"""^[ \t]*(\w+)[ \t]*=[ \t]*(["'])(.*?)\2[ \t]*(?:#.*)?\r?$""", re.MULTILINE)

# Stands among the fingerprints of a task's token while its cluster is not secured.
_UNSECURED = "0" * 32
_TOKEN_BYTES_MAX = 8192
_FILE_VARIABLE = "PROFFER_TOKEN_FILE"
_LOGINS_MAX = 16

_LOGIN_NODE_SOCKET = "/run/proffer-login-node/socket"
_LOGIN_NODE_ORIGIN = "the login node's token"
_LOGIN_NODE_TIMEOUT = 5
_LOGIN_BYTES_MAX = 64 << 10


@dataclass(frozen=True)
class Token:
    """A token, with the fingerprints of the CAs whose servers may see it."""

    text: str = field(repr=False)
    fingerprints: tuple[str, ...]
    origin: str
    file: "_TokenFile | None" = field(default=None, repr=False, compare=False)
    """Where its successor appears."""

    @classmethod
    def parse(cls, text: str, origin: str) -> "Token":
        """Takes a token as it is copied and saved: with quotes, line breaks, a byte order mark, or in upper case."""
        text = re.sub("[\\s\"'\ufeff]", "", text).lower()
        if not text.startswith("proffer."):
            raise ConfigurationError(f'{origin}: this is not a Proffer token; tokens begin with "proffer."')
        match = _TOKEN.fullmatch(text)
        if not match or (match[1] not in ("task", "user") and len(match[3]) != 48):
            raise ConfigurationError(f"{origin}: the token is cut off or damaged; copy all of it again")
        return cls(text, tuple(match[2].split("_")), origin)

    @property
    def is_optional(self) -> bool:
        return _UNSECURED in self.fingerprints

    def latest(self) -> "Token":
        """The token that its file has now."""
        return self.file.read() if self.file else self

    def for_call(self) -> "Token":
        """The latest token, if it may be sent to a server that was verified for this one."""
        latest = self.latest()
        return latest if set(self.fingerprints) <= set(latest.fingerprints) else self


class _TokenFile:
    """A file whose token may be replaced while the program runs."""

    def __init__(self, path: str, first: Token) -> None:
        self._path = os.path.abspath(path)
        self._text = ""
        self.token = replace(first, file=self)

    def read(self) -> Token:
        """Keeps the last token while the file is missing or half written."""
        with contextlib.suppress(OSError, ConfigurationError):
            text = _read_token_file(self._path)
            if text != self._text:
                self.token = replace(Token.parse(text, self.token.origin), file=self)
                self._text = text
        return self.token


@dataclass(frozen=True)
class Login:
    """What `proffer login` has stored."""

    token: Token
    master: str

    @property
    def is_local(self) -> bool:
        return all(":" not in address or is_loopback(address) for address in self.master.split(","))


def configuration_directory() -> Path | None:
    if home := os.environ.get("XDG_CONFIG_HOME"):
        return Path(home, "proffer")
    return Path(home, ".config/proffer") if (home := os.environ.get("HOME")) else None


def parse_login(text: str) -> Login:
    """Reads a TOML file that holds only strings. Python 3.10 has no TOML parser."""
    settings = {key: value for key, _, value in _SETTING.findall(text.removeprefix("\ufeff"))}
    master = settings.get("master", "")
    return Login(Token.parse(settings.get("token", ""), f"your login to {master or 'this machine'}"), master)


def read_logins() -> list[Login]:
    """The latest login comes first. Damaged files are left out."""
    directory, logins = configuration_directory(), []
    try:
        paths = list((directory / "logins").glob("*.toml")) if directory else []
    except OSError:
        paths = []
    for path in paths:
        try:
            logins.append((path.stat().st_mtime_ns, parse_login(path.read_text("utf-8"))))
        except (OSError, ValueError):
            continue
    return [login for _, login in sorted(logins, key=lambda pair: -pair[0])[:_LOGINS_MAX]]


def _login_node_socket() -> str:
    return os.environ.get("PROFFER_LOGIN_NODE_SOCKET") or _LOGIN_NODE_SOCKET


def recorded_masters() -> str:
    """The masters that a login node has recorded for the time when its service is down. Empty: there are none."""
    with contextlib.suppress(OSError, ValueError), open(f"{_login_node_socket()}.masters", encoding="utf-8") as file:
        return file.read(_LOGIN_BYTES_MAX).strip()
    return ""


def _ask_login_node() -> Login | None:
    """The login of this program's Unix user. None: this is no login node, or it does not accept the user."""
    with contextlib.suppress(OSError, ValueError), socket.socket(socket.AF_UNIX) as node:
        node.settimeout(_LOGIN_NODE_TIMEOUT)
        node.connect(_login_node_socket())
        with node.makefile(encoding="utf-8") as answer:
            login = parse_login(answer.read(_LOGIN_BYTES_MAX))
        return Login(replace(login.token, origin=_LOGIN_NODE_ORIGIN), login.master)
    return None


class Credentials:
    """The tokens of this program."""

    def __init__(self, token: str | None) -> None:
        text, origin = (token, "the argument token") if token is not None else _token_from_variables()
        self.is_named = text is not None
        self.logins = read_logins()
        self._named = [] if text is None or text.strip().lower() == "none" else [Token.parse(text, origin)]
        # A pipe can only be read once.
        if self._named and origin == _FILE_VARIABLE and os.path.isfile(path := os.environ[_FILE_VARIABLE]):
            self._named = [_TokenFile(path, self._named[0]).token]
        self._of_task = _token_of_task()
        self._of_login_node: list[Login] = []

    def of_login_node(self) -> list[Login]:
        """Asks each time, because its tokens expire. The last one outlasts an outage of the node's user directory."""
        if login := _ask_login_node():
            self._of_login_node = [login]
        return self._of_login_node

    def renewed(self, token: Token) -> Token:
        """The present token of the login node or of the token's file, in the place of an earlier one."""
        return self._of_login_node[0].token if token.origin == _LOGIN_NODE_ORIGIN else token.latest()

    def for_address(self, address: str) -> tuple[list[Token], bool]:
        """The tokens to try, and whether the server may be used without TLS and without a token instead.

        A program with a token uses TLS for other machines, so that nobody in between can turn it off.
        """
        if self.is_named:
            named = [token.latest() for token in self._named]
            return named, all(token.is_optional for token in named)
        is_local = is_loopback(address)
        tokens = [login.token for login in self.logins if is_local or not login.is_local] + self._of_task
        tokens += [login.token for login in self.of_login_node() if is_local or not login.is_local]
        return tokens, (is_local and not self._is_taken_over(address)) or all(token.is_optional for token in tokens)

    def _is_taken_over(self, address: str) -> bool:
        """Whether another person listens at the address of a login's master. Only TLS shows that it is that master."""
        is_of_login = any(address in login.master.split(",") for login in [*self.logins, *self._of_login_node])
        return is_of_login and other_person(address) is not None

    def for_masters(self, masters: list[str]) -> Token | None:
        """The named token, or else that of a login or a task whose own masters include one of these."""
        if self.is_named:
            return self._named[0].latest() if self._named else None
        owners = [(login.token, login.master) for login in self.logins]
        owners += [(token, os.environ.get("PROFFER_TASK_MASTERS", "")) for token in self._of_task]
        owners += [(login.token, login.master) for login in self._of_login_node]
        return next((token for token, own in owners if any(one.strip() in masters for one in own.split(","))), None)


def _token_from_variables() -> tuple[str | None, str]:
    if text := os.environ.get("PROFFER_TOKEN"):
        return text, "PROFFER_TOKEN"
    if not (path := os.environ.get(_FILE_VARIABLE)):
        return None, ""
    try:
        return _read_token_file(path), _FILE_VARIABLE
    except OSError as error:
        raise ConfigurationError(f"{_FILE_VARIABLE}: {error.strerror}") from None


def _read_token_file(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read(_TOKEN_BYTES_MAX)


def _token_of_task() -> list[Token]:
    try:
        return [Token.parse(os.environ.get("PROFFER_TASK_TOKEN", ""), "PROFFER_TASK_TOKEN")]
    except ConfigurationError:
        return []
