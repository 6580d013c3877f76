"""Lets uv resolve requirements, and reads its result."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from proffer.project import installed
from proffer.project.requirements import RequirementsInput
from proffer.project.uv import Uv

# The user's settings for uv must not change the form of the output.
_COMPILE = ["pip", "compile", "--no-header", "--no-annotate", "--no-generate-hashes", "--strip-extras"]
_EMIT = [
    "--no-strip-markers",
    "--emit-index-url",
    "--emit-find-links",
    "--emit-index-annotation",
    "--emit-build-options",
]

_ENTRY = re.compile(r"^([^\s#].*?)(?:\n +# from (.*))?$", re.MULTILINE)
_PACKAGE = re.compile(r"(?:-e )?(?:(?P<name>[\w.-]+)(?:==(?P<version>[^\s;]+)| @ ))?(?P<place>.*?)(?: +; .*)?")
_AT_URL = re.compile(r"(?:^(?:-e +)?|@ *)(?:\w+\+\w+|https?)://")
_HASH_OR_COMMIT = re.compile(r"sha256[=:]|@[0-9a-f]{40}")
# `pip freeze` writes this for an editable package in a repository.
_FROZEN_EDITABLE = re.compile(r"-e +\w+\+\S+[#&]egg=([\w.-]+)\S*")


class Package(NamedTuple):
    line: str
    name: str
    version: str
    """Empty unless it comes from an index or from `--find-links`."""
    source: str
    """The URL of that index or those links, with its password."""
    path: Path | None
    """Its file or folder, if the requirements name one on this machine."""


class Resolution(NamedTuple):
    packages: list[Package]
    links: list[str]
    """The URLs of `--find-links`."""
    has_index: bool
    options: list[str]
    """The lines that every installer needs."""


def compile_requirements(given: RequirementsInput, further: Sequence[str], uv: Uv, own: dict[str, str]) -> Resolution:
    output, constraints = uv.scratch / "resolved.txt", uv.scratch / "constraints.txt"
    # uv keeps the versions in an existing output, unless the requirements exclude them.
    output.write_text("".join(f"{name}=={version}\n" for name, version in own.items()))
    inputs: list[str | Path] = [given.path, "-"] if given.path else ["-"]
    lines = [] if given.path else [given.text]
    if any(map(_FROZEN_EDITABLE.fullmatch, given.lines)):
        constraints.write_text("\n".join(given.constraints), "utf-8")
        inputs, lines = ["--constraint", constraints, "-"], [*map(_without_repository, given.lines)]
    platform = [] if sys.platform == "linux" else ["--python-platform", "linux"]
    # uv would trust its cached description of a file that the server has replaced.
    refresh = ["--refresh"] if any(map(is_changeable_url, [*given.lines, *given.text.splitlines()])) else []
    uv.run([*_COMPILE, *_EMIT, *platform, *refresh, "--output-file", output, *inputs], "\n".join([*lines, *further]))
    return _read(output.read_text("utf-8"), given, uv)


def is_changeable_url(line: str) -> bool:
    """Whether the line names a package at a URL, and neither its hash nor its commit."""
    return _AT_URL.search(line) is not None and _HASH_OR_COMMIT.search(line) is None


def hashes_at_urls(resolution: Resolution, uv: Uv) -> dict[str, str]:
    """What the servers have now for the packages at such URLs, by name."""
    lines = [package.line for package in resolution.packages if is_changeable_url(package.line)]
    if not lines:
        return {}
    output = uv.scratch / "hashes.txt"
    options = ["--no-header", "--no-annotate", "--no-deps", "--generate-hashes", "--refresh"]
    uv.run(["pip", "compile", *options, "--output-file", output, "-"], "\n".join(lines))
    return dict(re.findall(r"^([\w.-]+) @ .*\n +--hash=sha256:(\w+)", output.read_text("utf-8"), re.MULTILINE))


def _without_repository(line: str) -> str:
    if not (frozen := _FROZEN_EDITABLE.fullmatch(line)):
        return line
    origin = installed.origin(frozen[1])
    return f"-e {origin.url}" if origin and installed.local_path(origin.url) else line.removeprefix("-e").strip()


def _read(output: str, given: RequirementsInput, uv: Uv) -> Resolution:
    entries = _ENTRY.findall(output)
    options = [uv.expand(line) for line, _ in entries if line.startswith("--")]
    urls = [line.partition(" ")[2] for line in options] + uv.urls_with_passwords(given)
    # uv leaves out the password of a package's index, which agents need too.
    passwords = {Uv.without_passwords(url).rstrip("/"): url.rstrip("/") for url in reversed(urls) if "@" in url}

    def complete(location: str) -> str:
        path = _local_path(location, uv.directory)
        return path.as_uri() if path else passwords.get(location.rstrip("/"), location.rstrip("/"))

    def package(line: str, source: str) -> Package:
        found = _PACKAGE.fullmatch(uv.expand(line))
        assert found, "every text matches"
        name, version, place = found.groups("")
        return Package(found[0], name, version, source and complete(source), _local_path(place, uv.directory))

    trusted = [f"--trusted-host {host}" for host in uv.pip_settings.get("trusted-host", "").split()]
    kept = [line for line in options if line.startswith(("--only-binary", "--no-binary"))]
    return Resolution(
        [package(line, source) for line, source in entries if not line.startswith("--")],
        [complete(line.partition(" ")[2]) for line in options if line.startswith("--find-links")],
        # uv writes an index unless it was told to use none.
        any(line.startswith("--index-url") for line in options),
        [*kept, *trusted],
    )


def _local_path(location: str, directory: Path) -> Path | None:
    if not location or ("://" in location and not location.startswith("file:")):
        return None
    return (directory / (installed.local_path(location) or location)).resolve()
