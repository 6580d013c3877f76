"""Builds small wheels, so that installers need no index."""

import base64
import contextlib
import functools
import http.server
import threading
import zipfile


def write_wheel(directory, name, version, source=""):
    directory.mkdir(parents=True, exist_ok=True)
    info = f"{name}-{version}.dist-info"
    files = {
        f"{name}/__init__.py": f"VERSION = {version!r}\n{source}",
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        f"{info}/WHEEL": "Wheel-Version: 1.0\nGenerator: test\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{path},,\n" for path in [*files, f"{info}/RECORD"])
    with zipfile.ZipFile(path := directory / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        for member, text in files.items():
            wheel.writestr(zipfile.ZipInfo(member), text)
    return path


def only_from(directory):
    """The lines of a requirements file that keep installers from the network."""
    return ["--no-index", f"--find-links {directory}"]


class _Index(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        password = f"Basic {base64.b64encode(b'ann:secret').decode()}"
        if self.path.startswith("/company") and self.headers["Authorization"] != password:
            return self.send_error(401)
        return super().do_GET()

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serve(directory, tls=None):
    """Yields host:port. Each subdirectory is an index, and `company` wants the login ann:secret."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(_Index, directory=directory)) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def backend(name, version):
    """The files of a package that builds itself, so that it needs no index either."""
    source = f"""import pathlib, sys
sys.path.append({__file__.rpartition("/")[0]!r})
def build_wheel(wheel_directory, *_, **__):
    import wheels
    code = pathlib.Path("code.txt").read_text()
    return wheels.write_wheel(pathlib.Path(wheel_directory), {name!r}, {version!r}, code).name
"""
    system = '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'
    return {"backend.py": source, "pyproject.toml": f'{system}[project]\nname = "{name}"\nversion = "{version}"\n'}


def write_files(root, files):
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return root
