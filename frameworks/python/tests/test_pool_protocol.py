"""The streams between the client and a worker, on a connection that breaks."""

import pickle
import random

from proffer.pool.remote import protocol
from proffer.pool.remote.chunks import Chunks, dump, load
from proffer.pool.remote.protocol import DATA, Channel, FrameParser


class End:
    def __init__(self):
        self.channel, self.sent, self.received = Channel(7), [], []
        self.connect()

    def connect(self):
        self.parser, self.wire = FrameParser(), b""
        self.channel.rewind()

    def write(self, window=None):
        self.wire += b"".join([self.channel.frame(DATA), *self.channel.frames(window)])

    def read(self, other, count):
        data, other.wire = other.wire[:count], other.wire[count:]
        for frame in self.parser.feed(data):
            self.channel.receive(frame)
        while (header := self.channel.header()) and (body := self.channel.body()) is not None:
            self.received.append((header, body.read(body.size)))


def test_messages_arrive_once_and_in_order(monkeypatch):
    monkeypatch.setattr(protocol, "PAYLOAD_BYTES_MAX", 50)
    for seed in range(100):
        chance, ends = random.Random(seed), [End(), End()]
        for step in range(150):
            one, other = chance.sample(ends, 2)
            match chance.choices(["send", "write", "read", "break"], [3, 4, 8, 1])[0]:
                case "send":
                    pieces = [chance.randbytes(chance.choice([0, 1, 30, 200])) for _ in range(chance.randrange(3))]
                    one.sent.append((("message", step), b"".join(pieces)))
                    one.channel.send(("message", step), pieces)
                case "write":
                    one.write(chance.choice([None, 100]))
                case "read":
                    one.read(other, chance.randrange(400))
                case "break":
                    one.connect()
                    other.connect()
        for one, other in [ends, ends[::-1], ends]:
            one.write()
            other.read(one, len(one.wire))
        assert [end.received for end in ends] == [end.sent for end in reversed(ends)], seed
        assert [end.channel.kept for end in ends] == [0, 0], seed


def test_a_large_pickle_is_read_from_any_pieces():
    chance = random.Random(1)
    value = [chance.randbytes(3 << 20), bytearray(100_000), "é" * 100_000, list(range(50_000))]
    whole, pieces = Chunks(dump(value, pickle.Pickler, copy=False)), []
    while whole.size:
        pieces += whole.take(chance.choice([1, 7, 65_536]))
    assert load(Chunks(pieces)) == value
