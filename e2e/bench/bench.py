#!/usr/bin/env python3
"""Measures Apache Kafka and Klamm on this machine and prints a table. `cargo xtask bench` builds everything that this needs and starts it."""
import argparse
import dataclasses
import os
import re
import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator
from itertools import zip_longest

import cluster_phases
import coordinator_phases
import disk_phases
import floor
import java_phases
import phases
import scale_phases
from cluster import IDS, Cluster
from counts_phase import counts
from machine import BASELINE, Broker, congestion_control, unused_ports
from production_phase import production
from result_file import FAILED_RUNS, ResultFile, Results
from tls_phase import tls

BROKERS = ["Kafka", "Klamm"]
CLUSTER_PHASES = cluster_phases.ALL | coordinator_phases.THREE_BROKERS | {"production": production, "counts": counts}
# It is the last phase, because its folders take long to delete.
CLUSTER_PHASES |= {"many_partitions": scale_phases.many_partitions}
PHASES = phases.ALL | {"tls": tls} | java_phases.ALL | disk_phases.ALL | coordinator_phases.ONE_BROKER
PHASES |= {"many_connections": scale_phases.many_connections} | CLUSTER_PHASES
# Their clients' speed can change by a factor of two within minutes. So all brokers run, and take turns with each load.
IN_TURNS = ["peak", "java", "compressed"]
# The phases of a series use one process after the other, so that Kafka's compilers need to settle only once.
SERIES = [
    IN_TURNS,
    ["fixed", "compaction", "cold", "transactions", "second_member", "share"],
    ["fixed3s", "fencings", "failover"],
]
PHASES_WITH_FLOOR = {"peak", "fixed", "tls", "fixed3s"}
# Aims for Klamm, by row. The median of several runs counts.
AIMS = {
    "start to first answer, s": 0.15,
    "memory, 1 partition, idle, MiB": 20,
    "memory, 1,000 partitions, idle, MiB": 64,
    "creation of 1,000 partitions until all are writable, s": 0.5,
    "restart after SIGKILL until all 16 partitions are readable and writable, s": 1,
    "compaction: ack p99 during it, relative to before": 2,
    "scrubber: ack p99 beside it, relative to without": 1.1,
    "TLS: memory, 5,000 idle connections, MiB": 150,
    "1,000 partitions on three brokers: memory of the largest broker, idle, MiB": 80,
    "production with the backup, ack p99 relative to without": 1.2,
    f"second member {coordinator_phases.SOON_S} s after the first: time to its first record, s": 0.5,
}
# Only these rows fail the command.
FAILURES = r"acknowledged records lost( by SIGKILL)?$|^failed runs of "
# Aims for the worst run.
WORST_RUN = [
    (r"killed: longest time without an acknowledgement, s$", 1),
    (r": duplicated records$", 0),
    (r": brokers fenced$", 0),
    (FAILURES, 0),
]
# Aims relative to the best run of Kafka.
RELATIVE_TO_KAFKA = {
    "fixed3s, ack p99, ms": 1 / 2,
    "fixed3s, broker CPU-s/GB": 1 / 3,
    "compaction: additional broker CPU-s/GB": 1 / 2,
    "TLS: produce 1 KiB, broker CPU-s/GB": 1 / 3,
    "TLS: consume 1 KiB, broker CPU-s/GB": 1 / 3,
} | {
    f"{codec}: produce JSON in batches of {size}, broker CPU-s/GB": 1 / 2
    for codec in java_phases.CODECS
    for size in java_phases.BATCHES
}
# Aims for rates: the least multiple of the best run of Kafka.
TIMES_KAFKA = [(r": transactions per second$", 3), (r"^share group: records per broker CPU-s$", 2), (r"MB/s", 1)]
# Aims relative to the floor.
RELATIVE_TO_FLOOR = [(r"^fixed3s, broker CPU-s/GB$", 2), (r"^(produce|consume) 1 KiB, .*, broker CPU-s/GB$", 1.2)]
# Aims relative to the median of the baseline, if there is one: uncompressed produce.
RELATIVE_TO_BASELINE = (r"^(Java: )?produce .*, broker CPU-s/GB$", 1.05)


