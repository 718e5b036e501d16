"""The runner of the manual's commands passes a true page, and fails a false one."""

import pytest
from harness.pages import Bash, commands

CASES = [
    ("", "$ echo 'a   b'  # a remark\na b", None),
    ("", "$ echo a\nb", "other output"),
    ("", "$ echo a\n\n$ echo b", None),
    ("", "$ seq 2\n1", "other output"),
    ("", "$ seq 10 14\n10\n…\n…4", None),
    ("", "$ seq 10 14\n…\n15", "other output"),
    ("", "$ false | cat", "exit code 1"),
    ("", "$ test -t 0 -a -t 1", None),
    ("", "$ mkdir a; cd a; export A=1\n$ echo $A ${PWD##*/}\n1 a", None),
    ("", "$ cat <<'END'\n$ a\nEND\n…a\n$ echo \\\n  b\nb", None),
    ("", "$ date -u +%FT%TZ; echo oOGRKZINRrqiW1s4erFXyg\n2026-01-31T08:00:00.000Z\nJBdP3P71RoOI4SgcOGUy7g", None),
    ("", "$ sleep 60", "still running"),
    ("fails 2", "$ true\n$ false", None),
    ("fails", "$ true", "exit code 0"),
    ("skip", "$ false", None),
    ("numbers", "$ echo 1.5 s\n20 s", None),
    ("numbers", "$ echo 1.5 ms\n20 s", "other output"),
    ("unordered", "$ seq 2\n2\n1", None),
    ("unordered", "$ seq 3\n2\n1", "other output"),
    ("unordered", "$ seq 2\n1\n1", "other output"),
    ("repeats", "$ echo >>lines; wc -l <lines\n2", None),
    ("background 1", "$ touch a; echo ready; sleep 60\nready\n$ ls a\na", None),
]


@pytest.mark.parametrize("marks, block, fault", CASES)
def test_a_page_passes_only_if_it_is_true(tmp_path, marks, block, fault):
    page = tmp_path / "page.md"
    page.write_text(f"# Page\n\n<!-- test: {marks} -->\n```console\n{block}\n```\n")

    with Bash(tmp_path, seconds=0.3 if fault == "still running" else 60) as shell:
        if fault is None:
            shell.follow(page)
        else:
            with pytest.raises(AssertionError, match=f"page.md:5: {fault}"):
                shell.follow(page)


def test_a_section_has_the_commands_of_its_subsections(tmp_path):
    page = tmp_path / "page.md"
    parts = [("# A", "a"), ("## B", "b"), ("### C", "c"), ("## D", "d")]
    page.write_text("".join(f"{heading}\n```console\n$ {name}\n# no heading\n```\n" for heading, name in parts))

    assert [command.text for command in commands(page, "B")] == ["b", "c"]
