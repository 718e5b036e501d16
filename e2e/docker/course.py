"""Follows the course in docs/start/course as it is printed, in bash and in PowerShell."""

import dataclasses
import os
import re
import subprocess
import tempfile
import traceback
from pathlib import Path

from harness.pages import ROOT, Bash, commands

FOLDER = "docs/start/course"
START = f"{FOLDER}/README.md"
# Only ends a hang. The first start may compile Klamm.
START_SECONDS = 7200
SECONDS = 900
TIME = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z")

# Only on Windows are these the names of PowerShell's own commands.
WINDOWS = "Set-Alias cat Get-Content; $ErrorActionPreference = 'Stop'"
# The PowerShell that comes with Windows passes quotes and empty arguments in an older way than version 7.
WINDOWS_5 = f"{WINDOWS}; $PSNativeCommandArgumentPassing = 'Legacy'"

RECORDER = """#!/bin/bash
printf '[%s]' "$@"
echo
[ -t 0 ] || tr -d '\\r'
"""


class PowerShell(Bash):
    preamble = WINDOWS_5

    def arguments(self, text):
        offline = ["env", "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off"]
        script = f"{self.preamble}\n{text}\nexit $LASTEXITCODE"
        return [*offline, os.environ["POWERSHELL"], "-NoProfile", "-NonInteractive", "-Command", script]


class PowerShell7(PowerShell):
    preamble = WINDOWS


def chapters():
    """The pages in the order of the course's table, which must name them all."""
    names = re.findall(r"^\| \d+ \| \[.*?\]\((\w+)\.md\)", (ROOT / START).read_text(), re.MULTILINE)
    assert {*names, "README"} == {page.stem for page in (ROOT / FOLDER).glob("*.md")}
    return {name: f"{FOLDER}/{name}.md" for name in names}


def follow_chapter(shell, page):
    """A reader copies a time from an output into a later command. So does this."""
    real_times = {}
    for command in commands(page):
        text = TIME.sub(lambda time: real_times[time[0]], command.text)
        printed = shell.run(dataclasses.replace(command, text=text))
        real_times.update(zip(TIME.findall("\n".join(command.output)), TIME.findall(printed), strict=False))


def follow(kind, checkout):
    """Runs all chapters on one cluster, or those in KLAMM_CHAPTERS. A failure ends only its chapter."""
    pages = chapters()
    names = os.environ.get("KLAMM_CHAPTERS", "").split() or pages
    environment = {"COMPOSE_PROJECT_NAME": "klamm-test"}
    failed = []

    with kind(checkout, environment, START_SECONDS) as first_terminal:
        try:
            first_terminal.follow(START, "Start")
            for name in names:
                try:
                    with kind(checkout, environment, SECONDS) as shell:
                        follow_chapter(shell, pages[name])
                    print(f"  ok - {name}", flush=True)
                except AssertionError:
                    failed.append(name)
                    print(f"  not ok - {name}\n{traceback.format_exc(limit=0)}", flush=True)
        finally:
            first_terminal.follow(START, "Stop")

    assert not failed, f"these chapters have failed: {', '.join(failed)}"
    left = ["docker", "volume", "ls", "--quiet", "--filter", "label=com.docker.compose.project=klamm-test"]
    assert subprocess.run(left, capture_output=True, text=True, check=True).stdout == ""


def calls_of_docker(kind, checkout, page):
    """The arguments and the input that `docker` gets from the commands of a page."""
    found = commands(page)
    script = dataclasses.replace(found[0], text="\n".join(one.text for one in found), output=[], marks=set())

    with tempfile.TemporaryDirectory() as folder:
        recorder = Path(folder) / "docker"
        recorder.write_text(RECORDER)
        recorder.chmod(0o755)
        with kind(checkout, {"PATH": f"{folder}:{os.environ['PATH']}"}) as shell:
            calls = shell.run(script).split("\n")

    assert sum(line.startswith("[") for line in calls) == len(found), f"{page}: {calls}"
    return calls


def compare_shells(checkout):
    for page in [START, *chapters().values()]:
        # PowerShell 5 lacks these operators, and spoils other letters than ASCII in a pipe. Version 7 would not tell.
        for command in commands(page):
            assert not re.search(r"&&|\|\||[^ -~]", command.text), f"{command.place}: {command.text}"

        expected = calls_of_docker(Bash, checkout, page)
        for kind in [PowerShell, PowerShell7]:
            calls = calls_of_docker(kind, checkout, page)
            assert calls == expected, f"{page} in {kind.__name__}: {sorted(set(calls) ^ set(expected))}"