def measure_floor(folder: str, out: ResultFile) -> None:
    print(f"-- {floor.COLUMN}", flush=True)
    for row, value in floor.measure(folder).items():
        out.record(floor.COLUMN, row, value)


def measure(broker: Broker | Cluster, name: str, scale: phases.Scale, out: ResultFile) -> Iterator[None]:
    """Runs a phase, and pauses after each row."""
    print(f"-- {broker.name}: {name}", flush=True)
    try:
        for row, value in PHASES[name](broker, scale):
            out.record(broker.name, row, value)
            yield
    except Exception as failure:
        out.record_failure(broker.name, name, failure)
        broker.kill()


def measure_series(together: list[Broker | Cluster], series: list[str], scale: phases.Scale, out: ResultFile) -> None:
    """The brokers take turns after each row."""
    for name in series:
        for _ in zip_longest(*(measure(broker, name, scale, out) for broker in together)):
            pass

    for broker in together:
        broker.kill()


def series_of(names: list[str]) -> list[list[str]]:
    """Groups the chosen phases. One that belongs to no series is alone."""
    series = [[name for name in one if name in names] for one in SERIES]
    alone = [[name] for name in names if not any(name in one for one in SERIES)]
    return [one for one in series if one] + alone


def number(values):
    if not values:
        return "–"
    middle = statistics.median(values)
    spread = f" ({min(values):.3g}–{max(values):.3g} of {len(values)})" if len(values) > 1 else ""
    return f"{middle:.3g}{spread}" if abs(middle) < 1000 else f"{middle:.0f}{spread}"


def verdict(row, by_broker):
    """Returns the aim for Klamm and whether it is met, or an empty string if the row has no aim."""
    klamm, kafka = by_broker.get("Klamm"), by_broker.get("Kafka")
    worst = next((most for pattern, most in WORST_RUN if re.search(pattern, row)), None)
    if not klamm or (row in RELATIVE_TO_KAFKA and not kafka):
        return ""
    times = next((times for pattern, times in TIMES_KAFKA if re.search(pattern, row)), None)
    if times and kafka:
        least = times * max(kafka)
        return f"≥ {number([least])} {'met' if statistics.median(klamm) >= least else 'MISSED'}"
    if row in RELATIVE_TO_KAFKA:
        value, most = statistics.median(klamm), RELATIVE_TO_KAFKA[row] * min(kafka)
    elif BASELINE in by_broker and re.search(RELATIVE_TO_BASELINE[0], row):
        value, most = statistics.median(klamm), RELATIVE_TO_BASELINE[1] * statistics.median(by_broker[BASELINE])
    elif worst is not None:
        value, most = max(klamm), worst
    elif row in AIMS:
        value, most = statistics.median(klamm), AIMS[row]
    else:
        return ""
    return f"≤ {most:.3g} {'met' if value <= most else 'MISSED'}"


def floor_verdict(row: str, results: Results) -> str:
    times = next((times for pattern, times in RELATIVE_TO_FLOOR if re.search(pattern, row)), None)
    klamm, least = results[row].get("Klamm"), floor.of(row, results)
    if not (times and klamm and least):
        return ""
    most = times * least[0]
    return f"≤ {most:.3g} {'met' if statistics.median(klamm) <= most else 'MISSED'}"


def verdicts(row: str, results: Results) -> str:
    return "; ".join(filter(None, [verdict(row, results[row]), floor_verdict(row, results)]))


