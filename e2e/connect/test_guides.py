"""Runs the commands of the README and of the guides as they are printed. The course has a test of its own."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from guides import not_run
from guides.all import GUIDES
from guides.reader import OWN_MACHINE
from harness import install
from harness.pages import ROOT, commands

SERVERS = {
    "databases": ["mysql", "postgresql"],
    "debezium": ["mysql", "postgresql"],
    "sink_bucket": ["seaweedfs"],
    "sink_search": ["opensearch"],
}


def pages_with_commands():
    pages = [ROOT / "README.md", *ROOT.glob("docs/guides/*.md"), *ROOT.glob("docs/start/*.md")]
    return {str(page.relative_to(ROOT)) for page in pages if "```console" in page.read_text()}


def test_each_page_is_followed_or_has_a_reason():
    """A guide's function runs all commands of its pages, so a new block needs no entry anywhere."""
    followed = {page for _, pages in GUIDES.values() for page in pages}
    assert sorted([*followed, *not_run.PAGES]) == sorted(pages_with_commands())


def test_commands_are_left_out_only_by_a_reason_that_still_applies():
    found = [command for _, pages in GUIDES.values() for page in pages for command in commands(page)]
    assert [command.place for command in found if "skip" in command.marks] == []
    assert [one for one in not_run.COMMANDS if not any(re.search(one, command.text) for command in found)] == []


def download(name):
    """The reader's machine has no network."""
    for server in SERVERS.get(name, []):
        install.conda(server)


@pytest.mark.long
@pytest.mark.parametrize("name", GUIDES)
def test_a_reader_can_follow(tmp_path, name):
    download(name)

    own = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    own["PYTHONPATH"] = f"{ROOT / 'e2e'}:{Path(__file__).parent}"
    command = ["setpriv", "--pdeathsig=KILL", *OWN_MACHINE, sys.executable, "-m", "guides", name, tmp_path]
    result = subprocess.run(command, env=own, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == 0, result.stdout
