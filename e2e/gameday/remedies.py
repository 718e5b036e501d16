"""The commands in the findings of `klamm doctor`."""

import re

# The application must be stopped for the first, and be gone for good for the second.
MOVES_OFFSETS = re.compile(r"klamm groups reset ")
RETIRES = re.compile(r"klamm groups delete")
# This is for a node that is gone for good, and those of the incidents come back.
REMOVES_NODE = re.compile(r"klamm cluster remove ")
# These discard what a healthy application has written or has yet to read.
DISCARDS = re.compile(r"klamm (transactions abort|groups (reset|delete)|topics delete)")


def commands_of(findings):
    """In the order in which they are printed, and each once."""
    return list(dict.fromkeys(one for finding in findings for one in re.findall(r"`([^`]+)`", finding["change"])))


def seconds_before(command, findings):
    """The wait that the text before a command asks for."""
    pattern = rf"wait two minutes[^`.]*`{re.escape(command)}`"
    return 120 if any(re.search(pattern, finding["change"]) for finding in findings) else 0


def text_of(finding):
    """Leaves out `effect`, which is the same for each finding of a rule."""
    subject = " ".join(map(str, finding["subject"].values()))
    return f"{subject}: {finding['title']}. {finding['evidence']} {finding['change']}"
