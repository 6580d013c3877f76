"""Asks each listener of a plan in every protocol of the cluster, opens the plan's files, and prints what came back.

Usage: probe.py PLAN [VARIABLE WITH A TOKEN]. It only asks for things, and changes nothing.
"""

import asyncio
import concurrent.futures
import json
import os
import pathlib
import re
import socket
import ssl
import struct
import sys
import tempfile

# Seconds after which a listener is taken not to speak a protocol. Some wait for more of the request.
SILENCE = 8

# Seconds for an answer from a role, which always gives one. A loaded machine must not hide it.
PATIENCE = 60

# The kinds of sockets, as ss names them.
STREAMS = ["tcp", "u_str"]
DATAGRAMS = ["udp", "u_dgr"]

CALLS = [
    "/grpc.health.v1.Health/Check",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/proffer.v1.AccessService/GetAccess",
    "/proffer.v1.AgentService/Link",
    "/proffer.v1.ExecutorService/Attach",
    "/proffer.v1.OperatorService/GetCluster",
    "/proffer.v1.OperatorService/ListAgents",
    "/proffer.v1.OperatorService/ListTasks",
]

STEP = json.dumps({"key": "tls-guessed", "line": "id", "environment": {}}).encode()
MESSAGES = [
    ("step", "id", struct.pack(">BI", 0, len(STEP)) + STEP),
    ("haproxy", "show stat", b"show stat\n"),
    ("haproxy", "show proc", b"show proc\n"),
]

# How servers turn down a foreign protocol: an HTTP error, a TLS alert, or the settings with which HTTP/2 begins.
REJECTION = re.compile(rb"HTTP/1\.[01] [45]|\x15\x03|\x00\x00.\x04\x00\x00\x00\x00\x00", re.DOTALL)

DNS_QUESTION = struct.pack(">6H", 1, 0, 1, 0, 0, 0) + b"\x06leader\x07proffer\x00" + struct.pack(">2H", 1, 1)

with open(sys.argv[1], encoding="utf-8") as plan:
    PLAN = json.load(plan)
AUTHORIZATION = f"Authorization: Bearer {os.environ[sys.argv[2]].strip()}\r\n" if len(sys.argv) > 2 else ""
REPLIES = []

# An agent has a silent socket for each of its cores, and all are waited for at once.
THREADS = concurrent.futures.ThreadPoolExecutor(len(PLAN["listeners"]))


def note(target, way, what, served, body):
    REPLIES.append({"target": target, "way": way, "what": what, "served": served, "body": body.decode("latin-1")})


