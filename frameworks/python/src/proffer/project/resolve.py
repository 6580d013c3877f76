"""Resolves requirements once, to this program's versions and sources, so that all agents install the same."""

from __future__ import annotations

import contextlib
import logging
import re
import secrets
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from proffer.pool.remote.inventory import normalize
from proffer.project import installed
from proffer.project.local_packages import LocalPackages
from proffer.project.prepare import ALL_INDEXES, PYPI, SOURCE_OPTION, with_options_of_file
from proffer.project.requirements import InstallStep, Requirements, RequirementsInput
from proffer.project.resolution import Package, Resolution, compile_requirements, hashes_at_urls, is_changeable_url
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
        if given.has_hashes:
            return _unresolved(given, further, uv, own)
        try:
            resolution = _compile_like_pip(given, further, uv, own)
            hashes = hashes_at_urls(resolution, uv)
        except UvError as error:
            try:
                requirements = _unresolved(given, further, uv, own)
            except ValueError as refusal:
                raise ValueError(f"{refusal}, and uv fails on this machine: {error}") from None
            message = "requirements: agents may install other versions or sources, because uv fails on this machine: %s"
            _log.warning(message, error)
            return requirements
        if differences := [text for one in resolution.packages if (text := _difference(one, own, hashes))]:
            _log.warning("requirements: agents get other packages than this program has: %s", ", ".join(differences))
        local = LocalPackages(uv, bytes_max, resolution)
        return Requirements(_steps(given, resolution, local), packages=local.files, versions=hashes)


def _compile_like_pip(given: RequirementsInput, further: Sequence[str], uv: Uv, own: dict[str, str]) -> Resolution:
    """uv takes a package from the first index that has it, even if only a later index has the wanted version.

    So a second attempt lets uv look at all indexes. It then also passes an index that refuses the login. Anybody could
    have put a package of the same name on the next one, so the logins are checked first.
    """
    if not uv.pip_settings.get("extra-index-url", "").strip():
        return compile_requirements(given, further, uv, own)
    with contextlib.suppress(UvError):
        resolution = compile_requirements(given, further, uv, own)
        if not any(_difference(package, own, {}) for package in resolution.packages):
            return resolution
    uv.require_logins()
    uv.variables.setdefault("UV_INDEX_STRATEGY", ALL_INDEXES)
    return compile_requirements(given, further, uv, own)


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


def _difference(package: Package, own: dict[str, str], hashes: dict[str, str]) -> str | None:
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
    if origin and origin.sha256 and hashes.get(name, origin.sha256) != origin.sha256:
        return f"{name} as it is now at {Uv.without_passwords(origin.url)}"
    return None


def _unresolved(given: RequirementsInput, further: Sequence[str], uv: Uv, own: dict[str, str]) -> Requirements:
    lines = [*given.lines_for_agents(), *further]
    pip = with_options_of_file({}, lines, uv.variables) if uv.tasks_name_index else uv.pip_settings
    options = [f"--index-url {pip['file-index-url']}"] if "file-index-url" in pip else []
    for name in ("extra-index-url", "trusted-host"):
        options += [f"--{name} {value}" for value in pip.get(name, "").split()]
    # pip wants a hash for each package if one has it, so the others get a run of their own.
    hashed: list[str] = []
    others: list[str] = []
    for line in filter(None, (re.sub(SOURCE_OPTION, "", line).strip() for line in lines)):
        if line.startswith("-") and not line.startswith(("-e", "--editable", "-r", "--requirement")):
            options.append(line)
        else:
            (hashed if "--hash" in line else others).append(line)
    steps = [InstallStep([*options, *packages], pip.get("index-url")) for packages in (hashed, others) if packages]
    named = set(map(normalize, re.findall(r"[\w.-]+", "\n".join(lines))))
    versions = {name: own[name] for name in sorted(named & own.keys())}
    # Nobody here can tell whether the file at a URL has changed, so each pool installs it again.
    versions |= {line: secrets.token_hex() for line in others if is_changeable_url(line)}
    return Requirements(steps, is_resolved=False, constraints=given.constraints, versions=versions)
