"""Builds and drives the programs in e2e/clients/everyday: one process for each language, with all of its clients.

A program's arguments are the bootstrap servers and the rack of its consumers, which may be empty. It prints `ready`,
and then follows the lines of its input:

    send CLIENT TOPIC PARTITION VALUE    prints `ack VALUE` or `failed VALUE TEXT`
    join CLIENT TOPIC GROUP MEMBER       starts a consumer, which prints `read MEMBER VALUE` and `error MEMBER TEXT`

A client `LIBRARY/exactly-once` commits each record in a transaction, together with an offset. Its `send` ends with one
more word, which is its group and its transactional id.

After an error, a consumer goes on a second later. A record that has failed is not sent again.
"""

import itertools
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from datetime import datetime
from functools import cache
from pathlib import Path
from threading import Event, Lock
from typing import TypeVar

from harness import eventually, install

from everyday.history import PARTITIONS, History, Member, Record

SOURCES = Path(__file__).parents[2] / "clients/everyday"
JAVA_OPTIONS = ["-Xms256M", "-Xmx384M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
# A JVM starts much faster without the verifier and the core of Log4j.
JAVA_OPTIONS += [
    "-Xverify:none",
    "-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
    "-Dlog4j2.simplelogLevel=WARN",
    "-Dlog4j2.simplelogShowdatetime=true",
]

# The program of each library.
LIBRARIES = {
    "Java": "java",
    "librdkafka": "python",
    "franz-go": "go",
    "Sarama": "go",
    "kafka-go": "go",
    "KafkaJS": "node",
}

TICK_S = 0.1
# The ticks between two records of each producer. Those with acks=1 send more, to hit the moment of a leader change.
PRODUCERS = dict.fromkeys(LIBRARIES, 2) | {"Java/acks=1": 1, "librdkafka/acks=1": 1}
EXACTLY_ONCE = {"Java/exactly-once": 5, "librdkafka/exactly-once": 5}

T = TypeVar("T")


@cache
def install_programs() -> dict[str, list[str]]:
    """Returns the command of each program."""
    jars = os.environ["JARS"]
    packages = sorted(SOURCES.parent.glob("kafkajs/package*.json"))

    def make(folder: Path) -> None:
        folder.mkdir()
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", folder, SOURCES / "Application.java"], check=True)

        # The other Go clients have the same flags, so they share the compiled packages.
        flags = ["-buildvcs=false", "-trimpath", "-gcflags=all=-dwarf=false -l"]
        install.fetch("env", "CGO_ENABLED=0", "go", "build", "-C", SOURCES, *flags, "-o", folder / "application")

        for file in packages:
            shutil.copy(file, folder)
        install.fetch("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", folder)

    inputs = [*packages, *(SOURCES / name for name in ("Application.java", "main.go", "go.mod"))]
    built = install.once("everyday", [file.read_text() for file in inputs], make)
    return {
        "java": ["java", *JAVA_OPTIONS, "-cp", f"{jars}:{built}", "Application"],
        "python": [sys.executable, f"{SOURCES}/application.py"],
        "go": [f"{built}/application"],
        "node": ["env", f"NODE_PATH={built}/node_modules", "node", f"{SOURCES}/application.js"],
    }


class Applications:
    """The clients of one run. `topics` has the topic of each library and of each exactly-once client.

    Only the exactly-once clients in `transactional_ids` run.
    """

    def __init__(self, folder: Path, topics: dict[str, str], transactional_ids: dict[str, str] | None = None) -> None:
        folder.mkdir()
        self.folder = folder
        self.topics = topics
        self.transactional_ids = transactional_ids or {}
        self.producers = PRODUCERS | {client: EXACTLY_ONCE[client] for client in self.transactional_ids}
        self.children: dict[str, subprocess.Popen[str]] = {}
        self.ready: set[str] = set()
        self.stop_sending = Event()
        self.threads = ThreadPoolExecutor(len(install_programs()) + 1)
        self.tasks: list[Future[None]] = []

        self.lock = Lock()
        self.history = History()
        self.transcript = open(folder / "events.log", "w", buffering=1)

    def start(self, bootstrap: str, rack: str = "") -> None:
        for program, command in install_programs().items():
            with open(self.folder / f"{program}.log", "w") as log:
                self.children[program] = subprocess.Popen(
                    ["setpriv", "--pdeathsig=KILL", *command, bootstrap, rack],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=log,
                    text=True,
                    start_new_session=True,
                )
            self.tasks.append(self.threads.submit(self.listen, program))

        eventually("the applications have started", lambda: self.ask(lambda _: self.ready == set(self.children)))
        self.tasks.append(self.threads.submit(self.send_records))

    def close(self) -> None:
        self.stop_sending.set()
        for child in self.children.values():
            child.kill()
            child.wait()
        self.threads.shutdown()
        self.transcript.close()

    def ask(self, question: Callable[[History], T]) -> T:
        """Fails if an application has ended."""
        for task in self.tasks:
            if task.done():
                task.result()

        with self.lock:
            return question(self.history)

    def note(self, line: str) -> None:
        with self.lock:
            self.transcript.write(f"{datetime.now():%T.%f} {line}\n")

    def tell(self, command: str, client: str, arguments: str) -> None:
        library = client.split("/")[0]
        line = f"{command} {client} {self.topics.get(client) or self.topics[library]} {arguments}"
        self.note(line)

        pipe = self.children[LIBRARIES[library]].stdin
        assert pipe
        os.write(pipe.fileno(), f"{line}\n".encode())

    def listen(self, program: str) -> None:
        for line in self.children[program].stdout or ():
            self.note(line.strip())
            with self.lock:
                if line == "ready\n":
                    self.ready.add(program)
                else:
                    self.history.apply(line, time.monotonic())

        raise RuntimeError(f"an application has ended:\n{(self.folder / f'{program}.log').read_text()[-2000:]}")

    def send_records(self) -> None:
        """The ticks are those of the clock, so Klamm and Kafka get a record for the same partition at the same time."""
        for tick in itertools.count(int(time.monotonic() / TICK_S)):
            if self.stop_sending.wait(tick * TICK_S - time.monotonic()):
                return

            for client in (client for client, period in self.producers.items() if tick % period == 0):
                partition = tick % len(PARTITIONS)
                with self.lock:
                    value = len(self.history.records)
                    self.history.records.append(Record(client, partition, time.monotonic()))
                self.tell("send", client, f"{partition} {value} {self.transactional_ids.get(client, '')}".strip())

    def join(self, role: str, groups: dict[str, str]) -> None:
        """Starts a consumer of each library."""
        for library, group in groups.items():
            name = f"{library}-{role}-consumer"
            with self.lock:
                self.history.members[name] = Member(library, group)
            self.tell("join", library, f"{group} {name}")
