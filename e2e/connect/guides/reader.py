"""A reader of the manual, on a machine of their own: namespaces in which all ports and a few host names are free."""

import contextlib
import os
import re
import subprocess

from guides.not_run import reason
from harness.pages import ROOT, Bash, Command, commands
from harness.processes import PROGRAMS

HOSTS = """\
127.0.0.1 localhost build-7.example.com kafka kafka.example.com console.example.com klamm.example
127.0.0.2 kafka.example old-registry.example.com
::1 localhost ip6-localhost ip6-loopback
"""

KAFKA_TOOLS = {
    "kafka-client-metrics": "ClientMetricsCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-features": "FeatureCommand",
}

# The namespace of processes ends all that the guide has left running.
OWN_MACHINE = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


class Reader(contextlib.ExitStack):
    """Has one terminal for commands that end, and opens another for each that runs until Ctrl-C."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder / "home"
        self.folder.mkdir()
        (self.folder / "manifests").symlink_to(ROOT / "manifests")

        (folder / "hosts").write_text(HOSTS)
        subprocess.run(["mount", "--bind", folder / "hosts", "/etc/hosts"], check=True)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)

        path = f"{PROGRAMS}:{kafka_tools(folder / 'bin')}:{os.environ['PATH']}"
        environment = {"PATH": path, "XDG_CONFIG_HOME": str(folder / "config")}
        self.shell = self.enter_context(Bash(self.folder, environment, seconds=300))
        self.terminals = self.enter_context(contextlib.ExitStack())
        self.pages = []

    def open(self, path):
        self.pages.append(Page(self, path))
        return self.pages[-1]

    def run(self, *lines):
        """Runs commands that the page takes for granted, and returns the output of the last."""
        return [self.shell.run(as_command(line)) for line in lines][-1]

    def wait_for(self, command, text):
        """Repeats a command, of a page or as a line, until it prints the text."""
        command = as_command(command)
        command.marks.add("repeats")
        command.output = ["…", f"…{text}…", "…"]
        self.shell.run(command)

    def start(self, command, text):
        """Runs a command in a new terminal, and returns when it has printed the text."""
        command = as_command(command)
        command.marks.add("background")
        command.output = ["…", f"…{text}…"]
        terminal = Bash(self.shell.folder, self.shell.environment, self.shell.seconds)
        self.terminals.enter_context(terminal).run(command)

    def press_ctrl_c(self):
        """Ends the commands of all further terminals."""
        self.terminals.close()

    def write(self, name, text):
        (self.folder / name).write_text(text)


class Page:
    """Runs the commands of a page in their order. None can be left out, except those that `not_run` names."""

    def __init__(self, reader, path):
        self.reader = reader
        self.path = path
        self.text = (ROOT / path).read_text()
        self.left = [command for command in commands(path) if reason(path, command.text) is None]

    def follow(self, until=None):
        """Runs all commands, or those before the next one that begins with `until`."""
        while self.left and not (until and self.left[0].text.startswith(until)):
            self.reader.shell.run(self.left.pop(0))
        assert self.left or not until, f"no further command begins with {until}"

    def take(self, beginning):
        self.follow(until=beginning)
        return self.left.pop(0)

    def expect(self, beginning, text):
        """Follows the page to a command whose output it does not show, and looks for a text in that."""
        command = self.take(beginning)
        printed = self.reader.shell.run(command)
        assert text in printed, f"{command.place}: {text} is not in\n{printed}"

    def start(self, beginning, text):
        """Follows the page to a command that runs until Ctrl-C."""
        self.reader.start(self.take(beginning), text)

    def blocks(self, language):
        return re.findall(rf"^```{language}\n(.*?)^```", self.text, re.DOTALL | re.MULTILINE)

    def save_files(self):
        save_files(self.text, self.reader.folder)


def as_command(line):
    return line if isinstance(line, Command) else Command("the test", [], line)


def save_files(text, folder):
    """Saves each block that follows the name of a file and a colon."""
    files = re.findall(r"`([\w-]+\.\w+)`:\n\n```\w+\n(.*?)```", text, re.DOTALL)
    assert files, "the page has no files"
    for name, content in files:
        (folder / name).write_text(content)


def kafka_tools(folder):
    folder.mkdir()
    log = f"-Dlog4j2.configurationFile={ROOT}/e2e/clients/java/log4j2.yaml"
    java = f"java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC '{log}' -cp '{os.environ['JARS']}'"
    for name, main in KAFKA_TOOLS.items():
        (folder / name).write_text(f'#!/bin/sh\nexec {java} org.apache.kafka.tools.{main} "$@"\n')
        (folder / name).chmod(0o755)
    return folder
