"""`cargo xtask bench capacity`: the work that one core of a broker does, beside Apache Kafka and a floor."""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import ExitStack, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

import loads
from capacity_servers import CORES, LOAD_CORES, Brokers, Floor, on_cores
from loads import Load
from machine import congestion_control, write_key_store
from result_file import ResultFile
from warm import NOT_WARM

KAFKA = "Kafka"
# Kafka is warm when the JIT compilers of each JVM use less than this part of a core, on average.
SETTLED_CORES = 0.05
WARM_ROUND_S = 4
# An aim is never above this part of the floor's rate.
SHARE_OF_FLOOR = 0.85


@dataclass(frozen=True)
class Row:
    title: str
    load: Load
    aim: float | None = None  # a multiple of Kafka's rate
    replicas: int = 1
    is_production: bool = False
    fsync: bool = False


def production(partitions: int, fsync: bool = False) -> Row:
    load = Load(partitions, partitions, partitions, records=10, size=500, idempotent=True, in_flight=5, lz4=True)
    title = f"production, {partitions:,} partitions{', fsync' if fsync else ''}"
    return Row(title, load, replicas=3, is_production=True, fsync=fsync)


ROWS = {
    "small": Row("one record per request, 64 producers", Load(16, 64), aim=3),
    "idempotent": Row("one record per request, idempotent", Load(16, 64, idempotent=True)),
    "consumers": Row("one record per request, with consumers", Load(16, 64, 16), aim=3),
    "partitions": Row("1,000 producers and partitions", Load(1000, 1000), aim=4),
    "medium": Row("batches of 16 KiB", Load(16, 16, records=150), aim=2),
    "read": Row("reading batches of 16 KiB", Load(16, 0, 16, records=150), aim=1.2),
    "large": Row("batches of 512 KiB", Load(4, 4, records=500, size=1024), aim=1.5),
    "fanout": Row("200 consumers of one partition", Load(1, 1, 200, size=1024), aim=3),
    "replicated": Row("leader of three replicas", Load(16, 64, idempotent=True), replicas=3),
    "latency": Row("three replicas, 1,000 batches per second", Load(16, 64, idempotent=True, rate=1000), replicas=3),
    "production": production(16),
    "production-wide": production(1000),
    "fsync": production(16, fsync=True),
    "fsync-wide": production(1000, fsync=True),
}


@dataclass
class Sample:
    rate: float
    compiler_cores: float
    result: loads.Result


