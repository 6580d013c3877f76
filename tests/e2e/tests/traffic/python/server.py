"""Serves gRPC on the first port and websockets on the second. Each answer starts with the app's version."""

import os
from concurrent.futures import ThreadPoolExecutor

import grpc
from websockets.sync.server import serve

VERSION = os.environ["VERSION"].encode()


def ask(message, _context):
    return VERSION + b" " + message


def talk(messages, context):
    return (ask(message, context) for message in messages)


def chat(socket):
    for message in socket:
        socket.send(ask(message, None))


methods = {"Ask": grpc.unary_unary_rpc_method_handler(ask), "Talk": grpc.stream_stream_rpc_method_handler(talk)}
server = grpc.server(ThreadPoolExecutor(16), [grpc.method_handlers_generic_handler("test.Echo", methods)])
server.add_insecure_port(f"127.0.0.1:{os.environ['PORT0']}")
server.start()
serve(chat, "127.0.0.1", int(os.environ["PORT1"])).serve_forever()
