"""`cargo xtask bench disk`: Klamm and Apache Kafka on models of cloud volumes, with fixed loads and power cuts."""

import argparse
import itertools
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

import loads
from cluster import Cluster
from harness.klamm import Cluster as TestCluster
from harness.model_disk import GP3, MKFS, Counts, ModelDisk, check_machine, on_model_disks
from harness.nodes import lines
from harness.power_cuts import KINDS, PowerCuts
from loads import Load, Target
from machine import unused_ports
from result_file import ResultFile
from warm import until_warm

TOPIC = "disk"
RECORD_BYTES = 1000
# Each has one request in flight. With so many, only a long wait holds the schedule up.
MIN_PRODUCERS = 256
WARM_ROUND_S = 4
# A cut comes at most this long after the first acknowledgements.
CUT_WITHIN_S = 5

# Without racks the default, auto, means fsync. A program from before that default needs fsync by name.
DURABILITIES = ["replicated", "auto", "fsync"]

# The columns of a table's line, with their values.
Figures = dict[str, float]


@dataclass(frozen=True)
class System:
    name: str
    program: str | None = None  # Kafka has none
    durability: str | None = None

    def settings(self) -> dict[str, str]:
        return {"klamm.durability": self.durability} if self.durability else {}


@dataclass(frozen=True)
class Run:
    system: System
    file_system: str
    folder: Path
    options: argparse.Namespace


def synced_counts(disks: list[ModelDisk]) -> Counts:
    """The sum of all disks. The sync makes it independent of how much the kernel has written back so far."""
    for disk in disks:
        disk.sync()
    return Counts(*map(sum, zip(*(disk.counts() for disk in disks), strict=True)))


@dataclass(frozen=True)
class FixedLoad:
    heading: ClassVar = "Load"

    partitions: int
    records: int  # in a batch
    rate: int  # batches per second
    brokers: int = 1

    def title(self) -> str:
        replicas = ", three replicas" if self.brokers > 1 else ""
        return f"{self.partitions:,} partitions, batches of {self.records * RECORD_BYTES // 1000} KB{replicas}"

    def measure(self, run: Run) -> Figures:
        rate = max(1, round(self.rate * run.options.scale))
        producers = max(self.partitions, MIN_PRODUCERS)
        load = Load(self.partitions, producers, records=self.records, size=RECORD_BYTES, rate=rate, max_bytes=2**62)

        cluster = Cluster(run.system.name, unused_ports(2 * self.brokers), run.folder, self.brokers)
        for node in cluster.nodes.values():
            node.program = run.system.program
            node.format(lines(run.system.settings()))

        with on_model_disks(list(cluster.nodes.values()), run.file_system) as disks:
            cluster.start()
            leader = cluster.nodes[1]
            leader.create_led(TOPIC, self.partitions, list(cluster.nodes))
            target = Target(TOPIC, leader.port, cluster.pids())

            # The same requests with one record each, which take little of the disk's memory.
            def warm_up() -> None:
                loads.run(run.folder.parent, target, replace(load, records=1), WARM_ROUND_S)

            not_warm = dict(until_warm(cluster, run.options.warm_limit * self.brokers, "", warm_up))

            before = synced_counts(disks)
            result = loads.run(run.folder.parent, target, load, run.options.seconds)
            after = synced_counts(disks)

            assert result.produced, "no batch was acknowledged"
            assert leader.leads_in_sync(TOPIC, self.partitions), "a replica has left the ISR during the load"

        batch_mb = self.records * RECORD_BYTES / 1e6
        return {
            "Offered, MB/s": rate * batch_mb,
            "Carried, MB/s": result.produced * batch_mb / result.seconds,
            "p50, ms": result.p50_ms,
            "p99, ms": result.p99_ms,
            "Device, writes": after.writes - before.writes,
            "Device, MB": (after.written_bytes - before.written_bytes) / 1e6,
            "Not warm: JIT, cores": sum(not_warm.values()),
        }


@dataclass(frozen=True)
class Cuts:
    heading: ClassVar = "Power cuts"

    brokers: int

    def title(self) -> str:
        return "three brokers" if self.brokers > 1 else "one broker"

    def measure(self, run: Run) -> Figures:
        settings = run.system.settings() | {"min.insync.replicas": min(self.brokers, 2)}
        kind, env = ("klamm", {"KLAMM_BROKER": run.system.program}) if run.system.program else ("kafka", {})
        cluster = TestCluster(run.folder, self.brokers, settings, kind, env=env)

        with on_model_disks(cluster.nodes, run.file_system) as disks:
            cuts = PowerCuts(cluster, disks)
            for _ in range(run.options.cuts):
                cuts.cut_and_check(CUT_WITHIN_S)

        figures: Figures = {"Cuts": cuts.cuts}
        for name in KINDS:
            figures |= {name.capitalize(): len(cuts.acknowledged[name]), f"Lost {name}": len(cuts.lost[name])}
        return figures