class Benchmark:
    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        self.folder = folder
        self.options = options
        self.samples: dict[Row, dict[str, list[Sample]]] = defaultdict(dict)
        self.failures: list[str] = []

    def measure(self, server: Brokers | Floor, row: Row, seconds: float) -> Sample:
        load = replace(row.load, max_bytes=loads.MAX_BYTES // row.replicas)

        with server.topic(load.partitions, row.fsync) as target, on_cores(LOAD_CORES):
            if not load.producers:
                filling = replace(load, producers=load.partitions, consumers=0, max_bytes=400 * 10**6)
                loads.run(self.folder, target, filling, 60)
            elif load.partitions > 100 or row.replicas > 1:
                # The first appends create files, and wait until the followers have found the topic.
                enough = 20 * load.producers * load.size * load.records
                loads.run(self.folder, target, replace(load, rate=0, max_bytes=enough), 60)

            began = time.monotonic()
            before = server.compiler_cpu_s()
            result = loads.run(self.folder, target, load, seconds)
            compiler_cores = (server.compiler_cpu_s() - before) / (time.monotonic() - began)

        batches = result.consumed if load.consumers else result.produced
        if load.consumers and load.producers:
            # The consumers also read the batches from before the measurement.
            batches = min(batches, result.produced * load.consumers // load.partitions)
        assert batches, f"{server.name} has served no batch"

        return Sample(batches / result.seconds, compiler_cores / row.replicas, result)

    def warm(self, kafka: Brokers, row: Row) -> None:
        end = time.monotonic() + self.options.warm_limit * row.replicas

        with kafka.on_all_cores():
            while time.monotonic() < end:
                cores = self.measure(kafka, row, WARM_ROUND_S).compiler_cores
                print(f"{row.title}: warm-up, JIT compilers at {cores:.0%}", file=sys.stderr)
                if cores < SETTLED_CORES:
                    return

    def run_row(self, servers: list[Brokers | Floor], row: Row) -> None:
        kafka = next((server for server in servers if isinstance(server, Brokers) and server.name == KAFKA), None)
        if kafka:
            self.warm(kafka, row)

        for turn in range(self.options.rounds):
            # A run finds the memory as its predecessor has left it, so the order alternates.
            for server in reversed(servers) if turn % 2 else servers:
                # Kafka's JIT compilers go on after its load, on the core that the next server needs.
                with kafka.paused() if kafka and server is not kafka else nullcontext():
                    sample = self.measure(server, row, self.options.seconds)

                self.samples[row].setdefault(server.name, []).append(sample)
                print(f"{row.title}: {server.name}: {sample.rate:,.0f} batches/s", file=sys.stderr)

    def run_in_turns(self, servers: list[Brokers | Floor], rows: list[Row]) -> None:
        with ExitStack() as stack:
            for server in servers:
                if isinstance(server, Brokers):
                    stack.callback(server.kill)
                    server.start()
                    print(f"{server.name} is {server.leader.version()}", file=sys.stderr)

            for row in rows:
                try:
                    self.run_row(servers, row)
                except (AssertionError, OSError, subprocess.SubprocessError) as failure:
                    self.failures.append(f"{row.title}: {failure}")

    def run(self, programs: dict[str, str], rows: list[Row]) -> None:
        for shape in sorted({(row.replicas, row.is_production) for row in rows}):
            replicas, is_production = shape
            key_store = write_key_store(self.folder / "broker.pem") if is_production else None
            layout = (self.folder, replicas, key_store)

            kafka: list[Brokers | Floor] = []
            if self.options.only != "klamm":
                kafka.append(Brokers(KAFKA, None, *layout))

            others: list[Brokers | Floor] = [Brokers(*named, *layout) for named in programs.items()]
            others.append(Floor(*layout))

            # Three idle JVMs would show in the latencies of the others.
            for servers in [kafka + others] if replicas == 1 else [kafka, others]:
                self.run_in_turns(servers, [row for row in rows if (row.replicas, row.is_production) == shape])


def verdict(row: Row, name: str, rates: dict[str, float]) -> str:
    if not row.aim or name in (KAFKA, Floor.name) or not {KAFKA, Floor.name} <= rates.keys():
        return ""

    least = min(row.aim * rates[KAFKA], SHARE_OF_FLOOR * rates[Floor.name])
    return f"≥ {least:,.0f} {'met' if rates[name] >= least else 'MISSED'}"


def spread(values: Iterable[float], form: str) -> str:
    ordered = sorted(values)
    return f"{statistics.median(ordered):{form}} ({ordered[0]:{form}}–{ordered[-1]:{form}})"


def compiler_cores(samples: list[Sample]) -> float:
    return statistics.median(one.compiler_cores for one in samples)


def print_table(results: dict[Row, dict[str, list[Sample]]]) -> None:
    print("| Load | Server | Batches/s | × Kafka | × floor | CPU, µs | p99, ms | Its core | Load's core | JIT | Aim |")
    print("|---|---|--:|--:|--:|--:|--:|--:|--:|--:|---|")

    for row, by_server in results.items():
        rates = {name: statistics.median(one.rate for one in samples) for name, samples in by_server.items()}
        for name, samples in by_server.items():
            compilers = compiler_cores(samples)
            cells = [
                row.title,
                name,
                spread((one.rate for one in samples), ",.0f"),
                *(f"{rates[name] / rates[peer]:.2f}" if peer in rates else "" for peer in (KAFKA, Floor.name)),
                spread((1e6 * one.result.broker_cores / one.rate for one in samples), ".1f"),
                spread((one.result.p99_ms for one in samples), ".2f") if row.load.producers else "",
                f"{statistics.median(one.result.broker_cores for one in samples):.0%}",
                f"{statistics.median(one.result.load_cores for one in samples):.0%}",
                f"{compilers:.0%}" if name == KAFKA else "",
                "not warm" if name == KAFKA and compilers >= SETTLED_CORES else verdict(row, name, rates),
            ]
            print(f"| {' | '.join(cells)} |")


def record_results(results: dict[Row, dict[str, list[Sample]]], out: ResultFile) -> None:
    for row, by_server in results.items():
        for name, samples in by_server.items():
            for one in samples:
                out.record(name, f"{row.title}: batches per second", one.rate)
            if (compilers := compiler_cores(samples)) >= SETTLED_CORES:
                out.record(name, NOT_WARM.format(row.title), compilers)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=list(ROWS), help=f"rows to measure: {', '.join(ROWS)}")
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each server in each row")
    parser.add_argument("--seconds", type=float, default=2, help="duration of a measurement")
    parser.add_argument("--warm-limit", type=float, default=45, help="seconds of Kafka's warm-up, per row and JVM")
    parser.add_argument("--only", choices=["kafka", "klamm"], help="leave the other broker out")
    parser.add_argument("--compare", action="append", default=[], metavar="PROGRAM", help="a further klamm-broker")
    parser.add_argument("--out", default="bench.jsonl", help="file for all results")
    options = parser.parse_args()

    for name in set(options.rows) - ROWS.keys():
        parser.error(f"there is no row {name}; the rows are {', '.join(ROWS)}")
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be positive")
    if len(CORES) < 2:
        parser.error("the broker and the load need one core each")

    return options


def main() -> None:
    began = time.monotonic()
    options = parse_options()
    programs = {} if options.only == "kafka" else {"Klamm": os.environ["KLAMM_BROKER"]}
    programs |= {program: os.path.abspath(program) for program in options.compare}

    with tempfile.TemporaryDirectory(prefix="klamm-capacity-") as folder:
        loads.prepare(Path(folder), with_tls=any(ROWS[name].is_production for name in options.rows))
        benchmark = Benchmark(Path(folder), options)
        try:
            benchmark.run(programs, [ROWS[name] for name in options.rows])
        finally:
            record_results(benchmark.samples, ResultFile(options.out))
            print(f"\n{len(CORES)} cores, TCP {congestion_control()}, {options.rounds} × {options.seconds} s\n")
            print_table(benchmark.samples)
            print(f"\nThe run took {(time.monotonic() - began) / 60:.1f} minutes.")

    if benchmark.failures:
        sys.exit("\n".join(f"FAILED: {failure}" for failure in benchmark.failures))


if __name__ == "__main__":
    main()
