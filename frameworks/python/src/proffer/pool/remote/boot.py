"""The command of a worker's task. It checks the Python version, and waits for the rest of the worker's code.

Any Python 3 must be able to compile this file. Arguments: the client's version, the worker's number, its memory in MiB.
"""

import marshal
import os
import socket
import struct
import sys
import zlib

FRAME = struct.Struct("!IBIQQ")
WRONG_VERSION = 78


def check_version(expected: str) -> None:
    own = sys.implementation.name + " " + ".".join(map(str, sys.version_info[:2]))
    if own != expected:
        sys.stderr.write(sys.executable + " is " + own + ", but the client runs " + expected + "\n")
        sys.exit(WRONG_VERSION)


def listen(number: str, sandbox: str) -> socket.socket:
    # The whole path may be too long for a socket's address.
    os.chdir(os.path.join(sandbox, ".pool-sockets"))
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(number)
    listener.listen(8)
    return listener


def read(connection: socket.socket, count: int) -> bytes:
    data = b""
    while len(data) < count:
        more = connection.recv(count - len(data))
        if not more:
            raise ConnectionError
        data += more
    return data


def receive_code(listener: socket.socket) -> "tuple[socket.socket, bytes]":
    while True:
        connection = listener.accept()[0]
        try:
            return connection, read(connection, FRAME.unpack(read(connection, FRAME.size))[2])
        except ConnectionError:
            connection.close()


def unpack(archive: bytes, directory: str) -> "list[str]":
    files = marshal.loads(zlib.decompress(archive))
    for name, content in files.items():
        path = os.path.join(directory, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(content)
    return list(files)


def main() -> None:
    version, number, memory = sys.argv[1:]
    check_version(version)
    start, sandbox = os.getcwd(), os.environ["PROFFER_SANDBOX"]
    listener = listen(number, sandbox)
    os.chdir(start)
    connection, code = receive_code(listener)
    directory = os.path.join(sandbox, ".pool")
    unpack(code, os.path.join(directory, "code"))
    sys.path.insert(0, os.path.join(directory, "code"))
    del sys.argv[1:]
    __import__("_proffer_worker.worker").worker.main(listener, connection, int(number), float(memory), directory)


if __name__ == "__main__":
    main()
