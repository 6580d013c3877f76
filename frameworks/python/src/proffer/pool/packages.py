"""Compares the packages of workers with those of the client. Only packages that calls use count."""

from __future__ import annotations

import functools
import importlib.metadata
import sys
from collections.abc import Iterable

from proffer.pool.imports import module_of
from proffer.pool.modules import Modules
from proffer.pool.remote.inventory import Inventory, normalize, take_inventory


class Packages:
    def __init__(self, modules: Modules, compares_versions: bool) -> None:
        self._modules = modules
        self._compares_versions = compares_versions
        self._own, self._own_modules = take_inventory()

    def may_differ(self, inventory: Inventory) -> bool:
        return not self._own.items() <= inventory[0].items()

    def differences(self, inventory: Inventory, modules: Iterable[str]) -> list[str]:
        """Says in which of these modules, and of those that they import, a worker differs."""
        names = sorted(self._installed_among(modules))
        return list(dict.fromkeys(filter(None, (self._difference(name, *inventory) for name in names))))

    def _installed_among(self, modules: Iterable[str]) -> set[str]:
        seen: set[str] = set()
        unseen = set(modules)
        while unseen:
            seen.add(name := unseen.pop())
            if self._modules.is_sent(name) and (module := sys.modules.get(name)):
                unseen |= set(filter(None, map(module_of, list(vars(module).values())))) - seen
        names = {name.partition(".")[0] for name in seen if not self._modules.is_sent(name)}
        return (names & self._own_modules) - sys.stdlib_module_names - {"cloudpickle", "proffer"}

    def _difference(self, module: str, versions: dict[str, str], modules: set[str]) -> str | None:
        for name in map(normalize, _distributions().get(module, [])):
            own, theirs = self._own.get(name), versions.get(name)
            if own and theirs is None and module not in modules:
                return f"lacks {name} {own}"
            if own and theirs and self._compares_versions and own.split(".")[:2] != theirs.split(".")[:2]:
                return f"has {name} {theirs} instead of {own}"
        return None


@functools.cache
def _distributions() -> dict[str, list[str]]:
    """This reads every distribution's list of files, so it waits until a worker differs."""
    return dict(importlib.metadata.packages_distributions())
