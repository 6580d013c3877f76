"""Lists what an interpreter can import. It only reads directories, because a worker must start quickly."""

from __future__ import annotations

import contextlib
import os
import re
import sys

Inventory = tuple[dict[str, str], set[str]]
"""The versions of distributions by name, and the names of top-level modules."""

_METADATA = re.compile(r"([^-]+)-([^-]+?)(-py.*)?\.(dist|egg)-info")


def take_inventory() -> Inventory:
    names: list[str] = []
    for directory in reversed(sys.path):
        with contextlib.suppress(OSError):
            names += os.listdir(directory or ".")
    versions = {normalize(found[1]): found[2] for found in map(_METADATA.fullmatch, names) if found}
    return versions, {module for name in names if (module := name.partition(".")[0]).isidentifier()}


def normalize(distribution: str) -> str:
    return re.sub(r"[-_.]+", "-", distribution).lower()
