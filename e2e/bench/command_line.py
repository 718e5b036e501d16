"""Compares `klamm produce` and `klamm consume` with kcat, on one broker that `klamm up` starts."""
import argparse
import os
import random
import resource
import socket
import statistics
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

MANIFEST = """apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: bench}
spec:
  pools: [{name: brokers, replicas: 1}]
  listeners: [{name: plain, port: PORT}]
"""


@dataclass
class Load:
    name: str
    line_bytes: int
    partitions: int
    has_keys: bool = False
    codec: str = "none"


LOADS = [
    Load("100 B", 100, 3),
    Load("1 KiB", 1024, 3),
    Load("100 B, keys, 200 partitions", 100, 200, has_keys=True),
    Load("1 KiB, lz4", 1024, 3, codec="lz4"),
]


def write_input(file: Path, load: Load, total_bytes: int) -> None:
    """Writes lines of words, each with a number and a colon before it."""
    dice = random.Random(1)
    words = [dice.randbytes(4).hex() for _ in range(500)]
    values = [" ".join(dice.choices(words, k=load.line_bytes // 8))[: load.line_bytes - 10] for _ in range(5000)]
    with file.open("w") as out:
        out.writelines(f"{n:08}:{values[n % len(values)]}\n" for n in range(total_bytes // load.line_bytes))


def timed(command: list[str], source: Path, target: Path) -> tuple[float, float]:
    """Returns the seconds of the clock and of the CPU."""
    with source.open("rb") as stdin, target.open("wb") as stdout:
        before, began = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
        done = subprocess.run(command, stdin=stdin, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
        seconds, after = time.monotonic() - began, resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise SystemExit(f"{' '.join(command)}: {done.stderr}")
    return seconds, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def commands(tool: str, klamm: str, address: str, topic: str, load: Load) -> dict[str, list[str]]:
    """Both producers wait for all replicas. kcat's small wait spares it half a second at the end of the topic."""
    if tool == "klamm":
        common = [topic, "-b", address, *(["-k", ":"] if load.has_keys else [])]
        produce = [klamm, "produce", *common, "-z", load.codec]
        return {"produce": produce, "consume": [klamm, "consume", *common, "--to-end"]}
    common = ["-t", topic, "-b", address, *(["-K", ":"] if load.has_keys else [])]
    # With its default limits librdkafka pauses for a second whenever its queue is full.
    queue = ["-X", "queued.min.messages=10000000", "-X", "queued.max.messages.kbytes=2000000"]
    consume = ["kcat", "-C", *common, "-e", "-q", "-X", "fetch.wait.max.ms=10", *queue]
    return {"produce": ["kcat", "-P", *common, "-z", load.codec], "consume": consume}


def measure(klamm: str, address: str, folder: Path, load: Load, runs: int) -> None:
    source, copy, null = folder / "input", folder / "output", Path(os.devnull)
    results: dict[tuple[str, str], list[tuple[float, float]]] = {}
    for run in range(runs):
        for tool in ["klamm", "kcat"] if run % 2 else ["kcat", "klamm"]:
            topic = f"{tool}-{LOADS.index(load)}-{run}"
            timed([klamm, "topics", "create", topic, "-p", str(load.partitions), "-b", address], null, null)
            steps = commands(tool, klamm, address, topic, load)
            results.setdefault(("produce", tool), []).append(timed(steps["produce"], source, null))
            results.setdefault(("consume", tool), []).append(timed(steps["consume"], null, copy))
            if copy.stat().st_size != source.stat().st_size:
                raise SystemExit(f"{tool} has read {copy.stat().st_size} of {source.stat().st_size} bytes")
            timed([klamm, "topics", "delete", topic, "-b", address], null, null)
    size = source.stat().st_size
    for step in ["produce", "consume"]:
        rates = [size / 1e6 / statistics.median(s for s, _ in results[step, tool]) for tool in ["klamm", "kcat"]]
        costs = [statistics.median(cpu for _, cpu in results[step, tool]) / (size / 1e9) for tool in ["klamm", "kcat"]]
        cells = [f"{rate:.0f}" for rate in rates] + [f"{figure:.2f}" for figure in [rates[0] / rates[1], *costs]]
        print(f"| {step} {load.name} | {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("klamm", type=Path, help="the program, with klamm-broker beside it")
    parser.add_argument("--megabytes", type=int, default=200, help="size of each input")
    parser.add_argument("--runs", type=int, default=3)
    arguments = parser.parse_args()
    klamm = str(arguments.klamm.resolve())
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "cluster.yaml").write_text(MANIFEST.replace("PORT", str(port)))
        up = [klamm, "up", "--detach", "--no-registry", "--no-console", "-f", "cluster.yaml"]
        subprocess.run(up, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        try:
            print("| | klamm, MB/s | kcat, MB/s | ratio | klamm, CPU-s/GB | kcat, CPU-s/GB |")
            print("|---|--:|--:|--:|--:|--:|")
            for load in LOADS:
                write_input(folder / "input", load, arguments.megabytes * 10**6)
                measure(klamm, f"127.0.0.1:{port}", folder, load, arguments.runs)
        finally:
            subprocess.run([klamm, "down"], cwd=folder, check=False, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    main()
