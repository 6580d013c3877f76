"""Runs on an agent. It unpacks a project, builds its environment, and then becomes the project's program.

Any Python 3 must be able to compile this file. Its arguments are one of:
    python ARGUMENTS        runs the environment's interpreter. It expands `=$PROFFER_SANDBOX` in the arguments
    command ARGUMENTS       runs any program
    receive DIGEST SIZE     stores a project from standard input, unless the cache has it

The description in the variables has these fields:
    digest, directory, paths    the project, its working directory, and its directories of modules
    requirements                two lists of lines: requirements and constraints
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

VARIABLE = "PROFFER_PROJECT_"
CACHE_LINK = ".cache-of-user"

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


def open_project(digest: str) -> "io.BufferedReader":
    """The client sends the archive once it sees that this task runs."""
    path = os.path.join(cache_directory("projects"), digest + ".zip")
    while True:
        with contextlib.suppress(FileNotFoundError):
            return open(path, "rb")
        time.sleep(0.01)


def unpack(source: "io.BufferedIOBase", directory: str) -> None:
    import shutil
    import zipfile

    os.makedirs(directory, exist_ok=True)
    with source, zipfile.ZipFile(source) as archive:
        for entry in archive.infolist():
            path, mode = os.path.join(directory, entry.filename), entry.external_attr >> 16
            if stat.S_ISDIR(mode):
                os.mkdir(path)
            elif stat.S_ISLNK(mode):
                os.symlink(os.fsdecode(archive.read(entry)), path)
            else:
                with archive.open(entry) as content, open(path, "wb") as file:
                    shutil.copyfileobj(content, file)
                os.chmod(path, 0o755 if mode & stat.S_IXUSR else 0o644)


def unpack_package(text: str, directory: str) -> None:
    import lzma

    for name, source in json.loads(lzma.decompress(base64.b64decode(text))).items():
        os.makedirs(os.path.dirname(os.path.join(directory, name)), exist_ok=True)
        with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
            file.write(source)


def environment_for(requirements: "list[list[str]]", image: "str | None") -> str:
    """Returns the directory of a complete environment. Only one task builds it, and the others wait."""
    began, directory = time.time(), cache_directory("environments")
    settings = sorted(item for item in os.environ.items() if item[0].startswith(("PIP_", "UV_")))
    key = json.dumps([requirements, image, settings, directory, sys.base_prefix, sys.version])
    path = os.path.join(directory, hashlib.sha256(key.encode()).hexdigest()[:32])
    # The project's program inherits this lock, which keeps the environment from being removed.
    os.set_inheritable(lock(path + ".used", fcntl.LOCK_SH), True)
    os.utime(path + ".used")
    building = lock(path + ".building", fcntl.LOCK_EX)
    if not os.path.exists(path + ".complete"):
        has_just_failed = os.path.exists(path + ".failed") and os.path.getmtime(path + ".failed") >= began
        if has_just_failed or not build(path, requirements):
            with open(path + ".failed", errors="replace") as log:
                sys.stderr.write(log.read())
            sys.exit(INSTALLATION_FAILED)
    os.close(building)
    remove_unused_environments(directory)
    return path


def build(path: str, requirements: "list[list[str]]") -> bool:
    import shutil
    import subprocess
    import venv

    shutil.rmtree(path, ignore_errors=True)
    venv.create(path, symlinks=True)
    files = [os.path.join(path, name) for name in ("requirements.txt", "constraints.txt")]
    for index, name in enumerate(files):
        with open(name, "w", encoding="utf-8") as file:
            file.write("\n".join(requirements[index]))
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    with open(path + ".log", "w") as log:
        for command in installer(os.path.join(path, "bin", "python"), ["-r", files[0], "-c", files[1]]):
            if code := subprocess.call(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=variables):
                log.write("The installer was killed. It may need more memory\n" if code < 0 else "")
                break
    if code:
        shutil.rmtree(path, ignore_errors=True)
    os.utime(path + ".log")
    os.replace(path + ".log", path + (".failed" if code else ".complete"))
    return not code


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
    if description["digest"]:
        inline = description.get("archive")
        unpack(io.BytesIO(base64.b64decode(inline)) if inline else open_project(description["digest"]), project)
        inside = (os.path.normpath(os.path.join(project, path)) for path in description["paths"])
        paths[:0] = [path for path in inside if os.path.isdir(path)]
    if "package" in description:
        unpack_package(description["package"], package)
        paths.append(package)
    if description["requirements"]:
        environment = environment_for(description["requirements"], description.get("image"))
        python = environment + "/bin/python"
        os.environ["VIRTUAL_ENV"] = environment
    if description["digest"]:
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
