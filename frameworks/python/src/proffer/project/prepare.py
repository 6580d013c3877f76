"""Runs on an agent. It unpacks a project, builds its environment, and then becomes the project's program.

Any Python 3 must be able to compile this file. Its arguments are one of:
    python ARGUMENTS        runs the environment's interpreter. It expands `=$PROFFER_SANDBOX` in the arguments
    command ARGUMENTS       runs any program
    receive DIGEST SIZE     stores a project from standard input, unless the cache has it

The description in the variables has these fields:
    digest                      the archive, with the project's folder and its local packages
    directory, paths            with a folder: its working directory, and its directories of modules
    requirements                the fields of `Requirements` in requirements.py
    metadata                    the files that describe the project's own package
    version, image              the client's Python, and the task's image
    archive, package            for executors: the project itself, and the source of the package `proffer`
"""

import base64
import contextlib
import fcntl
import hashlib
import io
import json
import os
import stat
import sys
import time
import zlib
from collections.abc import Callable, Mapping
from typing import Any

VARIABLE = "PROFFER_PROJECT_"
CACHE_LINK = ".cache-of-user"
PACKAGES = ".proffer-packages/"
PYPI = "https://pypi.org/simple"
ALL_INDEXES = "unsafe-first-match"
SOURCE_OPTION = r"(?<!\S)(-i|--index-url|--extra-index-url|--trusted-host)[ \t=]*(\S+)"

WRONG_VERSION = 78
INSTALLATION_FAILED = 79

UNUSED_SECONDS = 7 * 24 * 3600
PROJECTS_KEPT = 5
RECENT_SECONDS = 600


def cache_directory(name: str) -> str:
    link = os.path.join(os.environ["PROFFER_SANDBOX"], CACHE_LINK)
    cache = link if os.path.isdir(link) else os.environ.get("PROFFER_CACHE", link)
    directory = os.path.join(os.path.realpath(cache), "python", name)
    os.makedirs(directory, exist_ok=True)
    return directory


def lock(path: str, kind: int) -> int:
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o666)
    fcntl.flock(descriptor, kind)
    return descriptor


def age(path: str) -> float:
    return time.time() - os.path.getmtime(path)


def receive(digest: str, size: str) -> None:
    directory = cache_directory("projects")
    path = os.path.join(directory, digest + ".zip")
    lock(path + ".lock", fcntl.LOCK_EX)
    if os.path.exists(path):
        return os.utime(path)
    os.write(1, b"?")
    # Memory counts against the task's limit, so the archive goes to the disk in pieces.
    with open(path + ".part", "wb") as file:
        while file.tell() < int(size):
            if not file.write(os.read(0, 1 << 20)):
                sys.exit("the project has arrived incomplete")
        file.flush()
        os.fsync(file.fileno())
    os.rename(path + ".part", path)
    with contextlib.suppress(OSError):
        paths = [os.path.join(directory, name) for name in os.listdir(directory) if name.endswith((".zip", ".part"))]
        for old in [one for one in sorted(paths, key=age)[PROJECTS_KEPT:] if age(one) > RECENT_SECONDS]:
            os.remove(old)


def open_archive(description: "dict[str, Any]") -> "io.BufferedIOBase":
    """The client sends the archive once it sees that this task runs."""
    if description.get("archive"):
        return io.BytesIO(base64.b64decode(description["archive"]))
    path = os.path.join(cache_directory("projects"), description["digest"] + ".zip")
    while True:
        with contextlib.suppress(FileNotFoundError):
            return open(path, "rb")
        time.sleep(0.01)


