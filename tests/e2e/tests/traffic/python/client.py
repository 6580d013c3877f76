"""Uses gRPC and websockets through the load balancer. It prints each finished step, then waits for a line."""

import queue
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
from websockets.sync.client import connect

PORT = int(sys.argv[1])
TIMEOUT = 60

options = [("grpc.default_authority", "grpc.org"), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]
channel = grpc.insecure_channel(f"127.0.0.1:{PORT}", options)
done = threading.Event()


def open_websocket():
    return connect("ws://chat.org/", sock=socket.create_connection(("127.0.0.1", PORT)), open_timeout=TIMEOUT)


def call():
    return channel.unary_unary("/test.Echo/Ask")(b"hello", timeout=TIMEOUT)


def chat():
    with open_websocket() as websocket:
        websocket.send(b"hello")
        return websocket.recv(TIMEOUT)


def repeat(ask):
    answers = {ask()}
    while not done.wait(0.02):
        answers.add(ask())
    return answers | {ask()}


def finish(step):
    print(step, flush=True)
    if not sys.stdin.readline():
        sys.exit("the test has ended")


def hold_streams():
    messages = queue.Queue()
    answers = channel.stream_stream("/test.Echo/Talk")(iter(messages.get, None))
    with open_websocket() as websocket:

        def exchange(message):
            messages.put(message)
            websocket.send(message)
            return next(answers), websocket.recv(TIMEOUT)

        assert exchange(b"before") == (b"1 before", b"1 before")
        finish("opened")
        assert exchange(b"draining") == (b"1 draining", b"1 draining")
    messages.put(None)
    assert list(answers) == []


with ThreadPoolExecutor() as pool:
    loads = [pool.submit(repeat, ask) for ask in (call, chat)]
    try:
        hold_streams()
        finish("closed")
    finally:
        done.set()
for load in loads:
    assert load.result() == {b"1 hello", b"2 hello"}, load.result()
print("passed")
