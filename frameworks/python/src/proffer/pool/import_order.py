"""Finds the order in which a program has begun its imports. Python only records the order in which they have ended.

A module may prepare something for the ones that it imports, such as a setting. So workers must begin with it too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

_IMPORT = re.compile(rb"(?:^|[;:])[ \t]*(?:from|import)\s((?:\([^)]*\)|[^\n;(])*)", re.MULTILINE)
_WORD = re.compile(r"\w+")


def in_import_order(sources: Mapping[str, bytes]) -> list[str]:
    """`sources` has the modules in the order in which their imports have ended. The outermost ones come first.

    The imports of a module end right before its own. So they are the modules before it that its source imports.
    """
    outermost: list[str] = []
    for name, source in sources.items():
        words = set(_WORD.findall(b" ".join(_IMPORT.findall(source)).decode(errors="replace")))
        while outermost and outermost[-1].rpartition(".")[2] in words:
            outermost.pop()
        outermost.append(name)
    return list(dict.fromkeys([*outermost, *sources]))
