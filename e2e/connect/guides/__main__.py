"""`python -m guides NAME FOLDER` follows one guide. `test_guides.py` starts it in the namespaces that it needs."""

import os
import sys
from pathlib import Path

from guides.all import GUIDES
from guides.reader import Reader

name, folder = sys.argv[1:]
assert os.getpid() == 1, "this program changes /etc/hosts, so it runs only in namespaces of its own"
follow, pages = GUIDES[name]

with Reader(Path(folder)) as reader:
    follow(reader)

assert [page.path for page in reader.pages] == pages
assert not [command.place for page in reader.pages for command in page.left], "commands were left out"
