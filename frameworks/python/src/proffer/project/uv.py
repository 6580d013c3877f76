"""Runs uv on this machine, with the user's settings for uv and for pip."""

from __future__ import annotations

import contextlib
import os
import re
import secrets
import shutil
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from urllib.parse import quote

from proffer.project import prepare
from proffer.project.requirements import RequirementsInput

_SOURCE_VARIABLE = re.compile(r"(PIP|UV)_.*(INDEX|FIND_LINKS|_HOST).*")
_REFUSED_LOGIN = re.compile(r"\b40[13]\b")
_PASSWORD = re.compile(r"(?<=://)[^/\s\"']+@")
_URL = re.compile(r"https?://[^\s\"']+")
_INDEX_TABLE = re.compile(r"^\[\[tool\.uv\.index\]\]((?:\n(?!\[).*)*)", re.MULTILINE)


class UvError(Exception):
    """uv is missing, or has failed."""


class Uv:
    def __init__(self, given: RequirementsInput, env: Mapping[str, str], scratch: Path) -> None:
        """`env` has the variables of the tasks, which may name an index or its password."""
        self.scratch = scratch
        # uv reads the indexes of a project only in its folder.
        self.directory = given.path.parent if given.path and given.is_project else given.directory
        # Other variables of the tasks, such as PATH or a proxy, describe the agents.
        used = {name for name in env if _SOURCE_VARIABLE.fullmatch(name) or f"${{{name}}}" in "".join(given.lines)}
        self.tasks_name_index = any("INDEX" in name and _SOURCE_VARIABLE.fullmatch(name) for name in used)
        self.variables = {"UV_HTTP_RETRIES": "1", **os.environ, **{name: env[name] for name in used}}
        self.pip_settings = prepare.with_options_of_file(
            prepare.pip_settings(self.variables), given.lines, self.variables
        )
        self.variables |= prepare.uv_variables(self.pip_settings, self.variables, str(scratch))
        # Equal sources then give equal wheels, so that agents keep their environment.
        self.variables.setdefault("SOURCE_DATE_EPOCH", "315532800")

    @staticmethod
    def without_passwords(text: str) -> str:
        return _PASSWORD.sub("", text)

    def expand(self, line: str) -> str:
        values = {"PROJECT_ROOT": str(self.directory), **self.variables}
        return re.sub(r"\$\{(\w+)\}", lambda found: values.get(found[1], found[0]), line)

    def urls_with_passwords(self, given: RequirementsInput) -> list[str]:
        """The indexes of a project, which uv does not list if only some packages may use them."""
        urls = []
        for table in _INDEX_TABLE.findall(given.text.replace("\r", "")):
            name, url = re.search(r"""^name\s*=\s*["'](.+?)["']""", table, re.MULTILINE), _URL.search(table)
            prefix = "UV_INDEX_" + re.sub(r"\W", "_", name[1] if name else "").upper()
            login = [quote(self.variables.get(f"{prefix}_{part}", ""), safe="") for part in ("USERNAME", "PASSWORD")]
            if url:
                is_separate = any(login) and "@" not in url[0]
                urls.append(url[0].replace("://", f"://{':'.join(login)}@", 1) if is_separate else url[0])
        return urls

    def require_logins(self) -> None:
        """Raises UvError if an index refuses the login. uv asks all of them for a package that none has."""
        try:
            self.run(["pip", "compile", "--no-deps", "-"], f"absent-{secrets.token_hex(8)}")
        except UvError as error:
            if _REFUSED_LOGIN.search(str(error)):
                raise UvError(str(error).rpartition("hint: ")[2]) from None

    def run(self, arguments: Iterable[str | Path], stdin: str = "", **variables: str) -> None:
        command = [
            _program(),
            *arguments,
            "--quiet",
            "--color=never",
            "--no-python-downloads",
            "--python",
            sys.executable,
        ]
        try:
            done = subprocess.run(
                command,
                input=stdin.encode(),
                capture_output=True,
                cwd=self.directory,
                env=self.variables | variables,
                check=False,
            )
        except OSError as error:
            raise UvError(f"cannot run {command[0]}: {error.strerror}") from error
        if done.returncode:
            raise UvError(self.without_passwords(done.stderr.decode(errors="replace").strip()))


def _program() -> str:
    with contextlib.suppress(ImportError, FileNotFoundError):
        from uv import find_uv_bin

        return str(find_uv_bin())
    if found := shutil.which("uv"):
        return found
    raise UvError("uv is not installed. Run `pip install uv`")
