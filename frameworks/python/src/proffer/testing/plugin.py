"""The pytest plugin. pytest loads it automatically when the package is installed."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from proffer.testing.world import World


@pytest.fixture
def world() -> Iterator[World]:
    """A simulated Proffer cluster without agents. See `proffer.testing.World`."""
    from proffer.testing.world import World

    with World() as new:
        yield new
