"""The same scripts with `ProcessPoolExecutor` and with a pool, on the oldest and the newest supported Python."""

import os
import subprocess
from pathlib import Path

import pytest

import proffer
from wheels import write_files

pytestmark = [pytest.mark.slow, pytest.mark.requires("micromamba")]

OLDEST = "3.10"
NEWEST = "3.15"

END = """
if __name__ == "__main__":
    import concurrent.futures, sys, proffer
    with concurrent.futures.ProcessPoolExecutor(1) if sys.argv[1] == "local" else proffer.Pool(1, mem=256) as pool:
        for call in CALLS:
            print(pool.submit(*call).result())
"""
COMMON = """
import dataclasses, enum, rules, typing
from registry import CHECKS, names

class Settings:
    rate: float = 0.5
    steps: int = 3

@dataclasses.dataclass(slots=True, frozen=True)
class Point:
    x: int

class Private:
    __slots__ = ("__secret",)
    def __init__(self): self.__secret = 7
    def __repr__(self): return str(self.__secret)

class Pair(typing.NamedTuple):
    left: int

class Colour(enum.Enum):
    RED = 1

def fields(settings): return {name: getattr(settings, name) for name in typing.get_type_hints(type(settings))}
def moved(point: Point) -> Point: return dataclasses.replace(point, x=point.x + 1)
def made(): return Private(), Pair(1), Colour.RED

CALLS = [(fields, Settings()), (moved, Point(1)), (made,), (names,)]
"""
NEW = """
lazy import statistics
lazy import xml.dom.minidom
lazy from fractions import Fraction
if typing.TYPE_CHECKING:
    from collections.abc import Sequence

@dataclasses.dataclass
class Node:
    value: int
    next: Node | None = None
    rest: Sequence[int] = ()

def grown(node): return Node(2, node)
def total(numbers: Sequence[int], *, start=1) -> int: return sum(numbers, start)
def lazily(): return statistics.mean([1, 3]), Fraction(1, 2), xml.dom.minidom.parseString("<a/>").firstChild.tagName

CALLS += [(grown, Node(1)), (total, [1, 2]), (lazily,)]
"""
MODULES = {
    "registry.py": "CHECKS: list = []\ndef names(): return [check.__name__ for check in CHECKS]",
    "rules.py": "import registry\nregistry.CHECKS.append(abs)",
}


@pytest.mark.parametrize(("version", "script"), [(OLDEST, COMMON), (NEWEST, COMMON + NEW)], ids=[OLDEST, NEWEST])
def test_the_results_are_those_of_a_process_pool(open_cluster, tmp_path, version, script):
    python = Path(os.environ["PROFFER_TEST_PYTHONS"], version, "bin/python")
    write_files(tmp_path, MODULES | {"main.py": script + END})
    (tmp_path / "site-packages").mkdir()
    (tmp_path / "site-packages/proffer").symlink_to(Path(proffer.__file__).parent)
    variables = open_cluster.environment | {"PYTHONPATH": str(tmp_path / "site-packages")}
    local, pool = (
        subprocess.run([python, "-B", "main.py", kind], cwd=tmp_path, env=variables, capture_output=True, text=True)
        for kind in ("local", "pool")
    )
    assert local.returncode == 0, local.stderr
    assert pool.stdout == local.stdout, pool.stderr
    assert "module" not in pool.stderr
