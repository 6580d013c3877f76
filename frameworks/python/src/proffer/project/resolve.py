"""Resolves requirements once, to this program's versions and sources, so that all agents install the same."""

from __future__ import annotations

import logging
import re
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from proffer.pool.remote.inventory import normalize
from proffer.project import installed
from proffer.project.local_packages import LocalPackages
from proffer.project.prepare import PYPI
from proffer.project.requirements import InstallStep, Requirements, RequirementsInput
from proffer.project.resolution import Package, Resolution, compile_requirements
from proffer.project.uv import Uv, UvError

_log = logging.getLogger("proffer.project")


def resolve(given: RequirementsInput, further: Sequence[str], env: Mapping[str, str], bytes_max: int) -> Requirements:
    """Local packages beyond `bytes_max` must exist at the same path on agents."""
    if not (given.is_project or given.lines or further):
        return Requirements()
    own = installed.versions()
    with tempfile.TemporaryDirectory() as scratch:
        uv = Uv(given, env, Path(scratch))
        # Only the installer that downloads a file can check its hash.
        if any("--hash" in line for line in given.lines):
            return _unresolved(given, further, uv, own)
        try:
            resolution = compile_requirements(given, further, uv, own)
        except UvError as error:
            try:
                requirements = _unresolved(given, further, uv, own)
            except ValueError as refusal:
                raise ValueError(f"{refusal}, and uv fails on this machine: {error}") from None
            message = "requirements: agents may install other versions or sources, because uv fails on this machine: %s"
            _log.warning(message, error)
            return requirements
        if differences := [text for one in resolution.packages if (text := _difference(one, own))]:
            _log.warning("requirements: agents get other packages than this program has: %s", ", ".join(differences))
        local = LocalPackages(uv, bytes_max, resolution)
        return Requirements(_steps(given, resolution, local), packages=local.files)


def _steps(given: RequirementsInput, resolution: Resolution, local: LocalPackages) -> list[InstallStep]:
    """Each package comes from where uv has found it, because another source may have one of the same name."""
    by_index: dict[str | None, list[str]] = {}
    without_index: list[str] = []
    # The project's own code arrives as its folder or its modules.
    for package in (one for one in resolution.packages if one.path != given.directory):
        if package.path:
            by_index.setdefault(None, []).append(local.line_for(package.path))
        elif wheels := local.links_for(package):
            without_index += [f"--find-links {wheels}", package.line]
        elif package.source in resolution.links:
            # The build of a source archive may need an index.
            is_archive = resolution.has_index and package.source.startswith("file:")
            lines = by_index.setdefault(None, []) if is_archive else without_index
            lines += [f"--find-links {package.source}", package.line]
        else:
            by_index.setdefault(None if package.source in ("", PYPI) else package.source, []).append(package.line)
    steps = [InstallStep([*resolution.options, *lines], index) for index, lines in by_index.items()]
    return steps + [InstallStep(["--no-index", *resolution.options, *without_index])] * bool(without_index)


def _difference(package: Package, own: dict[str, str]) -> str | None:
    name, version = package.name, package.version
    if name not in own or package.path:
        return None
    if version and own[name].lower() != version:
        return f"{name} {version} instead of {own[name]}"
    origin = installed.origin(name)
    if origin and version:
        return f"{name} from an index instead of {Uv.without_passwords(origin.url)}"
    if origin and origin.commit and origin.commit not in package.line:
        return f"{name} in another commit than {origin.commit[:12]}"
    return None


def _unresolved(given: RequirementsInput, further: Sequence[str], uv: Uv, own: dict[str, str]) -> Requirements:
    lines = [*given.lines_for_agents(), *further]
    pip = {} if uv.tasks_name_index else uv.pip_settings
    extra = [f"--extra-index-url {url}" for url in pip.get("extra-index-url", "").split()]
    named = set(map(normalize, re.findall(r"[\w.-]+", "\n".join(lines))))
    versions = {name: own[name] for name in sorted(named & own.keys())}
    steps = [InstallStep([*extra, *lines], pip.get("index-url"))]
    return Requirements(steps, is_resolved=False, constraints=given.constraints, versions=versions)
