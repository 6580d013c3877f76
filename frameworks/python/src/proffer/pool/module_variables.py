"""Warns where the user's own modules differ between this program and the workers, which import them themselves."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from proffer.pool.remote.own_modules import Checksums, Variables, variables_of
from proffer.pool.remote.written import ScanThrottle
from proffer.project.folder import summarize_names

_ABSENT: Checksums = ()
"""It has nothing in common with the checksums of any variable."""


class ModuleVariables:
    def __init__(self, modules: list[str], say: Callable[[str], None]) -> None:
        """`modules` has the names that workers import. Its owner adds to it."""
        self._modules = modules
        self._say = say
        self._said: set[str] = set()
        self._throttle = ScanThrottle()
        self._has_new_calls = False
        self._count = 0
        self._own: list[Variables] = []
        """The states in which this program has submitted calls."""
        self._reported: list[Variables] = []
        self._failed: set[str] = set()

    def note_call(self) -> None:
        self._has_new_calls = True

    def forget(self) -> None:
        """An import or a reload changes variables on both sides, so earlier states no longer fit later ones."""
        self._count = len(self._modules)
        self._own = []
        self._reported = []

    def check(self, *, is_last: bool = False) -> None:
        if not (self._has_new_calls and self._modules and (is_last or self._throttle.is_due())):
            return
        self._has_new_calls = False
        if self._count != len(self._modules):
            self.forget()
        with self._throttle.measure():
            state = variables_of(self._modules)
            if state not in self._own:
                # The first and the latest state are enough, because a variable that has changed differs in one of them.
                self._own = [*self._own[:1], state]
                self._compare([state], self._reported)

    def on_report(self, count: int, variables: Variables, failures: dict[str, str]) -> None:
        for module in sorted(failures.keys() - self._failed):
            self._failed.add(module)
            self._say(f"workers cannot import your module {module}, so calls run without it: {failures[module]}")
        if count != len(self._modules):
            return
        if self._count != count:
            self.forget()
        if variables not in self._reported:
            self._reported.append(variables)
            self._compare(self._own, [variables])

    def _compare(self, own: Iterable[Variables], reported: list[Variables]) -> None:
        names = {name for state in own for other in reported for name in _differences(state, other)}
        of_failed = tuple(f"{module}." for module in self._failed)
        if new := sorted(name for name in names - self._said if not name.startswith(of_failed)):
            self._said.update(new)
            self._say(
                "workers import your modules themselves, and have other values than this program in: "
                f"{summarize_names(new)}. If calls need your values, set them in an initializer"
            )


def _differences(own: Variables, reported: Variables) -> Iterable[str]:
    for name in {name for name, _ in own.items() ^ reported.items()}:
        here = own.get(name, _ABSENT)
        there = reported.get(name, _ABSENT)
        if here is not None and there is not None and set(here).isdisjoint(there):
            yield name