def unpack(source: "io.BufferedIOBase", directory: str, is_wanted: "Callable[[str], bool]") -> None:
    import shutil
    import zipfile

    os.makedirs(directory, exist_ok=True)
    with source, zipfile.ZipFile(source) as archive:
        for entry in (one for one in archive.infolist() if is_wanted(one.filename)):
            path, mode = os.path.join(directory, entry.filename), entry.external_attr >> 16
            os.makedirs(path if stat.S_ISDIR(mode) else os.path.dirname(path), exist_ok=True)
            if stat.S_ISLNK(mode):
                os.symlink(os.fsdecode(archive.read(entry)), path)
            elif not stat.S_ISDIR(mode):
                with archive.open(entry) as content, open(path, "wb") as file:
                    shutil.copyfileobj(content, file)
                os.chmod(path, 0o755 if mode & stat.S_IXUSR else 0o644)


def write_files(files: "Mapping[str, str]", directory: str) -> None:
    for name, text in files.items():
        os.makedirs(os.path.dirname(os.path.join(directory, name)), exist_ok=True)
        with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
            file.write(text)


def environment_for(description: "dict[str, Any]") -> str:
    """Returns the directory of a complete environment. Only one task builds it, and the others wait."""
    began, directory = time.time(), cache_directory("environments")
    settings = sorted(item for item in os.environ.items() if item[0].startswith(("PIP_", "UV_")))
    wanted = [description["requirements"], description.get("image")]
    key = json.dumps([wanted, settings, directory, sys.base_prefix, sys.version])
    path = os.path.join(directory, hashlib.sha256(key.encode()).hexdigest()[:32])
    # The project's program inherits this lock, which keeps the environment from being removed.
    os.set_inheritable(lock(path + ".used", fcntl.LOCK_SH), True)
    os.utime(path + ".used")
    building = lock(path + ".building", fcntl.LOCK_EX)
    if not os.path.exists(path + ".complete"):
        has_just_failed = os.path.exists(path + ".failed") and os.path.getmtime(path + ".failed") >= began
        if has_just_failed or not build(path, description):
            with open(path + ".failed", errors="replace") as log:
                sys.stderr.write(log.read())
            sys.exit(INSTALLATION_FAILED)
    os.close(building)
    remove_unused_environments(directory)
    return path


def build(path: str, description: "dict[str, Any]") -> bool:
    import shutil
    import venv

    shutil.rmtree(path, ignore_errors=True)
    venv.create(path, symlinks=True)
    requirements = description["requirements"]
    steps = requirements["steps"]
    if PACKAGES in json.dumps(steps):
        unpack(open_archive(description), path, lambda name: name.startswith(PACKAGES))
    with open(path + ".log", "w") as log:
        is_built = all(install(path, lines, index, requirements, log) for lines, index in steps)
    shutil.rmtree(os.path.join(path, PACKAGES) if is_built else path, ignore_errors=True)
    os.utime(path + ".log")
    os.replace(path + ".log", path + (".complete" if is_built else ".failed"))
    return is_built


def install(
    path: str, lines: "list[str]", index: "str | None", requirements: "dict[str, Any]", log: "io.TextIOWrapper"
) -> bool:
    import subprocess

    write_files({"requirements.txt": "\n".join(lines), "constraints.txt": "\n".join(requirements["constraints"])}, path)
    arguments = [
        "-r",
        "requirements.txt",
        *(["--no-deps"] if requirements["is_resolved"] else ["-c", "constraints.txt"]),
    ]
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    settings = with_options_of_file(pip_settings(os.environ), lines, variables)
    # Arguments would show the index's password to everybody.
    if index and requirements["is_resolved"]:
        # Other indexes may have another package of the same name. uv only asks them for what this one lacks.
        variables.update(PIP_INDEX_URL=index, PIP_EXTRA_INDEX_URL=index, PIP_NO_INDEX="0", UV_INDEX=index)
    elif index:
        variables.update(PIP_INDEX_URL=index, UV_DEFAULT_INDEX=index)
    if any("--hash" in line for line in lines):
        # A hash rules out another package of the same name, so uv may look in all indexes, as pip does.
        variables.setdefault("UV_INDEX_STRATEGY", ALL_INDEXES)
    variables.update(uv_variables(settings, variables, path))
    for command in installer(os.path.join(path, "bin", "python"), arguments):
        if code := subprocess.call(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=variables, cwd=path):
            log.write("The installer was killed. It may need more memory\n" if code < 0 else "")
            if index and requirements["is_resolved"] and command[1] == "-m" and has_failed_to_build(log.name):
                log.write("pip seeks build tools only in the package's index. Install uv here, or publish a wheel\n")
            return False
    return True


