#!/usr/bin/env python3
"""Times the README's first commands in a new clone of HEAD. The crates are downloaded beforehand."""

import argparse
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from result_file import ResultFile

ROOT = Path(__file__).resolve().parents[2]
BOOTSTRAP = ("127.0.0.1", 9092)

UP = "first `cargo xtask up` until clients can connect, s"
TEST_BUILD = "first `cargo test`: compiling, s"
TEST_RUN = "first `cargo test`: running, s"


def listens() -> bool:
    with socket.socket() as connection:
        return connection.connect_ex(BOOTSTRAP) == 0


def time_up(clone: Path, environment: dict[str, str]) -> float:
    began = time.monotonic()
    command = ["cargo", "xtask", "up", "--data", str(clone / "target/cluster")]

    with subprocess.Popen(command, cwd=clone, env=environment) as cluster:
        try:
            while not listens():
                if cluster.poll() is not None:
                    sys.exit(f"`cargo xtask up` has ended with status {cluster.returncode}")
                time.sleep(0.2)
            return time.monotonic() - began
        finally:
            cluster.send_signal(signal.SIGINT)  # this also ends the build of the worker


def time_command(command: list[str], clone: Path, environment: dict[str, str]) -> float:
    began = time.monotonic()
    subprocess.run(command, cwd=clone, env=environment, check=True)
    return time.monotonic() - began


def measure(clone: Path) -> Iterator[tuple[str, float]]:
    if listens():
        sys.exit("Port 9092 is in use. Stop the program that has it.")

    # Cargo passes its settings on to xtask, and one of them could name a target directory that is already built.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CARGO_")}
    environment["CARGO_HOME"] = os.environ.get("CARGO_HOME", str(Path.home() / ".cargo"))
    subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
    subprocess.run(["cargo", "fetch", "--locked"], cwd=clone, env=environment, check=True)

    yield UP, time_up(clone, environment)
    yield TEST_BUILD, time_command(["cargo", "test", "--no-run"], clone, environment)
    yield TEST_RUN, time_command(["cargo", "test"], clone, environment)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", default="bench.jsonl", help="file for all results")
    out = ResultFile(parser.parse_args().out)

    with tempfile.TemporaryDirectory(prefix="klamm-bench-") as folder:
        for row, seconds in measure(Path(folder)):
            out.record("Klamm", row, seconds)


if __name__ == "__main__":
    main()
