"""The progress display: its text, and what real terminals, pipes and notebooks show."""

import contextlib
import io
import os
import pty
import subprocess
import sys

import pytest
from jupyter_client.manager import start_new_kernel

from proffer.pool.progress import Progress
from proffer.pool.stats import PoolStats


class Clock:
    now = 0.0

    def __call__(self):
        return self.now


def show(*moments, enabled=True):
    clock = Clock()
    progress = Progress(enabled, clock)
    for clock.now, stats in moments:
        progress.update(stats)
    progress.close()


def screen(output):
    """The lines that a terminal shows after this output."""
    lines = []
    for raw in output.split("\n"):
        line = ""
        for part in raw.split("\r"):
            line = part.replace("\x1b[K", "") if "\x1b[K" in part else part + line[len(part) :]
        lines.append(line)
    return lines


def test_the_line_counts_calls_since_the_pool_was_idle(capsys):
    show(
        (5, PoolStats(succeeded=70, failed=3)),
        (25, PoolStats(running=100, unread=1400, succeeded=569, failed=4, retried=2, workers=2, starting=1)),
        (26, PoolStats(running=100, unread=1300, succeeded=669, failed=4)),
        (4005, PoolStats(succeeded=2070, failed=3, workers=1)),
    )
    assert capsys.readouterr().err.splitlines() == [
        "[#####---------------] 500/2,000 calls, 1 failed, 2 retried, 2 workers, 1 starting, 1:00 left",
        "[####################] 2,000/2,000 calls, 1 worker, 1:06:40",
    ]


def test_an_input_without_a_length_has_no_bar(capsys):
    show((2, PoolStats(running=5, unread=None, succeeded=40, workers=2)))
    assert capsys.readouterr().err == "40 calls, 2 workers, 0:02\n"


def test_short_work_shows_nothing(capsys):
    show((0.5, PoolStats(running=1)), (0.6, PoolStats(succeeded=1)), (9, PoolStats(succeeded=1)))
    assert capsys.readouterr() == ("", "")


@pytest.mark.parametrize("enabled", [None, False])
def test_files_get_no_progress_by_default(capfd, enabled):
    show((2, PoolStats(running=1)), (3, PoolStats(succeeded=1)), enabled=enabled)
    assert capfd.readouterr() == ("", "")


def test_prints_survive_a_narrow_encoding_and_a_closed_stream():
    progress, stream = Progress(False), io.TextIOWrapper(io.BytesIO(), "ascii")
    progress.write("größer\n", stream)
    assert stream.buffer.getvalue() == b"gr??er\n"
    stream.close()
    progress.write("lost\n", stream)


def test_a_terminal_that_shows_a_pipes_output_gets_no_progress(monkeypatch):
    (reader, terminal), (pipe_reader, pipe) = pty.openpty(), os.pipe()
    with open(reader, "rb", 0) as shown, open(pipe_reader), open(pipe, "w") as stdout, open(terminal, "w") as stderr:
        with monkeypatch.context() as patch:
            patch.setenv("TERM", "xterm")
            patch.setattr(sys, "stdout", stdout)
            patch.setattr(sys, "stderr", stderr)
            show((2, PoolStats(running=1)), enabled=None)
        print("end", file=stderr, flush=True)
        assert shown.readline() == b"end\r\n"


PROGRAM = """
import os, sys, time, proffer

def work(number):
    while number == 2 and not os.path.exists(go):
        time.sleep(0.01)
    return number

go = sys.argv[1]
with proffer.Pool(1, mem=128) as pool:
    for number in pool.map(work, range(4), chunksize=1):
        print("result", number)
    pool.submit(print, "remote").result()
"""


def test_a_terminal_shows_progress_and_keeps_only_the_programs_output(open_cluster, evidence):
    reader, terminal = pty.openpty()
    command, environment = (
        [sys.executable, "-c", PROGRAM, evidence / "go"],
        open_cluster.environment | {"TERM": "xterm"},
    )
    with subprocess.Popen(command, env=environment, stdout=terminal, stderr=terminal) as client:
        os.close(terminal)
        output = b""
        # Reading fails when the client has closed the terminal.
        with open(reader, "rb", 0) as shown, contextlib.suppress(OSError):
            while data := shown.read(4096):
                output += data
                if b"[##########----------] 2/4 calls, 1 worker" in output:
                    (evidence / "go").touch()
    assert client.returncode == 0, output
    # On a busy machine, the pool says what it waits for.
    lines = [line for line in screen(output.decode()) if not line.startswith("proffer: waiting for")]
    assert lines == ["result 0", "result 1", "result 2", "result 3", "remote", ""]


@pytest.mark.slow
def test_a_notebook_shows_progress_and_keeps_its_pool_after_an_interrupt(open_cluster, tmp_path):
    directories = {"IPYTHONDIR": str(tmp_path), "JUPYTER_RUNTIME_DIR": str(tmp_path)}
    kernel, notebook = start_new_kernel(env=open_cluster.environment | directories)

    def run(cell, on_message):
        return notebook.execute_interactive(cell, output_hook=on_message, timeout=60)["content"]

    def interrupt_at_progress(message):
        if message["msg_type"] == "display_data":
            shown.append(message["content"]["data"]["text/plain"])
            kernel.interrupt_kernel()

    def collect(message):
        if message["msg_type"] == "execute_result":
            shown.append(message["content"]["data"]["text/plain"])

    shown = []
    try:
        assert run("import proffer, time; pool = proffer.Pool(1, mem=128)", collect)["status"] == "ok"
        assert run("list(pool.map(time.sleep, [600] * 3))", interrupt_at_progress)["ename"] == "KeyboardInterrupt"
        assert "0/3 calls" in shown.pop()
        # A cell that runs again defines a new function with the old name.
        for factor in (2, 3):
            run(f"def scale(x): return {factor} * x\npool.submit(scale, 7).result()", collect)
        run("import asyncio; await asyncio.wrap_future(pool.submit(scale, 10))", collect)
        assert run("pool.shutdown()", collect)["status"] == "ok"
        assert shown == ["14", "21", "30"]
    finally:
        notebook.stop_channels()
        kernel.shutdown_kernel(now=True)
