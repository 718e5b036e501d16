"""Runs the commands of a page of the manual as they are printed, and compares what they print with the page.

A command is a line that begins with `$ ` in a block of the type `console`. It runs in a terminal, and must end with the
exit code 0. If the page shows output, the command must print exactly that, but for the width of spaces, empty lines,
times and ids. `…` stands for any text in a line, and alone in a line for any number of lines.

A comment before the block changes these rules, for all its commands or for those with the given numbers, from 1:

    <!-- test: repeats 2 3; fails 4 -->
"""

import contextlib
import dataclasses
import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import tempfile
import termios
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

MARKS = {
    "skip": "is not run",
    "fails": "ends with another exit code than 0",
    "repeats": "is run again until it passes, because it shows something that takes a moment",
    "unordered": "prints its lines in any order",
    "numbers": "prints other numbers in each run",
    "background": "runs in a second terminal: it prints the lines that are shown, and gets Ctrl-C at the end",
}

# A page that is wrong should fail soon, also in a shell that gives single commands much time.
REPEAT_SECONDS = 180

VARYING = [
    (re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d[:-]\d\d[:-]\d\d(\.\d+)?Z?"), "TIME"),
    (re.compile(r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b"), "UUID"),
    (re.compile(r"\b\d+\.\d\d(?= s\b)"), "0"),
    # Kafka's ids are 16 bytes in Base64, which leaves four letters for the last place.
    (re.compile(r"(?<![\w-])(?=[\w-]*[A-Z])[\w-]{21}[AQgw](?![\w-])"), "ID"),
]
NUMBER = re.compile(r"\d+(,\d{3})*(\.\d+)?")
ESCAPE = re.compile(r"\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07]*\x07|[=>])")


@dataclasses.dataclass
class Command:
    place: str
    # The titles of all headings above the command, from that of the page down.
    headings: list[str]
    text: str
    output: list[str] = dataclasses.field(default_factory=list)
    marks: set[str] = dataclasses.field(default_factory=set)


def commands(page, section=None):
    """The commands of a page, or of one heading with its subsections. `page` is a path from the repository's root."""
    found, headings, comment = [], {}, ""
    lines = enumerate((ROOT / page).read_text(encoding="utf-8").splitlines(), 1)

    for _, line in lines:
        if fence := re.fullmatch(r"( *)```(\w*)", line):
            block = _block(lines, indent=len(fence[1]))
            if fence[2] == "console":
                found += _marked(_split(page, list(headings.values()), block), comment)
            comment = ""
        elif heading := re.fullmatch(r"(#+) (.*)", line):
            level = len(heading[1])
            headings = {above: title for above, title in headings.items() if above < level} | {level: heading[2]}
        elif marks := re.fullmatch(r" *<!-- test: (.*) -->", line):
            comment = marks[1]

    found = [command for command in found if section is None or section in command.headings]
    assert found, f"{page} has no commands" + (f" below the heading {section}" if section else "")
    return found


def _block(lines, indent):
    block = []
    for number, line in lines:
        if line.strip() == "```":
            break
        block.append((number, line[indent:]))
    return block


def _split(page, headings, block):
    found, end_of_input = [], None
    for number, line in block:
        if found and (end_of_input or found[-1].text.endswith(("\\", "|"))):
            found[-1].text += f"\n{line}"
            end_of_input = None if line == end_of_input else end_of_input
        elif line.startswith("$ "):
            found.append(Command(f"{page}:{number}", headings, line[2:]))
            here_document = re.search(r"(?<!<)<<'?(\w+)", line)
            end_of_input = here_document and here_document[1]
        elif found:
            found[-1].output.append(line)
    return found


def _marked(found, comment):
    for part in filter(None, comment.split(";")):
        mark, *numbers = part.split()
        assert mark in MARKS, f"{found[0].place}: {mark} is none of the marks {', '.join(MARKS)}"
        for command in [found[int(number) - 1] for number in numbers] or found:
            command.marks.add(mark)
    return found


def screen(raw):
    """The text that a terminal shows, without colours and without lines that were overwritten."""
    lines = ESCAPE.sub("", raw.decode(errors="replace")).split("\n")
    return "\n".join(line.rstrip("\r").rpartition("\r")[2] for line in lines)


def matches(command, printed):
    if not any(line.strip() for line in command.output):
        return True

    def clean(lines):
        for pattern, name in VARYING + [(NUMBER, "0")] * ("numbers" in command.marks):
            lines = [pattern.sub(name, line) for line in lines]
        return [" ".join(line.split()) for line in lines if line.strip()]

    def pattern(line):
        return "(?:.*\n)*?" if line == "…" else ".*".join(map(re.escape, line.split("…"))) + "\n"

    expected, lines = clean(command.output), clean(printed.splitlines())
    if "background" in command.marks:
        expected.append("…")
    if "unordered" not in command.marks:
        return re.fullmatch("".join(map(pattern, expected)), "".join(f"{line}\n" for line in lines)) is not None

    # Lines without a wildcard choose first, so that a wildcard does not take theirs.
    for wanted in sorted((line for line in expected if line != "…"), key=lambda line: "…" in line):
        same = [line for line in lines if re.fullmatch(pattern(wanted), f"{line}\n")]
        if not same:
            return False
        lines.remove(same[0])
    return not lines or "…" in expected


class Terminal:
    """One program with a terminal as its input and output."""

    def __init__(self, arguments, folder, environment):
        self.ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 50, 200, 0, 0))
        streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs}
        self.process = subprocess.Popen(["setsid", "--ctty", *arguments], cwd=folder, env=environment, **streams)
        self.raw = b""
        os.close(theirs)

    def read_until(self, is_enough, seconds):
        """Returns False if the time ends before the program does, and before it has printed enough."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            has_ended = self.process.poll() is not None
            if not self._read() and (has_ended or is_enough(screen(self.raw))):
                return True
        return False

    def _read(self):
        if not select.select([self.ours], [], [], 0.05)[0]:
            return False
        try:
            self.raw += os.read(self.ours, 1 << 16)
        except OSError:  # Nobody has the other end any more.
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(0.05)
            return False
        return True

    def close(self):
        if self.process.poll() is None:
            os.write(self.ours, b"\x03")
            if not self.read_until(lambda _: False, 60):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.ours)


class Bash(contextlib.ExitStack):
    """A reader's shell, for a `with` statement. `cd` and `export` last from one command to the next.

    `seconds` only ends a hang.
    """

    def __init__(self, folder, environment=None, seconds=180):
        super().__init__()
        self.folder = folder
        self.environment = os.environ | {"TERM": "xterm"} | (environment or {})
        self.seconds = seconds
        self.state = Path(self.enter_context(tempfile.TemporaryDirectory())) / "environment"

    def arguments(self, text):
        return ["bash", "-o", "pipefail", "-c", f"trap 'env -0 >{self.state}' EXIT\n{text}"]

    def follow(self, page, section=None):
        for command in commands(page, section):
            self.run(command)

    def run(self, command):
        """Returns what the command has printed."""
        if "skip" in command.marks:
            return ""

        deadline = time.monotonic() + (min(self.seconds, REPEAT_SECONDS) if "repeats" in command.marks else 0)
        while True:
            printed, fault = self._attempt(command)
            if fault is None:
                return printed
            if time.monotonic() > deadline:
                shown = "\n".join(command.output)
                report = f"$ {command.text}\n{printed[-6000:]}\nThe page shows:\n{shown}"
                raise AssertionError(f"{command.place}: {fault}\n{report}")
            time.sleep(1)

    def _attempt(self, command):
        in_background = "background" in command.marks
        self.state.unlink(missing_ok=True)
        terminal = Terminal(self.arguments(command.text), self.folder, self.environment)

        with contextlib.ExitStack() as now:
            (self if in_background else now).callback(terminal.close)
            in_time = terminal.read_until(lambda text: in_background and matches(command, text), self.seconds)

        printed, code = screen(terminal.raw), terminal.process.returncode
        if self.state.exists() and not in_background:
            self.environment = dict(entry.split("=", 1) for entry in self.state.read_text().split("\0") if entry)
            self.folder = self.environment["PWD"]

        if not in_time:
            return printed, f"still running after {self.seconds} s"
        if code is not None and (code != 0) != ("fails" in command.marks):
            return printed, f"exit code {code}"
        return printed, None if matches(command, printed) else "other output"
