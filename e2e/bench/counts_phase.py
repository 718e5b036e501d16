"""The phase `counts`: the instructions and allocations that three brokers need for one small batch.

Valgrind's callgrind counts them outside of the kernel, so other load on the machine changes them little.
"""

import json
import shutil
import subprocess
import time
from collections import Counter
from pathlib import Path

from cluster import Cluster
from phases import Rows, Scale, latency

TOPIC = "counts"
PARTITIONS = 16
# A broker is about fifty times slower under callgrind. At this rate each record is a batch, and travels alone.
RATE = 40
SECONDS = 10
PATIENT = "broker.session.timeout.ms=20000\ncontroller.quorum.fetch.timeout.ms=20000"
# The entry points of mimalloc that return new memory.
ALLOCATORS = ("mi_malloc", "mi_zalloc", "mi_realloc")


def counts(cluster: Cluster, _: Scale) -> Rows:
    if cluster.name == "Kafka":
        return
    if not shutil.which("valgrind"):
        raise FileNotFoundError("the phase counts needs valgrind")

    start(cluster)
    cluster.create(TOPIC, PARTITIONS)
    warm_s = 3
    load = latency(cluster, TOPIC, warm_s + SECONDS + 60, "--rate", str(RATE), "--sticky")
    time.sleep(warm_s)
    busy = count_for(cluster, SECONDS)

    load.terminate()
    found = json.loads(load.communicate()[0])
    assert found["acked"] == found["sent"] and found["e2e_ms"]["n"] > 0, found
    assert found["ack_ms"]["p50"] < 1000 / RATE, f"the machine is too slow, so batches have several records: {found}"

    # heartbeats and timers go on without a load
    idle = count_for(cluster, SECONDS / 2)
    for name in ("instructions", "allocations"):
        yield f"one batch with three replicas and a consumer: {name}", (busy[name] - idle[name]) / RATE
    cluster.kill()


def start(cluster: Cluster) -> None:
    cluster.kill()
    for node in cluster.nodes.values():
        node.format(PATIENT)
        output = f"--callgrind-out-file={node.folder}/callgrind"
        node.start("valgrind", "--tool=callgrind", "--compress-strings=no", output)

    for node in cluster.nodes.values():
        node.wait_up()


def count_for(cluster: Cluster, seconds: float) -> dict[str, float]:
    """Returns the counts of all brokers per second."""
    began = [control(pid, "zero") for pid in cluster.pids()]
    time.sleep(seconds)
    ended = [control(pid, "dump") for pid in cluster.pids()]

    rates = {"instructions": 0.0, "allocations": 0.0}
    for node, begin, end in zip(cluster.nodes.values(), began, ended, strict=True):
        dump = max(Path(node.folder).glob("callgrind.*"), key=lambda file: file.stat().st_mtime)
        for name, count in parse(dump.read_text(errors="replace")).items():
            rates[name] += count / (end - begin)
    return rates


def control(pid: int, command: str) -> float:
    """Sends a command to callgrind. Returns the time at which it began."""
    began = time.monotonic()
    subprocess.run(["vgdb", f"--pid={pid}", command], check=True, capture_output=True)
    return began


def parse(dump: str) -> Counter[str]:
    """In a dump, `fn` begins the lines of a function, and `calls` counts its calls of the last `cfn`."""
    found: Counter[str] = Counter()
    caller = callee = ""
    for line in dump.splitlines():
        key, _, value = line.partition("=")
        if key == "fn":
            caller = value
        elif key == "cfn":
            callee = value
        elif key == "calls" and callee.startswith(ALLOCATORS) and not caller.startswith(("mi_", "_mi_")):
            found["allocations"] += int(value.split()[0])
        elif line.startswith("summary:"):
            found["instructions"] = int(line.split()[1])

    assert found["instructions"] and found["allocations"], "the program has no symbols, or another allocator"
    return found
