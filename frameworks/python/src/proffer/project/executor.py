"""The command of a custom executor with a project. Exec cannot reach an executor, so its description has the files."""

from __future__ import annotations

import base64
import functools
import json
import lzma
import os
from collections.abc import Mapping
from pathlib import Path

from proffer.project import folder
from proffer.project.interpreter import python_command
from proffer.project.project import Project, prepare_arguments
from proffer.project.requirements import Source
from proffer.task_settings import CommandLine, command_to_proto

ARCHIVE_BYTES_MAX = 200 << 10

_PACKAGE_NEEDS = ("cloudpickle", "grpcio", "protobuf")


def with_project(
    command: CommandLine, path: str | os.PathLike[str] | None, requirements: Source | None, env: Mapping[str, str]
) -> tuple[list[str], dict[str, str]]:
    """Returns the command that prepares the project and then runs `command`, and its variables."""
    given = command_to_proto(command)
    if not given.value.strip():
        raise ValueError("command: missing; an executor needs a command")
    project = Project(path, requirements, env=env, further=_PACKAGE_NEEDS, package_bytes_max=ARCHIVE_BYTES_MAX // 2)
    archive = project.archive or b""
    if project.root and len(archive) > ARCHIVE_BYTES_MAX:
        limit = f"an executor's project may have {ARCHIVE_BYTES_MAX >> 10} KiB. Fetch large files with `uris`"
        raise folder.too_large(
            project.root, f"{len(archive) >> 10:,} KiB when compressed, but {limit}", project.entries
        )
    arguments = ["/bin/sh", "-c", given.value] if given.shell else [given.value, *given.arguments]
    variables = project.variables(archive=base64.b64encode(archive).decode(), package=_own_package())
    return [*python_command(None, None), *prepare_arguments("command", *arguments)], variables


@functools.cache
def _own_package() -> str:
    root = Path(__file__).parents[1]
    files = (path for path in sorted(root.rglob("*.py")) if path.parent.name not in ("dask", "testing"))
    sources = {path.relative_to(root.parent).as_posix(): path.read_text("utf-8") for path in files}
    return base64.b64encode(lzma.compress(json.dumps(sources).encode())).decode()
