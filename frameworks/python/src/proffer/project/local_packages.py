"""Packages on this machine's disk. They travel with the project, because agents do not have these paths."""

from __future__ import annotations

import hashlib
import sys
import tempfile
from pathlib import Path

from proffer.pool.remote.inventory import normalize
from proffer.project.installed import local_path
from proffer.project.prepare import PACKAGES
from proffer.project.resolution import Package, Resolution
from proffer.project.uv import Uv, UvError


class LocalPackages:
    def __init__(self, uv: Uv, bytes_max: int, resolution: Resolution) -> None:
        self.files: dict[str, bytes] = {}
        self._uv = uv
        self._bytes_left = bytes_max
        self._resolution = resolution

    def line_for(self, path: Path) -> str:
        """The requirement for a wheel, a source archive, or the folder of a package."""
        file = self._build(path) if path.is_dir() else path
        if directory := self._add([file]):
            return f"{directory}/{file.name}"
        if path.is_dir():
            raise ValueError(f"requirements: the wheel of {path} is too large to send. Publish it in an index")
        return path.as_uri()

    def links_for(self, package: Package) -> str | None:
        """Where agents find the wheels of a package that uv has found in a directory. None if there are none."""
        if (directory := local_path(package.source)) is None:
            return None
        wheels = [
            one for one in sorted(directory.glob("*.whl")) if _is_release(one.name, package.name, package.version)
        ]
        return (self._add(wheels) or package.source) if wheels else None

    def _add(self, files: list[Path]) -> str | None:
        """Returns their directory on agents, whose name follows their content. None if they are too large."""
        if (size := sum(file.stat().st_size for file in files)) > self._bytes_left:
            return None
        self._bytes_left -= size
        contents = {file.name: file.read_bytes() for file in files}
        directory = PACKAGES + hashlib.sha256(b"".join(contents.values())).hexdigest()[:32]
        self.files |= {f"{directory}/{name}": content for name, content in contents.items()}
        return f"./{directory}"

    def _build(self, directory: Path) -> Path:
        output = Path(tempfile.mkdtemp(dir=self._uv.scratch))
        # In the package's own folder, setuptools would keep the files of an earlier build.
        (output / "setup.cfg").write_text(f"[build]\nbuild_base = {output}/build\n", "utf-8")
        variables = {"DIST_EXTRA_CONFIG": str(output / "setup.cfg")}
        variables |= {"UV_FIND_LINKS": ",".join(self._resolution.links)} if self._resolution.links else {}
        no_index = [] if self._resolution.has_index else ["--no-index"]
        try:
            self._uv.run(["build", "--wheel", "--out-dir", output, *no_index, directory], **variables)
        except UvError as error:
            raise ValueError(f"requirements: cannot build {directory}:\n{error}") from error
        (wheel,) = output.glob("*.whl")
        if sys.platform != "linux" and not wheel.name.endswith("-any.whl"):
            raise ValueError(f"requirements: {directory} has compiled code. Name a wheel for Linux instead")
        return wheel


def _is_release(wheel: str, name: str, version: str) -> bool:
    own_name, _, rest = wheel.partition("-")
    return normalize(own_name) == name and rest.lower().startswith(f"{version}-")
