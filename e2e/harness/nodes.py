"""Nodes of Klamm and of Apache Kafka, which `launch-broker` (e2e/launcher) configures, formats and starts."""

import os
import re
import signal
import time
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.processes import LAUNCHER, PROGRAMS, Process, launcher, stat


def lines(settings: Mapping[str, object]) -> str:
    text = {name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in settings.items()}
    return "".join(f"{name}={value}".replace("\\", "\\\\").replace("\n", "\\n") + "\n" for name, value in text.items())


def rack_of(node: int) -> str:
    return f"zone-{node}"


def in_own_rack(node: int) -> dict[str, object]:
    """The settings for follower fetching."""
    selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    return {"broker.rack": rack_of(node), "replica.selector.class": selector}


class Member(NamedTuple):
    """A node is a broker if it has a port for clients, and a voter if it has one for controllers."""

    number: int
    clients: int | None = None
    controllers: int | None = None
    host: str = "127.0.0.1"

    def __str__(self) -> str:
        addresses = (f"{self.host}:{port}" if port else "" for port in (self.clients, self.controllers))
        return ",".join([str(self.number), *addresses])


class Node(Process):
    """`kind` is `klamm` or `kafka`. `KLAMM_BROKER` in `env` names another program of Klamm, and `JARS` of Kafka."""

    def __init__(
        self,
        folder: Path | str,
        number: int,
        kind: str = "klamm",
        env: Mapping[str, object] | None = None,
        java_options: Sequence[str] = (),
    ) -> None:
        self.folder = Path(folder)
        self.file = self.folder / "broker.properties"
        self.number = number

        variables = {"KLAMM_BROKER": str(PROGRAMS / "klamm-broker"), **(env or {})}
        super().__init__([], self.folder / "broker.log", variables)
        self.use(kind, java_options)

    def use(self, kind: str, java_options: Sequence[str] = ()) -> None:
        """Chooses the program for the next `configure` and `start`. The folder stays."""
        self.kind = kind
        self.command = [LAUNCHER, "start", kind, self.folder, *(["--", *java_options] if java_options else [])]

    def configure(self, members: Sequence[Member], more: str, static_quorum: bool = False) -> None:
        """Writes the settings. The lines of `more` are added, and replace settings with the same name."""
        [self.member] = (member for member in members if member.number == self.number)
        quorum = ["--static-quorum"] if static_quorum else []
        self.arguments = [self.kind, self.folder, self.number, *members, *quorum, "--more", more]
        launcher("configure", *self.arguments, env=self.env)

    def format(self, *options: str, env: Mapping[str, str] | None = None) -> None:
        """Formats the log directories. The settings are those of `configure` again."""
        launcher("format", *self.arguments, "--", *options, env={**self.env, **(env or {})})

    def add_settings(self, settings: Mapping[str, object]) -> None:
        """For the next start."""
        self.file.write_text(self.file.read_text() + lines(settings))

    def add_listeners(self, bound: str, advertised: str | None = None) -> None:
        """Gives a node with both roles more listeners as a broker, for the next start."""
        plain, controller = re.findall(r"^listeners=(.*)$", self.file.read_text(), re.MULTILINE)[-1].split(",")
        self.add_settings({"listeners": f"{plain},{bound},{controller}"})
        self.add_settings({"advertised.listeners": f"{plain},{advertised or bound}"})

    def wait_up(self) -> None:
        self.wait_for_port(self.member.clients or self.member.controllers)


class DetachedNode(Node):
    """A node that is no child of this program, so its owner must kill it.

    It outlives the thread that has started it, and its CPU time never counts as that of this program's children.
    """

    pid: int | None = None

    def start(self) -> "DetachedNode":
        assert not self.is_running()
        self.pid = int(launcher("start", "--detach", *self.command[2:], env=self.env))
        return self

    def is_running(self) -> bool:
        try:
            # The first thread is a zombie before the others have closed the files.
            return self.pid is not None and (stat(self.pid)[0] != "Z" or len(os.listdir(f"/proc/{self.pid}/task")) > 1)
        except OSError:
            return False

    def signal(self, number: int) -> None:
        assert self.pid and self.is_running(), f"the node is not running; see {self.log}"
        os.kill(self.pid, number)

    def wait(self) -> None:
        while self.is_running():
            time.sleep(0.002)
        self.pid = None

    def stop(self) -> None:
        stop_all([self])

    def kill(self) -> None:
        if self.is_running():
            self.signal(signal.SIGKILL)
        self.wait()


def start_all(nodes: Collection[Node]) -> None:
    """Starts the nodes that do not run. Only then it waits, because a node may need the quorum to answer."""
    for node in nodes:
        if not node.is_running():
            node.start()
    for node in nodes:
        node.wait_up()


def stop_all(nodes: Collection[Node], how: int = signal.SIGTERM) -> float:
    """Signals all nodes at once. Returns the seconds until they have ended."""
    began = time.monotonic()
    for node in nodes:
        node.signal(how)
    for node in nodes:
        node.wait()
    return time.monotonic() - began


def kill_all(nodes: Collection[Node]) -> None:
    for node in nodes:
        node.kill()
