"""Runs the same projects with `ProcessPoolExecutor` and with a pool. Each difference must come with a message."""

import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from wheels import backend, serve, write_files, write_wheel

# Only with root does each agent have its own /tmp, and so none of the project's files.
pytestmark = pytest.mark.requires("root")

START = """
import concurrent.futures, json, os, sys, proffer
from pathlib import Path
def start(**settings):
    if sys.argv[1] == "local":
        return concurrent.futures.ProcessPoolExecutor(1)
    return proffer.Pool(1, mem=256, project=".", **settings, **json.loads(sys.argv[2]))
"""
FILES = {"data/a.csv": "1", "data/b.csv": "2", "local.ini": "19", "rate.txt": "1"}
FILES["tables.py"] = "import pathlib\ndef count(): return len(list(pathlib.Path(__file__).parent.glob('data/*')))"

# The files besides FILES, the calls, and the message. Without one, the results must be equal.
PROJECTS = {
    "relative path": ({}, "print(pool.submit(lambda: sorted(os.listdir('data'))).result())", None),
    "path of a module": ({}, "import tables; print(pool.submit(tables.count).result())", None),
    "results written here": (
        {},
        "print(pool.submit(abs, 1).result()); Path('out.txt').write_text('1')",
        None,
    ),
    "ignored file": ({".gitignore": "*.ini"}, "print(pool.submit(os.path.exists, 'local.ini').result())", "local.ini"),
    "file sent again": (
        {".gitignore": "*.ini", ".profferignore": "!local.ini"},
        "print(pool.submit(os.path.exists, 'local.ini').result())",
        None,
    ),
    "path of the script": (
        {},
        "DATA = Path(__file__).parent / 'data'; print(pool.submit(lambda: len(list(DATA.glob('*')))).result())",
        "absolute path {root}/data,",
    ),
    "__file__ in a call": (
        {},
        "print(pool.submit(lambda: Path(__file__).with_name('rate.txt').exists()).result())",
        "absolute path {root}/main.py,",
    ),
    "similar texts": (
        {},
        "print(pool.submit(lambda *texts: len(json.__file__) > 0, '/x' + os.getcwd(), os.getcwd() + 'x').result())",
        None,
    ),
    "absolute input": ({}, "print(*pool.map(os.path.exists, [os.path.abspath('rate.txt')]))", "{root}/rate.txt,"),
    "edited file": (
        {},
        "read = Path('rate.txt').read_text; pool.submit(abs, 1).result(); Path('rate.txt').write_text('22')\n"
        "    print(pool.submit(read).result())",
        "has changed: rate.txt",
    ),
    "new file": (
        {},
        "Path('data/c.csv').touch(); print(len(pool.submit(os.listdir, 'data').result()))",
        "has changed: data/c.csv",
    ),
    "written file": (
        {},
        "pool.submit(Path('data/out').write_text, '1').result(); print(os.path.exists('data/out'))",
        "copy of the project: data/out",
    ),
}

# The standard executor cannot pickle a lambda.
WITH_LAMBDAS = """
import cloudpickle
def load_and_call(call): return cloudpickle.loads(call)()
class Local(concurrent.futures.ProcessPoolExecutor):
    def submit(self, function, *arguments):
        return super().submit(load_and_call, cloudpickle.dumps(lambda: function(*arguments)))
concurrent.futures.ProcessPoolExecutor = Local
"""


def run(cluster, root, kind, settings="{}", **variables):
    own = {name: value for name, value in cluster.environment.items() if not name.startswith(("PIP_", "UV_"))}
    command = [sys.executable, "main.py", kind, settings]
    done = subprocess.run(command, cwd=root, env=own | variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.parametrize("name", PROJECTS)
def test_files_give_the_local_result_or_a_message(open_cluster, tmp_path, name):
    files, calls, message = PROJECTS[name]
    files = FILES | files | {"main.py": f"{START}{WITH_LAMBDAS}with start() as pool:\n    {calls}\n"}
    local, pool = (run(open_cluster, write_files(tmp_path / kind, files), kind) for kind in ("local", "pool"))
    if message is None:
        assert (pool.stdout, pool.stderr) == (local.stdout, "")
    else:
        assert pool.stdout != local.stdout
        assert message.format(root=tmp_path / "pool") in pool.stderr


PACKAGES = """
def versions():
    import importlib.metadata, colour, lib, prices, shop
    return prices.VERSION, prices.ORIGIN, colour.VERSION, lib.RATE, importlib.metadata.version("shop")
with start(requirements="requirements.txt") as pool:
    print(*pool.submit(versions).result())
"""


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["uv", "pip"])
def test_workers_have_the_local_packages_also_after_an_upgrade(open_cluster, tmp_path, installer):
    root, site, indexes = tmp_path / "my shop", tmp_path / "site-packages", tmp_path / "indexes"
    wheels = {
        (index, version): write_wheel(indexes / index / "prices", "prices", version, f"ORIGIN = {index!r}")
        for index in ("public", "company")
        for version in ("1.0", "2.0", "3.0")
    }
    own = [write_wheel(tmp_path / "my wheels", "colour", "1.2"), write_wheel(tmp_path, "shop", "0.7")]
    write_files(tmp_path / "lib", backend("lib", "1") | {"code.txt": "RATE = 19"})
    files = {"main.py": START + PACKAGES, "shop.py": "", **backend("shop", "0.7")}
    write_files(root, files | {"requirements.txt": f"-e .\nprices\n../lib\ncolour @ {own[0].as_uri()}\n"})
    # This interpreter has uv beside it, and the system's has none.
    python = sys.executable if installer == "uv" else Path(sys.base_prefix, "bin/python3")
    with serve(indexes) as address:
        write_files(tmp_path, {"pip.conf": f"[global]\nindex-url = http://ann:secret@{address}/company\n"})
        variables = {"PYTHONPATH": str(site), "PIP_CONFIG_FILE": str(tmp_path / "pip.conf"), "UV_NO_CACHE": "1"}
        settings = f'{{"python": "{python}", "env": {{"PATH": "/usr/bin:/bin"}}}}'
        for version in ("1.0", "2.0"):
            shutil.rmtree(site, ignore_errors=True)
            for wheel in [wheels["company", version], *own, write_wheel(tmp_path, "lib", "1", "RATE = 19")]:
                zipfile.ZipFile(wheel).extractall(site)
            local, pool = (run(open_cluster, root, kind, settings, **variables) for kind in ("local", "pool"))
            assert pool.stdout == local.stdout == f"{version} company 1.2 19 0.7\n"
            assert "requirements:" not in pool.stderr
