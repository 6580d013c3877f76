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

AUDIT = {
    "audit/__init__.py": "",
    "audit/core.py": "import pathlib\nHERE = pathlib.Path(__file__).parent\nCHECKS = []\nLIMIT = 1\n"
    "class Settings: strict = False\ndef configure(limit): global LIMIT; LIMIT = limit\n"
    "def state(): return [check.__name__ for check in CHECKS], LIMIT, Settings.strict",
    "audit/rules.py": "from . import core\ndef positive(): pass\ncore.CHECKS.append(positive)",
    "audit/local.py": "from . import core\nassert '/sandboxes/' not in __file__\ncore.CHECKS.append(abs)",
}
STATE = "print(pool.submit(audit.core.state).result())"
PROJECTS |= {
    "import with a side effect": (AUDIT, f"import audit.rules; {STATE}", None),
    "module that prepares its imports": (
        {
            "settings.py": "LIMIT = 1",
            "rules.py": "import settings\ndef limit(value=settings.LIMIT): return value",
            "app.py": "import settings; settings.LIMIT = 19\nfrom rules import (\n    limit,\n)",
        },
        "import app; print(pool.submit(app.limit).result())",
        None,
    ),
    "import that fails on workers": (AUDIT, f"import audit.local; {STATE}", "cannot import your module audit.local"),
    "variable of a module": (AUDIT, f"import audit.core; audit.core.configure(5); {STATE}", "in: audit.core.LIMIT."),
    "attribute of a module's class": (
        AUDIT,
        f"import audit.core; audit.core.Settings.strict = True; {STATE}",
        "in: audit.core.Settings.strict.",
    ),
    "setting in a ConfigParser": (
        {"conf.py": "import configparser\nINI = configparser.ConfigParser()\ndef rate(): return INI.defaults()"},
        "import conf; conf.INI['DEFAULT']['rate'] = '2'; print(pool.submit(conf.rate).result())",
        "in: conf.INI.",
    ),
    "setting in a closure": (
        {"conf.py": "def make(rates): return lambda: rates\nget = make([1])\ndef rate(): return get()"},
        "import conf; conf.get()[0] = 2; print(pool.submit(conf.rate).result())",
        "in: conf.get.",
    ),
    "changed argument of a partial": (
        {},
        "import functools; print(*pool.map(functools.partial(dict.setdefault, {}, 'key'), 'ab'))",
        "has changed an argument of its partial",
    ),
    "changed object of a method": ({}, "print(*pool.map([1, 2].pop, [0, 0]))", "or the object of its method"),
    "unchanged values of a function": (
        {},
        "import functools; print(*pool.map(functools.partial(max, [1], key=lambda value: value), [[0], [2]]))",
        None,
    ),
    "global that is read by name": (
        {},
        "RATE = 1; pool.submit(lambda: RATE).result(); RATE = 19\n"
        "    print(pool.submit(lambda: eval('RATE')).exception() if sys.argv[1] == 'pool' else RATE)",
        "did not get your script's variable RATE",
    ),
}

OUTDATED_PARTS = {
    "closure": ("def make(rates): return lambda: rates[0]\n    rates = [1]; RATE = make(rates)", "rates[0] = 19", "()"),
    "default": ("def RATE(rates=[1]): return rates[0]", "RATE.__defaults__[0][0] = 19", "()"),
    "private attribute": ("class RATE: _value = 1", "RATE._value = 19", "._value"),
    "nested class": ("class RATE:\n        class Inner: value = 1", "RATE.Inner.value = 19", ".Inner.value"),
}
for part, (definition, change, use) in OUTDATED_PARTS.items():
    PROJECTS[f"{part} of a global that is read by name"] = (
        {},
        f"{definition}\n    pool.submit(lambda: RATE{use}).result(); {change}\n"
        f"    print(pool.submit(lambda: eval('RATE{use}')).exception() if sys.argv[1] == 'pool' else RATE{use})",
        "did not get your script's variable RATE",
    )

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


LATER = """
import audit.core, sys, types
SCALE, ROWS = 2, [1]
class Model:
    __slots__ = ("size",)
    def predict(self): return os.sep * SCALE
def keep():
    audit.core.model = Model()
    return len(ROWS)
def load(): audit.core.configure(7)
def sized():
    model = Model()
    model.size = 3
    return model
with start(initializer=load) as pool:
    pool.submit(keep).result()
    import audit.rules
    print(*pool.submit(audit.core.state).result(), pool.submit(lambda: audit.core.model.predict()).result())
    ROWS.append(2)
    print(type(pool.submit(lambda: eval("ROWS")).exception()).__name__, pool.submit(sized).result().size)
    audit.core.Settings.strict = True
    pool.submit(audit.core.state).result()
"""


def test_workers_follow_later_imports_and_keep_their_own_state(open_cluster, tmp_path):
    done = run(open_cluster, write_files(tmp_path, AUDIT | {"main.py": START + LATER}), "pool")
    assert done.stdout == "['positive'] 7 False //\nNameError 3\n"
    (differs,) = [line for line in done.stderr.splitlines() if "other values" in line]
    assert "in: audit.core.Settings.strict." in differs


def test_workers_follow_an_import_that_began_while_a_call_was_sent(open_cluster, tmp_path):
    slow = "import __main__, audit.core\nif hasattr(__main__, 'pool'): __main__.pool.submit(abs, 1).result()\n"
    main = f"{START}import audit.core\nwith start() as pool:\n    import slow; {STATE}\n"
    files = AUDIT | {"slow.py": f"{slow}audit.core.CHECKS.append(abs)", "main.py": main}
    assert run(open_cluster, write_files(tmp_path, files), "pool").stdout == "(['abs'], 1, False)\n"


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
