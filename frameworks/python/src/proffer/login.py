"""Finds the login of this process."""

from __future__ import annotations

import functools
import os

from proffer.v1 import types_pb2


@functools.cache
def own_login() -> types_pb2.Login | None:
    """The Unix id, group and umask that this process had at the first call. None on Windows."""
    if os.name != "posix":
        return None
    # Setting the umask is the only portable way to read it. Other threads get a strict one meanwhile.
    umask = os.umask(0o077)
    os.umask(umask)
    uid, gid = os.geteuid(), os.getegid()
    # A user without an entry, as in many containers, has not chosen the group.
    return types_pb2.Login(uid=uid, gid=None if _own_group(uid) in (gid, None) else gid, umask=umask)


def _own_group(uid: int) -> int | None:
    import pwd

    try:
        return pwd.getpwuid(uid).pw_gid
    except KeyError:
        return None
