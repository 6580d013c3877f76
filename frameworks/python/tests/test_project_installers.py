"""One table of requirements files. An agent must get the client's packages, whether each side uses pip or uv."""

import hashlib
import os
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

import pytest
import uv

from proffer.project import Project, prepare
from wheels import backend, serve, write_files, write_wheel

pytestmark = [pytest.mark.slow, pytest.mark.requires("openssl")]

BOTH = ("pip", "uv")
WHEELS = [
    ("public", "prices", "9.0"),
    ("public", "web", "2.0"),
    ("own", "prices", "1.0"),
    ("extra", "web", "1.0"),
    ("extra", "tensors", "1.0"),
]

# The file, and the installers that can install it on the client.
FILES = {
    "default index": ("prices\nweb", BOTH),
    "own index": ("--index-url {http}/own\nprices", BOTH),
    "own index with hashes": ("-i {http}/own\nprices==1.0 \\\n  --hash=sha256:{own_prices}", BOTH),
    "trusted host": ("--trusted-host 127.0.0.1\n--index-url {https}/own\nprices", ["pip"]),
    "trusted host with hashes": (
        "-i {https}/own --trusted-host 127.0.0.1\nprices==1.0 --hash=sha256:{own_prices}",
        ["pip"],
    ),
    "extra index with an old copy": ("--extra-index-url {http}/extra\ntensors\nweb", BOTH),
    "extra index and a pin": ("--extra-index-url {http}/extra\ntensors\nweb==2.0", ["pip"]),
    "extra index with hashes": ("--extra-index-url {http}/extra\nweb==2.0 --hash=sha256:{public_web}", ["pip"]),
    "export of uv": ("-e .\nweb==2.0 \\\n    --hash=sha256:{public_web}\n    # via shop", ["uv"]),
    "URL": ("prices @ {http}/own/prices/prices-1.0-py3-none-any.whl", BOTH),
}


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    directory = tmp_path_factory.mktemp("certificate")
    command = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=index -keyout key -out certificate"
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "certificate", directory / "key")
    return context


@pytest.fixture
def places(tmp_path, monkeypatch, tls):
    """The values for the table. The settings of both machines name the index `public`."""
    values = {}
    for index, name, version in WHEELS:
        wheel = write_wheel(tmp_path / "indexes" / index / name, name, version, f"ORIGIN = {index!r}")
        values[f"{index}_{name}"] = hashlib.sha256(wheel.read_bytes()).hexdigest()
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    monkeypatch.setattr("sys.path", [str(tmp_path / "site-packages"), *sys.path])
    with serve(tmp_path / "indexes") as plain, serve(tmp_path / "indexes", tls) as secure:
        write_files(tmp_path, {"pip.conf": f"[global]\nindex-url = http://{plain}/public\n"})
        yield values | {"http": f"http://{plain}", "https": f"https://{secure}"}


def install_on_client(tmp_path, installer, text, places):
    site = tmp_path / "site-packages"
    shutil.rmtree(site, ignore_errors=True)
    # The project itself reaches workers as its folder.
    file = write_files(tmp_path, {"client.txt": text.replace("-e .\n", "")}) / "client.txt"
    command = [sys.executable, "-m", installer, *(["pip"] if installer == "uv" else []), "install", "--quiet"]
    if installer == "uv":
        # Unlike pip, uv prefers the index of its settings to that of a file.
        has_index = text.startswith(("-i", "--index-url"))
        write_files(tmp_path, {"uv.toml": "" if has_index else f'index-url = "{places["http"]}/public"'})
        command += ["--python", sys.executable, "--config-file", tmp_path / "uv.toml", "--no-cache"]
    subprocess.run([*command, "--target", site, "-r", file], check=True, capture_output=True)
    return packages_in(site)


def describe(tmp_path, text):
    own = backend("shop", "1")
    own["pyproject.toml"] += 'dependencies = ["web>=1"]\n'
    root = write_files(tmp_path / "shop", own | {"requirements.txt": text})
    return {"requirements": vars(Project(root, "requirements.txt").requirements) | {"packages": None}}


def install_on_agent(tmp_path, installer, description, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("shutil.which", lambda *_, **__: uv.find_uv_bin() if installer == "uv" else None)
        patch.setenv("PROFFER_SANDBOX", str(tmp_path / installer))
        environment = prepare.environment_for(description)
    return packages_in(next(Path(environment).glob("lib/*/site-packages")))


def packages_in(site):
    return {file.parent.name: file.read_text() for file in site.glob("*/__init__.py")}


@pytest.mark.parametrize(("name", "client"), [(name, client) for name in FILES for client in FILES[name][1]])
def test_agents_get_the_clients_packages(tmp_path, places, monkeypatch, caplog, name, client):
    text = FILES[name][0].format(**places)
    own = install_on_client(tmp_path, client, text, places)
    description = describe(tmp_path, text)
    assert own
    assert caplog.text == ""
    for agent in BOTH:
        assert install_on_agent(tmp_path, agent, description, monkeypatch) == own, agent


@pytest.mark.parametrize("agent", BOTH)
def test_a_file_that_is_replaced_at_its_url_is_fetched_again(tmp_path, places, monkeypatch, caplog, agent):
    text = FILES["URL"][0].format(**places)
    # Older versions of pip only record a hash that the URL has.
    install_on_client(tmp_path, "pip", f"{text}#sha256={places['own_prices']}", places)
    first = describe(tmp_path, text)
    install_on_agent(tmp_path, agent, first, monkeypatch)
    assert describe(tmp_path, text) == first

    wheel = write_wheel(tmp_path / "indexes/own/prices", "prices", "1.0", "RATE = 19")
    # The server tells versions apart by whole seconds.
    os.utime(wheel, (wheel.stat().st_mtime + 5,) * 2)
    assert "RATE = 19" in install_on_agent(tmp_path, agent, describe(tmp_path, text), monkeypatch)["prices"]
    assert "prices as it is now at" in caplog.text
