"""How requirements are resolved, without a cluster."""

import json
import os
import sys
import zipfile

import pytest

from proffer.project import Project, uv
from wheels import backend, serve, write_files, write_wheel


@pytest.fixture(autouse=True)
def index(tmp_path, monkeypatch):
    """The default index has `prices` 1.0 and 2.0, and `six`. The company's has another `prices` 1.0."""
    for place, name, version in [("public", "prices", "1.0"), ("public", "prices", "2.0"), ("public", "six", "1.0")]:
        write_wheel(tmp_path / "indexes" / place / name, name, version)
    write_wheel(tmp_path / "indexes/company/prices", "prices", "1.0")
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    (tmp_path / "site-packages").mkdir()
    monkeypatch.setattr("sys.path", [str(tmp_path / "site-packages"), *sys.path])
    monkeypatch.setenv("UV_NO_CACHE", "1")
    with serve(tmp_path / "indexes") as address:
        write_files(tmp_path, {"pip.conf": f"[global]\r\nindex_url = http://{address}/public\r\n"})
        monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
        yield address


@pytest.fixture
def root(tmp_path):
    (tmp_path / "my project").mkdir()
    return tmp_path / "my project"


def install(root, name, version):
    zipfile.ZipFile(write_wheel(root.parent / "wheels", name, version)).extractall(root.parent / "site-packages")


def steps(root, requirements, **settings):
    return [tuple(step) for step in Project(root, requirements, **settings).requirements.steps]


def without_uv():
    raise uv.UvError("uv is not installed")


def test_the_installed_version_is_kept_unless_the_requirements_exclude_it(root, index, caplog):
    assert steps(root, ["prices"]) == [(["prices==2.0"], f"http://{index}/public")]
    install(root, "prices", "1.0")
    assert (steps(root, ["prices"])[0][0], caplog.text) == (["prices==1.0"], "")
    assert steps(root, ["prices>1"])[0][0] == ["prices==2.0"]
    assert "prices 2.0 instead of 1.0" in caplog.text


@pytest.mark.parametrize("where", ["line", "variable", "${LOGIN}", "pyproject.toml", "sub/pyproject.toml"])
def test_a_package_comes_from_its_own_index_with_the_password(root, index, where):
    url = f"http://ann:secret@{index}/company"
    table = '[project]\nname = "a"\nversion = "1"\ndependencies = ["prices"]\n[tool.uv.sources]\n'
    table += f'prices = {{ index = "own" }}\n[[tool.uv.index]]\nname = "own"\nurl = "{url}"\nexplicit = true\n'
    named = table.replace("ann:secret@", "")
    write_files(root, {where: named if "/" in where else table} if where.endswith(".toml") else {})
    other = f"--extra-index-url http://bob:other@{index}/empty"
    lines = {"line": [other, f"-i {url}"], "variable": [], "${LOGIN}": [f"-i http://${{LOGIN}}@{index}/company"]}
    env = {"LOGIN": "ann:secret", "UV_INDEX_OWN_USERNAME": "ann", "UV_INDEX_OWN_PASSWORD": "secret"}
    env |= {"PIP_INDEX_URL": url} if where == "variable" else {}
    assert steps(root, [*lines[where], "prices"] if where in lines else where, env=env) == [(["prices==1.0"], url)]


def test_a_refused_password_neither_leads_to_the_public_index_nor_is_shown(root, index, caplog):
    found = Project(root, [f"--extra-index-url http://ann:expired@{index}/company", "prices"]).requirements
    assert not found.is_resolved
    assert "401" in caplog.text
    assert "expired" not in caplog.text


def test_another_missing_version_does_not_lead_past_an_index_that_refuses(root, index, tmp_path):
    write_wheel(tmp_path / "indexes/extra/six", "six", "0.1")
    extra = [f"--extra-index-url http://{place}" for place in (f"{index}/extra", f"ann:expired@{index}/company")]
    assert not Project(root, [*extra, "six==1.0", "prices"]).requirements.is_resolved


def test_a_package_that_came_from_a_repository_is_named(root, caplog):
    install(root, "prices", "1.0")
    origin = json.dumps({"url": "https://token@example.invalid/prices", "vcs_info": {"commit_id": "12ab"}})
    write_files(root.parent, {"site-packages/prices-1.0.dist-info/direct_url.json": origin})
    steps(root, ["prices"])
    assert "prices from an index instead of https://example.invalid/prices" in caplog.text


