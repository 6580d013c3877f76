"""The masters' addresses in `clusters.json`, which the `proffer` command shares. A stored address is only a hint."""

import contextlib
import json
import os
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from proffer.connection.addresses import is_address
from proffer.connection.credentials import configuration_directory

_CLUSTERS_MAX = 16
ADDRESSES_MAX = 32


@dataclass(frozen=True)
class KnownCluster:
    id: str
    masters: tuple[str, ...]


def find(contacts: list[str]) -> KnownCluster | None:
    """The cluster that the first of these addresses has led to before, here or in the job of this process."""
    entries = [*_read(_file()), *_entries(f"[{os.environ.get('PROFFER_CLUSTER_ADDRESSES', '')}]")]
    for contact in contacts:
        for entry in entries:
            if contact in entry["masters"] + entry["contacts"]:
                masters = (one for other in entries if other["cluster"] == entry["cluster"] for one in other["masters"])
                return KnownCluster(entry["cluster"], tuple(dict.fromkeys(filter(is_address, masters))))
    return None


def save(known: KnownCluster, contacts: list[str]) -> None:
    """Stores the masters, and the given addresses that have led to them. A file that cannot be written is no error."""
    if (file := _file()) is None:
        return
    entries = _read(file)
    before = next((entry for entry in entries if entry["cluster"] == known.id), {"cluster": known.id, "contacts": []})
    contacts = [*(one for one in contacts if one not in before["contacts"]), *before["contacts"]][:ADDRESSES_MAX]
    own = {**before, "masters": list(known.masters), "contacts": contacts}
    if own == before:
        return
    others = [entry for entry in entries if entry is not before]
    for entry in others:
        for key in ("masters", "contacts"):
            entry[key] = [address for address in entry[key] if address not in (*known.masters, *contacts)]
    with contextlib.suppress(OSError):
        _replace(file, json.dumps([own, *others][:_CLUSTERS_MAX], indent=2))


def _file() -> Path | None:
    directory = configuration_directory()
    return directory / "clusters.json" if directory else None


def _read(file: Path | None) -> list[dict[str, Any]]:
    try:
        return _entries(file.read_text("utf-8")) if file else []
    except (OSError, ValueError):
        return []


def _entries(text: str) -> list[dict[str, Any]]:
    try:
        entries = [{"masters": [], "contacts": [], **entry} for entry in json.loads(text)]
    except (TypeError, ValueError):
        return []
    types = {"cluster": str, "masters": list, "contacts": list}
    return [entry for entry in entries if all(isinstance(entry.get(key), kind) for key, kind in types.items())]


def _replace(file: Path, text: str) -> None:
    file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    descriptor, temporary = tempfile.mkstemp(dir=file.parent, prefix=".clusters-")
    try:
        with open(descriptor, "w", encoding="utf-8") as stream:
            stream.write(text)
        os.replace(temporary, file)
    finally:
        Path(temporary).unlink(missing_ok=True)
