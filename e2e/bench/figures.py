#!/usr/bin/env python3
"""Writes the results of `cargo xtask bench figures` into the README and docs/reference/measurements.md.

A page has each block between `<!-- figures: NAME -->` and `<!-- /figures -->`.
"""

import os
import re
import statistics
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import first_run
from result_file import FAILED_RUNS, ResultFile
from warm import NOT_WARM

PAGES = [first_run.ROOT / "README.md", first_run.ROOT / "docs/reference/measurements.md"]
BLOCK = re.compile(r"(<!-- figures: ([\w ]+) -->\n).*?(<!-- /figures -->)", re.DOTALL)
# One percent of a fixed load. With more, its p99 describes the host.
STOLEN_MS_MAX = 100


class UnusableResults(Exception):
    pass


@dataclass(frozen=True)
class Figure:
    title: str
    row: str
    unit: str
    warm_up: str | None = None  # the label of Kafka's warm-up, if the figure depends on it
    stolen: str | None = None  # the row with the time that the hypervisor took, if the figure depends on it


class Results:
    def __init__(self, path: Path) -> None:
        file = ResultFile.read(path)
        self.values = file.values
        self.kafka = next((one for one in file.versions if "Kafka" in one), "Apache Kafka")

        if failed := [row for row in self.values if row.startswith(FAILED_RUNS)]:
            raise UnusableResults(f"the file has {', '.join(failed)}")

    def median(self, broker: str, row: str) -> float:
        if broker not in self.values.get(row, {}):
            raise UnusableResults(f"{broker} has no result for `{row}`")
        return statistics.median(self.values[row][broker])

    def objection(self, figure: Figure) -> str | None:
        """Says why a figure would mislead."""
        if "Kafka" in self.values.get(NOT_WARM.format(figure.warm_up), {}):
            return "Kafka was not warm"
        if figure.stolen and max(self.median(broker, figure.stolen) for broker in ("Klamm", "Kafka")) > STOLEN_MS_MAX:
            return "the hypervisor has stopped the machine"
        return None


def rounded(value: float) -> str:
    """Two significant digits, because runs differ in the third."""
    value = float(f"{value:.2g}")
    return f"{value:,.0f}" if value >= 10 else f"{value:g}"


def cell(results: Results, broker: str, figure: Figure) -> str:
    return f"{rounded(results.median(broker, figure.row))} {figure.unit}".strip()


def beside_kafka(heading: str, figures: list[Figure]) -> Callable[[Results], str]:
    def table(results: Results) -> str:
        lines = [f"| {heading} | Klamm | {results.kafka} |", "|---|--:|--:|"]

        for figure in figures:
            if objection := results.objection(figure):
                print(f"left out, because {objection}: {figure.title}", file=sys.stderr)
            else:
                cells = [figure.title, cell(results, "Klamm", figure), cell(results, "Kafka", figure)]
                lines.append(f"| {' | '.join(cells)} |")

        return "\n".join(lines)

    return table


def machine(_: Results) -> str:
    facts = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)$", facts, re.MULTILINE)
    kind = "virtual machine" if " hypervisor" in facts else "machine"
    return f"The figures are from a {kind} with {os.cpu_count()} cores ({model[1] if model else os.uname().machine})."


def first_commands(results: Results) -> str:
    rows = (first_run.UP, first_run.TEST_BUILD, first_run.TEST_RUN)
    up, build, run = (round(results.median("Klamm", row) / 60) for row in rows)
    return (
        f"On {os.cpu_count()} cores, the first `cargo xtask up` takes {up} minutes, because it compiles Klamm.\n"
        f"The first `cargo test` then compiles for {build} minutes, and runs for {run}."
    )


def failover(title: str, row: str, session: str = "") -> Figure:
    """A failover is a wait for a timeout, so it needs no warm JVM."""
    return Figure(title, f"{row}{session}: time until all partitions are writable again, s", "s")


def capacity(title: str) -> Figure:
    return Figure(title, f"{title}: batches per second", "", title)


def p99(title: str, shape: str, warm_up: str) -> Figure:
    return Figure(title, f"{shape}, ack p99, ms", "ms", warm_up, f"{shape}, CPU time stolen by the hypervisor, ms")


def fixed_load(title: str, shape: str, warm_up: str) -> list[Figure]:
    return [
        Figure(f"{title}: p50 of `acks=all`", f"{shape}, ack p50, ms", "ms", warm_up),
        p99(f"{title}: p99", shape, warm_up),
        Figure(f"{title}: CPU time", f"{shape}, broker CPU-s/GB", "s/GB", warm_up),
    ]


def real_client(action: str) -> list[Figure]:
    row = f"{action} 1 KiB, 3 partitions"
    return [
        Figure(f"{action}: throughput", f"{row}, MB/s", "MB/s", "peak"),
        Figure(f"{action}: CPU time of the broker", f"{row}, broker CPU-s/GB", "s/GB", "peak"),
    ]