def test_settings_and_variables_do_not_confuse_the_result(root, index):
    write_files(
        root, {"uv.toml": "[pip]\ngenerate-hashes = true\nno-strip-extras = true\n", "in/a.txt": "-f ./w\nshape"}
    )
    write_wheel(root / "in/w", "shape", "1.0")
    url = f"http://{index}/public/six"
    found = steps(root, ["-r in/a.txt", "prices[x]", "six @ ${BASE}/six-1.0-py3-none-any.whl"], env={"BASE": url})
    assert found[:2] == [(["prices==2.0"], f"http://{index}/public"), ([f"six @ {url}/six-1.0-py3-none-any.whl"], None)]
    assert found[2][0][1].startswith("--find-links ./.proffer-packages/")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("has_uv", [True, False])
def test_included_files_and_the_own_project_are_followed(root, encoding, has_uv, monkeypatch, caplog):
    main = "# tools\r\n\r\n-r more/base.txt  # why\r\n-e .[fast]\r\n"
    own = '[project]\nname = "a"\nversion = "1"\n[project.optional-dependencies]\nfast = ["six<2"]\n'
    files = {"more/base.txt": "-c pins.txt\nprices", "more/pins.txt": "prices<2", "pyproject.toml": own}
    write_files(root, files | {"My Requirements.TXT": main.encode(encoding)})
    if not has_uv:
        monkeypatch.setattr(uv, "_program", without_uv)
    found = Project(root, "My Requirements.TXT").requirements
    expected = (["prices==1.0", "six==1.0"], []) if has_uv else (["prices", "six<2"], ["prices<2"])
    assert (found.steps[0].lines, found.constraints) == expected
    assert ("agents may install other versions" in caplog.text) != has_uv


def test_without_uv_an_upgrade_changes_the_environment_and_sources_are_refused(root, monkeypatch):
    monkeypatch.setattr(uv, "_program", without_uv)
    before = Project(root, ["Prices>=1"]).variables()
    install(root, "prices", "1.0")
    assert Project(root, ["Prices>=1"]).variables() != before
    write_files(root, {"pyproject.toml": '[project]\nname = "a"\n[tool.uv.sources]\nprices = { path = "../p" }'})
    with pytest.raises(ValueError, match=r"names sources in \[tool.uv\].*uv is not installed"):
        Project(root, "pyproject.toml")


def test_hashes_are_left_to_the_agents_installer(root, caplog):
    assert steps(root, ["prices==1.0 \\\n  --hash=sha256:0"])[0][0][0].split() == ["prices==1.0", "--hash=sha256:0"]
    assert caplog.text == ""


def test_local_packages_are_sent_unless_they_are_too_large(root):
    wheel = write_wheel(root.parent / "my wheels", "colour", "1.0")
    write_wheel(root / "wheels", "shape", "1.0")
    write_files(root.parent / "lib", backend("lib", "3") | {"code.txt": ""})
    given = [f"colour @ {wheel.as_uri()}", "../lib", "-f ./wheels", "shape"]
    first = Project(root, given)
    assert sorted(name.rpartition("/")[2].partition("-")[0] for name in first.requirements.packages) == [
        "colour",
        "lib",
        "shape",
    ]
    assert Project(root, given).variables() == first.variables()
    write_files(root.parent / "lib", {"code.txt": "CHANGED = 1"})
    assert Project(root, given).requirements.steps != first.requirements.steps
    assert steps(root, given[:1], package_bytes_max=10) == [([wheel.as_uri()], None)]


def test_the_output_of_pip_freeze_for_an_editable_project_needs_no_repository(root):
    write_files(root, backend("shop", "1.2"))
    install(root, "shop", "1.2")
    origin = json.dumps({"url": root.as_uri(), "dir_info": {"editable": True}})
    write_files(root.parent, {"site-packages/shop-1.2.dist-info/direct_url.json": origin})
    write_files(root, {"requirements.txt": "-e git+ssh://git@example.invalid/shop.git@12ab#egg=shop\nprices==1.0\n"})
    assert [lines for lines, _ in steps(root, "requirements.txt")] == [["prices==1.0"]]


@pytest.mark.parametrize(
    ("requirements", "message"),
    [
        ("missing.txt", "cannot read .*missing.txt"),
        ("loop.txt", "includes itself"),
        ("uv.lock", "not in pip's format"),
        (["./wheels/a-1-py3-none-any.whl"], "wheels/a-1-py3-none-any.whl"),
        ("poetry.toml", "poetry export"),
        (["./broken"], "cannot build .*broken"),
        ([1], "expected a file's path or a list of strings"),
    ],
)
def test_invalid_requirements_are_named(root, requirements, message):
    write_files(root, {"loop.txt": "-r loop.txt", "uv.lock": "version = 1", "poetry.toml": "[[tool.poetry.source]]"})
    write_files(root / "broken", backend("broken", "1"))
    with pytest.raises((ValueError, TypeError), match=message):
        Project(root, requirements)