ROWS: dict[str, FixedLoad | Cuts] = {
    "bandwidth": FixedLoad(16, records=64, rate=1515),
    "16": FixedLoad(16, records=4, rate=5000),
    "256": FixedLoad(256, records=4, rate=5000),
    "1000": FixedLoad(1000, records=4, rate=5000),
    "replicas": FixedLoad(300, records=4, rate=2500, brokers=3),
    "overload": FixedLoad(16, records=64, rate=2200, brokers=3),
    "cuts": Cuts(1),
    "cuts3": Cuts(3),
}


def systems(options: argparse.Namespace) -> Iterator[System]:
    if options.only != "klamm":
        yield System("Kafka")

    programs = {} if options.only == "kafka" else {"Klamm": os.environ["KLAMM_BROKER"]}
    programs |= {program: os.path.abspath(program) for program in options.compare}
    for (name, program), durability in itertools.product(programs.items(), options.durability):
        yield System(f"{name}, {durability}", program, durability)


class Benchmark:
    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        self.folder = folder
        self.options = options
        self.out = ResultFile(options.out)
        self.tables: dict[str, list[tuple[list[str], Figures]]] = {}
        self.failures: list[str] = []

    def run(self) -> None:
        options = self.options
        turns = itertools.product(options.rows, options.file_system, range(options.rounds), list(systems(options)))

        for number, (name, file_system, _, system) in enumerate(turns):
            row = ROWS[name]
            run = Run(system, file_system, self.folder / str(number), options)
            label = f"{row.heading} on {file_system}: {row.title()}"
            try:
                self.record(row, run, label, row.measure(run))
            except Exception as failure:
                self.out.record_failure(system.name, label, failure)
                self.failures.append(f"{label}: {system.name}: {failure}; the logs are in {run.folder}")

    def record(self, row: FixedLoad | Cuts, run: Run, label: str, figures: Figures) -> None:
        self.tables.setdefault(row.heading, []).append(([row.title(), run.file_system, run.system.name], figures))
        for column, value in figures.items():
            self.out.record(run.system.name, f"{label}: {column}", value)

        has_lost = any(figures.get(f"Lost {kind}") for kind in KINDS)
        assert not (has_lost and run.system.durability in ("fsync", "auto")), "acknowledged writes are lost"

    def print_tables(self) -> None:
        write_back_s = int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) / 100
        disk = f"{GP3.latency_s * 1000:g} ms, {GP3.iops:,} IOPS and {GP3.bytes_per_s / 1e6:g} MB/s"
        print(f"\n{len(os.sched_getaffinity(0))} cores, disks with {disk}, loads of {self.options.seconds:g} s.")
        if self.options.seconds <= write_back_s:
            print(f"The loads end before the kernel's write-back delay of {write_back_s:g} s, which spares the disk.")

        for heading, table in self.tables.items():
            columns = list(table[0][1])
            print(f"\n| {' | '.join([heading, 'File system', 'Server', *columns])} |")
            print("|---" * 3 + "|--:" * len(columns) + "|")
            for names, figures in table:
                print(f"| {' | '.join([*names, *(f'{round(value, 2):,}' for value in figures.values())])} |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=list(ROWS), help=f"rows to measure: {', '.join(ROWS)}")
    parser.add_argument("--file-system", action="append", choices=list(MKFS), help="default: all")
    parser.add_argument("--durability", action="append", choices=DURABILITIES, help="default: replicated and auto")
    parser.add_argument("--rounds", type=int, default=1, help="measurements of each server in each row")
    parser.add_argument("--seconds", type=float, default=40, help="duration of a load")
    parser.add_argument("--scale", type=float, default=1, help="factor for the rates of the loads")
    parser.add_argument("--cuts", type=int, default=3, help="power cuts of each cluster")
    parser.add_argument("--warm-limit", type=float, default=45, help="seconds of Kafka's warm-up, per JVM")
    parser.add_argument("--only", choices=["kafka", "klamm"], help="leave the other broker out")
    parser.add_argument("--compare", action="append", default=[], metavar="PROGRAM", help="a further klamm-broker")
    parser.add_argument("--out", default="bench.jsonl", help="file for all results")
    options = parser.parse_args()
    options.file_system = options.file_system or list(MKFS)
    options.durability = options.durability or DURABILITIES[:2]

    for name in set(options.rows) - ROWS.keys():
        parser.error(f"there is no row {name}; the rows are {', '.join(ROWS)}")
    if min(options.rounds, options.seconds, options.scale, options.cuts) <= 0:
        parser.error("--rounds, --seconds, --scale and --cuts must be positive")

    return options


def main() -> None:
    options = parse_options()
    try:
        check_machine(options.file_system)
    except RuntimeError as missing:
        sys.exit(str(missing))

    # The brokers of the loads are detached, and would keep their disks.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)

    benchmark = Benchmark(Path(tempfile.mkdtemp(prefix="klamm-disk-")), options)
    try:
        loads.prepare(benchmark.folder)
        benchmark.run()
    finally:
        if not benchmark.failures:
            shutil.rmtree(benchmark.folder)
        benchmark.print_tables()

    if benchmark.failures:
        sys.exit("\n".join(f"FAILED: {failure}" for failure in benchmark.failures))


if __name__ == "__main__":
    main()