def scale(results: Results) -> str:
    columns = [("Klamm", "5,000"), ("Klamm", "50,000"), ("Kafka", "5,000")]
    rows = [
        "creation until all are writable, s",
        "memory of the largest broker, MiB",
        "SIGKILL until all are writable, s",
        "restart until all replicas are in sync, s",
    ]

    lines = [f"| Partitions | {' | '.join(f'{broker}: {count}' for broker, count in columns)} |", "|---|--:|--:|--:|"]
    for row in rows:
        values = (results.median(broker, f"{count} partitions in topics of 1,000: {row}") for broker, count in columns)
        lines.append(f"| {row} | {' | '.join(map(rounded, values))} |")
    return "\n".join(lines)


def on_disks(figures: list[Figure]) -> Callable[[Results], str]:
    def table(results: Results) -> str:
        lines = [f"| One broker, `acks=all` | Klamm, default | Klamm, `replicated` | {results.kafka}, default |"]
        lines.append("|---|--:|--:|--:|")

        for figure in figures:
            cells = (cell(results, broker, figure) for broker in ("Klamm, auto", "Klamm, replicated", "Kafka"))
            lines.append(f"| {figure.title} | {' | '.join(cells)} |")
        return "\n".join(lines)

    return table


def disk_load(title: str, shape: str) -> list[Figure]:
    return [Figure(f"{title}: {name}", f"Load on ext4: {shape}: {name}, ms", "ms") for name in ("p50", "p99")]


RECOVERY = "restart after SIGKILL until all 16 partitions are readable and writable, s"
SHORT_SESSION = ", session 600 ms"
SMALL, PRODUCTION = "one record per request, 64 producers", "production, 16 partitions"

HEADLINES = [
    Figure("start until the first answer", "start to first answer, s", "s"),
    Figure("memory when idle, one partition", "memory, 1 partition, idle, MiB", "MiB"),
    Figure("SIGKILL with 1 GB of records until all partitions are served", RECOVERY, "s"),
    p99("p99 of `acks=all` at 20,000 records of 1 KiB per second", "fixed1s", "fixed"),
    Figure("produce requests per second and core, one record each", f"{SMALL}: batches per second", "", SMALL),
    failover("three brokers: a killed leader is replaced", "leader killed"),
]
FAILOVERS = [
    failover("the leader is killed, and was the active controller", "leader and controller killed"),
    failover("the leader falls silent", "leader stopped silently"),
    failover("`broker.session.timeout.ms=600`: the leader is killed", "leader killed", SHORT_SESSION),
    failover("`broker.session.timeout.ms=600`: the leader falls silent", "leader stopped silently", SHORT_SESSION),
]
FIXED_LOADS = [
    *fixed_load("batches of 20 KiB", "fixed1s", "fixed"),
    *fixed_load("batches of 1.25 KiB", "fixed1", "fixed"),
    *fixed_load("batches of 20 KiB, three replicas", "fixed3s", "fixed3s"),
]
CAPACITIES = [SMALL, "batches of 16 KiB", "batches of 512 KiB", "reading batches of 16 KiB", PRODUCTION]
ON_DISKS = [
    *disk_load("20 MB/s to 1,000 partitions", "1,000 partitions, batches of 4 KB"),
    *disk_load("97 MB/s to 16 partitions", "16 partitions, batches of 64 KB"),
    Figure("acknowledged records lost in three power cuts", "Power cuts on ext4: one broker: Lost records", ""),
]

BLOCKS: dict[str, Callable[[Results], str]] = {
    "machine": machine,
    "first commands": first_commands,
    "headlines": beside_kafka("One broker", HEADLINES),
    "failover": beside_kafka("Time until all partitions are writable", FAILOVERS),
    "real clients": beside_kafka("librdkafka", [*real_client("produce"), *real_client("consume")]),
    "fixed loads": beside_kafka("Load", FIXED_LOADS),
    "capacity": beside_kafka("Batches per second", [capacity(title) for title in CAPACITIES]),
    "scale": scale,
    "cloud volume": on_disks(ON_DISKS),
}


def with_figures(page: str, results: Results) -> str:
    return BLOCK.sub(lambda block: f"{block[1]}{BLOCKS[block[2]](results)}\n{block[3]}", page)


def main() -> None:
    try:
        results = Results(Path(sys.argv[1]))
        # No page changes unless all have their figures.
        texts = {page: with_figures(page.read_text(), results) for page in PAGES}
    except UnusableResults as reason:
        sys.exit(f"No page was changed: {reason}.")

    for page, text in texts.items():
        page.write_text(text)


if __name__ == "__main__":
    main()