def table(results, names):
    """Formats the results as a Markdown table. The ratio is Klamm divided by Kafka."""
    lines = [f"| | {' | '.join(names)} | ratio | {floor.COLUMN} | aim |", "|---|" + "---|" * (len(names) + 3)]
    for row, by_broker in results.items():
        columns = [by_broker.get(name, []) for name in names]
        ratio = "–"
        kafka, klamm = (by_broker.get(name) for name in BROKERS)
        if kafka and klamm and statistics.median(kafka):
            ratio = f"{statistics.median(klamm) / statistics.median(kafka):.3g}"
        lines.append(f"| {row} | {' | '.join(map(number, columns))} | {ratio} | {number(floor.of(row, results))} | {verdicts(row, results)} |")
    return "\n".join(lines)


def show(results, names):
    """Prints the table and the missed aims. Returns false if a run has failed or Klamm has lost records."""
    print(table(results, names))
    missed = [row for row in results if "MISSED" in verdicts(row, results)]
    print("\nMissed aims:" if missed else "\nNo aim is missed.")
    for row in missed:
        print(f"- {row}: {number(results[row]['Klamm'])}, aim {verdicts(row, results)}")
    failures = [row for row in results if row.startswith(FAILED_RUNS) or (row in missed and re.search(FAILURES, row))]
    for row in failures:
        print(f"FAILED: {row}")
    return not failures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="use less data and shorter runs; the results are less exact")
    parser.add_argument("--runs", type=int, default=1, help="number of runs; the table has the median, the minimum and the maximum")
    parser.add_argument("--only", choices=["kafka", "klamm"], help="measure one broker")
    parser.add_argument("--out", default="bench.jsonl", help="file for all results")
    parser.add_argument("--kills", type=int, help="number of faults of each kind in the phase failover")
    parser.add_argument("--table", action="store_true", help="print the table of the results in --out without measuring")
    parser.add_argument("phases", nargs="*", default=list(PHASES), help=f"phases to run: {', '.join(PHASES)}")
    options = parser.parse_args()
    if "wide" in options.phases:
        print("`wide` runs `peak`. For many partitions, use `cargo xtask bench capacity partitions`.", file=sys.stderr)
        options.phases = ["peak" if name == "wide" else name for name in options.phases]
    if options.table:
        results = ResultFile.read(options.out).values
        has_baseline = any(BASELINE in by_broker for by_broker in results.values())
        sys.exit(not show(results, BROKERS + ([BASELINE] if has_baseline else [])))
    folder, ports, out = tempfile.mkdtemp(prefix="klamm-bench-"), unused_ports(2 * len(IDS)), ResultFile(options.out)
    scale = phases.QUICK if options.quick else phases.FULL
    if options.kills:
        scale = dataclasses.replace(scale, kills=options.kills)
    names = [name for name in BROKERS if options.only in (None, name.lower())]
    names += [BASELINE] if "KLAMM_BASELINE" in os.environ else []
    brokers = [Broker(name, ports[2 * at:] + ports, f"{folder}/{name}") for at, name in enumerate(names)]
    clusters = [Cluster(name, ports, f"{folder}/{name}") for name in names]
    try:
        out.begin_run([broker.version() for broker in brokers], options.quick)
        for _ in range(options.runs):
            if PHASES_WITH_FLOOR.intersection(options.phases):
                measure_floor(folder, out)
            # The brokers alternate after each series, so that other load on the machine affects both.
            for series in series_of(options.phases):
                measured = clusters if series[0] in CLUSTER_PHASES else brokers
                for together in [measured] if series[0] in IN_TURNS else [[one] for one in measured]:
                    measure_series(together, series, scale, out)
    finally:
        for broker in brokers + clusters:
            broker.kill()
        shutil.rmtree(folder, ignore_errors=True)
    print(f"\n{' and '.join(broker.version() for broker in brokers)}, {os.cpu_count()} cores shared with the clients, TCP {congestion_control()}, {'quick, ' if options.quick else ''}{options.runs} run(s)\n")
    sys.exit(not show(out.values, [broker.name for broker in brokers]))


if __name__ == "__main__":
    main()