def has_failed_to_build(log: str) -> bool:
    with open(log, errors="replace") as file:
        return "build dependencies" in file.read()


def installer(python: str, arguments: "list[str]") -> "list[list[str]]":
    """The commands that install packages for this interpreter."""
    import importlib.metadata
    import shutil

    search = os.pathsep.join([os.environ.get("PATH", ""), os.path.dirname(sys.executable)])
    if uv := shutil.which("uv", path=search):
        return [[uv, "pip", "install", "--quiet", "--no-cache", "--compile-bytecode", "--python", python, *arguments]]
    install = ["install", "--quiet", "--no-cache-dir", "--disable-pip-version-check", "--no-input", *arguments]
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        # Older versions cannot install for another interpreter.
        if int(importlib.metadata.version("pip").partition(".")[0]) >= 23:
            return [[sys.executable, "-m", "pip", "--python", python, *install]]
    return [[python, "-m", "ensurepip"], [python, "-m", "pip", *install]]


def pip_settings(variables: "Mapping[str, str]") -> "dict[str, str]":
    """The settings of `pip install`, from pip's files and variables."""
    import configparser

    home, named = variables.get("HOME", "/nonexistent"), variables.get("PIP_CONFIG_FILE", "")
    own = [home + "/.pip", home + "/Library/Application Support/pip"]
    own.append(os.path.join(variables.get("XDG_CONFIG_HOME") or home + "/.config", "pip"))
    files = [os.path.join(directory, "pip.conf") for directory in ["/etc/xdg/pip", "/etc", *own, sys.prefix]]
    parser = configparser.RawConfigParser(strict=False)
    with contextlib.suppress(configparser.Error, UnicodeError):
        parser.read([] if named == os.devnull else [*files, named], "utf-8-sig")
    found = [item for name in ("global", "install") if parser.has_section(name) for item in parser.items(name)]
    found += [(name[4:], value) for name, value in variables.items() if name.startswith("PIP_")]
    return {name.lower().replace("_", "-"): value for name, value in found if value}


def with_options_of_file(
    pip: "Mapping[str, str]", lines: "list[str]", variables: "Mapping[str, str]"
) -> "dict[str, str]":
    """pip's settings while it installs these lines. The key `file-index-url` says that they name the index."""
    import re

    expanded = re.sub(r"\$\{(\w+)\}", lambda found: variables.get(found[1], found[0]), "\n".join(lines))
    options = re.findall(SOURCE_OPTION, expanded)
    settings = dict(pip)
    for option, value in options:
        if option in ("-i", "--index-url"):
            # For pip, a file's index replaces all those of the settings.
            settings.update({"index-url": value, "file-index-url": value, "extra-index-url": ""})
    for option, value in options:
        if option in ("--extra-index-url", "--trusted-host"):
            settings[option[2:]] = settings.get(option[2:], "") + " " + value
    return settings