def tls(newest):
    """Settings that accept any server: a stranger has nothing to lose."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, newest
    return context


SCHEMES = {"http": None, "https": tls(ssl.TLSVersion.TLSv1_3)}


def patience(address):
    return PATIENCE if address in PLAN["roles"] else SILENCE


def is_unix(address):
    return address[0] == "@" or not re.search(r":\d+$", address)


def host_and_port(address):
    host, port = address.rsplit(":", 1)
    return host.strip("[]"), int(port)


async def connect(address, context):
    security = {"ssl": context, "server_hostname": ""} if context else {}
    if is_unix(address):
        return await asyncio.open_unix_connection(re.sub("^@", "\0", address), **security)
    return await asyncio.open_connection(*host_and_port(address), **security)


async def exchange(address, context, message):
    """All that comes back until the connection ends, breaks, or the time is up."""
    received = bytearray()

    async def talk():
        reader, writer = await connect(address, context)
        try:
            writer.write(message)
            while piece := await reader.read(1 << 16):
                received.extend(piece)
        finally:
            writer.transport.abort()

    try:
        await asyncio.wait_for(talk(), patience(address))
    except (OSError, asyncio.TimeoutError):
        pass
    return bytes(received)


async def get(address, scheme, path):
    """Asks for a page, and says whether the answer was HTTP."""
    request = f"GET {path} HTTP/1.0\r\nHost: localhost\r\n{AUTHORIZATION}\r\n"
    answer = await exchange(address, SCHEMES[scheme], request.encode())
    if status := re.match(rb"HTTP/1\.[01] (\d+)", answer):
        head, _, body = answer.partition(b"\r\n\r\n")
        # A server that only speaks gRPC says "unimplemented" with the status 200.
        note(address, scheme, path, int(status[1]) < 400 and (bool(body) or b"grpc-status: 12" not in head), body)
    return bool(status)


async def get_all(address, scheme):
    if await get(address, scheme, "/health"):
        # With all pages at once, a busy machine would exceed the server's time limit for TLS handshakes.
        for first in range(0, len(PLAN["pages"]), 8):
            await asyncio.gather(*(get(address, scheme, path) for path in PLAN["pages"][first : first + 8]))


async def call_all(address, way):
    """Makes all gRPC calls with an empty message. A call is served if a message comes back."""
    route = ["--abstract-unix-socket", address[1:]] if address[0] == "@" else ["--unix-socket", address]
    route, host = (route, "localhost") if is_unix(address) else ([], address)
    scheme, version = ("https", "--http2") if way == "grpcs" else ("http", "--http2-prior-knowledge")
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        (directory / "message").write_bytes(bytes(5))
        (directory / "headers").write_text(f"{AUTHORIZATION}Content-Type: application/grpc\r\n")
        arguments = ["--disable", "--silent", "--insecure", "--noproxy", "*", "--parallel", "--parallel-immediate"]
        arguments += ["--max-time", str(patience(address)), "--header", "@headers", "--data-binary", "@message"]
        arguments += ["--write-out", "%{urlnum} %{content_type}\n", version, *route]
        for number, path in enumerate(CALLS):
            arguments += ["--output", str(number), f"{scheme}://{host}{path}"]
        pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.DEVNULL}
        printed, _ = await (await asyncio.create_subprocess_exec("curl", *arguments, cwd=name, **pipes)).communicate()
        for number in re.findall(r"^(\d+) application/grpc", printed.decode(), re.MULTILINE):
            body = (directory / number).read_bytes() if (directory / number).exists() else b""
            note(address, way, CALLS[int(number)], bool(body), body)


async def send(address, scheme, way, what, message):
    if answer := await exchange(address, SCHEMES[scheme], message):
        note(address, way, what, not REJECTION.match(answer), answer)


async def shake_hands_with_old_tls(address):
    try:
        _, writer = await asyncio.wait_for(connect(address, tls(ssl.TLSVersion.TLSv1_2)), patience(address))
    except (OSError, asyncio.TimeoutError):
        return
    writer.transport.abort()
    note(address, "TLS 1.2", "a handshake", True, b"")


def ask_for_name(address):
    """Sends a question of DNS to a socket for datagrams."""
    if is_unix(address):
        family, own, peer = socket.AF_UNIX, "", re.sub("^@", "\0", address)
    else:
        family, own, peer = socket.AF_INET6 if "[" in address else socket.AF_INET, ("", 0), host_and_port(address)
    with socket.socket(family, socket.SOCK_DGRAM) as datagrams:
        datagrams.settimeout(SILENCE)
        datagrams.bind(own)
        try:
            datagrams.sendto(DNS_QUESTION, peer)
            answer = datagrams.recv(1 << 16)
        except OSError:
            return
    note(address, "dns" if answer[:2] == DNS_QUESTION[:2] else "datagram", "leader.proffer", True, answer)


async def probe_datagrams(address):
    await asyncio.get_running_loop().run_in_executor(THREADS, ask_for_name, address)


async def ask_for_pages_and_calls(address):
    await asyncio.gather(
        *(get_all(address, scheme) for scheme in SCHEMES),
        *(call_all(address, way) for way in ("grpc", "grpcs")),
    )


async def try_other_protocols(address):
    await asyncio.gather(
        *(send(address, scheme, *message) for scheme in SCHEMES for message in MESSAGES),
        shake_hands_with_old_tls(address),
    )


def listeners(kinds):
    return [one["address"] for one in PLAN["listeners"] if one["kind"] in kinds]


def read_file(path):
    try:
        with open(path, "rb") as file:
            has_content = bool(file.read(1))
    except OSError:
        return
    note(path, "file", "its content", has_content, b"")


async def main():
    for one in PLAN["listeners"]:
        if one["kind"] not in STREAMS + DATAGRAMS:
            note(one["address"], one["kind"], "a kind of socket that the probe cannot try", True, b"")
    # What has to answer is asked first. The many connections to silent listeners would delay it beyond its time limits.
    files = [address for address in listeners(["u_str"]) if address[0] != "@"]
    await asyncio.gather(
        *(send(address, "http", *message) for address in files for message in MESSAGES),
        *map(probe_datagrams, listeners(DATAGRAMS)),
    )
    for address in PLAN["roles"]:
        await ask_for_pages_and_calls(address)
    await asyncio.gather(
        *(ask_for_pages_and_calls(address) for address in listeners(STREAMS) if address not in PLAN["roles"]),
        *map(try_other_protocols, listeners(STREAMS)),
    )
    for path in PLAN["files"]:
        read_file(path)
    print(json.dumps(REPLIES))


asyncio.run(main())
