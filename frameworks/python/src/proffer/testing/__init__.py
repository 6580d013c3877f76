"""Test a scheduler without a cluster. `World` runs it against the real master core, with simulated time and faults."""

from importlib import import_module
from typing import TYPE_CHECKING

# pytest imports this package at every start, so it loads nothing until a test needs it.
_EXPORTS = {"StartedTask": "world", "World": "world", "WorldError": "server"}

if TYPE_CHECKING:
    from proffer.testing.server import WorldError as WorldError
    from proffer.testing.world import StartedTask as StartedTask
    from proffer.testing.world import World as World
else:
    __all__ = sorted(_EXPORTS)

    def __getattr__(name: str) -> object:
        if name not in _EXPORTS:
            raise AttributeError(f"module 'proffer.testing' has no attribute {name!r}")
        return getattr(import_module(f"proffer.testing.{_EXPORTS[name]}"), name)