def uv_variables(pip: "Mapping[str, str]", variables: "Mapping[str, str]", directory: str) -> "dict[str, str]":
    """The variables with which uv uses pip's sources. The client and the agents both run uv with these.

    The sources go into uv's system settings, which all its others override. Only a file's index overrides those.
    """
    own = []
    for place in reversed([*(variables.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":"), "/etc"]):
        with contextlib.suppress(OSError), open(place + "/uv/uv.toml", encoding="utf-8") as file:
            own = [line for line in file.read().splitlines() if not line.lstrip().startswith("#")]
    indexes = [*pip.get("extra-index-url", "").split(), pip.get("index-url", PYPI)]
    # uv takes a package from the first index that has it, and anybody can put one on PyPI.
    indexes.sort(key=lambda url: url.rstrip("/") == PYPI)
    links = [one for one in pip.get("find-links", "").split() if "://" in one or os.path.exists(one)]
    settings = {
        "index-url": indexes[-1],
        "extra-index-url": indexes[:-1],
        "no-index": pip.get("no-index", "").lower() in ("1", "true", "yes", "on"),
        "find-links": [one if "://" in one else os.path.abspath(one) for one in links],
        "allow-insecure-host": pip.get("trusted-host", "").split(),
    }
    taken = " ".join(line.partition("=")[0] for line in own)
    free = [name for name in settings if name not in taken and not ("index" in name and "index" in taken)]
    lines = [name + " = " + json.dumps(settings[name]) for name in free if settings[name] and settings[name] != PYPI]
    write_files({"uv/uv.toml": "\n".join([*lines, *own])}, directory)
    added = {
        "XDG_CONFIG_DIRS": directory,
        "SSL_CERT_FILE": variables.get("SSL_CERT_FILE") or pip.get("cert"),
        "UV_DEFAULT_INDEX": pip.get("file-index-url"),
    }
    return {name: value for name, value in added.items() if value}


def remove_unused_environments(directory: str) -> None:
    for path in [os.path.join(directory, name[:-5]) for name in os.listdir(directory) if name.endswith(".used")]:
        with contextlib.suppress(OSError):
            if age(path + ".used") > UNUSED_SECONDS:
                import shutil

                unused = lock(path + ".used", fcntl.LOCK_EX | fcntl.LOCK_NB)
                with open(unused):
                    # An interrupted installation has no such file.
                    with contextlib.suppress(FileNotFoundError):
                        os.remove(path + ".complete")
                    shutil.rmtree(path)


def take_description() -> str:
    count = sum(name.startswith(VARIABLE) and name[len(VARIABLE) :].isdigit() for name in os.environ)
    text = "".join(os.environ.pop(VARIABLE + str(index)) for index in range(count))
    return zlib.decompress(base64.b85decode(text)).decode()


def run(action: str, arguments: "list[str]") -> None:
    description, python = json.loads(take_description()), sys.executable
    own = sys.implementation.name + " " + ".".join(map(str, sys.version_info[:2]))
    if description.get("version", own) != own:
        sys.stderr.write(python + " is " + own + ", but the client runs " + description["version"] + "\n")
        sys.exit(WRONG_VERSION)
    project, package = (os.path.join(os.environ["PROFFER_SANDBOX"], name) for name in ("project", ".package"))
    paths = [os.environ.get("PYTHONPATH")]
    if description["directory"]:
        unpack(open_archive(description), project, lambda name: not name.startswith(PACKAGES))
        inside = (os.path.normpath(os.path.join(project, path)) for path in description["paths"])
        paths[:0] = [path for path in inside if os.path.isdir(path)]
    write_files(description["metadata"], package)
    if "package" in description:
        import lzma

        write_files(json.loads(lzma.decompress(base64.b64decode(description["package"]))), package)
    paths.append(package if os.path.isdir(package) else None)
    if description["requirements"]:
        environment = environment_for(description)
        python = environment + "/bin/python"
        os.environ["VIRTUAL_ENV"] = environment
    if description["directory"]:
        os.chdir(os.path.join(project, description["directory"]))
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(python), os.environ.get("PATH", os.defpath)])
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
    sandbox = "=" + os.environ["PROFFER_SANDBOX"]
    own_arguments = (argument.replace("=$PROFFER_SANDBOX", sandbox) for argument in arguments)
    command = [python, *own_arguments] if action == "python" else arguments
    os.execvp(command[0], command)


if __name__ == "__main__":
    if sys.argv[1] == "receive":
        receive(*sys.argv[2:])
    else:
        run(sys.argv[1], sys.argv[2:])
