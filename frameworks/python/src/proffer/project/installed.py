"""The packages that this program has."""

from __future__ import annotations

import contextlib
import importlib.metadata
import json
import re
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from proffer.pool.remote.inventory import normalize, take_inventory
from proffer.project.folder import read_text

_VERSION = re.compile(r"(\d+!)?\d+(\.\d+)*((a|b|rc)\d+)?(\.post\d+)?(\.dev\d+)?(\+[\w.]+)?")
_PROJECT_NAME = re.compile(r"""^\[(?:project|tool\.poetry)\](?:\n(?!\[).*)*?\nname\s*=\s*["'](.+?)["']""", re.MULTILINE)


def versions() -> dict[str, str]:
    return {name: version for name, version in take_inventory()[0].items() if _VERSION.fullmatch(version)}


class Origin(NamedTuple):
    url: str
    commit: str | None
    sha256: str | None


def origin(name: str) -> Origin | None:
    """From where a package was installed. None if it came from an index."""
    with contextlib.suppress(importlib.metadata.PackageNotFoundError, ValueError, KeyError):
        package = importlib.metadata.distribution(name)
        found = json.loads(package.read_text("direct_url.json") or "{}")
        # Packages of conda name the folder in which they were built.
        if (package.read_text("INSTALLER") or "").strip() != "conda":
            sha256 = found.get("archive_info", {}).get("hash", "").partition("sha256=")[2]
            return Origin(found["url"], found.get("vcs_info", {}).get("commit_id"), sha256 or None)
    return None


def local_path(url: str) -> Path | None:
    return Path(unquote(urlsplit(url).path)) if url.startswith("file:") else None


def metadata_of(directory: Path) -> dict[str, str]:
    """The files in which the package of this folder finds its own version and entry points, if it is installed."""
    for name in _names_of(directory):
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            found = importlib.metadata.distribution(name)
            files = {
                "METADATA": found.read_text("METADATA") or found.read_text("PKG-INFO"),
                "entry_points.txt": found.read_text("entry_points.txt"),
            }
            prefix = f"{normalize(name).replace('-', '_')}-{found.version}.dist-info"
            return {f"{prefix}/{file}": text for file, text in files.items() if text}
    return {}


def _names_of(directory: Path) -> list[str]:
    with contextlib.suppress(OSError):
        if named := _PROJECT_NAME.search(read_text(directory / "pyproject.toml").replace("\r", "")):
            return [named[1]]
    if not (directory / "setup.py").exists():
        return []
    paths = {name: local_path(found.url) for name in versions() if (found := origin(name))}
    return [name for name, path in paths.items() if path and path.resolve() == directory]
