"""Prints the most common words of text files, with a custom executor.

One executor on each agent counts the words of many small tasks. A task's data is a part of the text, and its last
update carries the counts. The agents need this Python interpreter and the proffer package.
"""

import argparse
import json
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import proffer
from proffer import RejectionKind, TaskState

PART_BYTES = 32 * 1024


class WordCounter(proffer.Executor):
    def on_launch(self, launches: list[proffer.TaskLaunch], group: bool) -> None:
        # A part takes milliseconds. Longer work belongs in a thread or a process, so that kills can arrive.
        for launch in launches:
            words = Counter(re.findall(r"\w+", launch.task.data.decode(errors="replace").lower()))
            self.update(launch.task.id, TaskState.FINISHED, data=json.dumps(words).encode())

    def on_kill(self, task_id: str, grace: float, drain: float) -> None:
        self.update(task_id, TaskState.KILLED)


class WordCount(proffer.Scheduler):
    def __init__(self, parts: list[bytes]) -> None:
        # The agents need no copy of this file, because its source is part of the command.
        command = [sys.executable, "-c", Path(__file__).read_text(), "--executor"]
        self.executor = proffer.ExecutorInfo("word-counter", command, cpus=0.1, mem=128)
        self.waiting = [proffer.Task(f"part-{n}", cpus=0.1, mem=8, data=part) for n, part in enumerate(parts)]
        self.unfinished = {task.id: task for task in self.waiting}
        self.words: Counter[str] = Counter()
        self.error: str | None = None

    def on_offers(self, offers: list[proffer.Offer]) -> None:
        # One Accept may have about 3 MiB.
        acceptances, rest = proffer.pack(offers, self.waiting[:50], executor=self.executor)
        self.waiting[:50] = rest
        self.accept(acceptances)

    def on_update(self, status: proffer.TaskStatus) -> None:
        if status.state is TaskState.FINISHED and self.unfinished.pop(status.task_id, None):
            self.words.update(json.loads(status.data))
            if not self.unfinished:
                self.teardown()
        elif status.state.is_terminal and status.state is not TaskState.FINISHED:
            self.fail(f"{status.task_id} is {status.state}: {status.message}")

    def on_rejected(self, task_id: str, rejection: proffer.Rejection) -> None:
        if rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED):
            self.fail(f"{task_id} was rejected: {rejection}")
        else:
            self.waiting.append(self.unfinished[task_id])
            self.revive()

    def fail(self, error: str) -> None:
        if self.error is None:
            self.error = error
            self.teardown()


def split(path: Path) -> Iterator[bytes]:
    """Splits a file between words."""
    text, start = path.read_bytes(), 0
    while start < len(text):
        space = re.compile(rb"\s|\Z").search(text, min(start + PART_BYTES, len(text)))
        yield text[start : space.end()]
        start = space.end()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", type=Path, nargs="+")
    parser.add_argument("--top", type=int, default=10, help="Number of words to print. Default: 10")
    arguments = parser.parse_args()
    try:
        scheduler = WordCount([part for path in arguments.files for part in split(path)])
        if scheduler.waiting:
            scheduler.run("word-count", failover_timeout=60)
    except (OSError, proffer.ProfferError) as error:
        sys.exit(str(error))
    if scheduler.error:
        sys.exit(scheduler.error)
    for word, count in scheduler.words.most_common(arguments.top):
        print(count, word)


if __name__ == "__main__":
    if sys.argv[1:] == ["--executor"]:
        WordCounter().run()
    else:
        main()
