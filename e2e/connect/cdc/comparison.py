"""Finds the differences between two recordings.

A difference is a line `SET TABLE OP PATH: DEBEZIUM -> NATIVE`. Each line of differences-DATABASE.tsv has a regular
expression for the start of accepted ones, a tab, and the reason.
"""

import json
import re
from collections import defaultdict
from difflib import SequenceMatcher
from pathlib import Path
from typing import NamedTuple

CLOCKS_AND_VERSIONS = r"\w+ value\.((source\.)?ts_[mun]s|source\.version)"
# The two snapshots begin at different moments, and these fields are the clock of the log.
SNAPSHOT_POSITIONS = r"r value\.source\.(lsn|txId|sequence)"
# A UUID from the time at which the task started.
RUN_ID = r"\w+ headers\.__debezium\.context\.runId"
VOLATILE = f"{CLOCKS_AND_VERSIONS}|{SNAPSHOT_POSITIONS}|{RUN_ID}"


class Difference(NamedTuple):
    connector: str
    table: str
    operation: str
    path: str
    debezium: str
    native: str

    def __str__(self):
        return f"{self.connector} {self.table} {self.operation} {self.path}: {self.debezium} -> {self.native}"


class Event:
    def __init__(self, record):
        key = json.loads(record["key"] or "{}")
        value = json.loads(record["value"] or "{}")
        payload = value.get("payload") or {}
        headers = [header for header in record["headers"] if not header[0].startswith("__klamm.")]

        self.key_bytes = record["key"]
        self.operation = payload.get("op") or payload.get("status") or ("ddl" if value else "tombstone")
        self.parts = {
            "key": key.get("payload"),
            "key-schema": by_name(key.get("schema")),
            "value": value.get("payload"),
            "schema": by_name(value.get("schema")),
            "headers": dict(headers) | {"@order": " ".join(name for name, _ in headers)},
        }

        row = payload.get("after") or payload.get("before") or {}
        # Debezium also writes transactions for MariaDB's DDL, so the others are paired by their GTIDs.
        gtid = re.fullmatch(r"\d+-\d+-\d+", payload.get("id") or "")
        self.identity = (self.operation, gtid[0] if gtid else row.get("id") or 0, payload.get("ddl"))


def by_name(schema):
    """Gives the fields of structs their names as paths, and keeps their order."""
    if not schema or "fields" not in schema:
        return schema

    own = {f"@{name}": value for name, value in schema.items() if name != "fields"}
    own["@order"] = " ".join(field["field"] for field in schema["fields"])
    return own | {field["field"]: by_name(field) for field in schema["fields"]}


def show(value):
    return "absent" if value is ... else json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def unequal_leaves(path, left, right):
    """Compares text, because Python holds 1, 1.0 and True to be equal."""
    if repr(left) == repr(right):
        return

    if isinstance(left, dict) and isinstance(right, dict):
        for name in left | right:
            yield from unequal_leaves([*path, name], left.get(name, ...), right.get(name, ...))
    elif isinstance(left, list) and isinstance(right, list) and len(left) == len(right):
        for index, pair in enumerate(zip(left, right, strict=True)):
            yield from unequal_leaves([*path, str(index)], *pair)
    else:
        yield ".".join(path), left, right


def is_alike(left, right):
    """Even a clock must have the same type and unit."""
    return type(left) is type(right) and (not isinstance(left, int) or abs(len(str(left)) - len(str(right))) < 3)


def compare_events(left, right, volatile):
    leaves = list(unequal_leaves([], left.parts, right.parts))
    for path, debezium, native in leaves:
        if not (re.fullmatch(volatile, f"{left.operation} {path}") and is_alike(debezium, native)):
            yield left.operation, path, show(debezium), show(native)

    if left.key_bytes != right.key_bytes and not any(path.startswith("key") for path, _, _ in leaves):
        yield left.operation, "key-bytes", left.key_bytes, right.key_bytes


def compare_topics(debezium, native, volatile):
    left = [Event(record) for record in debezium]
    right = [Event(record) for record in native]
    matcher = SequenceMatcher(None, [e.identity for e in left], [e.identity for e in right], autojunk=False)

    for tag, left_start, left_end, right_start, right_end in matcher.get_opcodes():
        lefts = left[left_start:left_end]
        rights = right[right_start:right_end]
        if tag == "equal":
            for pair in zip(lefts, rights, strict=True):
                yield from compare_events(*pair, volatile)
        else:
            yield from ((e.operation, "record", show(e.identity[2] or e.parts["key"]), "absent") for e in lefts)
            yield from ((e.operation, "record", "absent", show(e.identity[2] or e.parts["key"])) for e in rights)


def compare(debezium, native, volatile=VOLATILE):
    differences = []
    for name in debezium["failures"] | native["failures"]:
        errors = (" ".join(side["failures"].get(name, "running").split()) for side in (debezium, native))
        differences.append(Difference(name, "-", "-", "task", *errors))

    for topic in debezium["topics"] | native["topics"]:
        name = topic.split(".")[0]
        for found in compare_topics(debezium["topics"].get(topic, []), native["topics"].get(topic, []), volatile):
            difference = Difference(name, topic.split(".")[-1], *found)
            lacking = native if difference.native == "absent" else debezium
            follows_from_failure = difference.path == "record" and name in lacking["failures"]
            if not follows_from_failure:
                differences.append(difference)

    return list(dict.fromkeys(differences))


def unlisted(kind, differences):
    remaining = differences
    for line in Path(__file__).with_name(f"differences-{kind}.tsv").read_text().splitlines():
        if line and not line.startswith("#"):
            pattern, reason = line.split("\t")
            assert reason, f"{pattern} has no reason"

            remaining = [difference for difference in remaining if not re.match(pattern, str(difference))]
            if not any(re.match(pattern, str(difference)) for difference in differences):
                print(f"listed, but not seen: {pattern}")
    return remaining


def report(differences):
    """Gives up to four pairs of values for each path, with the other places in which they occur."""
    groups = defaultdict(lambda: defaultdict(list))
    for difference in differences:
        path = re.sub(r"\.\d+", "", difference.path.replace(".before.", ".after."))
        place = difference[:3] if path in ("record", "task") else ()
        groups[path, place][difference.debezium, difference.native].append(difference)

    lines = []
    for _, pairs in sorted(groups.items()):
        for same in list(pairs.values())[:4]:
            places = (summarize(sorted({difference[part] for difference in same})) for part in range(3))
            lines.append(f"{shorten(same[0])}   [{'; '.join(places)}]")
        if len(pairs) > 4:
            lines.append(f"    and {len(pairs) - 4} more pairs of values")
    return "\n".join(lines)


def summarize(names):
    return " ".join(names[:4]) + (f" +{len(names) - 4}" if len(names) > 4 else "")


def shorten(difference):
    """Keeps the part of long values in which they begin to differ."""
    width = 600 if difference.path == "task" else 110
    left, right = difference.debezium, difference.native
    common = next((n for n, (a, b) in enumerate(zip(left, right, strict=False)) if a != b), min(len(left), len(right)))
    start = common - 30 if common > width - 30 else 0

    def cut(text):
        return "…" * (start > 0) + text[start : start + width] + "…" * (len(text) > start + width)

    return difference._replace(debezium=cut(left), native=cut(right))
