"""Finds a Python interpreter on an agent."""

from __future__ import annotations

import sys

# Arguments: three interpreters, of which the first usable one runs the rest.
_FIND_PYTHON = """
for python in "$1" "$2" "$3"; do
    if path=$(command -v "$python") && [ -x "$path" ]; then shift 3; exec "$path" "$@"; fi
done
echo "the user $(id -un) cannot run" $1 ${2:+"or $2"} ${3:+"or $3"} >&2
exit 127
"""

VERSION = f"{sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"
"""Pickled functions only load in the same version."""


def python_command(python: str | None, image: str | None) -> list[str]:
    """A command that passes its further arguments to the interpreter."""
    if python and image:
        # The image may have no shell.
        return [python]
    common = [f"python{sys.version_info.major}.{sys.version_info.minor}", "python3"]
    choices = [python, "", ""] if python else [*common, ""] if image else [sys.executable, *common]
    return ["/bin/sh", "-c", _FIND_PYTHON, "sh", *choices]
